//! Data directories that earlier releases have left, after a stop and after a kill, of one node and
//! of three: the current binary opens each, and a client reads from it what it read then. Then it
//! is written to, and closed.

use std::thread;
use std::time::Duration;

use compat_tests::faults::namespace;
use compat_tests::fixture::{
    ENDINGS, broker_on, cluster_on, expected, go_on, is_cluster, is_journal, is_mirror, is_plain,
    is_secured, is_tiered, journal, mirror, names, read, secured, tiered,
};
use compat_tests::process::eventually;
use compat_tests::raw::{self, NONE, POLICY_VIOLATION};
use compat_tests::registry::{Client, avro};
use compat_tests::setup::Tool;
use compat_tests::shell::{self, Shell};
use compat_tests::time_limits::HANG;
use serde_json::Value;

/// For the nodes of all sets, which run in another process.
const LIMIT: Duration = Duration::from_secs(300);

/// The names of the sets of one kind.
fn sets(is_wanted: fn(&str) -> bool) -> Vec<String> {
    let names: Vec<String> = names().into_iter().filter(|name| is_wanted(name)).collect();
    assert!(!names.is_empty());
    names
}

/// An upgrade must not start to move data. Only a cluster that 0.3.0 or a later release has founded
/// balances when a node joins.
fn assert_balancing_is_unchanged(name: &str, bootstrap: &str) {
    let had_no_balancer = name.starts_with("0.1.") || name.starts_with("0.2.");
    let expected = if had_no_balancer { "off\tidle\t" } else { "on-join\tidle\t" };
    let status = shell::run(&format!("cluster balance --status -b {bootstrap}"), "");
    assert!(status.out.starts_with(expected), "{name}: {status:?}");
}

#[test]
fn old_directories_are_read_as_they_were_written() {
    let names = sets(is_plain);
    // Each mostly waits for its client.
    thread::scope(|scope| {
        for (name, ending) in names.iter().flat_map(|name| ENDINGS.map(|ending| (name, ending))) {
            scope.spawn(move || read_and_continue(name, ending));
        }
    });
}

fn read_and_continue(name: &str, ending: &str) {
    let mut broker = broker_on(name, ending);
    broker.resume();
    assert_eq!(read(&broker.bootstrap()), expected(name), "{name}-{ending}");
    assert_balancing_is_unchanged(name, &broker.bootstrap());
    broker.stop();
    broker.resume();
    let seen = read(&broker.bootstrap());
    assert_eq!(seen, expected(name), "{name}-{ending}, closed by this release");
    broker.kill();
    broker.resume();
    assert_eq!(read(&broker.bootstrap()), expected(name), "{name}-{ending}, killed");
    go_on(&broker.bootstrap());
}

#[test]
fn old_directories_recover_records_from_their_journal() {
    for name in sets(is_journal) {
        let acknowledged = serde_json::from_str(&expected(&name)).expect("JSON");
        journal::assert_journal_is_needed(&name, &acknowledged);
        let mut broker = broker_on(&name, journal::ENDING);
        broker.resume();
        assert_eq!(journal::read(&broker), acknowledged, "{name}\n{}", broker.output());
        // The first start has removed the journal, so the records must be in the segments now.
        broker.kill();
        broker.resume();
        assert_eq!(journal::read(&broker), acknowledged, "{name}, killed");
        let mut client = raw::Client::connect(broker.address());
        for ((topic, partition), content) in journal::PARTITIONS.into_iter().zip(acknowledged) {
            assert_eq!(client.send(topic, partition, &[b"new"]), (NONE, content.end_offset));
        }
    }
}

