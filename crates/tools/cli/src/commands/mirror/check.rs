//! `gofka mirror check` and `gofka mirror accept`, and how the other commands show the readiness
//! check.

use std::collections::BTreeSet;

use clap::Args;
use gofka_admin::mirrors::{self, item_list};
use gofka_admin::{Result, fail};
use gofka_client::blocking::Client;
use gofka_core::user_messages::short_list;
use gofka_mirror::Command;
use gofka_mirror::readiness::{Item, Kind, Readiness, Verdict};

use super::selection::{Selection, say_notes};
use crate::{Output, Stop, say};

pub(super) const KEYS_SHOWN: usize = 5;
const LINES_SHOWN: usize = 30;

#[derive(Args, Debug)]
pub(crate) struct Accept {
    /// The name of the mirror
    name: String,
    /// Items as gofka mirror check names them; * stands for any text
    #[arg(value_name = "ITEM", required = true)]
    items: Vec<String>,
    /// Require these items again
    #[arg(long)]
    undo: bool,
}

impl Accept {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let selection = Selection { name: self.name, topics: Vec::new() };
        let mut readiness = check(client, &selection)?;
        let unused = self.items.iter().find(|pattern| readiness.acceptable(pattern).is_empty());
        if let Some(pattern) = unused {
            return fail!(
                "nothing was changed, because no item that can be accepted matches {pattern}; \
                 gofka mirror check {} lists the items",
                selection.name
            );
        }
        let keys = mark(&mut readiness, &self.items, !self.undo);
        readiness.items.retain(|item| keys.contains(&item.key()));
        let command = if self.undo { Command::Withdraw } else { Command::Accept };
        selection.send(client, command(keys.into_iter().collect()))?;
        output.print(&item_list(&readiness.items))
    }
}

/// Marks the items that `patterns` match, and returns their keys.
pub(super) fn mark(
    readiness: &mut Readiness,
    patterns: &[String],
    is_accepted: bool,
) -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    keys.extend(patterns.iter().flat_map(|pattern| readiness.acceptable(pattern)));
    for item in readiness.items.iter_mut().filter(|item| keys.contains(&item.key())) {
        item.is_accepted = is_accepted;
    }
    keys
}

/// A new check, with only the items that the selected topics need.
pub(super) fn check(client: &mut Client, selection: &Selection) -> Result<Readiness> {
    let mut readiness = mirrors::check(client.any(), &selection.name)?;
    selection.narrow(&mut readiness);
    Ok(readiness)
}

/// Like [`check`], for a command that must not wait for a source that may be lost.
pub(super) fn quickly(client: &mut Client, selection: &Selection) -> Result<Readiness> {
    let mut readiness = mirrors::check_once(client.any(), &selection.name, true)?;
    selection.narrow(&mut readiness);
    Ok(readiness)
}

pub(super) fn run(client: &mut Client, selection: &Selection, output: Output) -> Result<(), Stop> {
    let readiness = check(client, selection)?;
    let status = selection.status(client)?;
    if !readiness.items.iter().any(Item::is_failure) {
        selection.check_matches(&status.topics)?;
    }
    output
        .print_or(&item_list(&readiness.items), "the source has nothing that the mirror selects")?;
    say_notes(&mirrors::cut_over_notes(&status));
    Ok(require_no_failure(selection, &readiness)?)
}

pub(super) fn require_no_failure(selection: &Selection, readiness: &Readiness) -> Result<()> {
    let failures = readiness.items.iter().filter(|item| item.is_failure());
    let keys: Vec<_> = failures.map(Item::key).collect();
    if keys.is_empty() {
        return Ok(());
    }
    if let Some(item) = readiness.items.iter().find(|item| item.kind == Kind::Source) {
        return fail!("the check could not run: {}", item.detail.replace(char::is_control, " "));
    }
    fail!(
        "these items are missing or could not be checked: {}. Fix their causes, or do without an \
         item with gofka mirror accept {} ITEM",
        short_list(keys, KEYS_SHOWN),
        selection.name
    )
}

/// Prints the failures, the accepted items and the warnings, and what `also` selects.
pub(super) fn say_findings(readiness: &Readiness, also: fn(&Item) -> bool) {
    let mut items: Vec<_> = readiness.items.iter().collect();
    items.sort_by_key(|item| !item.is_failure());
    let mut lines = Vec::new();
    for item in items {
        if item.is_failure() || item.is_accepted || also(item) {
            lines.push(item.to_string());
        }
        lines.extend(item.warnings.iter().map(|warning| format!("{}: {warning}", item.key())));
    }
    say_first(&lines);
}

pub(super) fn say_first(lines: &[String]) {
    say_notes(lines.iter().take(LINES_SHOWN));
    if lines.len() > LINES_SHOWN {
        let more = lines.len() - LINES_SHOWN;
        say(&format!("gofka: {more} more such findings are not shown"));
    }
}

pub(super) fn is_behind(item: &Item) -> bool {
    item.verdict == Verdict::Behind
}
