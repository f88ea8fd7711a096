//! The lag of groups of every type, for `gofka group lag` and the web console.
//!
//! The broker reports the lag of a share group. For other groups, the lag is the distance from the
//! committed offset to the end offset.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{Offsets, Target, group_id, name_of};
use gofka_core::topic_name::SHARE_GROUP_STATE;
use kafka_protocol::messages::OffsetFetchRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde_json::Value;

use super::members::{self, Kind};
use super::past_end::{PastEnd, PastEnds};
use super::shares::{self, COUNTS};
use super::{States, has_offline, unread};
use crate::{List, OffsetSpec, Result, check_operation, clock, fail, offsets};

/// Up to this lag, the remaining offsets may be only transaction markers.
const UNCLEAR_MAX: i64 = 1_000;

const COLUMNS: [&str; 7] = ["group", "topic", "partition", "committed", "end", "lag", "client"];
const SECONDS: [&str; 1] = ["lag_seconds"];

/// The high watermarks of existing partitions; `None` for a partition without a leader.
type Ends = BTreeMap<(String, i32), Option<i64>>;

/// A group's position.
pub struct Position {
    /// Where the group resumes: its committed offsets, or its share partitions' start offsets.
    pub offsets: Offsets,
    /// The lag that the broker reports; only for share groups.
    reported_lag: Option<Offsets>,
}

impl Position {
    pub fn of(client: &mut Client, group: &str, is_share: bool) -> Result<Self> {
        if is_share {
            let starts = shares::starts(client, group)?;
            return Ok(Self { offsets: starts.offsets, reported_lag: Some(starts.lags) });
        }
        Ok(Self { offsets: committed(client, group)?, reported_lag: None })
    }

    /// Like [`Self::of`], for one of many groups. A broker waits 15 s for each share group whose
    /// state is offline, so none is asked for if `skips_shares`.
    fn of_listed(
        client: &mut Client,
        group: &str,
        is_share: bool,
        skips_shares: bool,
    ) -> Result<Self> {
        if is_share && skips_shares {
            return fail!(
                "the position of group {group} was not read, because {SHARE_GROUP_STATE} has \
                 offline partitions"
            );
        }
        Self::of(client, group, is_share)
    }

    /// For a share group whose state has no coordinator. Other groups are not affected by that.
    fn unknown_share() -> Self {
        Self { offsets: Offsets::new(), reported_lag: Some(Offsets::new()) }
    }

    /// The lag of each partition for which it is known.
    fn behind(&self, client: &mut Client, ends: &Ends) -> Result<Offsets> {
        self.reported_lag.clone().map_or_else(|| behind(client, &self.offsets, ends), Ok)
    }
}

/// The options of a lag query.
#[derive(Clone, Copy)]
pub struct Query {
    /// The user gave the group names, which may be wrong.
    pub are_named: bool,
    /// Also report the age of the oldest unread record.
    pub in_seconds: bool,
    /// Add the share group columns. A script that lists all groups does not expect them.
    pub with_counts: bool,
}

/// A group with its position, and the clients that read each partition.
struct Reading<'a> {
    group: &'a str,
    position: Position,
    readers: BTreeMap<(String, i32), Vec<String>>,
}

/// How far `groups` are behind, by partition, and a warning for each position that is unknown or
/// past the end.
pub fn lag<'a>(
    client: &mut Client,
    groups: impl IntoIterator<Item = &'a String>,
    asked: Query,
) -> Result<(List, Vec<String>)> {
    let skips_shares = !asked.are_named && is_share_state_offline(&client.topics(None)?);
    let (mut found, mut warnings) = (Vec::new(), Vec::new());
    for group in groups {
        found.push(reading(client, group, asked, skips_shares, &mut warnings)?);
    }
    let all = found.iter().flat_map(|it| it.position.offsets.keys().chain(it.readers.keys()));
    let topics = topics_of(&client.topics(None)?, all);
    let ends = ends(client, &topics)?;
    let known_ends = known(&ends);
    let mut list = List::new(&[&COLUMNS[..], &SECONDS, &COUNTS].concat());
    for Reading { group, position, readers } in &found {
        let past_ends = PastEnd::find(group, &position.offsets, &known_ends);
        warnings.extend(past_ends.iter().map(PastEnd::warning));

        let behind = position.behind(client, &ends)?;
        let ages = if asked.in_seconds { ages(client, position, &behind)? } else { Offsets::new() };
        let mut counts = BTreeMap::new();
        if position.reported_lag.is_some() && asked.with_counts {
            counts = shares::counts(client, group, &topics_of(&topics, position.offsets.keys()))?;
        }
        let read: BTreeSet<&str> = position.offsets.keys().map(|(it, _)| it.as_str()).collect();
        let mut partitions: BTreeSet<&(String, i32)> = readers.keys().collect();
        // Include the partitions that the group has not read from yet.
        partitions.extend(ends.keys().filter(|(topic, _)| read.contains(topic.as_str())));
        for partition in partitions {
            // A deleted topic has nothing left to read.
            let Some(end) = ends.get(partition).copied() else { continue };
            let [locked, waiting, archiving, given_up] = shares::counted(counts.get(partition));
            list.push([
                (*group).into(),
                partition.0.as_str().into(),
                partition.1.into(),
                position.offsets.get(partition).copied().into(),
                end.into(),
                behind.get(partition).copied().into(),
                readers.get(partition).map_or(Value::Null, |clients| clients.join(",").into()),
                ages.get(partition).copied().into(),
                locked,
                waiting,
                archiving,
                given_up,
            ]);
        }
    }
    if !asked.in_seconds {
        list.leave_out(&SECONDS);
    }
    if !asked.with_counts || found.iter().all(|it| it.position.reported_lag.is_none()) {
        list.leave_out(&COUNTS);
    }
    Ok((list, warnings))
}

