//! One event under a light load: a new replica on a slow disk, or the loss of a rack.

use std::time::Duration;

use compat_tests::broker::{Broker, Kind, NodeAddress};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::kill_all;
use compat_tests::raw::{self, NONE};
use compat_tests::recovery::poll;

use super::load::{Clients, cells};
use super::nodes::{ThreeNodes, keep_logs, term};
use crate::process::{monotonic_seconds, pause};

/// Longer than the ramp-up of the load, which does not count.
const CALM_TIME: Duration = Duration::from_secs(5);
const EVENT_LIMIT: Duration = Duration::from_secs(300);

const COPIED_TOPIC: &str = "copied";
const COPIED_MEGABYTES: usize = 400;
const DISK_MEGABYTES_PER_SECOND: u32 = 20;
const COPY_RATE: u32 = 5;

const RACKS: usize = 3;
const NODES_PER_RACK: usize = 10;
const RACK_PARTITIONS: u32 = 300;
const RACK_RATE: u32 = 300;
const RACK_PRODUCERS: u32 = 30;
const OUTAGE: Duration = Duration::from_secs(20);

/// Node 1 copies a topic that needs no syncs, while clients write synced records to all nodes.
pub(super) fn copy(kind: Kind) -> Result<String, String> {
    let mut nodes = ThreeNodes::start(kind, true)?;
    let bootstrap = nodes.bed.cluster.bootstrap();
    let clients = Clients { bootstrap, partitions: 3, record_bytes: 1_000, flags: Vec::new() };
    clients.create_topics(3)?;
    let mut admin = fill_topic(&nodes, kind);

    nodes.bed.drives()[1].limit(DISK_MEGABYTES_PER_SECOND);
    let term_before = term(&nodes.bed.cluster.nodes[0])?;
    let mut load = clients.start(1, COPY_RATE, 0)?;
    load.line()?;
    pause(CALM_TIME);

    let began = monotonic_seconds();
    assert_eq!(admin.reassign(COPIED_TOPIC, 0, &[0, 1]), NONE);
    let is_copied = poll(EVENT_LIMIT, || {
        nodes.bed.partition(COPIED_TOPIC).is_some_and(|partition| partition.in_sync.len() == 2)
    });
    let seconds = monotonic_seconds() - began;

    // The kernel may still have to write the copy.
    pause(2 * CALM_TIME);
    let seen = load.end();
    keep_logs("copy", &mut nodes.bed.cluster.nodes)?;
    if !is_copied {
        return Err(format!("the new replica is not in sync after {EVENT_LIMIT:?}"));
    }

    let elections = term(&nodes.bed.cluster.nodes[0])? - term_before;
    let cells = cells(&seen?, COPY_RATE.into(), elections)?;
    Ok(format!("{COPY_RATE}/s | {cells} | in sync after {seconds:.1} s"))
}

/// Returns a connection to node 0, which has the only replica.
fn fill_topic(nodes: &ThreeNodes, kind: Kind) -> raw::Client {
    let bed = &nodes.bed;
    bed.wait_for("a new topic", || {
        bed.admin()?.create(COPIED_TOPIC, &[0]).ok()?;
        bed.partition(COPIED_TOPIC)
    });

    let mut client = raw::Client::connect(bed.cluster.nodes[0].address());
    let no_syncs = match kind {
        Kind::Gofka => ("durability", "page-cache"),
        Kind::Kafka => ("flush.messages", "1000000000"),
    };
    assert_eq!(client.alter(COPIED_TOPIC, &[no_syncs, ("min.insync.replicas", "1")]), NONE);

    let value = vec![b'x'; 100_000];
    for _ in 0..COPIED_MEGABYTES * 10 {
        bed.wait_until("a write", || client.send(COPIED_TOPIC, 0, &[&value]).0 == NONE);
    }
    client
}

/// The nodes of the active controller's rack are killed at once, and start again later.
pub(super) fn rack() -> Result<String, String> {
    let mut nodes = start_racks()?;
    let bootstrap = nodes[..RACKS].iter().map(Broker::bootstrap).collect::<Vec<_>>().join(",");
    let clients =
        Clients { bootstrap, partitions: RACK_PARTITIONS, record_bytes: 1_000, flags: Vec::new() };
    clients.create_topics(nodes.len() as u32)?;

    let mut load = clients.start(RACK_PRODUCERS, RACK_RATE, 0)?;
    load.line()?;
    pause(CALM_TIME);

    let mut admin = AdminClient::connect(nodes[0].address()).map_err(|cause| cause.to_string())?;
    let quorum = admin.quorum().ok().flatten().ok_or("there is no active controller")?;
    let lost_rack = quorum.leader as usize % RACKS;
    let view = admin.view(&["load", "quiet"]).map_err(|cause| cause.to_string())?;
    let led = view.partitions.iter().filter(|led| led.leader as usize % RACKS == lost_rack).count();

    nodes.sort_by_key(|node| node.id() % RACKS != lost_rack);
    kill_all(&mut nodes[..NODES_PER_RACK]);
    pause(OUTAGE);
    nodes[..NODES_PER_RACK].iter_mut().for_each(Broker::launch);

    let seen = load.end();
    keep_logs("rack", &mut nodes)?;
    let seen = seen?;
    Ok(format!(
        "{RACK_RATE}/s | {} | the rack led {led} partitions; longest write {:.1} s; in sync \
         {:.1} s after its start",
        cells(&seen, RACK_RATE.into(), term(&nodes[NODES_PER_RACK])? - quorum.term)?,
        seen.number("longest_seconds")?,
        seen.number("settle_seconds")?,
    ))
}

/// Node `n` is in rack `n % RACKS`.
fn start_racks() -> Result<Vec<Broker>, String> {
    let members: Vec<_> = (0..RACKS * NODES_PER_RACK).map(NodeAddress::on_loopback).collect();

    let mut nodes = Vec::new();
    for id in 0..members.len() {
        let rack = format!("rack-{}", id % RACKS);
        let mut node = Broker::in_cluster(Kind::Gofka, &[("broker.rack", &rack)], &members, id);
        node.resume();
        nodes.push(node);
    }

    let is_whole = poll(EVENT_LIMIT, || {
        let view = AdminClient::connect(nodes[0].address()).and_then(|mut admin| admin.view(&[]));
        view.is_ok_and(|view| view.brokers.len() == members.len())
    });
    if is_whole { Ok(nodes) } else { Err("the nodes do not find each other".to_owned()) }
}
