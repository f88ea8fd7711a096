//! The benchmark `balance`: three nodes become four and then three again, while a producer writes.
//!
//! The data that moves is observed in the nodes' log directories, not taken from the plan.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::outage::Nodes;
use compat_tests::process::eventually;
use serde_json::Value;

use super::failover::{TOPIC, records};
use crate::fixed_rate::judge_rate;
use crate::load::Load;
use crate::process::{self, monotonic_seconds};
use crate::run::Run;

const PARTITIONS: usize = 24;
const REPLICATION_FACTOR: usize = 3;
/// The ID of the node that joins and leaves.
const FOURTH: usize = 3;
/// The number of 1 kB records in the topic before the first phase.
const STORED: usize = 400_000;
/// The producer's records per second.
const RATE: usize = 2_000;
/// The number of records that the producer writes before each phase, to open its connections.
const WARM: usize = 1_000;
/// The length of a phase without changes.
const QUIET: Duration = Duration::from_secs(5);
/// The producer is measured this much longer than a phase, since it notices new leaders late.
const AFTERMATH: Duration = Duration::from_secs(1);
/// How often the log directories are checked.
const WATCH_INTERVAL: Duration = Duration::from_millis(100);
/// The pause between two status commands, each of which starts a process.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(60);

/// A node ID and a partition.
type Replica = (usize, usize);
/// What happens during a phase.
type Change = fn(&mut TestBed) -> Result<(), String>;

/// The cluster, and what the producers have reported so far.
struct TestBed {
    nodes: Nodes,
    /// The log directory of each node.
    dirs: Vec<PathBuf>,
    acknowledged: usize,
    failed: usize,
}

/// The measurements of one phase. All sizes are those at its start.
struct Phase {
    p99_ms: f64,
    longest_ms: f64,
    seconds: f64,
    /// The bytes on each node at the start.
    node_bytes: Vec<f64>,
    /// The bytes of all replicas that have appeared on a node.
    moved_bytes: f64,
}

pub(super) fn measure(run: &mut Run<'_>) -> Result<(), String> {
    if run.kind == Kind::Kafka {
        return Ok(());
    }
    let stay_quiet: Change = |_| {
        process::pause(QUIET);
        Ok(())
    };
    let mut test_bed = TestBed::start()?;
    let before = test_bed.phase(run, stay_quiet)?;
    let growing = test_bed.phase(run, grow)?;
    test_bed.add_differences(run, ["grow-replicas", "grow-leaders"])?;
    let shrinking = test_bed.phase(run, shrink)?;
    test_bed.add_differences(run, ["shrink-replicas", "shrink-leaders"])?;
    let after = test_bed.phase(run, stay_quiet)?;

    let usual_ms = f64::midpoint(before.p99_ms, after.p99_ms);
    let quarter_bytes = growing.node_bytes.iter().sum::<f64>() / 4.0;
    run.add("usual", usual_ms);
    run.add("grow-p99", growing.p99_ms / usual_ms);
    run.add("grow-seconds", growing.seconds);
    run.add("grow-moved", growing.moved_bytes / quarter_bytes);
    run.add("shrink-p99", shrinking.p99_ms / usual_ms);
    run.add("shrink-seconds", shrinking.seconds);
    run.add("shrink-moved", shrinking.moved_bytes / shrinking.node_bytes[FOURTH]);
    run.add("longest", growing.longest_ms.max(shrinking.longest_ms));
    run.add("failed", (test_bed.failed + test_bed.lost_or_duplicated()) as f64);
    Ok(())
}

fn grow(test_bed: &mut TestBed) -> Result<(), String> {
    test_bed.nodes.all[FOURTH].launch();
    test_bed.until_idle(|present| present.iter().any(|(node, _)| *node == FOURTH))
}

fn shrink(test_bed: &mut TestBed) -> Result<(), String> {
    test_bed.gofka(&format!("cluster decommission {FOURTH} --yes --wait"))?;
    // The node has left, whatever remains in its directory.
    test_bed.dirs.truncate(FOURTH);
    test_bed.until_idle(|_| true)
}

impl TestBed {
    /// Starts three of four nodes with default settings, and fills the topic.
    fn start() -> Result<Self, String> {
        let mut nodes = Nodes::prepare(0, FOURTH + 1, &[]);
        nodes.all[..FOURTH].iter_mut().for_each(Broker::resume);
        nodes.until_brokers_are_known();
        nodes.until("three nodes vote", || {
            let client = AdminClient::connect(nodes.all[0].address());
            matches!(client.and_then(|mut it| it.quorum()), Ok(Some(quorum)) if quorum.voters == 3)
        });
        nodes.until("the cluster can balance", || {
            nodes.command("cluster balance --dry-run").status.success()
        });
        let dirs = nodes.all.iter().map(Broker::data_dir).collect();
        let test_bed = Self { nodes, dirs, acknowledged: STORED, failed: 0 };
        test_bed.gofka(&format!(
            "topic create {TOPIC} --partitions {PARTITIONS} \
             --replication-factor {REPLICATION_FACTOR}"
        ))?;
        test_bed.nodes.until_in_sync(TOPIC);
        let (bootstrap, count) = (test_bed.nodes.all[0].bootstrap(), STORED.to_string());
        Load::spawn("produce", &bootstrap, &["--topic", TOPIC, "--count", &count])?.seen()?;
        test_bed.nodes.until_in_sync(TOPIC);
        Ok(test_bed)
    }