fn reading<'a>(
    client: &mut Client,
    group: &'a str,
    asked: Query,
    skips_shares: bool,
    warnings: &mut Vec<String>,
) -> Result<Reading<'a>> {
    let found = members::find(client, group)?;
    let is_share = found.kind == Some(Kind::Share);
    let position = match Position::of_listed(client, group, is_share, skips_shares) {
        Err(why) if is_share && !asked.are_named => {
            warnings.push(why.message);
            Position::unknown_share()
        }
        position => position?,
    };
    let members = match found.described {
        Ok(described) => described.members,
        // Otherwise a wrong name would look like a group without lag.
        Err(why) if position.offsets.is_empty() && asked.are_named => return Err(why),
        Err(_) => Vec::new(),
    };
    let mut readers: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for member in members {
        for partition in member.partitions {
            let clients = readers.entry(partition).or_default();
            // Only a share group has several readers per partition; in others it is being
            // reassigned.
            if position.reported_lag.is_none() {
                clients.clear();
            }
            if let Err(at) = clients.binary_search(&member.client) {
                clients.insert(at, member.client.clone());
            }
        }
    }
    Ok(Reading { group, position, readers })
}

/// Why `listed`, the lag of `group`, may lack records that its members have yet to read.
pub fn missing_from(client: &mut Client, group: &str, listed: &List) -> Result<Option<String>> {
    let found = members::find(client, group)?;
    if found.kind.is_none() {
        return Ok(None);
    }
    let described = found.described?;
    if ["PreparingRebalance", "CompletingRebalance"].contains(&described.state.as_str()) {
        return Ok(Some(format!(
            "the members of group {group} have no partitions in its rebalance"
        )));
    }
    let mut known = HashSet::new();
    for row in listed.rows.iter().map(|row| listed.object(row)).filter(|row| row["group"] == group)
    {
        known.insert(format!("{}-{}", row["topic"].as_str().unwrap_or_default(), row["partition"]));
    }
    let mut topics = client.topics(None)?;
    topics.retain(|topic| described.subscribed.iter().any(|name| name == name_of(topic)));
    for ((topic, index), end) in ends(client, &topics)? {
        let partition = format!("{topic}-{index}");
        if end != Some(0) && !known.contains(&partition) {
            return Ok(Some(format!(
                "group {group} subscribes to {topic}, but has not read {partition}"
            )));
        }
    }
    Ok(None)
}

/// The total lag of each group, given as its name and whether it is a share group. Groups that have
/// read nothing, or that read an offline partition, are omitted.
pub fn totals<'a>(
    client: &mut Client,
    groups: impl Iterator<Item = (&'a str, bool)>,
) -> Result<BTreeMap<String, i64>> {
    let topics = client.topics(None)?;
    let skips_shares = is_share_state_offline(&topics);

    let mut positions = Vec::new();
    for (group, is_share) in groups {
        positions.push(match Position::of_listed(client, group, is_share, skips_shares) {
            Err(_) if is_share => (group, Position::unknown_share()),
            position => (group, position?),
        });
    }
    let partitions = positions.iter().flat_map(|(_, position)| position.offsets.keys());
    let ends = ends(client, &topics_of(&topics, partitions))?;
    let mut lags = BTreeMap::new();
    for (group, position) in &positions {
        let is_offline = |partition| ends.get(partition) == Some(&None);
        if position.offsets.keys().any(is_offline) {
            continue;
        }
        if !position.reported_lag.as_ref().unwrap_or(&position.offsets).is_empty() {
            lags.insert((*group).to_owned(), position.behind(client, &ends)?.values().sum());
        }
    }
    Ok(lags)
}

