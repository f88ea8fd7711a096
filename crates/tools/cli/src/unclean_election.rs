//! Confirms and runs an unclean election, and then names the groups that would skip new records.
//!
//! Used by `gofka cluster recover` and `gofka partition elect --unclean`.

use std::collections::BTreeSet;

use gofka_admin::cluster_status::{partitions, waiting_partitions};
use gofka_admin::elections::{self, Election};
use gofka_admin::groups::past_end::PastEnd;
use gofka_admin::groups::{self, lag};
use gofka_admin::{OffsetSpec, Result, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, PartitionName, name_of};

use crate::{Stop, confirm, say};

const RISKS: &str = "\
This election loses the acknowledged records that the elected replica lacks.
- If a node has started without its disks, mount them instead.
- New records can get the offsets of lost ones. A group or queue that has read the lost records then
  skips as many new ones. This command names such groups after the election.
- A transaction can lose some records, or its outcome. Its producer's next commit or abort then
  decides the remaining records.";

pub(crate) fn run(client: &mut Client, names: &[PartitionName], yes: bool) -> Result<(), Stop> {
    let count = partitions(names.len());
    say(RISKS);
    confirm::data_loss(yes, &format!("Elect leaders for {count}, and accept that loss?"))?;

    // Producers write as soon as there is a leader, so the end offsets must be known before.
    let mut ends = Offsets::new();
    for waiting in waiting_partitions(client)?.unwrap_or_default() {
        if let Some(end) = waiting.end_offset {
            ends.insert((waiting.topic, waiting.partition), end);
        }
    }

    elections::elect(client, Election::Unclean, names)?;
    say(&format!("elected leaders for {count}"));

    match groups_past_end(client, names, &ends) {
        Ok(found) => found.iter().for_each(|group| say(&group.warning_at_loss())),
        Err(why) => say(&format!(
            "the offsets of groups were not checked: {why}. Run gofka doctor before producers \
             write again"
        )),
    }
    Ok(())
}

/// Apache Kafka reports no `earlier_ends`, so its current end offsets are used.
fn groups_past_end(
    client: &mut Client,
    names: &[PartitionName],
    earlier_ends: &Offsets,
) -> Result<Vec<PastEnd>> {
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

    let ids = client.ids()?;
    let groups = groups::names(client, ids)?;
    lag::past_ends(client, &groups, Some(ends))
}
