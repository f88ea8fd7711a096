//! The schema registry on several nodes: any node responds, and no id is lost or assigned twice
//! while the leader of `_schemas` fails.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use compat_tests::broker::{Broker, Kind, NodeAddress};
use compat_tests::cluster::outage::Nodes;
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::faults::namespace;
use compat_tests::process::eventually;
use compat_tests::raw::{self, INVALID_RECORD, NONE};
use compat_tests::registry::{Client, TOPIC, avro, framed};
use compat_tests::time_limits::HANG;
use serde_json::json;

/// The registrations that each running node has to confirm in each phase of the test.
const STEP: usize = 10;

/// One client for each node, which registers new schemas without a pause.
#[derive(Default)]
struct Writers {
    is_done: AtomicBool,
    /// The node, the schema's name, and the id of each confirmed registration.
    confirmed: Mutex<Vec<(usize, String, i32)>>,
}

/// Ends the writers, also if the test fails.
struct Finish<'a>(&'a Writers);

impl Drop for Finish<'_> {
    fn drop(&mut self) {
        self.0.is_done.store(true, Ordering::Relaxed);
    }
}

impl Writers {
    fn write(&self, node: usize, mut client: Client) {
        let mut number = 0;
        while !self.is_done.load(Ordering::Relaxed) {
            let name = format!("n{node}_{number}");
            // Like a serializer, the client sends the same schema again after a failure.
            eventually(HANG, || {
                let response = client.try_register(&format!("{name}-value"), &avro(&name)).ok();
                let status = response.as_ref().map(|it| it.status);
                assert!(status.is_none_or(|it| it == 200 || it >= 500), "{response:?}");
                let Some(id) = response.and_then(|it| it.id()) else {
                    return self.is_done.load(Ordering::Relaxed);
                };
                self.confirmed.lock().expect("no panic").push((node, name.clone(), id));
                number += 1;
                true
            });
        }
    }

    /// Waits until every node except `absent` has confirmed more registrations.
    fn wait_for_progress(&self, cluster: &Cluster, absent: Option<usize>) {
        let start = self.confirmed.lock().expect("no panic").len();
        let has_progressed = |node: usize| {
            let confirmed = self.confirmed.lock().expect("no panic");
            confirmed[start..].iter().filter(|(at, ..)| *at == node).count() >= STEP
        };
        let all = || (0..NODES).all(|node| Some(node) == absent || has_progressed(node));
        assert!(eventually(HANG, all), "{}", cluster.output());
    }
}

/// Registers a schema through `writer`, and requires that `readers` know its id at once.
fn assert_known_at_once(writer: &Broker, readers: &[&Broker], name: &str) {
    let id = Client::of(writer).register(name, &avro(name));
    for reader in readers {
        let found = Client::of(reader).get(&format!("/schemas/ids/{id}")).ok();
        assert_eq!(found["schema"], avro(name), "node {}", reader.id());
    }
}

fn leader(cluster: &Cluster) -> usize {
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    cluster.leader(TOPIC).expect("a leader")
}

#[test]
fn no_id_is_lost_or_assigned_twice_when_the_leader_is_killed_or_paused() {
    let mut cluster = Cluster::prepare(Kind::Gofka, &[], Environment::Loopback, &[]);
    cluster.nodes[0].resume();
    assert_eq!(Client::of(&cluster.nodes[0]).register("orders-value", &avro("first")), 1);
    cluster.grow();
    assert!(cluster.is_in_sync(TOPIC), "the topic must get three replicas: {}", cluster.output());
    let nodes: Vec<&Broker> = cluster.nodes.iter().collect();
    for writer in &nodes {
        assert_known_at_once(writer, &nodes, &format!("through{}", writer.id()));
    }
    another_broker_validates_records(&cluster);

    let writers = Writers::default();
    thread::scope(|scope| {
        let _finish = Finish(&writers);
        for node in &cluster.nodes {
            let (writers, id, client) = (&writers, node.id(), Client::of(node));
            scope.spawn(move || writers.write(id, client));
        }
        writers.wait_for_progress(&cluster, None);
        let killed = leader(&cluster);
        cluster.nodes[killed].kill();
        writers.wait_for_progress(&cluster, Some(killed));
        cluster.start_again();
        writers.wait_for_progress(&cluster, None);

        let paused = leader(&cluster);
        cluster.nodes[paused].pause();
        writers.wait_for_progress(&cluster, Some(paused));
        let id = Client::of(&cluster.nodes[(paused + 1) % NODES]).register("late", &avro("late"));
        cluster.nodes[paused].wake();
        // The old leader must not respond from its outdated state.
        let found = Client::of(&cluster.nodes[paused]).get(&format!("/schemas/ids/{id}")).ok();
        assert_eq!(found["schema"], avro("late"));
        writers.wait_for_progress(&cluster, None);
    });

    let confirmed = writers.confirmed.into_inner().expect("no panic");
    let ids: BTreeSet<i32> = confirmed.iter().map(|(.., id)| *id).collect();
    assert_eq!(ids.len(), confirmed.len(), "an id was assigned twice: {confirmed:?}");
    let mut clients: Vec<Client> = cluster.nodes.iter().map(Client::of).collect();
    for (node, name, id) in confirmed {
        let client = &mut clients[(node + 1) % NODES];
        assert_eq!(client.get(&format!("/schemas/ids/{id}")).ok()["schema"], avro(&name));
        let versions = client.get(&format!("/schemas/ids/{id}/versions")).ok();
        assert_eq!(versions, json!([{"subject": format!("{name}-value"), "version": 1}]));
    }
}

