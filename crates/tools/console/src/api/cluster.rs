//! The console's queries about nodes: their state, disks, moving replicas, object store and
//! recent activity.

use std::collections::BTreeMap;

use gofka_admin::cluster_status::{Status, fault_rules};
use gofka_admin::log_dirs::{LogDir, LogDirs, SHORT_WAIT};
use gofka_admin::mirrors::{cut_over_notes, describe, item_list, mirror_list, topic_list};
use gofka_admin::moves::{self, Move, MoveKind};
use gofka_admin::storage::Reports;
use gofka_admin::storage::lists::{node_list, partition_list};
use gofka_admin::{Result, balancer, clock, node_facts, slow_requests, trace};
use gofka_balance::Request;
use gofka_client::blocking::Client;
use gofka_core::tagged_fields::HISTORY;
use serde::Deserialize;
use serde_json::{Value, json};

use super::charts::Charts;
use super::request::{Change, ClientSettings};

/// The maximum number of slow requests shown.
const SLOW_MAX: usize = 50;

/// The nodes, and the offline and under-replicated partitions.
pub(crate) fn status(settings: &ClientSettings) -> Result<Value> {
    status_of(&mut settings.connect()?)
}

fn status_of(client: &mut Client) -> Result<Value> {
    let mut found = Status::query(client)?.to_json();
    found["version"] = env!("CARGO_PKG_VERSION").into();
    found["faults"] = fault_rules(client)?.into();
    Ok(found)
}

/// Like `status`, with the log directories and the shortages of each node.
pub(crate) fn nodes(settings: &ClientSettings) -> Result<Value> {
    let mut client = settings.connect()?;
    let (mut status, sizes) = with_log_dirs(&mut client)?;

    // A node that has just failed to respond would delay the page a second time.
    let timeout = if sizes.failures.is_empty() { SHORT_WAIT } else { SHORT_WAIT / 4 };
    status["shortages"] = json!(node_facts::shortages(&mut client, timeout)?);
    Ok(status)
}

fn with_log_dirs(client: &mut Client) -> Result<(Value, LogDirs)> {
    let mut status = status_of(client)?;
    let sizes = LogDirs::of_all(client, SHORT_WAIT)?;
    let mut by_node: BTreeMap<i64, Vec<&LogDir>> = BTreeMap::new();
    for dir in &sizes.dirs {
        by_node.entry(dir.node.into()).or_default().push(dir);
    }
    for node in status["nodes"].as_array_mut().into_iter().flatten() {
        let dirs = node["node"].as_i64().and_then(|id| by_node.get(&id));
        node["bytes"] = dirs.map(|dirs| dirs.iter().map(|dir| dir.used_bytes).sum::<u64>()).into();
        node["log_dirs"] = dirs.into_iter().flatten().map(|dir| log_dir(dir)).collect();
    }
    status["no_log_dirs"] = json!(sizes.failures);
    Ok((status, sizes))
}

fn log_dir(dir: &LogDir) -> Value {
    json!({
        "path": dir.path,
        "offline": dir.is_offline,
        "cordoned": dir.is_cordoned,
        "bytes": dir.used_bytes,
        "total_bytes": dir.total_bytes,
        "usable_bytes": dir.usable_bytes,
    })
}

/// The replicas, leaders and bytes of each node, the moves in progress, and the balancer's status.
pub(crate) fn balancing(settings: &ClientSettings) -> Result<Value> {
    let mut client = settings.connect()?;
    let reassignments = moves::reassignments(&mut client)?;
    let (status, sizes) = with_log_dirs(&mut client)?;
    let mut all = moves::between_nodes(reassignments, &sizes);
    all.extend(moves::between_log_dirs(&sizes));
    let balancer = balancer::try_request(client.any(), Request::Status)?;
    Ok(json!({
        "nodes": status["nodes"],
        "moves": all.iter().map(one_move).collect::<Value>(),
        "balancer": balancer.map(|response| response.status),
    }))
}