/// The positions of `groups` that are past the end of their partition. `earlier_ends` take the
/// place of the current ends. A group that cannot be read does not hide the others.
pub fn past_ends(client: &mut Client, groups: &States, earlier_ends: Offsets) -> Result<PastEnds> {
    let topics = client.topics(None)?;
    let skips_shares = is_share_state_offline(&topics);
    let mut result = PastEnds::default();

    let mut positions = Vec::new();
    for (group, (_, kind)) in groups {
        let is_share = kind.eq_ignore_ascii_case("share");
        match Position::of_listed(client, group, is_share, skips_shares) {
            Ok(position) => positions.push((group, position.offsets)),
            Err(why) => result.why_incomplete = result.why_incomplete.or(Some(why.message)),
        }
    }

    let partitions = positions.iter().flat_map(|(_, offsets)| offsets.keys());
    let mut ends = known(&ends(client, &topics_of(&topics, partitions))?);
    ends.extend(earlier_ends);

    for (group, offsets) in &positions {
        result.found.extend(PastEnd::find(group, offsets, &ends));
    }
    Ok(result)
}

/// The record counts of a share group by state, summed over its partitions.
pub fn counts(client: &mut Client, group: &str) -> Result<[Value; 4]> {
    let starts = shares::starts(client, group)?;
    let topics = topics_of(&client.topics(None)?, starts.offsets.keys());
    Ok(shares::counted(shares::counts(client, group, &topics)?.values()))
}

/// Those of `topics` that `partitions` belong to.
fn topics_of<'a>(
    topics: &[MetadataResponseTopic],
    partitions: impl Iterator<Item = &'a (String, i32)>,
) -> Vec<MetadataResponseTopic> {
    let names: BTreeSet<&str> = partitions.map(|partition| partition.0.as_str()).collect();
    topics.iter().filter(|topic| names.contains(name_of(topic))).cloned().collect()
}

fn ends(client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<Ends> {
    let found = offsets::resolve(client, &offsets::led(topics), OffsetSpec::End)?;
    let all = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| (name_of(topic).to_owned(), it.partition_index))
    });
    Ok(all.map(|partition| (partition.clone(), found.get(&partition).copied())).collect())
}

fn is_share_state_offline(topics: &[MetadataResponseTopic]) -> bool {
    has_offline(topics, SHARE_GROUP_STATE, &[])
}

/// The ends of the partitions that have a leader.
fn known(ends: &Ends) -> Offsets {
    ends.iter().filter_map(|(partition, end)| Some((partition.clone(), (*end)?))).collect()
}

/// The age in seconds of the oldest unread record in each partition; 0 if there is none.
fn ages(client: &mut Client, position: &Position, behind: &Offsets) -> Result<Offsets> {
    let (mut ages, mut from) = (behind.clone(), position.offsets.clone());
    ages.retain(|_, records| *records == 0);
    from.retain(|partition, _| behind.get(partition).is_some_and(|records| *records > 0));
    let made = unread::next_timestamps(client, &from)?;
    let now = clock::now();
    // Producers set the timestamps, and may omit them.
    for (partition, made) in made.into_iter().filter(|(_, made)| made.0 >= 0) {
        ages.insert(partition, (now.0 - made.0).max(0) / 1_000);
    }
    Ok(ages)
}

/// A group's committed offsets.
fn committed(client: &mut Client, group: &str) -> Result<Offsets> {
    // Version 7 is the newest that asks for one group.
    let request = OffsetFetchRequest::default().with_group_id(group_id(group)).with_topics(None);
    let response = client.send(Target::Group(group), 7, &request, |response| {
        let partitions = response.topics.iter().flat_map(|it| &it.partitions);
        partitions.map(|it| it.error_code).chain([response.error_code]).collect()
    })?;
    check_operation(Operation::Describe, &format!("group {group}"), response.error_code, None)?;
    let mut offsets = Offsets::new();
    for found in response.topics {
        for partition in found.partitions {
            let name = found.name.as_str().to_owned();
            check_operation(Operation::Describe, &name, partition.error_code, None)?;
            if partition.committed_offset >= 0 {
                offsets.insert((name, partition.partition_index), partition.committed_offset);
            }
        }
    }
    Ok(offsets)
}

/// A group's lag in each partition for which it has a committed offset.
fn behind(client: &mut Client, committed: &Offsets, ends: &Ends) -> Result<Offsets> {
    let behind = committed.iter().filter_map(|(partition, at)| {
        let end = ends.get(partition).copied().flatten()?;
        Some((partition.clone(), (end - at).max(0)))
    });
    let mut behind: Offsets = behind.collect();
    let mut unclear = committed.clone();
    unclear.retain(|partition, _| {
        behind.get(partition).is_some_and(|records| (1..=UNCLEAR_MAX).contains(records))
    });
    if unclear.is_empty() {
        return Ok(behind);
    }
    for (partition, next) in unread::next_records(client, &unclear)? {
        if ends[&partition].is_some_and(|end| next >= end) {
            behind.insert(partition, 0);
        }
    }
    Ok(behind)
}