/// A broker that does not lead `_schemas` asks the broker that does.
fn another_broker_validates_records(cluster: &Cluster) {
    let mut admin = raw::Client::connect(cluster.nodes[0].address());
    assert_eq!(admin.create("orders", NODES as i32, &[("schema.validation", "value")]), NONE);
    assert!(cluster.is_in_sync("orders"));
    let registry = leader(cluster) as i32;
    let partitions = cluster.view("orders").expect("a node responds").partitions;
    let partition = partitions.iter().find(|it| it.leader != registry).expect("other leaders");
    let mut producer = raw::Client::connect(cluster.nodes[partition.leader as usize].address());
    let mut send = |id| producer.send("orders", partition.index, &[&framed(id)]).0;
    // The broker opens the partition a little after it has learnt of the topic.
    assert!(eventually(HANG, || send(1) == NONE), "{}", cluster.output());
    assert_eq!(send(2), INVALID_RECORD, "this id belongs to another subject");
}

#[test]
fn a_replaced_leader_behind_a_firewall_does_not_deny_a_new_schema() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let cluster = Cluster::start(Kind::Gofka, &[], Environment::Hosts);
    Client::of(&cluster.nodes[0]).register("first", &avro("first"));
    let replaced = leader(&cluster);
    let network = cluster.network.as_ref().expect("hosts");
    network.reject(replaced);
    let id = Client::of(&cluster.nodes[(replaced + 1) % NODES]).register("late", &avro("late"));
    let mut client = Client::of(&cluster.nodes[replaced]);
    let response = client.get(&format!("/schemas/ids/{id}"));
    assert_eq!(response.status, 500, "{response:?}");
    network.heal();
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    assert_eq!(client.get(&format!("/schemas/ids/{id}")).ok()["schema"], avro("late"));
}

#[test]
fn a_dedicated_controller_serves_the_registry() {
    let members = [0, 1].map(NodeAddress::on_loopback);
    let node = |id, role| Broker::in_cluster(Kind::Gofka, &[("process.roles", role)], &members, id);
    let (mut controller, mut broker) = (node(0, "controller"), node(1, "broker"));
    controller.launch();
    broker.resume();
    let is_ready = || {
        let listed = Client::of(&controller).try_send("GET", "/subjects", "");
        listed.is_ok_and(|it| it.body == json!([]))
    };
    assert!(eventually(HANG, is_ready), "{}", controller.output());
    assert_known_at_once(&controller, &[&controller, &broker], "first");
    assert_known_at_once(&broker, &[&controller], "second");
}

#[test]
fn an_id_that_an_unclean_election_has_lost_is_not_assigned_again() {
    let register = |nodes: &Nodes, node: usize, name: &str| {
        let mut id = None;
        nodes.until("a schema is registered", || {
            let response = Client::of(&nodes.all[node]).try_register(name, &avro(name));
            id = response.ok().and_then(|it| it.id());
            id.is_some()
        });
        id.expect("it was awaited")
    };
    let mut nodes = Nodes::prepare(3, 2, &[("min.insync.replicas", "1")]).form();
    assert_eq!(register(&nodes, 3, "kept"), 1);
    nodes.until_in_sync(TOPIC);

    nodes.all[3].stop();
    assert_eq!(register(&nodes, 4, "lost"), 2);
    nodes.all[4].kill();
    nodes.all[3].resume();
    nodes.until("the stale replica leads", || {
        nodes.command("partition elect _schemas --unclean --yes");
        let known = Client::of(&nodes.all[3]).try_send("GET", "/subjects", "");
        known.is_ok_and(|it| it.body == json!(["kept"]))
    });

    let id = register(&nodes, 3, "new");
    assert!(id >= 100_000_000, "{id}");
    assert_eq!(Client::of(&nodes.all[3]).get("/schemas/ids/2").status, 404);
    assert_eq!(register(&nodes, 3, "next"), id + 1);
}
