//! One run of one benchmark: its broker, what it was told to do, and the values that it has seen.

use std::any::Any;
use std::path::PathBuf;

use compat_tests::broker::{Broker, Kind, SHIPPED_JVM};
use tempfile::TempDir;

use super::benchmark::{Benchmark, Mode};
use super::load::Load;
use super::options::Options;
use super::process;

pub(super) const TOPICS: u64 = 5;

pub(super) struct Run<'a> {
    pub(super) kind: Kind,
    pub(super) options: &'a Options,
    benchmark: &'a Benchmark,
    outcome: Outcome,
    kept: Vec<TempDir>,
    /// Those of its series.
    nodes: &'a mut Option<Nodes>,
    is_first: bool,
}

/// Nodes that run.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) bootstrap: String,
    pub(super) pids: Vec<u32>,
    pub(super) data_dirs: Vec<PathBuf>,
}

/// Nodes that run until this is dropped.
pub(super) struct Nodes {
    pub(super) target: Target,
    _owner: Box<dyn Any>,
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
    /// The share of its rate that a load has reached, if that was not all.
    pub(super) behind: Option<f64>,
    /// Why nothing was measured.
    pub(super) left_out: Option<String>,
    /// The share of the time in which the host of a virtual machine has kept its cores waiting.
    pub(super) stolen: Option<f64>,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        kind: Kind,
        benchmark: &'a Benchmark,
        options: &'a Options,
        nodes: &'a mut Option<Nodes>,
    ) -> Self {
        let (outcome, is_first) = (Outcome::default(), nodes.is_none());
        Self { kind, options, benchmark, outcome, kept: Vec::new(), nodes, is_first }
    }

    pub(super) fn name(&self) -> &'static str {
        self.benchmark.name
    }

    /// The nodes of this benchmark's series, which the first one has to `start`.
    pub(super) fn nodes<T: Any>(
        &mut self,
        start: impl FnOnce(&Self) -> Result<(Target, T), String>,
    ) -> Result<Target, String> {
        if let Some(nodes) = &self.nodes {
            return Ok(nodes.target.clone());
        }
        let (target, owner) = start(self)?;
        *self.nodes = Some(Nodes { target: target.clone(), _owner: Box::new(owner) });
        Ok(target)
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

    /// Floors are taken beside Gofka, which is held against them.
    pub(super) fn takes_floors(&self) -> bool {
        self.kind == Kind::Gofka
    }

    /// What the row `key` would have without a broker.
    pub(super) fn add_floor(&mut self, key: &'static str, value: f64) {
        eprintln!("floor {} {key} {value:.3}", self.benchmark.name);
        self.outcome.floors.push((key, value));
    }

    /// The same for a row that has its value already. The row `ratio` gets value : floor.
    pub(super) fn add_floor_and_ratio(
        &mut self,
        key: &'static str,
        floor: f64,
        ratio: &'static str,
    ) {
        let value =
            self.outcome.values.iter().rfind(|(of, _)| *of == key).expect("the row has a value").1;
        self.add_floor(key, floor);
        self.add(ratio, value / floor);
    }

    /// Only this share of a load's rate was acknowledged.
    pub(super) fn fell_behind(&mut self, kept: f64) {
        eprintln!("{:?} {} kept {:.0} % of its rate", self.kind, self.benchmark.name, kept * 100.0);
        self.outcome.behind = Some(self.outcome.behind.map_or(kept, |other| other.min(kept)));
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

    /// A broker that runs and has produced and consumed: a JIT compiler has seen the work before
    /// it is measured.
    pub(super) fn warm(&self, settings: &[(&str, &str)]) -> Result<Broker, String> {
        let mut broker = self.prepare(settings);
        broker.resume();
        self.warm_up(&broker)?;
        Ok(broker)
    }

    /// Records of 1 kB before anything is measured: most for the one with the compiler.
    pub(super) fn warm_records(&self) -> u64 {
        match self.kind {
            Kind::Kafka => self.options.warm_megabytes * 1000,
            Kind::Gofka => self.options.warm_megabytes * 100,
        }
    }

    /// Seconds of a load at a fixed rate before it is measured: its requests are of another kind.
    pub(super) fn warm_seconds(&self) -> u64 {
        match self.kind {
            Kind::Kafka if self.is_first => self.options.warm_seconds * 3,
            Kind::Kafka | Kind::Gofka => self.options.warm_seconds,
        }
    }

    fn warm_up(&self, broker: &Broker) -> Result<(), String> {
        let records = self.warm_records().to_string();
        let warm = ["--topic", "warm", "--count", &records];
        Load::spawn("produce", &broker.bootstrap(), &warm)?.seen()?;
        Load::spawn("consume", &broker.bootstrap(), &warm)?.seen()?;
        process::write_dirty_pages();
        Ok(())
    }
}

pub(super) fn pid(broker: &Broker) -> Result<u32, String> {
    broker.pid().ok_or_else(|| "the broker is not running".to_owned())
}
