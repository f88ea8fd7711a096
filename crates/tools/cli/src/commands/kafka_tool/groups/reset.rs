//! `kafka-consumer-groups --reset-offsets`.

use gofka_admin::groups::lag::Position;
use gofka_admin::groups::members::{self, Kind};
use gofka_admin::groups::reset::set_offsets;
use gofka_admin::written_time::WrittenTime;
use gofka_admin::{OffsetSpec, Result, clock, fail, offsets};
use gofka_client::Offsets;
use gofka_client::blocking::Client;

use super::selection::{existing, partitions, selected};
use super::table::Table;
use crate::commands::kafka_tool::flags::{Flags, number};
use crate::commands::kafka_tool::java;
use crate::output::print;
use crate::{Stop, say};

#[derive(Clone, Copy)]
enum Goal {
    Fixed(OffsetSpec),
    Shift(i64),
    Current,
}

pub(super) fn run(mut flags: Flags) -> Result<(), Stop> {
    let goal = goal(&mut flags)?;
    let (mode, _) = flags.one_of(&["execute", "dry-run"])?.unwrap_or_default();
    let is_export = flags.switch("export");
    let topics = flags.values("topic");
    if topics.is_empty() && !flags.switch("all-topics") {
        return fail!("--reset-offsets requires --topic or --all-topics");
    }
    let names_one_group = flags.count("group") == 1;
    let (mut client, names) = selected(flags)?;
    if mode.is_empty() {
        say("gofka: warning: nothing is changed without --execute");
    }
    let mut lines = Vec::new();
    let mut table =
        Table::new(&[("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 0)]);
    for name in &names {
        let found = members::find(&mut client, name)?;
        let state = match found.kind {
            None => None,
            Some(Kind::Consumers) => Some(found.described?.state),
            Some(_) => return fail!("{name} is not a consumer group; use gofka group reset"),
        };
        if let Some(state) = state.filter(|state| state != "Empty") {
            lines.push(format!(
                "\nError: Assignments can only be reset if the group '{name}' is inactive, but the \
                 current state is {state}."
            ));
            continue;
        }
        let planned = plan(&mut client, name, &topics, goal)?;
        if mode == "execute" && !planned.is_empty() {
            set_offsets(&mut client, name, false, &planned)?;
        }
        for ((topic, index), offset) in planned {
            table.rows.push(vec![name.clone(), topic, index.to_string(), offset.to_string()]);
        }
    }
    if is_export {
        for mut row in table.rows {
            if row[0].contains([',', '"', '\n']) {
                row[0] = format!("\"{}\"", row[0].replace('"', "\"\""));
            }
            lines.push(row[usize::from(names_one_group)..].join(","));
        }
        lines.push(String::new());
    } else {
        lines.extend([String::new(), table.text()]);
    }
    print(&lines.join("\n"))
}

fn goal(flags: &mut Flags) -> Result<Goal> {
    let (name, value) = flags.required(&[
        "to-earliest",
        "to-latest",
        "to-current",
        "to-offset",
        "to-datetime",
        "by-duration",
        "shift-by",
    ])?;
    Ok(match name {
        "to-earliest" => Goal::Fixed(OffsetSpec::Beginning),
        "to-latest" => Goal::Fixed(OffsetSpec::End),
        "to-current" => Goal::Current,
        "to-offset" => Goal::Fixed(OffsetSpec::At(number(name, &value)?)),
        "to-datetime" => {
            let written = WrittenTime::parse(&value)
                .ok_or("--to-datetime requires a time such as 2026-01-31T12:00:00.000")?;
            Goal::Fixed(OffsetSpec::Since(written.time.0))
        }
        "by-duration" => {
            let age_ms = java::duration_ms(&value)
                .ok_or("--by-duration requires a duration such as PT1H30M")?;
            Goal::Fixed(OffsetSpec::Ago(age_ms).at(clock::now()))
        }
        _ => Goal::Shift(number(name, &value)?),
    })
}

/// The new offsets in `topics`, or else in all partitions that the group has an offset for.
fn plan(client: &mut Client, group: &str, topics: &[String], goal: Goal) -> Result<Offsets> {
    let committed = Position::of(client, group, false)?.offsets;
    let topics =
        if topics.is_empty() { existing(client, &committed)? } else { partitions(client, topics)? };
    if let Goal::Fixed(spec) = goal {
        return offsets::resolve(client, &topics, spec);
    }
    let starts = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
    let mut planned = offsets::resolve(client, &topics, OffsetSpec::End)?;
    for (partition, end) in &mut planned {
        *end = match (goal, committed.get(partition)) {
            (Goal::Shift(by), Some(offset)) => {
                offset.saturating_add(by).min(*end).max(starts[partition])
            }
            (Goal::Shift(_), None) => {
                let (topic, index) = partition;
                return fail!("group {group} has no offset to shift in {topic}-{index}");
            }
            (_, offset) => offset.copied().unwrap_or(*end),
        };
    }
    Ok(planned)
}
