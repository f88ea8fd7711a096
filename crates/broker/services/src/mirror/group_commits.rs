//! Sends the source's group offsets to the coordinators of this cluster.

use std::collections::{BTreeMap, BTreeSet};

use gofka_client::{Client, name_of};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, TopicId};
use gofka_mirror::State;
use gofka_node::log;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use super::group_offsets::{self, Found, GroupOffsets, Wanted};
use super::peers::{self, Ask};
use super::problem::Problem;
use super::run::Run;
use super::status;

const GROUPS_AT_ONCE: usize = 100;

/// Copies the groups once, on the keeper. Returns notes about those that it cannot read.
pub(super) async fn copy(
    run: &Run,
    client: &mut Client,
    wanted: &Wanted<'_>,
) -> Result<Vec<String>, Problem> {
    if wanted.topics.is_empty() || run.definition.groups.include.is_empty() {
        return Ok(Vec::new());
    }
    let mut known = run.groups.lock().await;
    let Found { mut groups, active, notes } =
        group_offsets::read(run, client, wanted, &mut known).await?;
    remove_replaced(run, client, &mut groups).await?;
    let mut readers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for group in &groups {
        for (topic, ..) in &group.offsets {
            let of_topic = readers.entry(topic.clone()).or_default();
            if active.contains(&group.group) && of_topic.last() != Some(&group.group) {
                of_topic.push(group.group.clone());
            }
        }
    }
    note_source_groups(run, wanted, &groups, &readers);
    let mut problem = limit_to_copies(run, &mut groups, readers.into_keys().collect()).await.err();
    let mut by_node: BTreeMap<NodeId, Vec<GroupOffsets>> = BTreeMap::new();
    for mut group in groups {
        let copied = wanted.share_groups.and_then(|all| all.lock().get(&group.group).cloned());
        group.replaces = copied.unwrap_or_default();
        match run.options.groups.find(&group.group).await {
            Ok(node) => by_node.entry(node).or_default().push(group),
            Err(code) => problem = Some(not_stored(&group.group, code)),
        }
    }
    for (node, groups) in by_node {
        for chunk in groups.chunks(GROUPS_AT_ONCE) {
            let reply = peers::ask(run, node, Ask::Commit(run.node(), chunk.to_vec())).await;
            let codes = reply.map_or(vec![ErrorCode::RequestTimedOut], |reply| reply.commits);
            for (group, code) in chunk.iter().zip(codes) {
                match code {
                    ErrorCode::None => note_copied(run, wanted, group),
                    ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound => {
                        note_left_out(run, wanted, group);
                    }
                    code => problem = Some(not_stored(&group.group, code)),
                }
            }
        }
    }
    problem.map_or(Ok(notes), Err)
}

/// Removes the offsets of topics that the source has created again, which refer to other records.
/// Offsets are read by name, so the topic IDs must be read after them.
async fn remove_replaced(
    run: &Run,
    client: &mut Client,
    groups: &mut Vec<GroupOffsets>,
) -> Result<(), Problem> {
    let offsets = groups.iter().flat_map(|group| &group.offsets);
    let names: BTreeSet<_> = offsets.map(|(topic, ..)| topic.clone()).collect();
    if names.is_empty() {
        return Ok(());
    }
    let topics = run.metadata(client, Some(names.into_iter().collect())).await?.topics;
    let image = run.image();
    let is_replaced = |topic: &&MetadataResponseTopic| {
        let copy = image.mirrors.get(&run.name).and_then(|it| it.topics.get(name_of(topic)));
        copy.is_some_and(|copy| copy.is_replaced_by(TopicId(topic.topic_id)) == Some(true))
    };
    let replaced: BTreeSet<_> = topics.iter().filter(is_replaced).map(name_of).collect();
    groups.retain_mut(|group| {
        group.offsets.retain(|(topic, ..)| !replaced.contains(topic.as_str()));
        !group.offsets.is_empty()
    });
    Ok(())
}

/// Stores the active `readers` of each topic, and forgets the groups that the source has deleted.
fn note_source_groups(
    run: &Run,
    wanted: &Wanted<'_>,
    groups: &[GroupOffsets],
    readers: &BTreeMap<String, Vec<String>>,
) {
    let names: BTreeSet<_> = groups.iter().map(|it| &it.group).collect();
    let (image, mut kept) = (run.image(), run.kept.lock());
    for topic in wanted.topics {
        let seen = kept.topics.entry(topic.clone()).or_default();
        seen.active_groups = readers.get(topic).cloned().unwrap_or_default();
        // A cut-over may have left out share groups, which the other copies do not read.
        let copy = image.mirrors.get(&run.name).and_then(|it| it.topics.get(topic));
        if copy.is_some_and(|it| it.state == State::Mirroring) {
            seen.left_out_groups.retain(|group| names.contains(group));
        }
    }
}

fn note_copied(run: &Run, wanted: &Wanted<'_>, copied: &GroupOffsets) {
    let GroupOffsets { group, is_share, offsets, .. } = copied;
    let topics = offsets.iter().map(|(topic, ..)| topic);
    if let Some(share_groups) = wanted.share_groups.filter(|_| *is_share) {
        share_groups.lock().entry(group.clone()).or_default().extend(topics.clone().cloned());
    }
    let mut kept = run.kept.lock();
    for topic in topics {
        if let Some(seen) = kept.topics.get_mut(topic) {
            seen.left_out_groups.remove(group);
        }
    }
}

fn note_left_out(run: &Run, wanted: &Wanted<'_>, left_out: &GroupOffsets) {
    let GroupOffsets { group, offsets, .. } = left_out;
    if let Some(share_groups) = wanted.share_groups {
        // The group may now have state of its own.
        share_groups.lock().remove(group);
    }
    let mut kept = run.kept.lock();
    for (topic, ..) in offsets {
        if kept.topics.entry(topic.clone()).or_default().left_out_groups.insert(group.clone()) {
            log::warn!(
                mirror = run.name,
                group,
                topic,
                "the group has run on this cluster, so the mirror does not copy its offsets"
            );
        }
    }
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
