//! Stores a group's offsets for a restored topic, on the coordinator of that group.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use gofka_groups::group::command::OffsetToCommit;
use gofka_groups::group::{Command, GroupId, Reply, ShareCommand, ShareReply, TopicIdPartition};
use serde::{Deserialize, Serialize};

use super::shared::Shared;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RestoredGroup {
    pub(super) group: String,
    pub(super) is_share: bool,
    /// The new topic.
    pub(super) topic: TopicId,
    /// Partition, offset and metadata.
    pub(super) offsets: Vec<(PartitionIndex, Offset, String)>,
}

/// Returns whether the group has taken the offsets. After an error, the caller tries again.
pub(super) async fn store(shared: &Shared, restored: RestoredGroup) -> Result<bool, ErrorCode> {
    let RestoredGroup { group, is_share, topic, offsets } = restored;
    // A former leader's request must not rewind a group after the topic has opened.
    shared.options.controller.refresh().await.map_err(|error| error.code)?;
    let image = shared.options.controller.image();
    let name =
        image.topic_names.get(&topic).filter(|name| image.restore_source(name.as_str()).is_some());
    let name = name.ok_or(ErrorCode::UnknownTopicId)?;
    let id = GroupId::new(&group);
    let command = if is_share {
        let starts = offsets
            .into_iter()
            .map(|(index, start, _)| (name.clone(), TopicIdPartition { topic, index }, start));
        Command::Share(id, ShareCommand::Restore(starts.collect()))
    } else {
        let commits = offsets.into_iter().map(|(index, offset, metadata)| {
            let commit = OffsetToCommit {
                offset,
                leader_epoch: LeaderEpoch::NONE,
                metadata: Some(metadata),
                committed_at: None,
                topic_id: topic,
            };
            (index, commit)
        });
        Command::RestoreOffsets(id, vec![(name.clone(), commits.collect())])
    };
    let code = match shared
        .options
        .groups
        .submit(&group, shared.options.clock.now(), command)
        .reply()
        .await
    {
        Reply::Commit(Ok(topics)) => {
            let mut results = topics.iter().flat_map(|(_, partitions)| partitions);
            return Ok(results.all(|(_, code)| *code == ErrorCode::None));
        }
        Reply::Share(Ok(ShareReply::Reset(failures))) => {
            return failures.into_values().next().map_or(Ok(true), Err);
        }
        Reply::Commit(Err(code)) | Reply::Unavailable(code) => code,
        Reply::Share(Err(error)) => error.code,
        _ => ErrorCode::UnknownServerError,
    };
    match code {
        ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound | ErrorCode::InvalidRequest => {
            Ok(false)
        }
        code => Err(code),
    }
}
