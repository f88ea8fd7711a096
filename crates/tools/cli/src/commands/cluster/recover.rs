//! `gofka cluster recover`: ends the wait for nodes that cannot come back after an outage.
//!
//! `gofka cluster status` and `gofka doctor` show the same waiting partitions.

use std::fs;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use clap::Args;
use gofka_admin::cluster_status::{partitions, waiting_partitions};
use gofka_admin::{List, Result};
use gofka_core::rollback_files::{ACCEPTED, WAITING};
use gofka_core::tagged_fields::WaitingPartition;
use gofka_core::topic_name::CLUSTER_METADATA;
use gofka_core::user_messages;
use serde_json::Value;

use crate::{ClusterFlags, Output, Stop, confirm, output, unclean_election};

#[derive(Args, Debug)]
pub(crate) struct Recover {
    /// Recover only this topic; can be repeated
    #[arg(long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    /// End the wait of a voter that was restored from a backup; DIR is its metadata directory
    ///
    /// A restored voter waits for the other voters, and serves no clients during that time. Use
    /// this option if the other voters are down and cannot return. A log message of the restored
    /// node shows which directory to pass. Run the command on that node's machine.
    #[arg(long, value_name = "DIR", conflicts_with = "topics")]
    raft_dir: Option<PathBuf>,
    /// Accept the possible data loss without asking for confirmation
    #[arg(short, long)]
    yes: bool,
}

impl Recover {
    pub(crate) fn run(self, cluster: &ClusterFlags, output: Output) -> Result<(), Stop> {
        if let Some(raft_dir) = &self.raft_dir {
            return release_voter(raft_dir, self.yes);
        }
        let mut client = cluster.access()?.connect()?;
        if !self.topics.is_empty() {
            // Fails for a topic that does not exist.
            client.topics(Some(&self.topics))?;
        }
        let mut waiting = waiting_partitions(&mut client)?.ok_or_else(|| {
            "the broker does not list the waiting partitions: this command needs Gofka 0.3.0 or \
             later, and the Describe permission on the cluster"
                .to_owned()
        })?;
        waiting.retain(|one| self.topics.is_empty() || self.topics.contains(&one.topic));
        if waiting.is_empty() {
            if io::stderr().is_terminal() {
                user_messages::say("all partitions have a leader; there is nothing to recover");
            }
            return Ok(());
        }
        output.print_or(&possible_losses(&waiting), "the available replicas have no records")?;
        let empty = waiting.iter().filter(|one| one.is_empty).count();
        if empty > 0 {
            user_messages::say(&format!(
                "not listed: {} in which a replica that was in sync has no records. Those lose \
                 records only if that replica's disk was restored or damaged",
                partitions(empty)
            ));
        }
        waiting.retain(|one| !one.available.is_empty());
        if waiting.is_empty() {
            let why = "no replica of these partitions is available: start a node that has a \
                replica";
            return Err(Stop::from(why));
        }

        let names: Vec<_> = waiting.iter().map(|one| (one.topic.clone(), one.partition)).collect();
        unclean_election::run(&mut client, &names, self.yes)
    }
}

fn release_voter(raft_dir: &Path, yes: bool) -> Result<(), Stop> {
    let dir = raft_dir.join(format!("{CLUSTER_METADATA}-0"));
    let failed = |error| format!("{}: {}", dir.display(), user_messages::plain(&error));
    let text = match fs::read_to_string(dir.join(WAITING)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && dir.is_dir() => {
            user_messages::say(
                "this node is not waiting for another voter; there is nothing to recover",
            );
            return Ok(());
        }
        text => text.map_err(failed)?,
    };
    output::write(&format!("{text}\n"))?;
    confirm::data_loss(yes, "Let this node vote?")?;
    fs::rename(dir.join(WAITING), dir.join(ACCEPTED)).map_err(failed)?;
    user_messages::say(
        "the node can vote again. Once it serves clients, run `gofka cluster status` to see \
         which partitions are still waiting",
    );
    Ok(())
}

fn possible_losses(waiting: &[WaitingPartition]) -> List {
    let mut list = List::new(&["topic", "partition", "waiting_for", "available", "may_be_lost"]);
    for one in waiting.iter().filter(|one| !one.is_empty) {
        let loss = match one.end_offset {
            _ if one.available.is_empty() => "nothing: no replica can be elected".to_owned(),
            Some(end) => format!("records from offset {end} on"),
            None => "records that the elected replica lacks".to_owned(),
        };
        let (topic, partition) = (one.topic.as_str().into(), one.partition.into());
        let ids = |nodes: &[i32]| Value::from(nodes.to_vec());
        list.push([topic, partition, ids(&one.waiting_for), ids(&one.available), loss.into()]);
    }
    list
}
