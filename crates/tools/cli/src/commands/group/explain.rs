//! `gofka group explain`: why a group rebalanced, what to do about it, and which partitions moved.

use std::collections::BTreeMap;

use gofka_admin::List;
use gofka_admin::groups::members::{self, Kind};
use gofka_admin::groups::rebalances;
use gofka_admin::list::time;
use gofka_client::blocking::Client;
use serde_json::Value;

use crate::{Output, Stop, say};

fn changes(client: &mut Client, group: &str) -> Result<(Kind, Vec<Value>), Stop> {
    let why = "this broker does not report why groups rebalance; check the broker's log instead";
    let (kind, described) = members::described(client, group)?;
    Ok((kind, rebalances(&described).ok_or_else(|| Stop::from(why))?))
}

/// Prints the reassigned partitions, each with the rebalance that moved it.
pub(crate) fn moves(client: &mut Client, group: &str, output: Output) -> Result<(), Stop> {
    let mut list = List::new(&["time", "generation", "partition", "from", "to", "reason"]);
    let mut unreported = 0;
    for change in changes(client, group)?.1 {
        let moves = change["moves"].as_array().map_or(&[][..], Vec::as_slice);
        unreported += change["moved"].as_u64().unwrap_or(0).saturating_sub(moves.len() as u64);
        for moved in moves {
            let topic = moved["topic"].as_str().unwrap_or_default();
            list.push([
                time(change["time_ms"].as_i64().unwrap_or(-1)),
                change["generation"].clone(),
                format!("{topic}-{}", moved["partition"]).into(),
                moved["from"].clone(),
                moved["to"].clone(),
                change["reason"].as_str().unwrap_or_default().replace('_', " ").into(),
            ]);
        }
    }
    output.print(&list)?;
    if unreported > 0 {
        say(&format!(
            "{unreported} more partitions moved, but the coordinator did not keep or report their \
             details"
        ));
    } else if list.is_empty() && output.is_table() {
        say(
            "the coordinator has not moved any partitions; in a classic group, the members assign \
             the partitions themselves",
        );
    }
    Ok(())
}

pub(crate) fn explain(client: &mut Client, group: &str, output: Output) -> Result<(), Stop> {
    let mut list = List::new(&["time", "generation", "reason", "detail"]);
    let mut advice = BTreeMap::new();
    let (kind, changes) = changes(client, group)?;
    for change in changes {
        let reason = change["reason"].as_str().unwrap_or_default();
        advice.extend(what_helps(kind, reason).map(|helps| (reason.to_owned(), helps)));
        list.push([
            time(change["time_ms"].as_i64().unwrap_or(-1)),
            change["generation"].clone(),
            reason.replace('_', " ").into(),
            change["detail"].clone(),
        ]);
    }
    output.print(&list)?;
    if output.is_table() {
        if list.is_empty() {
            say("the group has not rebalanced since its coordinator started");
        }
        for (reason, helps) in advice {
            say(&format!("{}: {helps}", reason.replace('_', " ")));
        }
    }
    Ok(())
}

/// Advice for avoiding unwanted rebalances.
fn what_helps(kind: Kind, reason: &str) -> Option<&'static str> {
    Some(match reason {
        "session_expired" if kind == Kind::Share => {
            "the member missed heartbeats for share.session.timeout.ms, because it crashed or its \
             process or network stalled; the records that it had locked are delivered again"
        }
        "member_left" | "member_joined" if kind == Kind::Share => {
            "the other members keep reading; partitions are shared, and they move only to balance \
             the load"
        }
        "member_updated" if kind == Kind::Share => "a member changed its topic subscription",
        "session_expired" if kind == Kind::Streams => {
            "the member missed heartbeats for streams.session.timeout.ms, because it crashed, it \
             was closed without leaving the group, or its process or network stalled"
        }
        "session_expired" => {
            "the member missed heartbeats for session.timeout.ms, because it crashed or its \
             process or network stalled"
        }
        "join_expired" | "sync_expired" => {
            "the member did not rejoin within max.poll.interval.ms, because it takes longer than \
             that to process the records of one poll; lower max.poll.records"
        }
        "revocation_expired" => {
            "the member did not release its revoked partitions within max.poll.interval.ms, \
             because it takes longer than that to process the records of one poll; lower \
             max.poll.records"
        }
        "protocol_changed" => {
            "the first member with group.protocol=consumer joined, or the last such member left"
        }
        "member_left" | "member_joined" => {
            "a restart causes no rebalance if each member has its own group.instance.id and \
             rejoins within session.timeout.ms"
        }
        "member_updated" => {
            "a member rejoined with a different subscription, or after it released partitions to \
             other members"
        }
        "topics_changed" => "a topic was created or deleted, or partitions were added to a topic",
        "settings_changed" => "the group's settings for standby tasks or tags changed",
        "task_warmed_up" => {
            "a member has caught up with the state of a task and takes over that task"
        }
        "coordinator_moved" => {
            "another broker became the group coordinator, or the coordinator restarted; the \
             members keep working"
        }
        "static_member_replaced" => {
            "a member joined with a group.instance.id that was in use; either the member \
             restarted, or two members have the same ID"
        }
        _ => return None,
    })
}