/// Pauses or resumes the balancer. The moves in progress finish.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PauseBalancer {
    paused: bool,
}

impl Change for PauseBalancer {
    fn describe(&self) -> String {
        format!("{} the balancer", if self.paused { "pause" } else { "resume" })
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let request = if self.paused { Request::Pause } else { Request::Resume };
        Ok(json!(balancer::query(&mut settings.connect()?, request)?.status))
    }
}

fn one_move(one: &Move) -> Value {
    let mut row = match &one.kind {
        MoveKind::Nodes(it) => json!({"adding": it.adding, "removing": it.removing}),
        MoveKind::LogDir { node, to } => json!({"node": node, "log_dir": to}),
    };
    row["topic"] = one.partition.0.as_str().into();
    row["partition"] = one.partition.1.into();
    row["copied_bytes"] = one.copied_bytes.into();
    row["total_bytes"] = one.total_bytes.into();
    row
}

/// The lists of `gofka storage status`, with totals that include the internal topics. There are no
/// nodes if no broker has an object store.
pub(crate) fn storage(settings: &ClientSettings) -> Result<Value> {
    let mut reports = Reports::query(&mut settings.connect()?, SHORT_WAIT)?;
    if reports.with_store.is_empty() {
        reports.without_store.clear();
    }
    let silent = reports.failures.iter().map(|(id, why)| format!("Node {id} is not shown: {why}"));
    let partitions = reports.partitions();
    let all = || partitions.iter().map(|(_, partition)| partition);
    Ok(json!({
        "nodes": node_list(&reports).to_json(),
        "partitions": partition_list(&reports, &[], false).to_json(),
        "problems": reports.disagreement().into_iter().chain(silent).collect::<Value>(),
        "stored_bytes": all().map(|it| it.stored_bytes).sum::<u64>(),
        "lag_bytes": all().map(|it| it.lag_bytes).sum::<u64>(),
        "lag_seconds": all().map(|it| it.lag_ms / 1_000).max().unwrap_or(0),
    }))
}

/// The lists of `gofka mirror list` and `gofka mirror describe`.
pub(crate) fn mirrors(settings: &ClientSettings) -> Result<Value> {
    let mirrors = describe(settings.connect()?.any())?;
    let notes =
        mirrors.iter().flat_map(|mirror| [mirror.notes.clone(), cut_over_notes(mirror)].concat());
    let topics: Vec<_> = mirrors.iter().flat_map(|it| it.topics.clone()).collect();
    let problems =
        mirrors.iter().filter_map(|it| Some(format!("{}: {}", it.name, it.problem.as_ref()?)));
    Ok(json!({
        "mirrors": mirror_list(&mirrors).to_json(),
        "topics": topic_list(&topics).to_json(),
        "problems": problems.collect::<Value>(),
        "notes": notes.collect::<Value>(),
        "items": item_list(mirrors.iter().flat_map(|mirror| &mirror.readiness.items)).to_json(),
    }))
}

/// The last hour and the slowest requests, of one node or of all.
pub(crate) fn activity(settings: &ClientSettings, node: Option<i32>) -> Result<Value> {
    let mut client = settings.connect()?;
    let ids = client.ids()?;
    let history =
        trace::query(&mut client, &node.map_or_else(|| ids.clone(), |id| vec![id]), HISTORY)?;
    // Wait only once for a node that does not respond.
    let (responding, samples): (Vec<i32>, Vec<_>) = history.all.into_iter().unzip();
    let mut slowest = trace::slowest(&mut client, &responding)?;
    slowest.all.truncate(SLOW_MAX);
    let problems = [history.problems, slowest.problems].concat();
    Ok(json!({
        "nodes": ids,
        "problems": problems,
        "charts": Charts::of(&samples, clock::now().0),
        "slow": slow_requests::list(&slowest.all).to_json(),
    }))
}
