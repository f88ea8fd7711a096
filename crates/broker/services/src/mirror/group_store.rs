//! Stores copied offsets on the coordinator of their group.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicName};
use gofka_groups::group::command::OffsetToCommit;
use gofka_groups::group::{Command, GroupId, Reply, ShareCommand, ShareReply, TopicIdPartition};
use gofka_raft::MetadataImage;

use super::group_offsets::GroupOffsets;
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
    let submit =
        |command| run.options.groups.submit(&group.group, run.options.clock.now(), command);
    if !group.is_share {
        return match submit(Command::CopyOffsets(id, topics.into_iter().collect())).reply().await {
            Reply::Commit(result) => {
                let mut codes = result?.into_iter().flat_map(|(_, all)| all).map(|(_, code)| code);
                codes.find(|code| *code != ErrorCode::None).map_or(Ok(()), Err)
            }
            other => Err(code_of(&other)),
        };
    }
    // A share group keeps the state that it has here, unless that is an earlier copy.
    let has_state = match submit(Command::Share(id.clone(), ShareCommand::Partitions)).reply().await
    {
        Reply::Share(Ok(ShareReply::Partitions(partitions))) => partitions,
        other if code_of(&other) == ErrorCode::GroupIdNotFound => BTreeSet::new(),
        other => return Err(code_of(&other)),
    };
    let (mut starts, mut outcome) = (Vec::new(), Ok(()));
    for (name, partitions) in topics {
        for (index, it) in partitions {
            let partition = TopicIdPartition { topic: it.topic_id, index };
            if has_state.contains(&partition) && !group.replaces.contains(name.as_str()) {
                outcome = Err(ErrorCode::NonEmptyGroup);
            } else {
                starts.push((name.clone(), partition, it.offset));
            }
        }
    }
    if starts.is_empty() {
        return outcome;
    }
    match submit(Command::Share(id, ShareCommand::Reset(starts))).reply().await {
        Reply::Share(Ok(ShareReply::Reset(failures))) => {
            failures.into_values().next().map_or(outcome, Err)
        }
        other => Err(code_of(&other)),
    }
}

fn code_of(reply: &Reply) -> ErrorCode {
    match reply {
        Reply::Unavailable(code) => *code,
        Reply::Share(Err(error)) => error.code,
        _ => ErrorCode::UnknownServerError,
    }
}
