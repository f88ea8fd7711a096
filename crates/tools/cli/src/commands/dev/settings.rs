//! The broker settings of `gofka dev`.

use gofka_admin::{Result, fail};

use super::DevArgs;

const YEAR_MS: u64 = 365 * 24 * 60 * 60 * 1000;
/// With these, no test waits for a timer that is meant for production.
const FOR_TESTS: [(&str, &str); 23] = [
    ("log.level", "warn"),
    // The data does not outlive the machine's next restart anyway.
    ("durability", "page-cache"),
    // A leader stays where a test has moved it.
    ("replica.balancing", "off"),
    ("auto.leader.rebalance.enable", "false"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.min.session.timeout.ms", "100"),
    ("group.consumer.heartbeat.interval.ms", "100"),
    ("group.consumer.min.heartbeat.interval.ms", "1"),
    ("group.consumer.session.timeout.ms", "5000"),
    ("group.consumer.min.session.timeout.ms", "100"),
    ("group.share.heartbeat.interval.ms", "100"),
    ("group.share.min.heartbeat.interval.ms", "1"),
    ("group.share.session.timeout.ms", "5000"),
    ("group.share.min.session.timeout.ms", "100"),
    ("group.share.min.record.lock.duration.ms", "1000"),
    ("group.streams.heartbeat.interval.ms", "100"),
    ("group.streams.min.heartbeat.interval.ms", "1"),
    ("group.streams.session.timeout.ms", "5000"),
    ("group.streams.min.session.timeout.ms", "100"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.streams.assignment.interval.ms", "0"),
    ("log.cleaner.backoff.ms", "1000"),
    ("log.segment.delete.delay.ms", "1000"),
];
/// Each of these internal topics gets one partition for each node, instead of 50.
const PARTITION_COUNTS: [&str; 3] = [
    "offsets.topic.num.partitions",
    "transaction.state.log.num.partitions",
    "share.coordinator.state.topic.num.partitions",
];
/// The settings that make a node temporary and local, and part of this cluster.
const RESERVED: [&str; 19] = [
    "addr",
    "advertised.listeners",
    "bootstrap",
    "broker.id",
    "cluster.secret",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "faults.addr",
    "http.addr",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    "peers",
    "process.roles",
    "raft.addr",
    "raft.dir",
    "tls.addr",
];

/// The settings that all nodes share: those for tests, unless the user has given others.
pub(super) fn of_all_nodes(
    args: &DevArgs,
    has_dated_records: bool,
) -> Result<Vec<(String, String)>> {
    let mut given = args.settings.clone();
    if let Some((name, _)) = given.iter().find(|it| RESERVED.contains(&it.0.trim())) {
        return fail!(
            "gofka dev chooses {name} itself; use --port or --nodes, or start a broker with gofka \
             --faults.addr=127.0.0.1:0 and your own settings"
        );
    }
    if args.no_auto_create {
        given.push(("auto.create.topics.enable".to_owned(), "false".to_owned()));
    }
    let for_tests = FOR_TESTS.map(|(name, value)| (name, value.to_owned()));
    let counts = PARTITION_COUNTS.map(|name| (name, args.nodes.to_string()));
    // Retention would delete seeded records with an old date at its first check.
    let retention =
        has_dated_records.then(|| ("log.retention.check.interval.ms", YEAR_MS.to_string()));
    let defaults = for_tests.into_iter().chain(counts).chain(retention);
    let defaults = defaults.filter(|(name, _)| !given.iter().any(|it| it.0.trim() == *name));
    let defaults: Vec<_> = defaults.map(|(name, value)| (name.to_owned(), value)).collect();
    Ok([defaults, given].concat())
}
