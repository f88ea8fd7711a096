//! `gofka partition accept-loss`: gives up the damaged records that no replica has.

use std::collections::{BTreeSet, HashMap};

use clap::Args;
use gofka_admin::{List, Result, fail, node_facts};
use gofka_client::blocking::Client;
use gofka_core::tagged_fields::{ACCEPT_LOSS, DamagedReplica, NodeFacts};
use gofka_core::user_messages;
use kafka_protocol::messages::AlterReplicaLogDirsRequest;

use super::elect::print_if_any;
use super::selection::Selection;
use crate::{Output, Stop, confirm};

#[derive(Args, Debug)]
pub(crate) struct AcceptLoss {
    #[command(flatten)]
    selection: Selection,
    /// Only show the damaged offsets
    #[arg(long)]
    dry_run: bool,
    /// Accept the loss although a replica that may have the records is offline
    #[arg(long)]
    ignore_offline: bool,
    /// Accept the loss without asking for confirmation
    #[arg(short, long)]
    yes: bool,
}

impl AcceptLoss {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let partitions = self.selection.for_change(client)?;
        let selected: HashMap<_, _> = partitions.iter().map(|one| (&one.name, one)).collect();
        let nodes: BTreeSet<i32> = partitions.iter().flat_map(|one| one.replicas.clone()).collect();
        let live = client.ids()?;

        let mut damaged = Vec::new();
        let mut offline = BTreeSet::new();
        for node in nodes {
            if !live.contains(&node) {
                user_messages::say(&format!("node {node} is offline, and was not checked"));
                continue;
            }

            for replica in damaged_replicas(client, node)? {
                let name = (replica.topic.clone(), replica.partition);
                if let Some(partition) = selected.get(&name) {
                    offline.extend(partition.replicas.iter().filter(|node| !live.contains(node)));
                    offline.extend(&partition.offline);
                    damaged.push((node, replica));
                }
            }
        }

        for (_, replica @ DamagedReplica { topic, partition, .. }) in &damaged {
            if let Some(reuse) = replica.describe_reuse() {
                user_messages::say(&format!("in {topic}-{partition}, {reuse}"));
            }
        }
        if damaged.is_empty() || self.dry_run {
            return output.print_or(&table(&damaged), "these partitions have no known damage");
        }
        print_if_any(&table(&damaged), output)?;
        self.confirm(&damaged, &offline)?;

        for (node, replica) in &damaged {
            accept(client, *node, replica)?;
        }
        user_messages::say("accepted the loss; consumers skip the offsets that no replica had");
        Ok(())
    }

    fn confirm(
        &self,
        damaged: &[(i32, DamagedReplica)],
        offline: &BTreeSet<i32>,
    ) -> Result<(), Stop> {
        if let Some(node) = offline.first()
            && !self.ignore_offline
        {
            return fail!(
                "the replica on node {node} is offline, and may have these records. Start it, and \
                 the repair continues by itself. If it cannot return, pass --ignore-offline"
            );
        }

        for node in offline {
            user_messages::say(&format!(
                "before node {node} ever starts again, move the directories of these partitions \
                 out of its log directory; otherwise the replicas differ. Keep them, because they \
                 may have the lost records, which `gofka log dump DIR --records` prints"
            ));
        }
        if damaged.iter().any(|(_, replica)| replica.undecided.is_some()) {
            user_messages::say(
                "transactions that were open at the undecided offsets may have lost their \
                 markers, so their records there are removed too, and saved in a .truncated file",
            );
        }
        confirm::data_loss(self.yes, "Give up the records at these offsets?")?;
        Ok(())
    }
}

fn damaged_replicas(client: &mut Client, node: i32) -> Result<Vec<DamagedReplica>> {
    let response = client.node(node)?.call(4, &node_facts::request())?;

    match node_facts::parse(&response) {
        Some(NodeFacts { damaged_replicas: Some(damaged), .. }) => Ok(damaged),
        _ => fail!(
            "node {node} does not list its damaged replicas: this command needs a later release \
             than Gofka 0.5.0, and the Describe and Alter permissions on the cluster"
        ),
    }
}

fn accept(client: &mut Client, node: i32, replica: &DamagedReplica) -> Result<()> {
    let json = serde_json::to_vec(replica).expect("it has only text and numbers");
    let request =
        AlterReplicaLogDirsRequest::default().with_unknown_tagged_field(ACCEPT_LOSS, json.into());
    let response = client.node(node)?.call(2, &request)?;

    let problem = match response.unknown_tagged_fields.get(&ACCEPT_LOSS) {
        Some(problem) if problem.is_empty() => return Ok(()),
        Some(problem) => String::from_utf8_lossy(problem),
        None => "the node does not support this command".into(),
    };
    let DamagedReplica { topic, partition, .. } = replica;
    fail!("cannot accept the loss in {topic}-{partition} on node {node}: {problem}")
}

fn table(damaged: &[(i32, DamagedReplica)]) -> List {
    let mut list = List::new(&["topic", "partition", "node", "offsets", "undecided"]);
    for (node, replica) in damaged {
        let undecided = replica.undecided.map(|(first, last)| format!("{first} to {last}"));
        list.push([
            replica.topic.as_str().into(),
            replica.partition.into(),
            (*node).into(),
            replica.describe_offsets().into(),
            undecided.into(),
        ]);
    }

    list
}
