//! Decides which leader epochs in batch headers to trust, because the checksum does not cover them.
//!
//! Used for the offsets that `leader-epoch-checkpoint` does not cover: those past the recovery
//! point, or all if that file is unreadable. Epochs only rise along a log, so a single batch with
//! older epochs before and after it has a corrupt header. The batch is kept, because the rest of it
//! has passed its checksum.

use crate::epoch_cache::EpochCache;
use gofka_core::ids::{LeaderEpoch, Offset};
use std::path::{Path, PathBuf};

/// The epochs of a log while it is recovered.
#[derive(Clone, Debug, Default)]
pub(super) struct RecoveredEpochs {
    dir: PathBuf,
    believed: EpochCache,
    /// Everything below is known without asking a header.
    known_to: Offset,
    /// The newest epoch, according to the metadata.
    newest: Option<LeaderEpoch>,
    has_unreached: bool,
    /// An epoch that only one batch has had so far.
    rise: Option<EpochStart>,
    /// The same below `known_to`, with the offset of that batch.
    unstored: Option<(LeaderEpoch, Offset)>,
}

/// A batch's epoch, where it is newer than all before.
#[derive(Clone, Copy, Debug)]
struct EpochStart {
    epoch: LeaderEpoch,
    start: Offset,
    /// The next batch, where its epoch is older: one of the two has changed.
    denied_by: Option<(LeaderEpoch, Offset)>,
}

impl RecoveredEpochs {
    /// Starts with the epochs below `known_to` from the file in `dir`, without those that the
    /// metadata has not reached.
    pub(super) fn new(
        dir: &Path,
        mut stored: EpochCache,
        known_to: Offset,
        newest: Option<LeaderEpoch>,
    ) -> Self {
        stored.truncate_from_end(known_to);
        if let Some(newest) = newest
            && stored.truncate_above(newest)
        {
            let dir = dir.display();
            tracing::error!(%dir, %newest,
                "ignoring epochs in leader-epoch-checkpoint that are newer than the partition's \
                 leader epoch");
        }
        let dir = dir.to_owned();
        Self { dir, believed: stored, known_to, newest, ..Self::default() }
    }

    /// Adds the epoch of the batch at `start`, which follows all earlier ones.
    pub(super) fn observe(&mut self, epoch: LeaderEpoch, start: Offset) {
        if start < self.known_to {
            return self.observe_known(epoch, start);
        }
        if epoch <= LeaderEpoch::NONE {
            return;
        }
        if let Some(newest) = self.newest.filter(|newest| epoch > *newest) {
            // If one is, all may be, for example in another cluster's log.
            if !std::mem::replace(&mut self.has_unreached, true) {
                let dir = self.dir.display();
                tracing::error!(%dir, offset = %start, %epoch, %newest,
                    "ignoring the leader epoch of a batch because it is newer than the \
                     partition's leader epoch");
            }
            return;
        }
        match self.rise {
            None if epoch > self.believed.latest() => {
                self.rise = Some(EpochStart { epoch, start, denied_by: None });
            }
            None => {}
            Some(rise) if epoch < rise.epoch && rise.denied_by.is_none() => {
                self.rise = Some(EpochStart { denied_by: Some((epoch, start)), ..rise });
            }
            // It comes again: what was between has changed.
            Some(rise) if epoch == rise.epoch => self.believe(rise),
            Some(rise) => {
                self.settle(rise);
                self.observe(epoch, start);
            }
        }
    }

    /// Older copies of the stored epochs lack the newest ones. Two batches in a row prove such an
    /// epoch, which one flipped bit cannot.
    fn observe_known(&mut self, epoch: LeaderEpoch, start: Offset) {
        let previous = self.unstored.take();
        if epoch <= self.believed.latest()
            || self.newest.is_some_and(|newest| epoch > newest)
            || self.believed.epoch_of(start) != self.believed.latest()
        {
            return;
        }

        match previous {
            Some((same, first)) if same == epoch => self.believed.assign(epoch, first),
            _ => self.unstored = Some((epoch, start)),
        }
    }

    fn believe(&mut self, rise: EpochStart) {
        self.believed.assign(rise.epoch, rise.start);
        self.rise = None;
    }

    /// Decides by the following batch whether an epoch of a single batch is valid.
    fn settle(&mut self, rise: EpochStart) {
        let EpochStart { epoch, start, denied_by } = rise;
        let Some((next, after)) = denied_by else { return self.believe(rise) };
        self.rise = None;
        let dir = self.dir.display();
        tracing::error!(%dir, offset = %start, %epoch, %next,
            "ignoring the leader epoch of a batch because it is newer than that of the next batch");
        // The first batch of all is of no other epoch that is known.
        let is_first = self.believed.latest() == LeaderEpoch::NONE;
        self.observe(next, if is_first { start } else { after });
    }

