//! Sends the source's group offsets to the coordinators of this cluster.

use std::collections::BTreeMap;

use gofka_client::Client;
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;

use super::group_offsets::{self, Found, GroupOffsets, Wanted};
use super::peers::{self, Ask};
use super::problem::Problem;
use super::run::Run;
use super::status;

const GROUPS_AT_ONCE: usize = 100;

/// Copies the groups once, on the keeper. Returns notes about those that it has left out.
pub(super) async fn copy(
    run: &Run,
    client: &mut Client,
    wanted: &Wanted<'_>,
) -> Result<Vec<String>, Problem> {
    if wanted.topics.is_empty() || run.definition.groups.include.is_empty() {
        return Ok(Vec::new());
    }
    let mut known = run.groups.lock().await;
    let Found { mut groups, active, mut notes } =
        group_offsets::read(run, client, wanted, &mut known).await?;
    let mut readers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for group in &groups {
        for (topic, ..) in &group.offsets {
            let of_topic = readers.entry(topic.clone()).or_default();
            if active.contains(&group.group) && of_topic.last() != Some(&group.group) {
                of_topic.push(group.group.clone());
            }
        }
    }
    for topic in wanted.topics {
        let active = readers.get(topic).cloned().unwrap_or_default();
        run.kept.lock().topics.entry(topic.clone()).or_default().active_groups = active;
    }
    let mut problem = limit_to_copies(run, &mut groups, readers.into_keys().collect()).await.err();
    let mut by_node: BTreeMap<NodeId, Vec<GroupOffsets>> = BTreeMap::new();
    for group in groups {
        match run.options.groups.find(&group.group).await {
            Ok(node) => by_node.entry(node).or_default().push(group),
            Err(code) => problem = Some(not_stored(&group.group, code)),
        }
    }
    for (node, groups) in by_node {
        for chunk in groups.chunks(GROUPS_AT_ONCE) {
            let reply = peers::ask(run, node, Ask::Commit(run.node(), chunk.to_vec())).await;
            let codes = reply.map_or(vec![ErrorCode::RequestTimedOut], |reply| reply.commits);
            for (GroupOffsets { group, is_share, .. }, code) in chunk.iter().zip(codes) {
                match code {
                    ErrorCode::None => {}
                    ErrorCode::NonEmptyGroup if *is_share => {}
                    ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound => notes.push(format!(
                        "group {group}: it has run on this cluster, so its offsets are not copied. \
                         To copy them again, run gofka group delete"
                    )),
                    code => problem = Some(not_stored(group, code)),
                }
            }
        }
    }
    problem.map_or(Ok(notes), Err)
}

fn not_stored(group: &str, code: ErrorCode) -> Problem {
    Problem(format!("the offsets of group {group} cannot be stored yet ({})", code.name()))
}

/// A consumer whose offset is past the end of the copy would be reset. Removes the offsets of
/// partitions whose end is unknown, and then fails.
async fn limit_to_copies(
    run: &Run,
    groups: &mut [GroupOffsets],
    topics: Vec<String>,
) -> Result<(), Problem> {
    if topics.is_empty() {
        return Ok(());
    }
    let (reports, _) = status::collect(run, &topics).await;
    let mut result = Ok(());
    for group in groups {
        group.offsets.retain_mut(|(topic, index, offset, _)| {
            let report = reports.get(topic).and_then(|all| all.get(*index as usize));
            match report {
                Some(Some(report)) => *offset = report.high_watermark.min(*offset),
                Some(None) => result = Err(Problem(format!("{topic}-{index} has no leader here"))),
                None => {}
            }
            matches!(report, Some(Some(_)))
        });
    }
    result
}
