//! The tools that health checks use to see whether a broker responds.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_admin::{ConnectionSettings, Result, fail};
use gofka_client::Connection;
use gofka_client::blocking::{Client, wait};
use gofka_wire::ApiKey;
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use kafka_protocol::messages::{ApiVersionsRequest, MetadataRequest, MetadataResponse};
use tokio::time::timeout;

use super::connection::{Cluster, connect, wait_for_broker};
use super::flags::{Flags, Tool};
use crate::Stop;
use crate::output::print;

/// A health check must not fail because of another broker.
const BROKER_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) const API_VERSIONS: Tool = Tool {
    name: "kafka-broker-api-versions",
    instead: "gofka cluster status",
    flags: "",
    run: api_versions,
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

/// As in Kafka, a broker that does not respond is listed with its error, and is no failure.
fn api_versions(mut flags: Flags) -> Result<(), Stop> {
    let access = Cluster::from_flags(&mut flags)?.access()?;
    let brokers = metadata(&mut wait_for_broker(&access)?)?.brokers;
    let lines = wait(join_all(brokers.iter().map(|broker| describe_broker(&access, broker))));
    lines.iter().try_for_each(|line| print(line))
}

async fn describe_broker(access: &ConnectionSettings, broker: &MetadataResponseBroker) -> String {
    let host = broker.host.as_str();
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    let address = format!("{host}:{}", broker.port);
    let versions = timeout(BROKER_TIMEOUT, versions_at(access, &address)).await;
    let versions = versions.unwrap_or_else(|_| fail!("it does not respond"));
    format!(
        "{address} (id: {} rack: {} isFenced: false) -> {}",
        broker.node_id.0,
        broker.rack.as_deref().unwrap_or("null"),
        versions.unwrap_or_else(|error| format!("ERROR: {error}"))
    )
}

async fn versions_at(access: &ConnectionSettings, address: &str) -> Result<String> {
    let mut connection = Connection::open(&access.config(), address, true).await?;
    let mut lines = Vec::new();
    for api in connection.send(0, &ApiVersionsRequest::default()).await?.api_keys {
        let name = ApiKey::of(api.api_key).map_or("UNKNOWN".to_owned(), |key| format!("{key:?}"));
        let max = api.max_version;
        let from =
            if api.min_version < max { format!("{} to ", api.min_version) } else { String::new() };
        lines.push(format!("\t{name}({}): {from}{max} [usable: {max}]", api.api_key));
    }
    Ok(format!("(\n{}\n)", lines.join(",\n")))
}

fn metadata(client: &mut Client) -> Result<MetadataResponse> {
    Ok(client.any().call(12, &MetadataRequest::default().with_topics(Some(Vec::new())))?)
}

fn cluster(mut flags: Flags) -> Result<(), Stop> {
    if std::mem::take(&mut flags.words) != ["cluster-id"] {
        return Err(flags.unsupported("a subcommand other than cluster-id").into());
    }
    print(&format!("Cluster ID: {}", cluster_id(&mut connect(flags)?)?))
}

pub(super) fn cluster_id(client: &mut Client) -> Result<String> {
    let response = metadata(client)?;
    Ok(response.cluster_id.ok_or("the broker does not report a cluster ID")?.to_string())
}

/// Replaces this process with `gofka cluster wait`.
fn kafka_ready(mut flags: Flags) -> Result<(), Stop> {
    let words = std::mem::take(&mut flags.words);
    let ["kafka-ready", nodes, seconds] = words.iter().map(String::as_str).collect::<Vec<_>>()[..]
    else {
        return Err(flags.unsupported("a form other than kafka-ready BROKERS SECONDS").into());
    };
    let cluster = Cluster::from_flags(&mut flags)?;
    let error = Command::new(std::env::current_exe().unwrap_or_else(|_| "gofka".into()))
        .args(["cluster", "wait", &format!("--nodes={nodes}"), &format!("--timeout={seconds}s")])
        .arg(format!("--bootstrap-server={}", cluster.servers))
        .args(cluster.file.map(|file| format!("--command-config={file}")))
        .exec();
    fail!("cannot run gofka cluster wait: {error}")
}
