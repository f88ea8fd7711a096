//! Measures a node with many tiered partitions: its memory under cold readers, and its restore.

use std::fs;
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Broker, gofka_command};
use xtask::step;

use super::Options;
use super::store::{OBJECT_BYTES, RETENTION_INTERVAL, Store, UPLOAD_INTERVAL};
use super::table::Row;
use super::topic::{NO_LOCAL_RETENTION, TIERED, Topic};
use crate::process;
use crate::run::pid;

/// Two fetches of a consumer, by default.
const SEGMENT_BYTES: u64 = 2 << 20;
const PARTITIONS_PER_CONSUMER: u16 = 10;
const MIB: f64 = 1024.0 * 1024.0;
const BACKUP_INTERVAL: Duration = Duration::from_secs(2);
/// Each check looks at all partitions, so they are less frequent than in the other benchmarks.
const CHECKS: [(&str, &str); 2] = [(UPLOAD_INTERVAL, "1000"), (RETENTION_INTERVAL, "1000")];

/// A node whose topic is in the store, except for the last batch of each partition.
pub(super) struct Node {
    broker: Broker,
    topic: Topic,
    store: Store,
}

impl Node {
    pub(super) fn fill(options: &Options) -> Result<Self, String> {
        let store = Store::start();
        let broker = store.start_node(&CHECKS);
        let settings = [TIERED, NO_LOCAL_RETENTION];
        let topic = Topic::fill(&broker, "wide", options.partitions, SEGMENT_BYTES, &settings)?;
        topic.wait_until_offloaded()?;
        Ok(Self { broker, topic, store })
    }

    /// In each round, the node restarts. Then consumers read all partitions, while the node uploads
    /// objects of the largest size from two other partitions.
    pub(super) fn measure_memory(&mut self, options: &Options) -> Result<Vec<Row>, String> {
        let consumers = options.partitions / PARTITIONS_PER_CONSUMER;
        let [mut idle, mut above_idle, mut rates] = <[Vec<f64>; 3]>::default();
        for round in 0..options.rounds {
            let name = format!("backlog-{round}");
            let backlog = Topic::fill(&self.broker, &name, 2, 2 * OBJECT_BYTES, &[])?;
            self.broker.stop();
            self.broker.resume();
            process::pause(Duration::from_secs(2));
            let pid = pid(&self.broker)?;
            let before = process::resident_bytes(pid)?;
            let seconds = thread::scope(|scope| {
                let reading = scope.spawn(|| self.topic.read(self.topic.records, consumers));
                backlog.alter(&[TIERED, NO_LOCAL_RETENTION])?;
                backlog.wait_until_offloaded()?;
                reading.join().expect("the thread only runs a program")
            })?;
            idle.push(before / MIB);
            above_idle.push((process::most_resident_bytes(pid)? - before) / MIB);
            rates.push(self.topic.gigabytes * 1e3 / seconds);
        }
        let partitions = options.partitions;
        Ok(vec![
            Row::new(&format!("Idle node with {partitions} tiered partitions, MiB"), &idle),
            Row::new(&format!("Peak above that with {consumers} cold readers, MiB"), &above_idle),
            Row::new("Rate of all these readers, MB/s", &rates),
        ])
    }

    /// Turns backups on, kills the node, and restores it in each round.
    pub(super) fn measure_restore(mut self, options: &Options) -> Result<Vec<Row>, String> {
        self.broker.stop();
        self.broker.set("remote.backup.interval.ms", &BACKUP_INTERVAL.as_millis().to_string());
        self.broker.resume();
        self.topic.wait_until_backed_up()?;
        process::pause(BACKUP_INTERVAL);
        self.broker.kill();
        let cluster = cluster_id(&self.broker)?;
        let [mut prepared, mut responding, mut served] = <[Vec<f64>; 3]>::default();
        // A file system can be slow to create files after many were removed.
        let mut directories = Vec::new();
        for _ in 0..options.rounds {
            let mut broker = self.store.prepare_node(&CHECKS);
            self.topic.address = broker.address();
            process::write_dirty_pages();
            let start = process::monotonic_seconds();
            self.restore(&cluster, &broker)?;
            prepared.push(process::monotonic_seconds() - start);
            broker.resume();
            responding.push(process::monotonic_seconds() - start);
            self.topic.read(1, 1)?;
            served.push(process::monotonic_seconds() - start);
            directories.push(broker.into_dir());
        }
        let all = format!("Until a record of each of {} partitions is read, s", options.partitions);
        Ok(vec![
            Row::new("Until `gofka restore` has ended, s", &prepared),
            Row::new("Until the node responds, s", &responding),
            Row::new(&all, &served),
        ])
    }

    /// Prepares the data directory of `broker` from the backup of `cluster`.
    fn restore(&self, cluster: &str, broker: &Broker) -> Result<(), String> {
        let mut command = gofka_command();
        command.args(["restore", &self.store.0.url(), "--yes", "--cluster", cluster]);
        command.arg(format!("--log.dir={}", broker.data_dir().display()));
        for (name, value) in
            self.store.0.settings().into_iter().filter(|it| it.0 != "remote.storage.url")
        {
            command.args(["--set", &format!("{name}={value}")]);
        }
        step::quietly(&mut command)
    }
}

fn cluster_id(broker: &Broker) -> Result<String, String> {
    let path = broker.data_dir().join("meta.properties");
    let text = fs::read_to_string(&path).map_err(|cause| format!("{}: {cause}", path.display()))?;
    let id = text.lines().find_map(|line| line.strip_prefix("cluster.id="));
    id.map(str::to_owned).ok_or_else(|| format!("{} has no cluster.id", path.display()))
}
