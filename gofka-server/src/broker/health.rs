//! The status of the broker, the metadata quorum and the log directories, for `/health`.
//!
//! Read by `http/` for each request, also during startup.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use gofka_assembly::Broker;
use gofka_raft::{Controller, MetadataImage, RaftState, RpcServer};

use crate::http::{Component, Health, Status};

/// The health of a broker; `None` while it still starts.
pub(super) fn of_broker(broker: Option<&Broker>, rpc_server: &RpcServer) -> Health {
    let Some(broker) = broker else {
        let starting = |name| component(name, Status::Unhealthy, "starting");
        let components = vec![starting("broker"), starting_raft(rpc_server), starting("storage")];
        return Health { components, ready: false };
    };
    let (image, now) = (broker.controller.image(), broker.clock.now().monotonic);
    let awaited = broker.readiness.awaited(&image, &broker.partitions, now);
    let serving = match broker.metrics.broker_up.get() {
        0 => component("broker", Status::Unhealthy, "stopping"),
        _ if broker.trust.keyring().is_own_key_revoked() => {
            component("broker", Status::Unhealthy, "the cluster has revoked this node's key")
        }
        _ if image.leaderless().next().is_some() => {
            component("broker", Status::Degraded, &offline_partitions(&image))
        }
        _ if awaited > 0 => {
            let detail =
                format!("serving; replicas that have not caught up since startup: {awaited}");
            component("broker", Status::Healthy, &detail)
        }
        _ => component("broker", Status::Healthy, "serving"),
    };
    let ready = serving.status != Status::Unhealthy && awaited == 0;
    let mut components = vec![serving, raft(&broker.controller), storage(broker)];
    components.extend(broker.tiering.has_store().then(|| object_store(broker)));
    Health { components, ready }
}

/// How many partitions have no leader, and which nodes they wait for.
fn offline_partitions(image: &MetadataImage) -> String {
    let awaited = image.leaderless().flat_map(|(_, _, it)| image.awaited_replicas(it));
    let awaited: BTreeSet<_> = awaited.collect();
    let count = format!("serving; offline partitions: {}", image.leaderless().count());
    let waits = awaited.iter().map(|node| format!("waiting for node {node}"));
    [count].into_iter().chain(waits).collect::<Vec<_>>().join("; ")
}

/// The health of a controller without a broker; `None` while the controller still starts.
pub(super) fn of_controller(controller: Option<&Controller>, rpc_server: &RpcServer) -> Health {
    let raft = controller.map_or_else(|| starting_raft(rpc_server), raft);
    Health { ready: raft.status != Status::Unhealthy, components: vec![raft] }
}

/// The metadata quorum of a node that still starts.
fn starting_raft(rpc_server: &RpcServer) -> Component {
    let awaited: Vec<String> =
        rpc_server.awaited_voters().iter().map(ToString::to_string).collect();
    if awaited.is_empty() {
        let waits = rpc_server.awaits_peers();
        let detail = if waits { "starting; waiting for other nodes" } else { "starting" };
        return component("raft", Status::Unhealthy, detail);
    }
    let nodes = awaited.join(" and node ");
    let detail =
        format!("starting; the metadata was restored, so this node is waiting for node {nodes}");
    component("raft", Status::Unhealthy, &detail)
}

/// The metadata quorum, as this member sees it.
fn raft(controller: &Controller) -> Component {
    if let Some(stall) = controller.pending_io().describe_stall() {
        return component("raft", Status::Unhealthy, &stall);
    }
    let status = controller.status();
    match (status.state, status.leader) {
        (RaftState::Shutdown, _) => component("raft", Status::Unhealthy, "stopped"),
        _ if !controller.hears_quorum() => component(
            "raft",
            Status::Unhealthy,
            "this node has no contact with a majority of the voters",
        ),
        (RaftState::Leader, _) | (_, Some(_)) if controller.is_short_of_room() => {
            component("raft", Status::Degraded, "the disk that stores the metadata log is full")
        }
        (RaftState::Leader, _) => component("raft", Status::Healthy, "leading"),
        (_, Some(leader)) => {
            component("raft", Status::Healthy, &format!("following node {leader}"))
        }
        (_, None) => component("raft", Status::Unhealthy, "no leader is known"),
    }
}

/// The log directories. One that is offline or stalled degrades the broker; without any, the
/// broker cannot work.
fn storage(broker: &Broker) -> Component {
    let disks = broker.partitions.dirs().pending_io();
    let mut stalls: Vec<String> = disks.iter().filter_map(|disk| disk.describe_stall()).collect();
    if broker.is_blocked.load(Ordering::Relaxed) {
        stalls.push("threads that serve requests are blocked".to_owned());
        return component("storage", Status::Unhealthy, &stalls.join("; "));
    }
    let dirs = broker.partitions.dirs().describe();
    let unusable = dirs
        .iter()
        .zip(disks)
        .filter(|(dir, disk)| dir.offline.is_some() || disk.is_stalled())
        .count();
    let problems: Vec<String> = dirs
        .iter()
        .filter_map(|dir| {
            let path = dir.path.display();
            match &dir.offline {
                Some(why) => Some(format!("{path} is offline: {why}")),
                None if dir.low_on_space => {
                    let free = dir.usable_bytes;
                    Some(format!(
                        "{path} has only {free} bytes free, so produce requests are rejected"
                    ))
                }
                None => None,
            }
        })
        .chain(stalls)
        .chain(damage(broker))
        .collect();
    let status = match problems.len() {
        0 => Status::Healthy,
        _ if unusable < dirs.len() => Status::Degraded,
        _ => Status::Unhealthy,
    };
    let detail = if problems.is_empty() {
        "all log directories are online".into()
    } else {
        problems.join("; ")
    };
    Component { name: "storage", status, detail }
}

/// The first replicas with missing or corrupt records, or with a leader that denies their records.
fn damage(broker: &Broker) -> Vec<String> {
    const LISTED_MAX: usize = 10;

    let mut problems = broker.partitions.refused_truncations();
    problems.extend(broker.partitions.damaged().iter().map(ToString::to_string));

    if problems.len() > LISTED_MAX {
        let more = problems.drain(LISTED_MAX..).count();
        problems.push(format!("gofka doctor lists {more} more"));
    }
    problems
}

/// The object store. A broker that cannot use it still serves what is on its disks.
fn object_store(broker: &Broker) -> Component {
    match broker.tiering.problems().join("; ").as_str() {
        "" => component("object_store", Status::Healthy, "no problem is known"),
        problems => component("object_store", Status::Degraded, problems),
    }
}

fn component(name: &'static str, status: Status, detail: &str) -> Component {
    Component { name, status, detail: detail.to_owned() }
}
