//! The data of the matrix, which is written once and put back before each start.
//!
//! Each topic gets several segments and leader epochs. Each step uses new groups, transactional
//! IDs and subjects, so that a client notices the loss of any segment of an internal topic.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread};

use compat_tests::batch::{self, now_ms};
use compat_tests::broker::Broker;
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::fixture::journal::MARKER;
use compat_tests::process::{eventually, passes};
use compat_tests::raw::{Client, NONE, Producer, check};
use compat_tests::time_limits::HANG;
use compat_tests::{partition_files, registry};
use tempfile::TempDir;

use super::files::{self, Listing};
use super::harm::remove;
use super::nodes::{COMPACTED, Nodes, SMALL_SEGMENTS, until_ok};

pub(super) const OFFSETS: &str = "__consumer_offsets";
pub(super) const TRANSACTIONS: &str = "__transaction_state";
pub(super) const QUEUES: &str = "__share_group_state";
pub(super) const SCHEMAS: &str = registry::TOPIC;
pub(super) const INTERNAL_TOPICS: [&str; 4] = [OFFSETS, TRANSACTIONS, QUEUES, SCHEMAS];
/// `small` has one segment and one epoch, and so no manifest.
pub(super) const USER_TOPICS: [&str; 6] =
    ["plain", "transactional", "compacted", "trimmed", "tiered", "small"];
/// The topic of the groups and queues, which is never damaged.
pub(super) const JOBS: &str = "jobs";
/// The name of each step, which is also its transactional ID, group and subject.
pub(super) const STEPS: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];

const DAY_MS: i32 = 86_400_000;
const SETTINGS: [(&str, &str); 5] = [
    ("remote.log.manager.task.interval.ms", "200"),
    ("log.retention.check.interval.ms", "200"),
    ("log.segment.delete.delay.ms", "0"),
    ("transaction.max.timeout.ms", "86400000"),
    ("metadata.log.max.record.bytes.between.snapshots", "8192"),
];

/// How node 0 ends before its files are damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Stop,
    Kill,
    /// A kill while the directory needs its journal.
    BusyKill,
}

pub(super) struct Data {
    pub(super) nodes: Nodes,
    /// The files of node 0 at several times. The last copy is that of its end.
    pub(super) copies: Vec<Listing>,
    /// The last batches of idempotent producers, with their topics.
    pub(super) retries: Vec<(&'static str, Vec<u8>)>,
    begin_ms: i64,
    store: TempDir,
    saved: TempDir,
}

impl Data {
    pub(super) fn write(node_count: usize, ending: Ending) -> Self {
        let store = tempfile::tempdir().expect("a directory");
        let url = format!("file://{}", store.path().display());
        let settings = [&SETTINGS[..], &[("remote.storage.url", &url)]].concat();
        let mut data = Self {
            nodes: Nodes::start(node_count, &settings),
            copies: Vec::new(),
            retries: Vec::new(),
            begin_ms: now_ms(),
            store,
            saved: tempfile::tempdir().expect("a directory"),
        };

        data.create_user_topics();
        data.compact();
        data.create_internal_topics();
        for step in 0..STEPS.len() {
            data.write_step(step);
            if step == 5 || step == 10 {
                data.nodes.all[0].stop();
            }
            data.take_copy();
            data.nodes.resume();
        }
        data.write_last_records();

        data.end(ending);
        for (directory, saved) in data.directories() {
            copy(&directory, &saved);
        }
        data
    }

    /// Kills the nodes, and puts back their files and those of the object store.
    pub(super) fn reset(&mut self) {
        self.nodes.all.iter_mut().filter(|node| node.pid().is_some()).for_each(Broker::kill);
        self.nodes.all[0].unset("peers");

        for (directory, saved) in self.directories() {
            // The directory keeps its inode, or the node would know that it is a copy.
            for entry in fs::read_dir(&directory).expect("a directory") {
                remove(&entry.expect("an entry").path());
            }
            copy(&saved, &directory);
        }
    }

    /// The timestamp of a step's records. The first steps have passed the local retention.
    pub(super) fn timestamp(&self, step: usize) -> i64 {
        let age = if step < 4 { 2 * i64::from(DAY_MS) } else { 0 };
        self.begin_ms - age + step as i64
    }

    fn directories(&self) -> Vec<(PathBuf, PathBuf)> {
        let used = self.nodes.all.iter().map(Broker::data_dir).chain([self.store.path().into()]);
        used.zip((0..).map(|index| self.saved.path().join(index.to_string()))).collect()
    }

    fn take_copy(&mut self) {
        self.copies.push(files::read(&self.nodes.all[0].data_dir()));
    }

    fn create_user_topics(&mut self) {
        for topic in USER_TOPICS {
            let settings: &[_] = match topic {
                "compacted" => &COMPACTED,
                "tiered" => {
                    &[("remote.storage.enable", "true"), ("local.retention.ms", "86400000")]
                }
                _ => &[],
            };
            self.nodes.create(topic, &[&SMALL_SEGMENTS, settings].concat());
        }

        self.nodes.create(JOBS, &[("durability", "fsync")]);
        until_ok(|| check(self.nodes.client().send(JOBS, 0, &[&b"job"[..]; STEPS.len()]).0));
    }

    /// Leaves gaps in `compacted`. The cleaner then stays off, so that all starts and all replicas
    /// have the same batches.
    fn compact(&mut self) {
        let mut client = self.nodes.client();
        for number in 0..60 {
            let key = if number % 2 == 0 { 0 } else { number };
            append(&mut client, "compacted", &self.record(0, &key.to_string()));
        }

        for node in 0..self.nodes.all.len() {
            self.nodes.wait_for_cleaner(node, "compacted");
            self.nodes.all[node].set("log.cleaner.enable", "false");
        }
        self.nodes.stop();
        self.nodes.resume();
    }