    /// The epochs of a log that begins and ends there.
    pub(super) fn finish(mut self, start: Offset, end: Offset) -> EpochCache {
        while let Some(rise) = self.rise {
            self.settle(rise);
        }
        self.believed.truncate_from_start(start);
        self.believed.truncate_from_end(end);
        self.believed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The trusted epochs of batches with these epochs, the first of which is at offset 10.
    fn believed(newest: Option<i32>, epochs: &[i32]) -> Vec<(i32, i64)> {
        let newest = newest.map(LeaderEpoch);
        let mut recovered =
            RecoveredEpochs::new(Path::new("t-0"), EpochCache::default(), Offset(10), newest);
        for (offset, epoch) in (10..).zip(epochs) {
            recovered.observe(LeaderEpoch(*epoch), Offset(offset));
        }
        let end = Offset(10 + epochs.len() as i64);
        let cache = recovered.finish(Offset(10), end);
        let at = |offset: i64| cache.epoch_of(Offset(offset)).0;
        let mut found: Vec<(i32, i64)> = (10..end.0).map(|offset| (at(offset), offset)).collect();
        found.dedup_by_key(|(epoch, _)| *epoch);
        found
    }

    #[test]
    fn an_epoch_that_one_batch_has_between_older_ones_is_not_believed() {
        let check = |epochs: &[i32], expected: &[(i32, i64)]| {
            assert_eq!(believed(None, epochs), expected, "{epochs:?}");
        };
        check(&[3, 3, 3], &[(3, 10)]);
        check(&[3, 3, 4, 4, 6], &[(3, 10), (4, 12), (6, 14)]);
        check(&[3, 4, 5, 6], &[(3, 10), (4, 11), (5, 12), (6, 13)]);
        check(&[3, 3, 7, 3, 3], &[(3, 10)]);
        check(&[3, 3, 7, 3], &[(3, 10)]);
        check(&[7, 3, 3, 3], &[(3, 10)]);
        check(&[3, 7, 4, 4], &[(3, 10), (4, 12)]);
        check(&[3, 7, 4, 5], &[(3, 10), (4, 12), (5, 13)]);
        check(&[3, 7, 4], &[(3, 10), (4, 12)]);
        check(&[3, 7, 5, 4, 4, 4], &[(3, 10), (4, 13)]);
        check(&[3, 3, 7, 3, 3, 9, 3, 4, 4], &[(3, 10), (4, 17)]);
        // A lower epoch is ignored, even right after a true rise.
        check(&[3, 3, 1, 3], &[(3, 10)]);
        check(&[3, 7, 3, 7, 7], &[(3, 10), (7, 11)]);
        check(&[3, 7, 3, 9], &[(3, 10), (9, 13)]);
        check(&[3, -1, 3, -2], &[(3, 10)]);
        check(&[], &[]);
    }

    #[test]
    fn an_epoch_that_the_metadata_has_not_reached_is_not_believed() {
        assert_eq!(believed(Some(5), &[3, 3, 7]), [(3, 10)]);
        assert_eq!(believed(Some(5), &[3, 7, 7, 5]), [(3, 10), (5, 13)]);
        assert_eq!(believed(None, &[3, 3, 7]), [(3, 10), (7, 12)]);
        assert_eq!(believed(Some(7), &[3, 3, 7]), [(3, 10), (7, 12)]);
    }

    #[test]
    fn headers_are_ignored_where_the_checkpoint_has_the_epochs() {
        let mut stored = EpochCache::default();
        for (epoch, start) in [(1, 0), (3, 20), (9, 40)] {
            stored.assign(LeaderEpoch(epoch), Offset(start));
        }
        let newest = Some(LeaderEpoch(4));
        let mut recovered = RecoveredEpochs::new(Path::new("t-0"), stored, Offset(50), newest);
        for (epoch, start) in [(2, 10), (2, 15), (4, 49), (4, 50)] {
            recovered.observe(LeaderEpoch(epoch), Offset(start));
        }
        let cache = recovered.finish(Offset(0), Offset(60));
        let at = [0, 19, 20, 49, 50].map(|offset| cache.epoch_of(Offset(offset)).0);
        assert_eq!(at, [1, 1, 3, 3, 4]);
    }
}