#[test]
fn old_directories_with_a_bucket_are_read_and_backed_up_further() {
    for name in sets(is_tiered) {
        let expected: Value = serde_json::from_str(&expected(&name)).expect("JSON");
        for ending in ENDINGS {
            let store = tiered::bucket(&name, ending);
            let shell = tiered::open(&name, ending, &store);
            assert_eq!(tiered::read(&shell), expected, "{name}-{ending}");
            shell.output("produce orders", "new\n");
            assert_eq!(Client::of(&shell.broker).register("c-value", &avro("c")), 3);
            let seen = tiered::read(&shell);
            assert_ne!(seen["orders"], expected["orders"]);
            let is_backed_up = eventually(HANG, || tiered::is_backed_up(&store, &seen));
            assert!(is_backed_up, "{name}-{ending}: {}", shell.broker.output());
        }
    }
}

#[test]
fn old_buckets_are_restored() {
    for name in sets(is_tiered) {
        let expected: Value = serde_json::from_str(&expected(&name)).expect("JSON");
        for ending in ENDINGS {
            let store = tiered::bucket(&name, ending);
            let restored = tiered::restore(&store).unwrap_or_else(|done| panic!("{done:?}"));
            assert_eq!(tiered::read(&restored), expected, "{name}-{ending}");
        }
    }
}

#[test]
fn old_users_permissions_and_groups_are_read_as_they_were_written() {
    for name in sets(is_secured) {
        let expected: Value = serde_json::from_str(&expected(&name)).expect("JSON");
        let ca = expected["ca"].as_str().expect("a certificate");
        for ending in ENDINGS {
            let mut broker = broker_on(&name, ending);
            let tls_address = secured::with_tls_port(&mut broker);
            broker.resume();
            let shell = Shell { broker };
            assert_eq!(secured::read(&shell), expected["read"], "{name}-{ending}");
            let allowed = secured::consume_as_alice(&tls_address, ca, "orders");
            assert_eq!(allowed.out, "0\n1\n2\n3\n4\n5\n", "{name}-{ending}: {allowed:?}");
            let denied = secured::consume_as_alice(&tls_address, ca, "jobs");
            assert!(!denied.status.success() && denied.out.is_empty(), "{denied:?}");
        }
    }
}

#[test]
fn old_mirrors_continue_to_copy_and_cut_over() {
    if !namespace::is_private() {
        return namespace::test_again(&[], LIMIT);
    }
    for name in sets(is_mirror) {
        for ending in ENDINGS {
            println!("{name}-{ending}");
            continue_mirror(&name, ending);
        }
    }
}

fn continue_mirror(name: &str, ending: &str) {
    let expected: Value = serde_json::from_str(&expected(name)).expect("JSON");
    // The source is still down, so nothing of this can have been copied again.
    let target = mirror::open(name, ending);
    assert_eq!(mirror::read(&target), expected);
    let mut client = raw::Client::connect(target.address());
    assert_eq!(client.send("orders", 0, &[b"too early"]).0, POLICY_VIOLATION);
    assert_eq!(client.send("payments", 0, &[b"new"]).0, NONE);

    let source = mirror::open_source(name);
    mirror::wait_for_records(&source, &target, "orders");
    mirror::wait_for_offsets(&source, &target, "billing");
    let seen = mirror::read(&target);
    assert_ne!(seen["orders"], expected["orders"]);
    assert_ne!(seen["billing"], expected["billing"]);

    shell::output_at(&target, "mirror stop old --yes --wait");
    assert_eq!(mirror::topic_states(&target), ["orders STOPPED", "payments STOPPED"]);
    assert_eq!(client.send("orders", 0, &[b"new"]).0, NONE);
    shell::output_at(&target, "mirror verify old");
}

#[test]
fn old_clusters_are_read_as_they_were_written() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Python], LIMIT);
    }
    for name in sets(is_cluster) {
        let mut cluster = cluster_on(&name);
        cluster.start_again();
        assert_eq!(read(&cluster.bootstrap()), expected(&name), "{name}\n{}", cluster.output());
        assert_balancing_is_unchanged(&name, &cluster.bootstrap());
        go_on(&cluster.bootstrap());
        // The written records have reached the other nodes.
        cluster.nodes[0].kill();
        cluster.wait_until_missed(0);
        go_on(&cluster.bootstrap());
    }
}
