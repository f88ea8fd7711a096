//! The check of `gofka doctor` for a quorum or partitions that the loss of one rack would stop.

use std::collections::{BTreeMap, BTreeSet};

use gofka_admin::cluster_status::Status;
use gofka_client::name_of;
use gofka_core::user_messages::short_list;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use super::findings::Findings;

const CHECK: &str = "racks";

/// A replicated partition, and how many of its replicas must be in sync.
struct Placed {
    name: String,
    replicas: Vec<i32>,
    needed: usize,
}

/// Adds the findings, if the brokers are in several racks. `min_insync` is by topic.
pub(crate) fn check(
    status: &Status,
    topics: &[MetadataResponseTopic],
    min_insync: &BTreeMap<String, usize>,
    findings: &mut Findings,
) {
    if status.racks.values().collect::<BTreeSet<_>>().len() < 2 {
        return;
    }
    let mut partitions = Vec::new();
    for topic in topics {
        let needed = min_insync.get(name_of(topic)).copied().unwrap_or(1);
        let replicated = topic.partitions.iter().filter(|it| it.replica_nodes.len() > 1);
        partitions.extend(replicated.map(|partition| Placed {
            name: format!("{}-{}", name_of(topic), partition.partition_index),
            replicas: partition.replica_nodes.iter().map(|node| node.0).collect(),
            needed: needed.min(partition.replica_nodes.len()),
        }));
    }
    let risks = risks(&status.racks, &status.voters, &partitions);
    if risks.is_empty() {
        let knows_voters = !status.voters.is_empty()
            && status.voters.iter().all(|voter| status.racks.contains_key(voter));
        let quorum = if knows_voters {
            ", and so can the controller quorum"
        } else {
            "; the racks of the voters are not known"
        };
        findings.ok(CHECK, format!("every replicated partition can lose one rack{quorum}"));
    }
    for risk in risks {
        findings.warn(CHECK, risk);
    }
}

/// One sentence for each thing that the loss of one rack would stop.
fn risks(
    racks: &BTreeMap<i32, String>,
    voters: &BTreeSet<i32>,
    partitions: &[Placed],
) -> Vec<String> {
    let mut risks = Vec::new();
    for rack in racks.values().collect::<BTreeSet<_>>() {
        let remains = |node: &&i32| racks.get(*node) != Some(rack);
        if !voters.is_empty() && voters.iter().filter(remains).count() * 2 <= voters.len() {
            risks.push(format!(
                "the controller quorum has no majority without rack {rack}; run nodes with the \
                 controller role in at least three racks"
            ));
        }
        let stopped =
            partitions.iter().filter(|it| it.replicas.iter().filter(remains).count() < it.needed);
        let stopped: Vec<String> = stopped.map(|partition| partition.name.clone()).collect();
        if !stopped.is_empty() {
            risks.push(format!(
                "without rack {rack}, these partitions have fewer replicas than \
                 min.insync.replicas: {}; run gofka cluster balance. If they remain, put \
                 replicas in other racks with gofka partition move, or lower min.insync.replicas",
                short_list(&stopped, 10)
            ));
        }
    }
    risks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rack_with_a_majority_of_the_voters_or_too_many_replicas_is_named() {
        let racks = (0..).zip(["a", "a", "b", "c"].map(str::to_owned)).collect();
        let risks = |voters: [i32; 3], replicas: [i32; 3]| {
            let name = "orders-0".to_owned();
            risks(&racks, &voters.into(), &[Placed { name, replicas: replicas.into(), needed: 2 }])
        };
        assert_eq!(risks([0, 2, 3], [1, 2, 3]), Vec::<String>::new());
        let [quorum] = &risks([0, 1, 2], [1, 2, 3])[..] else { panic!("one risk") };
        assert!(quorum.contains("no majority without rack a"), "{quorum}");
        let [partition] = &risks([0, 2, 3], [0, 1, 3])[..] else { panic!("one risk") };
        assert!(partition.contains("rack a") && partition.contains("orders-0"), "{partition}");
    }
}
