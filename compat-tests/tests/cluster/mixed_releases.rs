//! Clusters in which nodes of an earlier release run beside nodes of this one.
//!
//! These tests are in the gate, because they need the binaries of the earlier releases.

use std::path::{Path, PathBuf};

use compat_tests::broker::{Broker, Kind, NodeAddress, gofka_command};
use compat_tests::cluster::upgrade::{self, Programs};
use compat_tests::cluster::{Cluster, Environment, NODES, revocation};
use compat_tests::faults::namespace;
use compat_tests::first_user::Node;
use compat_tests::fixture::{mirror, tiered};
use compat_tests::object_store::TestStore;
use compat_tests::process::{eventually, passes};
use compat_tests::queue_worker::{HOLDING, QueueWorker};
use compat_tests::registry::{self, Client, avro};
use compat_tests::setup::{
    RELEASE_0_1, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, Tool, released,
};
use compat_tests::time_limits::HANG;
use compat_tests::user::as_owner;
use compat_tests::{paths, raw, shell};

use super::secret::{NEW, OLD, PREVIOUS};
use super::{idle_compacted, late_requests, queues};

fn binary(commit: &str) -> PathBuf {
    released(commit).unwrap_or_else(|error| panic!("{error}"))
}

/// Upgrades one node, and then three, while clients of three languages write and read.
fn upgrade_under_load(commit: &str) {
    for tool in [Tool::Go, Tool::Python, Tool::Java] {
        tool.ensure();
    }
    let programs = Programs { release: commit, earlier: &binary(commit), later: &paths::gofka() };
    for nodes in upgrade::SIZES {
        let report = upgrade::run(programs, nodes).unwrap_or_else(|error| panic!("{error}"));
        println!("{report}");
        assert!(report.complaints.is_empty(), "{report}");
    }
}

#[test]
fn upgrade_from_0_1_under_load() {
    upgrade_under_load(RELEASE_0_1);
}

#[test]
fn upgrade_from_0_2_under_load() {
    upgrade_under_load(RELEASE_0_2);
}

#[test]
fn upgrade_from_0_3_under_load() {
    upgrade_under_load(RELEASE_0_3);
}

#[test]
fn upgrade_from_0_4_under_load() {
    upgrade_under_load(RELEASE_0_4);
}

#[test]
fn upgrade_from_0_5_under_load() {
    upgrade_under_load(RELEASE_0_5);
}

#[test]
fn a_leader_of_0_5_refuses_a_late_marker_of_transaction_version_2() {
    let earlier = binary(RELEASE_0_5);
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Python], late_requests::LIMIT);
    }
    let (mut cluster, relay) = late_requests::start(&earlier);

    let coordinator = &mut cluster.nodes[late_requests::COORDINATOR];
    coordinator.stop();
    coordinator.run_program(&paths::gofka());
    cluster.start_again();

    late_requests::check_marker_after_two_elections(&(cluster, relay), late_requests::VERSION_2);
}

#[test]
fn release_0_5_does_not_start_after_acl_enforce() {
    let earlier = binary(RELEASE_0_5);
    let mut node = Node::start(&[]);
    node.add("alice", "--admin");
    node.shell.output("acl enforce --yes", "");

    let broker = &mut node.shell.broker;
    broker.stop();
    broker.run_program(&earlier);
    let refusal = broker.start_in_vain();
    assert!(refusal.contains("does not support level 3"), "{refusal}");

    broker.run_program(&paths::gofka());
    broker.resume();
}

