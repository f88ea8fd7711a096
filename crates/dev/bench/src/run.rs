//! One run of one benchmark: its broker, what it was told to do, and the values that it has seen.

use std::path::PathBuf;

use compat_tests::broker::{Broker, Kind, SHIPPED_JVM};
use tempfile::TempDir;

use super::benchmark::{Benchmark, Mode};
use super::options::Options;
use super::process;

pub(super) struct Run<'a> {
    pub(super) kind: Kind,
    pub(super) options: &'a Options,
    benchmark: &'a Benchmark,
    outcome: Outcome,
    kept: Vec<TempDir>,
}

/// Nodes that run.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) bootstrap: String,
    pub(super) pids: Vec<u32>,
    pub(super) data_dirs: Vec<PathBuf>,
}

impl Target {
    /// Has the kernel forget every copy of a topic, none of whose pages is dirty.
    pub(super) fn forget(&self, topic: &str) -> Result<(), String> {
        self.data_dirs.iter().try_for_each(|dir| {
            let logs = (0..u32::MAX).map(|partition| dir.join(format!("{topic}-{partition}")));
            logs.take_while(|log| log.exists()).try_for_each(|log| process::forget_log(&log, 1.0))
        })
    }
}

/// What came of a run.
#[derive(Default)]
pub(super) struct Outcome {
    /// By the keys of rows.
    pub(super) values: Vec<(&'static str, f64)>,
    /// What the machine takes for the same without a broker, by the keys of rows.
    pub(super) floors: Vec<(&'static str, f64)>,
    /// Why nothing was measured.
    pub(super) left_out: Option<String>,
    /// The share of the time in which the host of a virtual machine has kept its cores waiting.
    pub(super) stolen: Option<f64>,
}

impl<'a> Run<'a> {
    pub(super) fn new(kind: Kind, benchmark: &'a Benchmark, options: &'a Options) -> Self {
        Self { kind, options, benchmark, outcome: Outcome::default(), kept: Vec::new() }
    }

    /// A value of the row `key` of this benchmark.
    pub(super) fn add(&mut self, key: &'static str, value: f64) {
        eprintln!("{:?} {} {key} {value:.2}", self.kind, self.benchmark.name);
        self.outcome.values.push((key, value));
    }

    /// The keys of this benchmark's rows.
    pub(super) fn keys(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.benchmark.rows.iter().map(|row| row.key)
    }

    /// What the row `key` would have without a broker.
    pub(super) fn add_floor(&mut self, key: &'static str, value: f64) {
        eprintln!("floor {} {key} {value:.3}", self.benchmark.name);
        self.outcome.floors.push((key, value));
    }

    /// This broker cannot be measured here.
    pub(super) fn left_out(&mut self, why: String) {
        eprintln!("{:?} {} is left out: {why}", self.kind, self.benchmark.name);
        self.outcome.left_out = Some(why);
    }

    /// For a benchmark that compares Gofka with itself. Returns whether this run is Kafka's.
    pub(super) fn leaves_kafka_out(&mut self) -> bool {
        if self.kind == Kind::Kafka {
            self.left_out("Gofka is compared with itself".to_owned());
        }
        self.kind == Kind::Kafka
    }

    /// Stops the broker for good and leaves its directory, with very many files, until all is
    /// measured: for minutes ext4 without a journal walks over the inodes of removed files
    /// whenever it makes one.
    pub(super) fn keep(&mut self, broker: Broker) {
        self.kept.push(broker.into_dir());
    }

    /// What was seen, and the directories that are still to be removed.
    pub(super) fn end(self) -> (Outcome, Vec<TempDir>) {
        (self.outcome, self.kept)
    }

    /// A broker that does not run yet, in the mode of the benchmark.
    pub(super) fn prepare(&self, settings: &[(&str, &str)]) -> Broker {
        self.prepare_in(self.benchmark.mode, settings)
    }

    /// In another mode than that of the benchmark. Gofka and Kafka promise the same in each mode.
    pub(super) fn prepare_in(&self, mode: Mode, settings: &[(&str, &str)]) -> Broker {
        let promise: &[(&str, &str)] = match (mode, self.kind) {
            (Mode::PageCache, Kind::Gofka) => &[("durability", "page-cache")],
            (Mode::PageCache, Kind::Kafka) => &[],
            (Mode::Fsync, Kind::Gofka) => &[("durability", "fsync")],
            (Mode::Fsync, Kind::Kafka) => &[("log.flush.interval.messages", "1")],
        };
        let broker = Broker::prepare(self.kind, &[promise, settings].concat());
        match self.kind {
            Kind::Gofka => broker,
            Kind::Kafka => broker.in_jvm(SHIPPED_JVM),
        }
    }

    /// Records of 1 kB before anything is measured: most for the one with the compiler.
    pub(super) fn warm_records(&self) -> u64 {
        match self.kind {
            Kind::Kafka => self.options.warm_megabytes * 1000,
            Kind::Gofka => self.options.warm_megabytes * 100,
        }
    }
}

pub(super) fn pid(broker: &Broker) -> Result<u32, String> {
    broker.pid().ok_or_else(|| "the broker is not running".to_owned())
}
