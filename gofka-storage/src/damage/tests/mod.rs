//! Damages the files of one log, and compares what readers get with an intact copy.

mod accepted;
mod compacted;
mod every_file;
mod foreign;
mod full_disk;
mod gaps;
mod lost_manifest;
mod put_back;
mod while_open;

use std::collections::HashSet;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gofka_core::config::TopicConfig;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{self, Batch};

use super::{Recopy, RepairError, RepairRun, SourceRecords};
use crate::dirs::LogDirs;
use crate::error::ReadError;
use crate::log::Log;
use crate::names;
use crate::testing::*;

const ALL: Range<Offset> = Offset::ZERO..Offset(i64::MAX);

/// A log in its own directory.
struct Replica {
    dirs: LogDirs,
    log: Arc<Log>,
    home: Home,
}

impl Replica {
    fn open(home: Home) -> Self {
        let (dirs, log) = home.open();
        log.note_high_watermark(log.log_end_offset());
        Self { dirs, log, home }
    }

    /// Has 13 rounds, with the offsets 0 to 51.
    fn filled() -> Self {
        let replica = Self::open(Home::in_memory(config()));
        replica.write(0..13);
        replica
    }

    /// Each round has four offsets: a transaction of two records around a plain one, and its
    /// marker. Even rounds are aborted.
    fn write(&self, rounds: Range<i32>) {
        for round in rounds {
            let plain = batch_of(&[("k", Some("plain"), NOW.0 + i64::from(round))]);
            let [first, second] = [0, 1].map(|index| in_transaction(7, 2 * round + index));
            for batch in [first, plain, second, marker(7, round % 2 == 1)] {
                self.log.append_as_leader(&[batch], LeaderEpoch(round / 4 * 2), NOW).unwrap();
            }
        }
        self.log.note_high_watermark(self.log.log_end_offset());
    }

    fn stop(self) -> Home {
        self.dirs.close(no_watermark).unwrap();
        self.home
    }

    /// Ends the process after a checkpoint.
    fn kill(self) -> Home {
        self.log.sync().unwrap();
        self.dirs.checkpoint(0, no_watermark).unwrap();
        self.home
    }

    fn verify(&self) -> Vec<(i64, i64)> {
        self.log.verify(ALL, &|_| true).unwrap();
        self.damaged()
    }

    fn damaged(&self) -> Vec<(i64, i64)> {
        self.log.damaged_offsets().iter().map(|range| (range.start.0, range.end.0)).collect()
    }

    fn repair_from(&self, sources: &[&Self]) -> Result<(), RepairError> {
        let logs: Vec<&Log> = sources.iter().map(|source| &*source.log).collect();
        with_sources(&logs, |run| self.dirs.repair(&self.log, run))
    }

    fn accept_loss(&self) {
        with_sources(&[], |run| self.dirs.accept_loss(&self.log, run)).unwrap();
    }

    fn batches(&self) -> Result<Vec<Batch>, ReadError> {
        let mut all: Vec<Batch> = Vec::new();
        let mut next = self.log.log_start_offset();
        while next < self.log.log_end_offset() {
            let batches = read(&self.log, next)?;
            next = batches.last().expect("a reader reaches the end").header.next_offset();
            all.extend(batches);
        }

        Ok(all)
    }

    /// The offsets that a `read_committed` consumer gets, by the clients' rule.
    fn committed(&self) -> Result<Vec<i64>, ReadError> {
        let end = self.log.last_stable_offset();
        let mut aborted = self.log.aborted_transactions(self.log.log_start_offset(), end)?;
        let mut aborting = HashSet::new();
        let mut offsets = Vec::new();

        for Batch { header, .. } in self.batches()? {
            let begun = aborted.extract_if(.., |txn| txn.first_offset <= header.last_offset());
            aborting.extend(begun.map(|txn| txn.producer_id));

            let is_aborted =
                header.attributes.is_transactional() && aborting.contains(&header.producer_id);
            if header.attributes.is_control() {
                aborting.remove(&header.producer_id);
            } else if !is_aborted && header.base_offset < end {
                offsets.push(header.base_offset.0);
            }
        }

        Ok(offsets)
    }
}

pub(crate) fn with_sources<T>(sources: &[&Log], work: impl FnOnce(&RepairRun<'_>) -> T) -> T {
    work(&RepairRun {
        source_count: sources.len(),
        fetch: &|index, from| {
            let batches = read(sources[index], from).unwrap_or_default();
            Some(SourceRecords { batches, is_in_sync: true })
        },
        is_wanted: &|| true,
        high_watermark: &|| ALL.end,
        now: NOW,
    })
}

fn read(log: &Log, from: Offset) -> Result<Vec<Batch>, ReadError> {
    let read = log.read(from, 300, log.log_end_offset(), true)?;
    Ok(record::split(read.records.load()?).unwrap())
}

/// The segments of a log, each with its base offset.
fn segments(home: &Home) -> Vec<(i64, PathBuf)> {
    let mut segments = Vec::new();
    for name in home.files() {
        if let Some((base, names::LOG)) = names::parse_file(&name) {
            segments.push((base.0, home.log_dir().join(&name)));
        }
    }

    segments
}

/// Flips the lowest bit of one byte in the batch at `offset`.
fn flip(home: &Home, offset: i64, byte: usize) {
    let (_, path) = segments(home).into_iter().rfind(|(base, _)| *base <= offset).unwrap();
    let mut bytes = fs::read(&path).unwrap();

    let batches = record::split(bytes.clone().into()).unwrap();
    let earlier = batches.iter().filter(|batch| batch.header.base_offset.0 < offset);
    bytes[earlier.map(|batch| batch.bytes.len()).sum::<usize>() + byte] ^= 1;
    fs::write(path, bytes).unwrap();
}

fn copy_of(home: &Home) -> Home {
    let copy = Home::in_memory(TopicConfig::clone(&home.config));
    fs::create_dir(copy.log_dir()).unwrap();
    for file in files(home) {
        fs::copy(home.root.path().join(&file), copy.root.path().join(&file)).unwrap();
    }

    copy
}

/// All files, relative to the log directory.
fn files(home: &Home) -> Vec<PathBuf> {
    let root = home.root.path();
    let outer = crate::disk::list(root).unwrap().into_iter().map(PathBuf::from);
    let inner = home.files().into_iter().map(|name| Path::new("orders-0").join(name));
    outer.chain(inner).filter(|file| root.join(file).is_file()).collect()
}