#[test]
fn a_new_tombstone_mends_a_log_whose_last_record_0_5_has_removed() {
    Tool::Python.ensure();
    let mut cluster =
        Cluster::prepare(Kind::Gofka, &idle_compacted::SETTINGS, Environment::Loopback, &[]);
    for node in &mut cluster.nodes {
        node.run_program(&binary(RELEASE_0_5));
    }
    cluster.form();
    idle_compacted::write_and_move(&cluster);
    assert_eq!(idle_compacted::read_to_end(&cluster, "table"), "a at 1 of 3");

    for node in 0..NODES {
        cluster.nodes[node].stop();
        cluster.nodes[node].run_program(&paths::gofka());
        cluster.start_again();
    }
    let produce = format!("produce table -p 0 --input json -b {}", cluster.bootstrap());
    let produced = shell::run(&produce, r#"{"key": "unused", "value": null}"#);
    assert!(produced.status.success(), "{produced:?}");

    assert_eq!(idle_compacted::read_to_end(&cluster, "table"), "a unused at 4 of 4");
}

#[test]
fn a_mirror_and_backups_continue_during_an_upgrade_from_0_4() {
    upgrade_with_mirror_and_backups(RELEASE_0_4);
}

#[test]
fn a_mirror_and_backups_continue_during_an_upgrade_from_0_5() {
    upgrade_with_mirror_and_backups(RELEASE_0_5);
}

/// Each node in turn is upgraded. After each step, new records and group offsets of the source must
/// reach the cluster, and from there a backup.
fn upgrade_with_mirror_and_backups(commit: &str) {
    let earlier = binary(commit);
    let source = shell::Shell::start(Kind::Gofka);
    source.output(&format!("topic create orders --partitions {NODES}"), "");
    let store = TestStore::directory();
    let mut cluster = Cluster::prepare(Kind::Gofka, &tiered::BACKUPS, Environment::Loopback, &[]);
    for node in &mut cluster.nodes {
        node.set("remote.storage.url", &store.url());
        node.set("offsets.topic.num.partitions", "3");
        node.run_program(&earlier);
    }
    cluster.form();
    let create = format!(
        "mirror create old --source {} --config remote.storage.enable=true --wait -b {}",
        source.broker.bootstrap(),
        cluster.nodes[0].bootstrap()
    );
    // It is refused until every node has greeted this one in time.
    assert!(eventually(HANG, || shell::run(&create, "").status.success()), "{}", cluster.output());
    assert_new_data_is_copied_and_backed_up(&source, &cluster, &store);
    // Node 0 copies the group offsets. In this order, each release does so beside the other.
    for node in [1, 0, 2] {
        cluster.nodes[node].stop();
        cluster.nodes[node].run_program(&paths::gofka());
        cluster.start_again();
        assert_new_data_is_copied_and_backed_up(&source, &cluster, &store);
    }
    let node = &cluster.nodes[0];
    shell::output_at(node, "mirror stop old --yes --wait");
    shell::output_at(node, "mirror verify old");
    let done = shell::run(&format!("produce orders -b {}", node.bootstrap()), "new\n");
    assert!(done.status.success(), "{done:?}");
    assert_is_backed_up(&cluster, &store);
    as_owner(node, "storage verify --content");
}

fn assert_new_data_is_copied_and_backed_up(
    source: &shell::Shell,
    cluster: &Cluster,
    store: &TestStore,
) {
    // Leaders fetch from the source and upload, so every node has to lead a partition.
    assert!(cluster.is_in_sync("orders"), "{}", cluster.output());
    let mut client = raw::Client::connect(cluster.nodes[0].address());
    let all_lead = eventually(HANG, || {
        for partition in 0..NODES {
            client.elect_preferred("orders", partition as i32);
        }
        let partitions = cluster.view("orders").map(|view| view.partitions).unwrap_or_default();
        (0..NODES as i32).all(|node| partitions.iter().any(|partition| partition.leader == node))
    });
    assert!(all_lead, "{}", cluster.output());
    for partition in 0..NODES {
        source.output(&format!("produce orders --partition {partition}"), "a\n");
    }
    source.output(&format!("consume orders --group billing --count {NODES}"), "");
    mirror::wait_for_records(&source.broker, &cluster.nodes[0], "orders");
    mirror::wait_for_offsets(&source.broker, &cluster.nodes[0], "billing");
    for node in &cluster.nodes {
        // The node asks the others how far they are.
        shell::output_at(node, "mirror describe old --wait");
    }
    assert_is_backed_up(cluster, store);
}

/// Waits until a restore gives the records of `orders` and the offsets of `billing`.
fn assert_is_backed_up(cluster: &Cluster, store: &TestStore) {
    let records = mirror::records(&cluster.nodes[0], "orders");
    let offsets = mirror::offsets(&cluster.nodes[0], "billing");
    let is_backed_up = eventually(HANG, || {
        tiered::check_restored_copy(store, |restored| {
            mirror::offsets(&restored.broker, "billing") == offsets
                && mirror::records(&restored.broker, "orders") == records
        })
    });
    assert!(is_backed_up, "{}", cluster.output());
}

#[test]
fn a_node_learns_from_0_4_that_its_certificate_is_revoked() {
    join_and_unregister(&binary(RELEASE_0_4), &paths::gofka());
}

#[test]
fn a_node_of_0_4_learns_that_its_certificate_is_revoked() {
    join_and_unregister(&paths::gofka(), &binary(RELEASE_0_4));
}

/// Both nodes begin with 0.4.0, because a cluster that a later release founds may refuse that one.
fn join_and_unregister(member_program: &Path, revoked_program: &Path) {
    let earlier = binary(RELEASE_0_4);
    let settings = [("tls.addr", "127.0.0.1:0")];
    let addresses = [0, 1].map(NodeAddress::on_loopback);
    let mut member = Broker::in_cluster(Kind::Gofka, &settings, &addresses, 0);
    member.run_program(&earlier);
    member.resume();
    let mut revoked = Broker::in_cluster(Kind::Gofka, &settings, &addresses, 1);
    revoked.set("cluster.token", as_owner(&member, "cluster invite").trim());
    revoked.run_program(&earlier);
    revoked.resume();

    revoked.stop();
    member.stop();
    member.run_program(member_program);
    member.resume();
    revoked.run_program(revoked_program);
    revoked.resume();
    revocation::assert_unregistered_node_is_refused(&member, &mut revoked);
}

/// Each node in turn is upgraded. Meanwhile every node serves, and adds to, what format 3 stores.
#[test]
fn schemas_and_tiered_records_are_shared_with_0_3() {
    let (earlier, store) = (binary(RELEASE_0_3), TestStore::directory());
    let url = store.url();
    let settings = [&[("remote.storage.url", url.as_str())], &tiered::BACKUPS[..]].concat();
    let mut cluster = Cluster::prepare(Kind::Gofka, &settings, Environment::Loopback, &[]);
    cluster.nodes.iter_mut().for_each(|node| node.run_program(&earlier));
    cluster.form();
    as_owner(&cluster.nodes[0], &format!("topic create orders {}", tiered::ONLY_IN_STORE));
    let mut written = Vec::new();
    for upgraded in 0..NODES {
        cluster.nodes[upgraded].stop();
        cluster.nodes[upgraded].run_program(&paths::gofka());
        cluster.start_again();
        for node in &cluster.nodes {
            let name = format!("n{}", written.len());
            let done = shell::run(&format!("produce orders -b {}", node.bootstrap()), &name);
            assert!(done.status.success(), "{done:?}");
            let id = Client::of(node).register(&name, &avro(&name));
            written.push(name);
            assert_eq!(id as usize, written.len());
        }
        // The last segment stays on the disks.
        let segment = format!("orders-0/{:020}.log", written.len() - 2);
        let is_uploaded = || cluster.nodes.iter().all(|it| !it.data_dir().join(&segment).exists());
        assert!(eventually(HANG, is_uploaded), "{}", cluster.output());
        for node in &cluster.nodes {
            assert_eq!(as_owner(node, "consume orders --to end"), written.join("\n") + "\n");
            assert_eq!(Client::of(node).get("/subjects").ok(), serde_json::json!(written));
        }
    }
    // The upgraded cluster makes cuts, and keeps only the latest backup, as before.
    let (node, dir) = (&cluster.nodes[0], tempfile::tempdir().expect("a temporary directory"));
    let has_retention = || as_owner(node, "config list --brokers").contains("retention.ms\t0");
    assert!(eventually(HANG, has_retention), "{}", cluster.output());
    let restore = format!("restore {url} --log.dir={}", dir.path().display());
    let is_cut = || {
        let described = shell::run(&restore, "").out;
        !described.is_empty() && !described.contains("release 0.3.0")
    };
    assert!(eventually(HANG, is_cut), "{:?}", shell::run(&restore, ""));
    as_owner(node, "storage verify --content");
    assert!(shell::run(&format!("{restore} --yes"), "").status.success());
}

#[test]
fn a_node_that_was_given_the_next_secret_works_with_the_first_release() {
    let earlier = binary(RELEASE_0_1);
    let mut cluster = Cluster::prepare(Kind::Gofka, &[OLD], Environment::Loopback, &[]);
    cluster.nodes[0].run_program(&earlier);
    for node in &mut cluster.nodes[1..] {
        node.set(NEW.0, NEW.1);
        node.set(PREVIOUS.0, PREVIOUS.1);
    }
    cluster.form();
    let status = |node: usize| {
        let mut gofka = gofka_command();
        let node = cluster.nodes[node].bootstrap();
        let told = passes(gofka.args(["cluster", "status", "--output", "tsv", "-b", &node]));
        let version = |line: &str| line.rsplit('\t').next().map(str::to_owned);
        told.lines().filter_map(version).collect::<Vec<_>>()
    };
    let own = env!("CARGO_PKG_VERSION");
    let is_told = || status(1) == ["older", own, own];
    assert!(eventually(HANG, is_told), "{:?}\n{}", status(1), cluster.output());
    assert_eq!(status(0), ["-"; NODES], "an older node does not tell");
}

#[test]
fn there_are_no_users_beside_the_first_release() {
    let earlier = binary(RELEASE_0_1);
    let mut cluster = Cluster::prepare(Kind::Gofka, &[], Environment::Loopback, &[]);
    cluster.nodes.iter_mut().for_each(|node| node.run_program(&earlier));
    cluster.form();
    for node in 0..2 {
        cluster.nodes[node].stop();
        cluster.nodes[node].run_program(&paths::gofka());
        cluster.start_again();
    }
    let renew = format!("cert renew -b {}", cluster.nodes[0].bootstrap());
    let refused = shell::run(&renew, "").complaint;
    assert!(refused.contains("run a release that supports this feature"), "{refused}");
    assert_eq!(cluster.nodes[0].ca_keys(), 0);
    cluster.nodes[2].stop();
    cluster.nodes[2].run_program(&paths::gofka());
    cluster.start_again();
    as_owner(&cluster.nodes[0], "cert renew");
    let mut old = Broker::in_cluster(
        Kind::Gofka,
        &[],
        &[cluster.nodes[0].node_address().clone(), NodeAddress::on_loopback(NODES)],
        1,
    );
    old.run_program(&earlier);
    // This is the first release's wording.
    assert!(old.start_in_vain().contains("refuses this node"), "{}", old.output());
}

#[test]
fn the_schema_registry_creates_no_topic_until_the_last_node_is_upgraded() {
    let earlier = binary(RELEASE_0_2);
    let mut cluster = Cluster::prepare(Kind::Gofka, &[], Environment::Loopback, &[]);
    cluster.nodes.iter_mut().for_each(|node| node.run_program(&earlier));
    cluster.form();
    // Node 0 is the controller, so the old release is the first to be asked for the topic.
    for node in [1, 0, 2] {
        if node != 1 {
            let mut client = Client::of(&cluster.nodes[1]);
            let refused = client.try_register("orders-value", &avro("a")).expect("a response");
            assert_eq!(refused.code(), 50001, "{refused:?}");
            assert!(refused.message().contains("must be upgraded"), "{refused:?}");
            assert_eq!(client.get("/subjects").ok(), serde_json::json!([]));
            assert!(!as_owner(&cluster.nodes[1], "topic list").contains(registry::TOPIC));
        }
        cluster.nodes[node].stop();
        cluster.nodes[node].run_program(&paths::gofka());
        cluster.start_again();
    }
    assert_eq!(Client::of(&cluster.nodes[2]).register("orders-value", &avro("a")), 1);
}

#[test]
fn there_is_no_mirror_until_the_last_node_is_upgraded() {
    let (earlier, source) = (binary(RELEASE_0_3), shell::Shell::start(Kind::Gofka));
    source.output("produce orders", "a\n");
    let mut cluster = Cluster::prepare(Kind::Gofka, &[], Environment::Loopback, &[]);
    cluster.nodes.iter_mut().for_each(|node| node.run_program(&earlier));
    cluster.form();
    let create = format!("mirror create old --source {} --wait", source.broker.bootstrap());
    for node in [1, 0, 2] {
        if node != 1 {
            let refused = shell::run(&format!("{create} -b {}", cluster.nodes[1].bootstrap()), "");
            assert!(refused.complaint.contains("run release 0.4.0 or later"), "{refused:?}");
        }
        cluster.nodes[node].stop();
        cluster.nodes[node].run_program(&paths::gofka());
        cluster.start_again();
    }
    // It is refused until every node has greeted this one in time.
    let create = format!("{create} -b {}", cluster.nodes[2].bootstrap());
    assert!(eventually(HANG, || shell::run(&create, "").status.success()), "{}", cluster.output());
    assert_eq!(as_owner(&cluster.nodes[2], "consume orders --to end"), "a\n");
}

#[test]
fn a_queue_keeps_its_state_within_one_record_until_the_last_node_is_upgraded() {
    let earlier = binary(RELEASE_0_2);
    let mut cluster = Cluster::prepare(Kind::Gofka, &queues::SETTINGS, Environment::Loopback, &[]);
    cluster.nodes.iter_mut().for_each(|node| node.run_program(&earlier));
    cluster.form();
    queues::fill(&cluster);
    queues::output(&cluster, "produce jobs", "due\n");
    let worker = QueueWorker::start(&cluster.bootstrap(), "jobs jobs", HOLDING);
    queues::wait_for_counts(&cluster, queues::WAITING + 1, 20_000);

    for node in 0..NODES {
        // An upgraded leader also counts the waiting jobs that the worker cannot reach yet.
        let has_counts = |leader: usize| {
            let waiting = if leader < node { queues::WAITING } else { 20_000 };
            queues::counts(&cluster) == format!("{} {waiting}", queues::WAITING + 1)
        };
        let is_right = eventually(HANG, || cluster.leader("jobs").is_some_and(has_counts));
        assert!(is_right, "{node}: {:?}, {}", cluster.leader("jobs"), queues::counts(&cluster));

        assert!(cluster.is_in_sync("jobs") && cluster.is_in_sync("__share_group_state"));
        assert_eq!(worker.files.lines("started"), [""; 0]);
        cluster.nodes[node].stop();
        cluster.nodes[node].run_program(&paths::gofka());
        cluster.start_again();
    }
    worker.files.wait_for("started", &["due"]);
    queues::wait_for_counts(&cluster, queues::WAITING, queues::WAITING);
}
