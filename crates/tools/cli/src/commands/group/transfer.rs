//! `gofka group export`, `import` and `delete-offsets`, for groups of every type.

use std::path::PathBuf;

use clap::Args;
use gofka_admin::groups::lag::Position;
use gofka_admin::groups::members::{self, Kind};
use gofka_admin::groups::reset;
use gofka_admin::{List, OffsetSpec, Result, all_done, check, check_operation, fail, offsets};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{Offsets, Target, group_id, name_of, text};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{
    DeleteShareGroupOffsetsRequest, OffsetDeleteRequest,
    delete_share_group_offsets_request as share,
};

use super::offsets_file;
use crate::{Stop, confirm, say};

#[derive(Args, Debug)]
pub(crate) struct Import {
    /// The group ID
    group: String,
    /// A file with a topic, a partition and an offset on each line, or - for standard input
    file: PathBuf,
    /// If the group does not exist yet, create it as a share group instead of a consumer group
    #[arg(long)]
    share: bool,
    /// Show the new offsets without applying them
    #[arg(long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub(crate) struct DeleteOffsets {
    /// The group ID
    group: String,
    /// Delete the offsets for this topic; can be repeated
    #[arg(long = "topic", value_name = "NAME", required = true)]
    topics: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Whether an existing group is a share group, and its offsets for `topics`, or for all topics.
fn current(client: &mut Client, group: &str, topics: &[String]) -> Result<(bool, Offsets)> {
    let is_share = members::described(client, group)?.0 == Kind::Share;
    let mut offsets = Position::of(client, group, is_share)?.offsets;
    if let Some(name) = topics.iter().find(|name| !offsets.keys().any(|it| it.0 == **name)) {
        return fail!(
            "group {group} has no offsets for topic {name}; gofka group lag shows its topics"
        );
    }
    offsets.retain(|(name, _), _| topics.is_empty() || topics.contains(name));
    Ok((is_share, offsets))
}

pub(crate) fn export(client: &mut Client, group: &str, topics: &[String]) -> Result<List> {
    let mut list = List::new(&offsets_file::COLUMNS);
    for ((name, partition), offset) in current(client, group, topics)?.1 {
        list.push([name.into(), partition.into(), offset.into()]);
    }
    Ok(list)
}

impl Import {
    pub(crate) fn run(self, client: &mut Client) -> Result<List> {
        let Self { group, file, share, dry_run } = self;
        let mut wanted = offsets_file::read(&file)?;
        let is_share = reset::is_share(&members::find(client, &group)?, &group, share)?;
        clamp(client, &mut wanted)?;
        let before = Position::of(client, &group, is_share)?.offsets;
        if !dry_run {
            reset::set_offsets(client, &group, is_share, &wanted)?;
        }
        Ok(reset::changes(&before, &wanted))
    }
}

/// Moves each offset into the range of its partition. Fails if a partition does not exist.
fn clamp(client: &mut Client, wanted: &mut Offsets) -> Result<()> {
    let mut names: Vec<String> = wanted.keys().map(|(name, _)| name.clone()).collect();
    names.dedup();
    let mut topics = client.topics(Some(&names))?;
    for topic in &mut topics {
        let name = name_of(topic).to_owned();
        topic.partitions.retain(|it| wanted.contains_key(&(name.clone(), it.partition_index)));
    }
    let starts = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
    let ends = offsets::resolve(client, &topics, OffsetSpec::End)?;
    if let Some((name, index)) = wanted.keys().find(|partition| !ends.contains_key(partition)) {
        return fail!(
            "partition {name}-{index} does not exist; add it with gofka topic alter, or remove \
             its line from the file"
        );
    }
    for (partition @ (name, index), offset) in wanted {
        let (start, end) = (starts.get(partition).copied().unwrap_or(0), ends[partition]);
        if *offset > end {
            say(&format!("gofka: offset {offset} is past the end of {name}-{index}; using {end}"));
        }
        *offset = (*offset).min(end).max(start);
    }
    Ok(())
}

impl DeleteOffsets {
    pub(crate) fn run(self, client: &mut Client) -> Result<(), Stop> {
        let Self { group, topics, yes } = self;
        let (is_share, offsets) = current(client, &group, &topics)?;
        confirm::deletion(yes, || {
            Ok(format!("Delete the offsets of group {group} for {}?", topics.join(", ")))
        })?;
        let delete = if is_share { delete_start_offsets } else { delete_committed };
        Ok(delete(client, &group, &offsets)?)
    }
}

pub(crate) fn delete_committed(client: &mut Client, group: &str, offsets: &Offsets) -> Result<()> {
    let partition = |index, _| OffsetDeleteRequestPartition::default().with_partition_index(index);
    let topics = offsets::by_topic(offsets, partition).map(|(name, partitions)| {
        OffsetDeleteRequestTopic::default().with_name(name).with_partitions(partitions)
    });
    let request =
        OffsetDeleteRequest::default().with_group_id(group_id(group)).with_topics(topics.collect());
    let response = client.send(Target::Group(group), 0, &request, |it| vec![it.error_code])?;
    check_operation(Operation::Delete, &format!("group {group}"), response.error_code, None)?;
    let subscribed = text("members of the group subscribe to the topic; stop them first");
    all_done(response.topics.iter().map(|topic| {
        let code = topic.partitions.iter().map(|it| it.error_code).find(|code| *code != 0);
        let code = code.unwrap_or_default();
        let message =
            Some(&subscribed).filter(|_| code == ErrorCode::GroupSubscribedToTopic.code());
        check_operation(Operation::Read, &format!("topic {}", topic.name.as_str()), code, message)
    }))
}

fn delete_start_offsets(client: &mut Client, group: &str, offsets: &Offsets) -> Result<()> {
    let topics = offsets::by_topic(offsets, |_, _| ()).map(|(name, _)| {
        share::DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(name)
    });
    let request = DeleteShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics.collect());
    let response = client.send(Target::Group(group), 0, &request, |it| vec![it.error_code])?;
    let message = response.error_message.as_ref();
    check_operation(Operation::Delete, &format!("group {group}"), response.error_code, message)?;
    all_done(response.responses.iter().map(|it| {
        check(
            &format!("topic {}", it.topic_name.as_str()),
            it.error_code,
            it.error_message.as_ref(),
        )
    }))
}
