//! A world with one mirrored partition. The source has transactions, elections, deletions and lost
//! records. The copy has leaders and keepers that crash at any step, and responses that arrive
//! late.
//!
//! **Invariant:** when the copy accepts writes, its committed records are those that the source has
//! acknowledged, and it knows none of the source's producers. The copy fails only if the source has
//! lost records, or has deleted the ends of transactions.
//!
//! The logs, `gofka-mirror` and the controller's decisions are production code. `target.rs` calls
//! them in the order of the server's `mirror/`.

mod source;
mod target;

use std::sync::Arc;

use gofka_core::config::TopicConfig;
use gofka_core::ids::{NodeId, Offset, TopicId, TopicPartition, Uuid};
use gofka_core::record::Batch;
use gofka_core::time::TimestampMs;
use gofka_mirror::verify::Page;
use gofka_mirror::{Command, CutOver, Failure, State};
use gofka_storage::{Claim, DirOptions, Log, LogDirs};
use tempfile::TempDir;

use self::source::Source;
use self::target::Target;
use crate::random::Random;

const TOPIC: &str = "orders";
const NOW: TimestampMs = TimestampMs(1_700_000_000_000);
const STEPS_MAX: u64 = 5_000;

/// A deliberate fault, which the invariant has to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorShortcut {
    /// The cut-over aborts a transaction that is being committed.
    AbortsAnyTransaction,
    /// Fetches do not carry the epoch of the last record.
    IgnoresEpochs,
    /// The topic accepts writes before its seal is committed.
    OpensEarly,
}

/// How a world has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mirrored {
    /// With this many committed records.
    Stopped(usize),
    /// The copy has found that it cannot continue.
    Failed,
}

/// A log in a directory of its own.
struct Disk {
    log: Arc<Log>,
    dirs: LogDirs,
    _dir: TempDir,
}

impl Disk {
    fn new() -> Self {
        let dir = crate::disk().expect("a place for a disk");
        let options = DirOptions {
            node_id: NodeId(0),
            cluster_id: None,
            max_open_files: 64,
            recovery_threads: 1,
            min_free_bytes: 0,
        };
        let dirs = LogDirs::open(&[dir.path().to_owned()], &options).expect("the disk works");
        dirs.load(|_, _| Claim::Deleted, NOW).expect("the disk works");
        let config = Arc::new(TopicConfig { segment_bytes: 2_000, ..TopicConfig::default() });
        let log = dirs.create(&TopicPartition::new(TOPIC, 0), TopicId(Uuid::max()), config);
        Self { log: log.expect("the disk works"), dirs, _dir: dir }
    }

    fn read(&self, from: Offset, bytes_max: usize) -> bytes::Bytes {
        let read = self.log.read(from, bytes_max, self.log.log_end_offset(), true);
        read.expect("the offset is in the log").records.load().expect("the disk works")
    }

    /// The offset and the checksum of each record from `from` on that `read_committed` returns.
    fn committed(&self, mut from: Offset) -> Vec<(Offset, u32)> {
        let (mut records, end) = (Vec::new(), self.log.log_end_offset());
        while from < end {
            let aborted = self.log.aborted_transactions(from, end).expect("the disk works");
            let aborted = aborted.iter().map(|it| (it.producer_id, it.first_offset)).collect();
            let page = Page::of(self.read(from, 1), from, Some(aborted)).expect("batches");
            records.extend(page.digests.iter().map(|it| (it.offset, it.crc)));
            from = page.next;
        }
        records
    }

    fn append(&self, batches: &[Batch], epoch: gofka_core::ids::LeaderEpoch) -> bool {
        self.dirs.append_numbered(&self.log, batches, Some(epoch), NOW).is_ok()
    }
}

/// Runs the world of `seed`. An error says how it has broken the invariant.
pub fn run_mirror(seed: u64, shortcut: Option<MirrorShortcut>) -> Result<Mirrored, String> {
    let mut random = Random::new(seed);
    let mut source = Source::new(seed.is_multiple_of(3));
    let (mirror_at, stop_at) = (random.below(60), random.between(150, 400));
    let mut target = Target::new(shortcut);
    // In some worlds, that is during the cut-over or after it.
    let upgrade_at = random.below(600);
    for step in 0..STEPS_MAX {
        if step == upgrade_at {
            target.upgrade();
        }
        source.step(&mut random, step < stop_at);
        if step == stop_at {
            target.follow(&source);
            let cut_over = CutOver { id: 1, quiet_ms: 1_000, is_forced: false };
            target.command(Command::Stop(None, cut_over));
        }
        if step >= mirror_at {
            target.step(&mut random, &source);
        }
        match target.state() {
            Some(State::Failed(Failure::MissedTransactions { .. })) => return Ok(Mirrored::Failed),
            Some(State::Failed(_)) if source.has_lost_records => return Ok(Mirrored::Failed),
            Some(State::Failed(why)) => {
                return Err(format!("seed {seed}: a needless failure: {why}"));
            }
            Some(State::Stopped(_)) => {
                target.fail_over(&mut random);
                if upgrade_at <= stop_at && target.disk.log.producer_count() > 0 {
                    return Err(format!("seed {seed}: a producer or a reset marker is left"));
                }
                return judge(&mut source, &target.disk)
                    .map_err(|why| format!("seed {seed}: {why}"));
            }
            _ => {}
        }
    }
    Err(format!("seed {seed}: the cut-over has not finished: {:?}", target.state()))
}

fn judge(source: &mut Source, copy: &Disk) -> Result<Mirrored, String> {
    source.end_transactions();
    let start = source.disk.log.log_start_offset();
    if copy.log.log_start_offset() > start {
        return Err("the copy begins after the source".to_owned());
    }
    if let Some(producer) = copy.log.active_producers().first() {
        return Err(format!("the copy still knows {producer:?}"));
    }
    let (theirs, ours) = (source.disk.committed(start), copy.committed(start));
    if theirs != ours {
        return Err(format!("the source has {theirs:?}, and the copy has {ours:?}"));
    }
    Ok(Mirrored::Stopped(ours.len()))
}
