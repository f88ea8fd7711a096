//! `kafka-metadata-quorum describe`.

use std::fmt::Write as _;

use gofka_client::address;
use kafka_protocol::messages::describe_quorum_response::{
    Node, PartitionData as Quorum, ReplicaState,
};

use super::connection::connect;
use super::flags::{Flags, Tool};
use super::{java, readiness};
use crate::commands::voter;
use crate::output::print;
use crate::{Stop, output};

pub(super) const TOOL: Tool = Tool {
    name: "kafka-metadata-quorum",
    instead: "gofka voter list",
    flags: "status replication human-readable",
    run,
};

fn run(mut flags: Flags) -> Result<(), Stop> {
    if std::mem::take(&mut flags.words) != ["describe"] {
        return Err(flags.unsupported("a subcommand other than describe").into());
    }
    let (action, _) = flags.required(&["status", "replication"])?;
    let as_ages = action == "replication" && flags.switch("human-readable");
    let mut client = connect(flags)?;
    let (quorum, nodes) = voter::describe_with_nodes(&mut client)?;
    let voters = &quorum.current_voters;
    let leader = voters.iter().find(|voter| voter.replica_id == quorum.leader_id);
    let leader = leader.ok_or("the metadata quorum has no leader; run gofka cluster status")?;
    if action == "replication" {
        return output::write(&replication(&quorum, leader, as_ages));
    }
    let last = voters.iter().min_by_key(|voter| voter.log_end_offset).unwrap_or(leader);
    let lag_ms = match (leader.last_caught_up_timestamp, last.last_caught_up_timestamp) {
        _ if last.replica_id == leader.replica_id => 0,
        (now @ 0.., then @ 0..) => now - then,
        _ => -1,
    };
    for (name, value) in [
        ("ClusterId:", readiness::cluster_id(&mut client)?),
        ("LeaderId:", quorum.leader_id.0.to_string()),
        ("LeaderEpoch:", quorum.leader_epoch.to_string()),
        ("HighWatermark:", quorum.high_watermark.to_string()),
        ("MaxFollowerLag:", (leader.log_end_offset - last.log_end_offset).to_string()),
        ("MaxFollowerLagTimeMs:", lag_ms.to_string()),
        ("CurrentVoters:", members(voters, &nodes)),
        ("CurrentObservers:", members(&quorum.observers, &nodes)),
    ] {
        print(&format!("{name:<24}{value}"))?;
    }
    Ok(())
}

fn members(replicas: &[ReplicaState], nodes: &[Node]) -> String {
    let mut members = Vec::new();
    for replica in replicas {
        let mut fields = format!("\"id\": {}", replica.replica_id.0);
        if !replica.replica_directory_id.is_nil() {
            let id = java::uuid(replica.replica_directory_id.as_bytes());
            let _ = write!(fields, ", \"directoryId\": \"{id}\"");
        }
        let own = nodes.iter().filter(|node| node.node_id == replica.replica_id);
        let endpoints = own.flat_map(|node| &node.listeners).map(|listener| {
            format!("{}://{}", listener.name, address(&listener.host, listener.port.into()))
        });
        let endpoints: Vec<String> = endpoints.collect();
        if !endpoints.is_empty() {
            let _ = write!(fields, ", \"endpoints\": {endpoints:?}");
        }
        members.push(format!("{{{fields}}}"));
    }
    format!("[{}]", members.join(", "))
}

fn replication(quorum: &Quorum, leader: &ReplicaState, as_ages: bool) -> String {
    let headings =
        "NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status";
    let mut rows: Vec<Vec<String>> = vec![headings.split(' ').map(str::to_owned).collect()];
    let mut replicas = vec![(leader, "Leader")];
    let followers =
        quorum.current_voters.iter().filter(|voter| voter.replica_id != leader.replica_id);
    replicas.extend(followers.map(|voter| (voter, "Follower")));
    replicas.extend(quorum.observers.iter().map(|observer| (observer, "Observer")));
    for (replica, status) in replicas {
        rows.push(vec![
            replica.replica_id.0.to_string(),
            java::uuid(replica.replica_directory_id.as_bytes()),
            replica.log_end_offset.to_string(),
            (leader.log_end_offset - replica.log_end_offset).to_string(),
            time(replica.last_fetch_timestamp, as_ages),
            time(replica.last_caught_up_timestamp, as_ages),
            status.to_owned(),
        ]);
    }
    let mut text = String::new();
    for row in &rows {
        for (column, cell) in row.iter().enumerate() {
            let width = rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
            let _ = write!(text, "{cell:<width$}\t");
        }
        text.push('\n');
    }
    text
}

fn time(time_ms: i64, as_age: bool) -> String {
    if as_age && time_ms >= 0 {
        return format!("{} ms ago", gofka_admin::clock::now().0 - time_ms);
    }
    time_ms.to_string()
}