    fn create_internal_topics(&mut self) {
        let mut client = self.nodes.client();
        for topic in INTERNAL_TOPICS {
            match topic {
                QUEUES => until_ok(|| client.set_queue_start("first", JOBS, 0)),
                SCHEMAS => _ = until_ok(|| register(&self.nodes.all[0], "first")),
                _ => until_ok(|| client.find_coordinators()),
            }
            self.nodes.place(topic, self.nodes.all.len());
            assert_eq!(client.alter(topic, &SMALL_SEGMENTS), NONE, "{topic}");
        }
    }

    fn write_step(&mut self, step: usize) {
        let name = STEPS[step];
        let mut client = self.nodes.client();
        for topic in ["plain", "compacted", "trimmed", "tiered"] {
            append(&mut client, topic, &self.record(step, name));
            self.write_idempotently(&mut client, topic, step);
        }
        if step == 4 || step == 8 {
            assert_eq!(client.delete_records("trimmed", 0, step as i64 - 1), NONE);
        }

        let mut producer = Producer::new(&mut client, Some(name));
        for commits in [true, false] {
            producer.send(&mut client, "transactional", self.record(step, name));
            producer.end(&mut client, commits);
        }
        until_ok(|| match client.transaction(name) {
            Ok(Some((state, ..))) if state == "CompleteAbort" => Ok(()),
            other => Err(other),
        });

        until_ok(|| client.commit_offset(name, JOBS, step as i64));
        for offset in [0, step as i64 + 1] {
            until_ok(|| client.set_queue_start(&format!("queue-{name}"), JOBS, offset));
        }
        until_ok(|| register(&self.nodes.all[0], name));
    }

    fn write_idempotently(&mut self, client: &mut Client, topic: &'static str, step: usize) {
        let batch = Producer::new(client, None).sign(self.record(step, "idempotent"));
        append(client, topic, &batch);

        // A log may forget the producers of the records that it has deleted.
        if step >= 4 {
            self.retries.push((topic, batch));
        }
    }

    fn write_last_records(&mut self) {
        let mut client = self.nodes.client();
        let mut producer = Producer::with_timeout(&mut client, Some("open"), DAY_MS);
        producer.send(&mut client, "transactional", self.record(STEPS.len(), "open"));
        for topic in ["small", "small", "transactional"] {
            self.take_copy();
            self.write_idempotently(&mut client, topic, STEPS.len());
        }

        let active = partition_files::active_base(&self.nodes.all[0], "tiered-0");
        until_ok(|| {
            let local_start = client.list_offset("tiered", 0, -4).offset;
            let uploaded = client.list_offset("tiered", 0, -5).offset;
            if local_start > 0 && uploaded + 1 >= active { Ok(()) } else { Err(uploaded) }
        });
    }

    /// Ends node 0, and the other nodes after they have taken over.
    fn end(&mut self, ending: Ending) {
        if ending == Ending::Stop {
            self.nodes.all[0].stop();
        } else {
            self.nodes.wait_for_checkpoint(0);
            if ending == Ending::BusyKill {
                for _ in 0..2 {
                    self.take_copy();
                    use_journal(&self.nodes.all[0]);
                }
            }
            self.nodes.all[0].kill();
        }
        self.take_copy();

        for node in &self.nodes.all[1..] {
            until_ok(|| {
                match AdminClient::connect(node.address()).and_then(|mut admin| admin.view(&[])) {
                    Ok(view) if !view.brokers.contains(&0) => Ok(()),
                    other => Err(other),
                }
            });
        }
        self.nodes.stop();
    }

    fn record(&self, step: usize, key: &str) -> Vec<u8> {
        let value = format!("{step:0100}");
        batch::of(&[(Some(key.as_bytes()), Some(value.as_bytes()))], self.timestamp(step))
    }
}

/// Registers a schema of its own under the subject `name`. Returns its ID, or the HTTP status.
pub(super) fn register(node: &Broker, name: &str) -> Result<i32, i16> {
    let response = registry::Client::of(node).try_register(name, &registry::avro(name));
    let response = response.expect("the registry responds");
    response.id().ok_or(response.status as i16)
}

/// Produces one batch. Returns its offset, or the error code.
pub(super) fn produce(client: &mut Client, topic: &str, batch: &[u8]) -> Result<i64, i16> {
    let (_, error, offset) = client.produce(topic, &[(0, batch.to_vec())])[0];
    check(error).map(|()| offset)
}

#[track_caller]
pub(super) fn append(client: &mut Client, topic: &str, batch: &[u8]) -> i64 {
    until_ok(|| produce(client, topic, batch))
}

/// Keeps a node busy until it needs its journal.
fn use_journal(node: &Broker) {
    let is_needed = eventually(HANG, || {
        thread::scope(|scope| {
            for _ in 0..8 {
                let mut client = Client::connect(node.address());
                client.acks = 1;
                scope.spawn(move || {
                    for _ in 0..50 {
                        assert_eq!(client.send(JOBS, 0, &[b"job"]).0, NONE);
                    }
                });
            }
        });
        let properties = fs::read_to_string(node.data_dir().join("meta.properties"));
        properties.expect("a node's file").contains(MARKER)
    });
    assert!(is_needed, "the node does not use its journal");
}

fn copy(from: &Path, to: &Path) {
    passes(Command::new("cp").arg("-a").arg(from.join(".")).arg(to));
}
