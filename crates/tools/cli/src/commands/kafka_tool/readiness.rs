//! The tools that health checks use to see whether a broker responds.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use gofka_admin::{Result, fail};
use gofka_client::blocking::Client;
use kafka_protocol::messages::MetadataRequest;

use super::connection::{Cluster, connect};
use super::flags::{Flags, Tool};
use crate::Stop;
use crate::output::print;

pub(super) const API_VERSIONS: Tool = Tool {
    name: "kafka-broker-api-versions",
    instead: "gofka cluster status",
    flags: "",
    run: features,
};
pub(super) const CLUSTER: Tool = Tool {
    name: "kafka-cluster",
    instead: "gofka cluster status",
    flags: "command-config|config|c=",
    run: cluster,
};
pub(super) const CUB: Tool = Tool {
    name: "cub",
    instead: "gofka cluster wait",
    flags: "command-config|config|c=",
    run: kafka_ready,
};

fn features(mut flags: Flags) -> Result<(), Stop> {
    let cluster = Cluster::from_flags(&mut flags)?;
    cluster.connect()?;
    become_gofka(&["feature", "list", "--output=table"], cluster)
}

fn cluster(mut flags: Flags) -> Result<(), Stop> {
    if std::mem::take(&mut flags.words) != ["cluster-id"] {
        return Err(flags.unsupported("a subcommand other than cluster-id").into());
    }
    print(&format!("Cluster ID: {}", cluster_id(&mut connect(flags)?)?))
}

pub(super) fn cluster_id(client: &mut Client) -> Result<String> {
    let response =
        client.any().call(12, &MetadataRequest::default().with_topics(Some(Vec::new())))?;
    Ok(response.cluster_id.ok_or("the broker does not report a cluster ID")?.to_string())
}

fn kafka_ready(mut flags: Flags) -> Result<(), Stop> {
    match &std::mem::take(&mut flags.words)[..] {
        [action, nodes, seconds] if action == "kafka-ready" => become_gofka(
            &["cluster", "wait", &format!("--nodes={nodes}"), &format!("--timeout={seconds}s")],
            Cluster::from_flags(&mut flags)?,
        ),
        _ => Err(flags.unsupported("a form other than kafka-ready BROKERS SECONDS").into()),
    }
}

/// Replaces this process with another command of the same program.
fn become_gofka(words: &[&str], cluster: Cluster) -> Result<(), Stop> {
    let error = Command::new(std::env::current_exe().unwrap_or_else(|_| "gofka".into()))
        .args(words)
        .arg(format!("--bootstrap-server={}", cluster.servers))
        .args(cluster.file.map(|file| format!("--command-config={file}")))
        .exec();
    fail!("cannot run gofka {}: {error}", words[0])
}
