//! One node with an object store, whose background tasks run every 100 ms.

use std::fmt::Debug;
use std::thread;

use compat_tests::broker::{Broker, Kind};
use compat_tests::object_store::{Proxy, Settings, TestStore, borrowed};
use compat_tests::process::eventually;
use compat_tests::raw::Client;
use compat_tests::time_limits::HANG;
use compat_tests::user::as_owner;

use super::topic::{TIERED, Topic};

pub(super) const QUICK: [(&str, &str); 8] = [
    ("remote.log.manager.task.interval.ms", "100"),
    ("log.retention.check.interval.ms", "100"),
    ("remote.storage.delete.delay.ms", "0"),
    ("remote.fetch.max.wait.ms", "100"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
];

/// What the key of each object with records ends with.
pub(super) const RECORDS: &str = ".records";

pub(super) struct TestBed {
    pub(super) node: Broker,
    proxy: Option<Proxy>,
    pub(super) store: TestStore,
}

impl TestBed {
    /// A node that uses a directory.
    pub(super) fn start(settings: &[(&str, &str)]) -> Self {
        Self::on(TestStore::directory(), settings)
    }

    pub(super) fn on(store: TestStore, settings: &[(&str, &str)]) -> Self {
        Self { node: start_node(&store.settings(), settings), proxy: None, store }
    }

    /// A node that uses MinIO through a proxy.
    pub(super) fn with_proxy(settings: &[(&str, &str)]) -> Self {
        let store = TestStore::minio();
        let proxy = store.proxy();
        let node = start_node(&store.settings_through(&proxy), settings);
        Self { node, proxy: Some(proxy), store }
    }

    pub(super) fn proxy(&self) -> &Proxy {
        self.proxy.as_ref().expect("the test bed has a proxy")
    }

    pub(super) fn client(&self) -> Client {
        Client::connect(self.node.address())
    }

    /// Creates a topic with one partition, and with [`TIERED`] unless `settings` override it.
    pub(super) fn topic(&self, name: &'static str, settings: &[(&str, &str)]) -> Topic {
        Topic::create(&self.node, name, 1, &[&TIERED, settings].concat())
    }

    /// Creates a topic whose `count` records are only in the store.
    pub(super) fn tiered_topic(&self, name: &'static str, count: i64) -> Topic {
        let mut topic = self.topic(name, &[]);
        topic.write_old(count);
        topic.wait_for_local_start(count);
        topic
    }

    /// The output of `gofka LINE`, which must succeed.
    pub(super) fn run(&self, line: &str) -> String {
        as_owner(&self.node, line)
    }

    pub(super) fn restart(&mut self) {
        self.node.stop();
        self.node.resume();
    }

    /// Waits until the node has applied retention `count` times, which needs no object store. The
    /// tasks of tiered storage have the same interval, so they have had as many chances to act.
    pub(super) fn wait_for_rounds(&self, count: usize) {
        self.client().create(
            "clock",
            1,
            &[("retention.ms", "1"), ("remote.storage.enable", "false")],
        );
        let mut clock = Topic::open(&self.node, "clock", 0);
        for _ in 0..count {
            clock.write_old(1);
            wait_for(&clock.end.clone(), || clock.start());
        }
    }
}

impl Drop for TestBed {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}", self.node.output());
        }
    }
}

fn start_node(store: &Settings, settings: &[(&str, &str)]) -> Broker {
    Broker::start(Kind::Gofka, &[&QUICK, &borrowed(store)[..], settings].concat())
}

/// Waits until `look` returns `expected`.
#[track_caller]
pub(super) fn wait_for<T: PartialEq + Debug>(expected: &T, mut look: impl FnMut() -> T) {
    if !eventually(HANG, || look() == *expected) {
        assert_eq!(look(), *expected);
    }
}

#[track_caller]
pub(super) fn wait_until(holds: impl FnMut() -> bool) {
    assert!(eventually(HANG, holds), "the condition never became true");
}
