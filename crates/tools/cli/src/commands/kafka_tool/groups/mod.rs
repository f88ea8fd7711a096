//! `kafka-consumer-groups`: lists and deletes groups.
//!
//! Like Kafka's tool, it reports a missing or active group on stdout and exits with 0.

mod describe;
mod reset;
mod selection;
mod table;

use gofka_admin::{Result, fail, groups};
use gofka_client::{Offsets, name_of};
use gofka_core::error::ErrorCode;

use super::connection::connect;
use super::flags::{Flags, Tool};
use super::java::ERRORS;
use crate::Stop;
use crate::commands::group::transfer::delete_committed;
use crate::output::print;
use selection::{all_groups, partitions, selected};
use table::Table;

pub(super) const TOOL: Tool = Tool {
    name: "kafka-consumer-groups",
    instead: "gofka group",
    flags: "list describe delete reset-offsets delete-offsets group= all-groups topic= all-topics \
            offsets members verbose state? type? to-earliest to-latest to-current to-offset= \
            to-datetime= by-duration= shift-by= dry-run execute export",
    run,
};

const STATES: &str =
    "PreparingRebalance,CompletingRebalance,Stable,Dead,Empty,Assigning,Reconciling";

fn run(mut flags: Flags) -> Result<(), Stop> {
    match flags.required(&["list", "describe", "delete", "reset-offsets", "delete-offsets"])?.0 {
        "list" => list(flags),
        "describe" => describe::run(flags),
        "delete" => delete(flags),
        "reset-offsets" => reset::run(flags),
        _ => delete_offsets(flags),
    }
}

fn list(mut flags: Flags) -> Result<(), Stop> {
    // A list always has all groups.
    flags.switch("all-groups");
    let types = choices(&mut flags, "type", "Classic,Consumer")?;
    let states = choices(&mut flags, "state", STATES)?;
    let groups = all_groups(&mut connect(flags)?)?;
    if types.is_none() && states.is_none() {
        return groups.keys().try_for_each(|group| print(group));
    }
    let mut rows = Vec::new();
    for (group, (kind, state)) in groups {
        let filters = [(&types, &kind), (&states, &state)];
        if filters.iter().all(|(list, own)| list.as_ref().is_none_or(|list| has(list, own))) {
            rows.push(vec![group, kind, state]);
        }
    }
    let width = rows.iter().map(|row| row[0].len()).fold(15, usize::max) + 10;
    let mut table = Table { columns: vec![("GROUP", width), ("TYPE", 20), ("STATE", 20)], rows };
    table.keep("TYPE", types.is_some());
    table.keep("STATE", states.is_some());
    print(&table.text())
}

/// The value of a flag that selects some of `known`, or all of them if it has no value.
fn choices(flags: &mut Flags, name: &str, known: &str) -> Result<Option<String>> {
    match flags.value(name)? {
        Some(list) if list.is_empty() => Ok(Some(known.to_owned())),
        Some(list) if !list.split(',').all(|item| has(known, item)) => {
            fail!("--{name} {list} is not valid; choose from {known}")
        }
        list => Ok(list),
    }
}

fn has(list: &str, item: &str) -> bool {
    list.split(',').any(|listed| listed.trim().eq_ignore_ascii_case(item.trim()))
}

fn delete(flags: Flags) -> Result<(), Stop> {
    let (mut client, names) = selected(flags)?;
    let mut deleted = Vec::new();
    let mut failures = Vec::new();
    for name in &names {
        let Err(why) = groups::delete(&mut client, [name]) else {
            deleted.push(name.as_str());
            continue;
        };
        let cause = match why.code {
            Some(ErrorCode::GroupIdNotFound) => {
                "GroupIdNotFoundException: The group id does not exist."
            }
            Some(ErrorCode::NonEmptyGroup) => "GroupNotEmptyException: The group is not empty.",
            _ => return Err(why.into()),
        };
        failures.push(format!("* Group '{name}' could not be deleted due to: {ERRORS}.{cause}"));
    }
    let deleted = deleted.join("', '");
    if failures.is_empty() {
        return print(&format!(
            "Deletion of requested consumer groups ('{deleted}') was successful."
        ));
    }
    print(&format!("\nError: Deletion of some consumer groups failed:\n{}", failures.join("\n")))?;
    if !deleted.is_empty() {
        print(&format!("\nThese consumer groups were deleted successfully: '{deleted}'"))?;
    }
    Ok(())
}

fn delete_offsets(mut flags: Flags) -> Result<(), Stop> {
    let (_, group) = flags.required(&["group"])?;
    let topics = flags.values("topic");
    if topics.is_empty() {
        return fail!("--delete-offsets requires --topic");
    }
    let client = &mut connect(flags)?;
    let mut summary = format!("Request succeeded for deleting offsets from group {group}.");
    let mut table = Table::new(&[("TOPIC", 15), ("PARTITION", 10), ("STATUS", 15)]);
    for topic in partitions(client, &topics)? {
        let mut offsets = Offsets::new();
        for partition in &topic.partitions {
            offsets.insert((name_of(&topic).to_owned(), partition.partition_index), 0);
        }
        let status = match delete_committed(client, &group, &offsets) {
            Ok(()) => "Successful".to_owned(),
            Err(why) if why.is(ErrorCode::GroupSubscribedToTopic) => {
                "\nError: Encountered some partition-level error, see the follow-up details."
                    .clone_into(&mut summary);
                format!("Error: {ERRORS}.GroupSubscribedToTopicException: {why}")
            }
            Err(why) => return Err(why.into()),
        };
        for (name, index) in offsets.into_keys() {
            table.rows.push(vec![name, index.to_string(), status.clone()]);
        }
    }
    print(&format!("{summary}\n\n{}", table.text()))
}
