//! `cargo xtask code-size`, and a step of the CI tier: no crate generates much more machine code
//! than is recorded for it.
//!
//! Most of the build's time goes to generating code, and its amount does not depend on the load of
//! the machine. The sizes hold for one compiler. With another one, the check is skipped.

use std::collections::BTreeMap;
use std::process::Command;

use clap::Args;
use compat_tests::skip;

use crate::recorded::{self, Counts};
use crate::{builds, step};

const RECORDED: &str = "xtask/code-size.tsv";
/// The row of all crates from crates.io, with their C libraries.
const DEPENDENCIES: &str = "dependencies";
/// A row may grow by the larger of these two.
const GROWTH_PERCENT: u64 = 5;
const GROWTH_KIB: u64 = 64;

#[derive(Args)]
pub(crate) struct Options {
    /// Record the sizes instead
    #[arg(long)]
    write: bool,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    if options.write {
        return recorded::write(RECORDED, &recorded::this_build(&[])?, &measure()?);
    }
    check()?;
    println!("no crate has outgrown its size in {RECORDED}");
    Ok(())
}

pub(crate) fn check() -> Result<(), String> {
    let text = recorded::read(RECORDED)?;
    if let Some(reason) = recorded::reason_to_skip(&text, &recorded::this_build(&[])?) {
        return Err(format!("{}{reason}", skip::PREFIX));
    }
    let found = complaints(&recorded::parse(&text), &measure()?);
    if found.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{}\nCONTRIBUTING.md lists the usual causes. If the growth is intended, run \
         `cargo xtask code-size --write`.",
        found.join("\n")
    ))
}

/// The KiB of code and constants in each library that `cargo run` compiles.
fn measure() -> Result<Counts, String> {
    let built =
        builds::compile(Command::new(step::cargo_program()).args(["build", "--bin", "gofka"]))?;
    let mut rows: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for library in &built.libraries {
        let name = library["target"]["name"].as_str().filter(|name| name.starts_with("gofka_"));
        rows.entry(name.unwrap_or(DEPENDENCIES))
            .or_default()
            .extend(library["filenames"][0].as_str());
    }
    let mut sizes = Counts::new();
    for (name, files) in rows {
        let table = step::output(Command::new("size").arg("--totals").args(files))?;
        let bytes = total(&table).ok_or_else(|| format!("`size` printed no total for {name}"))?;
        sizes.insert(name.replace('_', "-"), bytes / 1024);
    }
    Ok(sizes)
}

/// The column `text` in the last line that `size --totals` prints.
fn total(table: &str) -> Option<u64> {
    table.lines().last()?.strip_suffix("(TOTALS)")?.split_whitespace().next()?.parse().ok()
}

fn complaints(recorded: &Counts, sizes: &Counts) -> Vec<String> {
    let mut found = Vec::new();
    for (name, size) in sizes {
        match recorded.get(name) {
            None => found.push(format!("{name} has no size in {RECORDED}")),
            Some(before) if *size > before + GROWTH_KIB.max(before * GROWTH_PERCENT / 100) => {
                found.push(format!("the code of {name} has grown from {before} to {size} KiB"));
            }
            Some(_) => {}
        }
    }
    for name in recorded.keys().filter(|name| !sizes.contains_key(*name)) {
        found.push(format!("{name} is in {RECORDED}, but not in the build"));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_and_new_and_missing_crates_are_named() {
        let before = recorded::parse("4000\ta\n4000\tb\n100\tsmall\n1\told\n");
        let now = recorded::parse("4200\ta\n4201\tb\n164\tsmall\n1\tnew\n");
        let expected = [
            "the code of b has grown from 4000 to 4201 KiB",
            "new has no size in xtask/code-size.tsv",
            "old is in xtask/code-size.tsv, but not in the build",
        ];
        assert_eq!(complaints(&before, &now), expected);
    }

    #[test]
    fn only_the_line_of_totals_counts() {
        assert_eq!(total("text\tdata\n  5\t0\ta.o\n 12\t0\t(TOTALS)\n"), Some(12));
        assert_eq!(total("text\tdata\n  5\t0\ta.o\n"), None);
    }
}
