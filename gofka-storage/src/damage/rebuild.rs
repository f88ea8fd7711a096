//! Rebuilds what an open log derives from its batches: the aborted transactions, the producer
//! state and the leader epochs.

use std::sync::Arc;

use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;

use super::replay::Replay;
use super::sources::{RepairError, RepairRun};
use super::state::Damage;
use crate::disk;
use crate::error::StorageError;
use crate::index::TxnEntry;
use crate::log::Log;
use crate::names;
use crate::recovery;
use crate::segment::Segment;

impl Log {
    /// The aborted transactions whose markers are in `segment`. A damaged index is rebuilt first.
    pub(crate) fn aborted_in(&self, segment: &Segment) -> Result<Vec<TxnEntry>, StorageError> {
        match segment.txns.entries() {
            Err(StorageError::Corrupt { .. }) => self.rebuild_aborted(segment),
            entries => entries,
        }
    }

    fn rebuild_aborted(&self, segment: &Segment) -> Result<Vec<TxnEntry>, StorageError> {
        let _no_append = segment.offsets.is_growing().then(|| self.writer.lock());
        let segments = self.segments_up_to(segment.base);
        let end = self.end_of(segment);

        let _alone = segment.rebuilding.lock();
        segment.check_present()?;
        let problem = match segment.txns.entries() {
            Err(problem @ StorageError::Corrupt { .. }) => problem,
            rebuilt_meanwhile => return rebuilt_meanwhile,
        };
        tracing::warn!(%problem, "rebuilding the index of aborted transactions");

        let (mut replay, first) =
            Replay::from_snapshot(&self.dir, &segments, self.has_gaps(), TimestampMs::NONE)?;
        for pair in segments[first..].windows(2) {
            replay.segment(&pair[0], pair[1].base)?;
            replay.producers.note_high_watermark(pair[1].base);
        }
        let entries = replay.segment(segment, end)?;

        self.change_damage(|damage| damage.merge(replay.damage));
        segment.txns.replace(&entries)?;
        self.note_manifest_change();
        Ok(entries)
    }

    /// The segments that begin at or before `offset`.
    pub(super) fn segments_up_to(&self, offset: Offset) -> Vec<Arc<Segment>> {
        let segments = self.segments.read();
        segments[..segments.partition_point(|segment| segment.base <= offset)].to_vec()
    }

    /// The offset at which the segment after `segment` begins, or would begin.
    pub(super) fn end_of(&self, segment: &Segment) -> Offset {
        let segments = self.segments.read();
        let after = segments.partition_point(|other| other.base <= segment.base);
        segments.get(after).map_or(self.log_end_offset(), |next| next.base)
    }

    /// Replays the log from `from` on, and replaces the snapshots, the indexes of aborted
    /// transactions and the producer state. The caller holds `maintenance`. Appends wait only while
    /// the active segment is read.
    pub(super) fn rebuild_state(
        &self,
        from: Offset,
        run: &RepairRun<'_>,
    ) -> Result<(), RepairError> {
        let earlier = self.segments_up_to(from);
        let (mut replay, mut index) =
            Replay::from_snapshot(&self.dir, &earlier, self.has_gaps(), run.now)?;
        let disk = self.health.disk();

        for name in disk::list(&self.dir)? {
            if matches!(names::parse_file(&name), Some((at, names::SNAPSHOT)) if at > from) {
                disk.remove(&self.dir.join(name))?;
            }
        }
        disk.sync_dir(&self.dir)?;

        let mut writer = loop {
            let writer = self.writer.lock();
            let pair = self.segments.read().get(index..index + 2).map(<[_]>::to_vec);
            let Some(pair) = pair else { break writer };
            drop(writer);

            self.check_wanted(run)?;
            let (segment, end) = (&pair[0], pair[1].base);
            self.replay_into_index(&mut replay, segment, end, run)?;

            let path = self.dir.join(names::file(end, names::SNAPSHOT));
            disk.replace(&path, &replay.producers.to_snapshot(), true)?;
            index += 1;
        };

        let end = self.log_end_offset();
        if let Some(active) = self.segment_at(end) {
            self.replay_into_index(&mut replay, &active, end, run)?;
        }

        replay.producers.enter_epoch(writer.epoch);
        replay.producers.keep_marker_fences(&writer.producers);
        writer.producers = replay.producers;
        writer.last_snapshot = None;
        self.publish_producers(&writer);

        self.change_damage(Damage::note_rebuilt_state);
        Ok(())
    }

    fn replay_into_index(
        &self,
        replay: &mut Replay,
        segment: &Segment,
        end: Offset,
        run: &RepairRun<'_>,
    ) -> Result<(), RepairError> {
        let entries = replay.segment(segment, end)?;
        replay.producers.note_high_watermark((run.high_watermark)());

        if let Some(found) = replay.damage.first_in(self.log_start_offset()..end) {
            self.change_damage(|damage| damage.merge(replay.damage.clone()));
            return Err(RepairError::Unavailable { offset: found.start });
        }

        let _alone = segment.rebuilding.lock();
        if !segment.txns.entries().is_ok_and(|stored| stored == entries) {
            segment.txns.replace(&entries)?;
        }
        Ok(())
    }

    /// Reads the leader epochs from the batches again. The caller holds `maintenance`.
    pub(super) fn rebuild_epochs(&self) -> Result<(), StorageError> {
        let offsets = self.log_start_offset()..self.log_end_offset();
        let end = offsets.end;
        let segments = self.all_segments();
        let mut rebuilt =
            recovery::read_epochs(&self.dir, &segments, offsets, self.latest_epoch())?;

        let mut epochs = self.epochs.write();
        for start in epochs.starts().filter(|start| *start >= end) {
            rebuilt.assign(epochs.epoch_of(start), start);
        }
        *epochs = rebuilt;
        Ok(())
    }
}
