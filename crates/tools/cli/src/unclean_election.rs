//! Confirms and runs an unclean election, and then names the groups that would skip new records.
//!
//! Used by `gofka cluster recover` and `gofka partition elect --unclean`.

use std::collections::BTreeSet;

use gofka_admin::cluster_status::{partitions, waiting_partitions};
use gofka_admin::elections::{self, Election};
use gofka_admin::groups::past_end::PastEnds;
use gofka_admin::groups::{self, lag};
use gofka_admin::{OffsetSpec, Result, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, PartitionName, name_of};
use gofka_core::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, is_internal};
use gofka_core::user_messages::short_list;

use crate::{Stop, confirm, say};

const RISKS: &str = "\
This election loses the acknowledged records that the elected replica lacks. To lose nothing, start
the missing node instead, with all its disks mounted.
- A transaction can lose some records, or its outcome, so it may no longer be atomic.
- New records can get the offsets of lost ones. A group or queue that has read the lost records then
  skips as many new ones.";
/// How many partitions a message names.
const NAMES_MAX: usize = 20;

pub(crate) fn run(client: &mut Client, names: &[PartitionName], yes: bool) -> Result<(), Stop> {
    let count = partitions(names.len());
    let offline = offline_positions(client, names)?;
    say(RISKS);
    match &offline {
        None => say("After the election, this command names such groups."),
        Some(why) => say(&format!(
            "After the election, this command may not find all such groups, because {why}. To \
             elect leaders for all offline partitions that have an available replica, run gofka \
             cluster recover without --topic."
        )),
    }
    confirm::data_loss(yes, &format!("Elect leaders for {count}, and accept that loss?"))?;

    // Producers write as soon as there is a leader, so the end offsets must be known before.
    let (ends, unchecked) = match ends_of_waiting(client) {
        Ok(ends) => (ends, offline),
        Err(why) => (Offsets::new(), Some(why.to_string())),
    };

    elections::elect(client, Election::Unclean, names)?;
    say(&format!("elected leaders for {count}"));

    let unchecked = match groups_past_end(client, names, &ends) {
        Ok(PastEnds { found, why_incomplete }) => {
            for group in found {
                // An earlier election may have left groups past the end of other partitions.
                let is_new = names.contains(group.partition());
                say(&if is_new { group.warning_at_loss() } else { group.warning() });
            }
            unchecked.or(why_incomplete)
        }
        Err(why) => Some(why.to_string()),
    };
    if let Some(why) = unchecked {
        say(&unchecked_warning(&why, names, &ends));
    }
    Ok(())
}

/// Why the positions of some groups will be unknown even after the election of `names`.
fn offline_positions(client: &mut Client, names: &[PartitionName]) -> Result<Option<String>> {
    let topics = client.topics(None)?;
    let mut stores = [CONSUMER_OFFSETS, SHARE_GROUP_STATE].into_iter();
    let offline = stores.find(|topic| groups::has_offline(&topics, topic, names));

    Ok(offline.map(|topic| format!("{topic} has offline partitions")))
}

/// The end offsets of the replicas that an election would choose.
fn ends_of_waiting(client: &mut Client) -> Result<Offsets> {
    let mut ends = Offsets::new();
    for waiting in waiting_partitions(client)?.unwrap_or_default() {
        if let Some(end) = waiting.end_offset {
            ends.insert((waiting.topic, waiting.partition), end);
        }
    }
    Ok(ends)
}

fn unchecked_warning(why: &str, names: &[PartitionName], ends: &Offsets) -> String {
    let mut losses = Vec::new();
    for name @ (topic, index) in names.iter().filter(|(topic, _)| !is_internal(topic)) {
        let offset = ends.get(name).map(|end| format!(" from offset {end} on"));
        losses.push(format!("{topic}-{index}{}", offset.unwrap_or_default()));
    }

    let warning = format!("not all groups were checked: {why}");
    if losses.is_empty() {
        return warning;
    }
    format!(
        "{warning}. Once no partition is offline, and before producers write again, run gofka \
         doctor. Otherwise, reset each group that has read lost records of {}",
        short_list(losses, NAMES_MAX)
    )
}

/// Apache Kafka reports no `earlier_ends`, so its current end offsets are used.
fn groups_past_end(
    client: &mut Client,
    names: &[PartitionName],
    earlier_ends: &Offsets,
) -> Result<PastEnds> {
    let elected: BTreeSet<&PartitionName> = names.iter().collect();
    let mut topics = client.topics(None)?;
    for topic in &mut topics {
        let name = name_of(topic).to_owned();
        topic.partitions.retain(|one| elected.contains(&(name.clone(), one.partition_index)));
    }
    topics.retain(|topic| !topic.partitions.is_empty());

    // This waits until the new leaders serve, which may be the coordinators of the groups.
    let mut ends = offsets::resolve(client, &topics, OffsetSpec::End)?;
    for (partition, end) in &mut ends {
        *end = earlier_ends.get(partition).copied().unwrap_or(*end);
    }

    // The caller knows from before the election whether the listing is complete.
    let ids = client.ids()?;
    let groups = groups::names(client, ids)?.groups;
    lag::past_ends(client, &groups, ends)
}
