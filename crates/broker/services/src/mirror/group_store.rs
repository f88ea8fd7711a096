//! Stores and reads copied offsets on the coordinator of their group.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};
use gofka_groups::group::command::Fetch;
use gofka_groups::group::command::OffsetToCommit;
use gofka_groups::group::reply::FetchedOffset;
use gofka_groups::group::{Command, GroupId, Reply, ShareCommand, ShareReply, TopicIdPartition};
use gofka_groups::share::Operation;
use gofka_mirror::groups::GroupOffsets;
use gofka_mirror::local_state::{Groups, Offsets};
use gofka_raft::MetadataImage;

use super::run::{Run, keeper_of};

/// Refuses the offsets of a former `keeper`, which may have read them long ago.
pub(super) async fn store(run: &Run, keeper: NodeId, groups: Vec<GroupOffsets>) -> Vec<ErrorCode> {
    let image = run.image();
    if keeper_of(&image) != Some(keeper) {
        return vec![ErrorCode::NotController; groups.len()];
    }
    let stores: Vec<_> = groups.into_iter().map(|group| store_one(run, &image, group)).collect();
    join_all(stores).await.into_iter().map(|it| it.err().unwrap_or(ErrorCode::None)).collect()
}

async fn store_one(run: &Run, image: &MetadataImage, group: GroupOffsets) -> Result<(), ErrorCode> {
    let mut topics: BTreeMap<TopicName, Vec<_>> = BTreeMap::new();
    for (topic, index, offset, metadata) in group.offsets {
        let copy = image.mirrors.get(&run.name).and_then(|mirror| mirror.topics.get(&topic));
        let copy =
            copy.filter(|it| it.state.follows()).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let (leader_epoch, metadata) = (LeaderEpoch::NONE, Some(metadata));
        let offset = OffsetToCommit {
            offset,
            leader_epoch,
            metadata,
            committed_at: None,
            topic_id: copy.id,
        };
        topics.entry(TopicName::new(&topic)).or_default().push((PartitionIndex(index), offset));
    }
    let id = GroupId::new(&group.group);
    if !group.is_share {
        return match ask(run, &group.group, Command::CopyOffsets(id, topics.into_iter().collect()))
            .await
        {
            Reply::Commit(result) => {
                let mut codes = result?.into_iter().flat_map(|(_, all)| all).map(|(_, code)| code);
                codes.find(|code| *code != ErrorCode::None).map_or(Ok(()), Err)
            }
            other => Err(code_of(&other)),
        };
    }
    let has_state = share_partitions(run, &group.group).await?;
    let mut outcome = Ok(());
    // Topic by topic, because members may subscribe to one of them.
    for (name, partitions) in topics {
        let mut starts = Vec::new();
        for (index, start) in partitions {
            let partition = TopicIdPartition { topic: start.topic_id, index };
            if has_state.contains(&partition) && !group.replaces.contains(name.as_str()) {
                outcome = Err(ErrorCode::NonEmptyGroup);
            } else {
                starts.push((name.clone(), partition, start.offset));
            }
        }
        if starts.is_empty() {
            continue;
        }
        let failure =
            match ask(run, &group.group, Command::Share(id.clone(), ShareCommand::Copy(starts)))
                .await
            {
                Reply::Share(Ok(ShareReply::Reset(failures))) => failures.into_values().next(),
                other => Some(code_of(&other)),
            };
        match failure {
            Some(ErrorCode::NonEmptyGroup) => outcome = Err(ErrorCode::NonEmptyGroup),
            Some(code) => return Err(code),
            None => {}
        }
    }
    outcome
}

async fn ask(run: &Run, group: &str, command: Command) -> Reply {
    run.options.groups.submit(group, run.options.clock.now(), command).reply().await
}

async fn share_partitions(run: &Run, group: &str) -> Result<BTreeSet<TopicIdPartition>, ErrorCode> {
    match ask(run, group, Command::Share(GroupId::new(group), ShareCommand::Partitions)).await {
        Reply::Share(Ok(ShareReply::Partitions(partitions))) => Ok(partitions),
        other if code_of(&other) == ErrorCode::GroupIdNotFound => Ok(BTreeSet::new()),
        other => Err(code_of(&other)),
    }
}

/// Each group comes with whether it is a share group. Leaves out those that cannot be read.
pub(super) async fn read(run: &Run, groups: Vec<(String, bool)>) -> Groups {
    let mut found = Groups::new();
    for (group, is_share) in groups {
        let offsets = if is_share {
            start_offsets(run, &group).await
        } else {
            committed_offsets(run, &group).await
        };
        found.extend(offsets.map(|offsets| (group, offsets)));
    }
    found
}

async fn committed_offsets(run: &Run, group: &str) -> Option<Offsets> {
    let all =
        Fetch { group: GroupId::new(group), member: None, topics: None, require_stable: false };
    let Reply::Fetch(topics) = ask(run, group, Command::Fetch(all)).await else { return None };
    let image = run.image();
    let mut offsets = Offsets::new();
    for (topic, partitions) in topics {
        let Some(current) = image.topic(topic.as_str()) else { continue };
        for (index, fetched) in partitions {
            // The offsets of a deleted copy are about to be deleted too.
            if let FetchedOffset::Committed(committed) = fetched
                && [current.id, TopicId::NONE].contains(&committed.topic_id)
            {
                offsets.entry(topic.to_string()).or_default().insert(index.0, committed.offset);
            }
        }
    }
    Some(offsets)
}

async fn start_offsets(run: &Run, group: &str) -> Option<Offsets> {
    let image = run.image();
    let partitions = share_partitions(run, group).await.ok()?;
    let summaries = partitions.iter().map(|partition| (*partition, Operation::Summary)).collect();
    let states = run.options.shares.ask_all(&GroupId::new(group), summaries).await;
    let mut offsets = Offsets::new();
    for (partition, state) in partitions.into_iter().zip(states) {
        let Some(topic) = image.topic_names.get(&partition.topic) else { continue };
        let start = state.ok()?.start;
        offsets.entry(topic.to_string()).or_default().insert(partition.index.0, start);
    }
    Some(offsets)
}

fn code_of(reply: &Reply) -> ErrorCode {
    match reply {
        Reply::Unavailable(code) => *code,
        Reply::Share(Err(error)) => error.code,
        _ => ErrorCode::UnknownServerError,
    }
}