    /// Runs `change` while a new producer writes.
    fn phase(&mut self, run: &mut Run<'_>, change: Change) -> Result<Phase, String> {
        process::write_dirty_pages();
        process::touch_memory_for(STORED as f64 * 1e3)?;
        // No producer runs between phases, so these sizes belong to one moment.
        let dirs = self.dirs.clone();
        let (mut sizes, mut node_bytes) = ([0.0; PARTITIONS], vec![0.0; dirs.len()]);
        for (node, partition) in replicas(&dirs) {
            let bytes = process::bytes_of(&log_dir(&dirs[node], partition), "log")?;
            sizes[partition] = bytes;
            node_bytes[node] += bytes;
        }
        let (rate, warm) = (RATE.to_string(), WARM.to_string());
        let words = ["--topic", TOPIC, "--rate", &rate, "--warm", &warm, "--count-failures"];
        let mut load = Load::spawn_go("paced", &self.nodes.all[0].bootstrap(), &words)?;
        load.line()?;
        let (seconds, appeared) = watch(&dirs, || {
            let begin = monotonic_seconds();
            change(self).map(|()| monotonic_seconds() - begin)
        });
        let seconds = seconds?;
        process::pause(AFTERMATH);
        let seen = load.end()?;
        judge_rate(run, &seen)?;
        self.acknowledged += WARM + seen.number("count")? as usize;
        self.failed += seen.number("failed")? as usize;
        Ok(Phase {
            p99_ms: seen.number("p99_ms")?,
            longest_ms: seen.number("max_ms")?,
            seconds,
            node_bytes,
            moved_bytes: appeared.iter().map(|(_, partition)| sizes[*partition]).sum(),
        })
    }

    /// Waits until balancing `has_begun` and is idle again. The status command runs only when no
    /// partition has an extra replica, so that it does not disturb the producer during the moves.
    fn until_idle(&self, has_begun: fn(&BTreeSet<Replica>) -> bool) -> Result<(), String> {
        let deadline = monotonic_seconds() + TIMEOUT.as_secs_f64();
        while monotonic_seconds() < deadline {
            let present = replicas(&self.dirs);
            if !has_begun(&present) || present.len() != PARTITIONS * REPLICATION_FACTOR {
                process::pause(WATCH_INTERVAL);
            } else if self.json("cluster balance --status")?["state"] == "idle" {
                return Ok(());
            } else {
                process::pause(STATUS_INTERVAL);
            }
        }
        let status = self.json("cluster balance --status")?;
        let count = replicas(&self.dirs).len();
        Err(format!("balancing has not finished, and the disks have {count} replicas: {status}"))
    }

    /// Adds the largest difference between two nodes in their replicas, and in their leaders.
    fn add_differences(&self, run: &mut Run<'_>, keys: [&'static str; 2]) -> Result<(), String> {
        let status = self.json("cluster status")?;
        let nodes = status["nodes"].as_array().filter(|nodes| nodes.len() == self.dirs.len());
        let nodes = nodes.ok_or_else(|| format!("the cluster has the wrong nodes: {status}"))?;
        for (key, field) in keys.into_iter().zip(["copies", "leads"]) {
            let counts = || nodes.iter().map(|node| node[field].as_u64().unwrap_or(0));
            let Some((least, most @ 1..)) = counts().min().zip(counts().max()) else {
                return Err(format!("no node has {field}: {status}"));
            };
            run.add(key, (most - least) as f64);
        }
        Ok(())
    }

    /// The difference between the number of records in the topic and the number acknowledged.
    fn lost_or_duplicated(&self) -> usize {
        let count = || {
            let mut client = AdminClient::connect(self.nodes.all[0].address()).ok()?;
            records(&self.nodes.all, &client.view(&[TOPIC]).ok()?)
        };
        let mut stored: usize = 0;
        eventually(TIMEOUT, || {
            stored = count().unwrap_or(stored);
            stored >= self.acknowledged
        });
        stored.abs_diff(self.acknowledged)
    }

    /// The output of `gofka LINE`.
    fn gofka(&self, line: &str) -> Result<String, String> {
        let done = self.nodes.command(line);
        if done.status.success() { Ok(done.out) } else { Err(format!("gofka {line}: {done:?}")) }
    }

    /// The output of a command that prints one JSON object.
    fn json(&self, line: &str) -> Result<Value, String> {
        let output = self.gofka(&format!("{line} --output json"))?;
        serde_json::from_str(&output).map_err(|cause| format!("gofka {line}: {cause}: {output}"))
    }
}

fn log_dir(node_dir: &Path, partition: usize) -> PathBuf {
    node_dir.join(format!("{TOPIC}-{partition}"))
}

/// The replicas that are on the nodes' disks.
fn replicas(dirs: &[PathBuf]) -> BTreeSet<Replica> {
    let all = (0..dirs.len()).flat_map(|node| (0..PARTITIONS).map(move |index| (node, index)));
    all.filter(|(node, partition)| log_dir(&dirs[*node], *partition).exists()).collect()
}

/// Runs `work`. Also returns each replica that has appeared meanwhile, as often as it appeared.
fn watch<T>(dirs: &[PathBuf], work: impl FnOnce() -> T) -> (T, Vec<Replica>) {
    let mut known = replicas(dirs);
    thread::scope(|scope| {
        // Dropping the sender ends the watcher, also if `work` panics.
        let (sender, receiver) = mpsc::sync_channel::<()>(0);
        let watcher = scope.spawn(move || {
            let mut appeared: Vec<Replica> = Vec::new();
            loop {
                let signal = receiver.recv_timeout(WATCH_INTERVAL);
                let present = replicas(dirs);
                appeared.extend(present.difference(&known).copied());
                known = present;
                if signal != Err(RecvTimeoutError::Timeout) {
                    return appeared;
                }
            }
        });
        let result = work();
        drop(sender);
        (result, watcher.join().expect("the watcher does not panic"))
    })
}
