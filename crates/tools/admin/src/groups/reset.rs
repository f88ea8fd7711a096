//! Sets the offsets of an inactive group.

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{Offsets, PartitionName, Target, group_id};
use kafka_protocol::messages::OffsetCommitRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::protocol::StrBytes;

use super::lag::Position;
use super::members::{self, Found, Kind};
use super::{shares, unread};
use crate::queue::partition_io;
use crate::{List, OffsetSpec, Result, check_operation, clock, fail, offsets};

/// Where the offsets go.
#[derive(Clone, Copy, Debug)]
pub enum Goal {
    Position(OffsetSpec),
    /// This far from the committed offset.
    Shift(i64),
}

/// Whether `text` is a number with a plus, which looks like a shift but would be that offset.
pub fn looks_like_shift(text: &str) -> bool {
    text.trim().strip_prefix('+').is_some_and(|digits| digits.trim_start().parse::<u64>().is_ok())
}

/// What to reset. `gofka group reset --help` explains the fields.
pub struct Reset {
    pub group: String,
    pub topics: Vec<String>,
    pub partitions: Vec<i32>,
    pub to: Goal,
    pub share: bool,
    pub dry_run: bool,
}

impl Reset {
    pub fn run(self, client: &mut Client) -> Result<List> {
        let Self { group, mut topics, partitions, to, share, dry_run } = self;
        let found = members::find(client, &group)?;
        let is_share = is_share(&found, &group, share)?;
        let before = Position::of(client, &group, is_share)?.offsets;
        if topics.is_empty() {
            // Repartition topics are derived from the other topics, so resetting them would process
            // their records twice.
            let repartitions = match found.described {
                Err(why) if found.kind == Some(Kind::Streams) => return Err(why),
                described => described.map(|it| it.repartitions).unwrap_or_default(),
            };
            topics = before.keys().map(|(topic, _)| topic.clone()).collect();
            topics.dedup();
            topics.retain(|topic| !repartitions.contains(topic));
        }
        if topics.is_empty() {
            return fail!(
                "group {group} has no committed offsets; specify the topics with --topic"
            );
        }
        let mut topics = client.topics(Some(&topics))?;
        for topic in topics.chunks_mut(1) {
            offsets::choose(topic, &partitions)?;
        }
        let wanted = match to {
            Goal::Position(position) => {
                offsets::resolve(client, &topics, position.at(clock::now()))?
            }
            Goal::Shift(distance) => shifted(client, &topics, &before, distance)?,
        };
        if !dry_run {
            set_offsets(client, &group, is_share, &wanted)?;
        }
        Ok(changes(&before, &wanted))
    }
}

/// Moves the committed offsets in `topics`, as far as their logs reach.
fn shifted(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    committed: &Offsets,
    distance: i64,
) -> Result<Offsets> {
    let starts = offsets::resolve(client, topics, OffsetSpec::Beginning)?;
    let ends = offsets::resolve(client, topics, OffsetSpec::End)?;

    let clamp = |partition: &PartitionName, offset: i64| {
        offset.min(ends[partition]).max(starts.get(partition).copied().unwrap_or(0))
    };

    let mut from = committed.clone();
    from.retain(|partition, _| ends.contains_key(partition));
    if from.is_empty() {
        return fail!(
            "the group has no committed offset to shift in these partitions; give a position \
             instead"
        );
    }

    if distance > 0 {
        for (partition, offset) in &mut from {
            *offset = clamp(partition, *offset);
        }
        from = next_records(client, &from, distance)?;
    }
    for (partition, offset) in &mut from {
        *offset = clamp(partition, offset.saturating_add(distance));
    }
    Ok(from)
}

/// Moves `committed` past transaction markers and compacted offsets, so that a shift by one skips a
/// record. Fails at aborted records, which only some consumers get.
fn next_records(client: &mut Client, committed: &Offsets, distance: i64) -> Result<Offsets> {
    let mut next = unread::next_records(client, committed)?;

    for (partition, offset) in &mut next {
        let after_aborted = *offset;
        let first = first_record(client, partition, committed[partition])?;
        *offset = match first {
            Some(first) if first >= after_aborted => first,
            _ => first_record(client, partition, after_aborted)?.unwrap_or(after_aborted),
        };

        if let Some(aborted) = first.filter(|first| *first < after_aborted) {
            let (topic, index) = partition;
            return fail!(
                "nothing was changed, because offset {aborted} of {topic}-{index} is an aborted \
                 record. Reset that partition to the position {} if the group reads with \
                 read_committed, or else to {}",
                offset.saturating_add(distance),
                aborted.saturating_add(distance)
            );
        }
    }
    Ok(next)
}

/// The offset of the first record in a fetch at `from`, also if it is aborted.
fn first_record(client: &mut Client, partition: &PartitionName, from: i64) -> Result<Option<i64>> {
    Ok(partition_io::read(client, partition, from)?.records.first().map(|record| record.offset.0))
}

/// Whether the group is a share group. `share` is the flag that decides this for a new group.
pub fn is_share(found: &Found, group: &str, share: bool) -> Result<bool> {
    let is_share = found.kind.map_or(share, |kind| kind == Kind::Share);
    if share && !is_share {
        let refusal = found.described.as_ref().err().cloned();
        return Err(refusal.unwrap_or_else(|| format!("group {group} is not a share group").into()));
    }
    Ok(is_share)
}

/// Sets the offsets of an inactive group. Creates the group if it does not exist.
pub fn set_offsets(
    client: &mut Client,
    group: &str,
    is_share: bool,
    offsets: &Offsets,
) -> Result<()> {
    let change = if is_share { shares::start_at } else { commit };
    change(client, group, offsets)
}

/// A row with the old and the new offset for each partition of `after`.
pub fn changes(before: &Offsets, after: &Offsets) -> List {
    let mut list = List::new(&["topic", "partition", "from", "to"]);
    for (partition, to) in after {
        let from = before.get(partition).copied().into();
        list.push([partition.0.as_str().into(), partition.1.into(), from, (*to).into()]);
    }
    list
}

fn commit(client: &mut Client, group: &str, offsets: &Offsets) -> Result<()> {
    let partition = |index, offset| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_offset(offset)
            .with_committed_metadata(Some(StrBytes::default()))
    };
    let topics = offsets::by_topic(offsets, partition).map(|(name, partitions)| {
        OffsetCommitRequestTopic::default().with_name(name).with_partitions(partitions)
    });
    // The broker accepts a commit without a member ID and generation only if the group is empty.
    let request = OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics.collect());
    let response = client.send(Target::Group(group), 8, &request, |response| {
        response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
    })?;
    for partition in response.topics.into_iter().flat_map(|topic| topic.partitions) {
        check_operation(Operation::Read, &format!("group {group}"), partition.error_code, None)?;
    }
    Ok(())
}
