//! Decides when a directory counts as stalled, and which replicas then leave their ISRs (ADR 37).
//!
//! The server's watchdog samples each directory, and carries the decisions out.

use std::time::Duration;

/// A disk whose operation takes this long may be about to stall.
pub const SUSPECT_WAIT: Duration = Duration::from_secs(1);
/// A longer time between two samples was a pause of the process, and says nothing about the disk.
const SAMPLE_GAP_MAX: Duration = Duration::from_secs(1);
/// While other syncs finish, one operation may take this many times the limit.
const BUSY_FACTOR: u32 = 6;
/// How often the probation doubles for a disk that stalls again and again.
const DOUBLINGS_MAX: u32 = 6;
/// A disk that has worked for this long gets the shortest probation again.
const RELAPSE_WINDOW: Duration = Duration::from_secs(600);

/// What has happened in a directory since the previous sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IoSample {
    /// An operation is unfinished that began before the last sample without this flag.
    pub is_waiting: bool,
    /// A sync has finished.
    pub has_synced: bool,
}

/// The state of a directory's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskState {
    Working,
    Stalled,
    /// The disk works again, but not yet for long enough to be trusted.
    Probation,
}

/// Follows the samples of one directory.
#[derive(Clone, Copy, Debug)]
pub struct StallDetector {
    limit: Duration,
    state: DiskState,
    wait: Duration,
    /// The part of `wait` since the last finished sync.
    without_progress: Duration,
    since_stall: Duration,
    relapses: u32,
}

impl StallDetector {
    /// `limit` is `disk.stall.timeout.ms`.
    pub fn new(limit: Duration) -> Self {
        Self {
            limit,
            state: DiskState::Working,
            wait: Duration::ZERO,
            without_progress: Duration::ZERO,
            since_stall: RELAPSE_WINDOW,
            relapses: 0,
        }
    }

    /// Applies a sample that was taken `elapsed` after the previous one.
    pub fn observe(&mut self, sample: IoSample, elapsed: Duration) {
        let elapsed = elapsed.min(SAMPLE_GAP_MAX);
        self.wait += elapsed;
        self.without_progress += elapsed;
        if !sample.is_waiting {
            self.wait = Duration::ZERO;
        }
        if !sample.is_waiting || sample.has_synced {
            self.without_progress = Duration::ZERO;
        }
        if self.state == DiskState::Stalled {
            if !sample.is_waiting {
                self.state = DiskState::Probation;
            }
            return;
        }
        self.since_stall += elapsed;
        if self.without_progress >= self.limit || self.wait >= self.limit * BUSY_FACTOR {
            let is_relapse = self.since_stall < RELAPSE_WINDOW;
            self.relapses = if is_relapse { (self.relapses + 1).min(DOUBLINGS_MAX) } else { 0 };
            self.since_stall = Duration::ZERO;
            self.state = DiskState::Stalled;
        } else if self.since_stall >= self.probation() && !sample.is_waiting {
            self.state = DiskState::Working;
        }
    }

    pub fn state(&self) -> DiskState {
        self.state
    }

    /// A lower bound of the age of the oldest unfinished operation.
    pub fn wait(&self) -> Duration {
        self.wait
    }

    /// How long the disk must work after its last stall.
    pub fn probation(&self) -> Duration {
        (self.limit * (1 << self.relapses)).min(RELAPSE_WINDOW)
    }
}

/// A replica, as far as a stall concerns it.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaOnDisk {
    pub disk: DiskState,
    /// Its acknowledgements wait for the disk: it syncs first, or its appends block.
    pub needs_disk: bool,
    pub is_suspended: bool,
    /// The members of the ISR on other live brokers.
    pub others_in_sync: usize,
    pub min_insync_replicas: usize,
}

impl ReplicaOnDisk {
    /// Whether the replica must stop serving, and stay out of the ISR.
    pub fn must_suspend(&self) -> bool {
        if self.others_in_sync == 0 {
            return false;
        }
        let can_be_spared = self.others_in_sync >= self.min_insync_replicas;
        match self.disk {
            DiskState::Working => false,
            DiskState::Stalled => can_be_spared || self.needs_disk,
            DiskState::Probation => can_be_spared && self.is_suspended,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::DiskState::{Probation, Stalled, Working};
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const IDLE: IoSample = IoSample { is_waiting: false, has_synced: false };
    const HUNG: IoSample = IoSample { is_waiting: true, has_synced: false };
    const BUSY: IoSample = IoSample { is_waiting: true, has_synced: true };

    fn seconds_until(detector: &mut StallDetector, sample: IoSample, state: DiskState) -> u32 {
        for seconds in 1..1_000 {
            detector.observe(sample, SECOND);
            if detector.state() == state {
                return seconds;
            }
        }
        panic!("the disk never becomes {state:?}");
    }

    #[test]
    fn each_relapse_doubles_the_probation_until_the_disk_has_worked_for_long() {
        let mut detector = StallDetector::new(5 * SECOND);
        for probation in [5, 10, 20, 40, 80, 160, 320, 320] {
            assert_eq!(seconds_until(&mut detector, HUNG, Stalled), 5);
            assert_eq!(seconds_until(&mut detector, IDLE, Probation), 1);
            assert_eq!(seconds_until(&mut detector, IDLE, Working), probation);
        }
        (0..600).for_each(|_| detector.observe(IDLE, SECOND));
        seconds_until(&mut detector, HUNG, Stalled);
        assert_eq!(detector.probation(), 5 * SECOND);
    }

    #[test]
    fn a_slow_disk_is_not_stalled() {
        let mut detector = StallDetector::new(5 * SECOND);
        for sample in [HUNG, HUNG, HUNG, HUNG, IDLE].repeat(20) {
            detector.observe(sample, SECOND);
            assert_eq!(detector.state(), Working);
        }
    }

    #[test]
    fn a_long_sync_gets_more_time_while_other_syncs_finish() {
        assert_eq!(seconds_until(&mut StallDetector::new(5 * SECOND), BUSY, Stalled), 30);
    }

    #[test]
    fn a_pause_of_the_process_is_no_stall() {
        let mut detector = StallDetector::new(5 * SECOND);
        detector.observe(HUNG, 60 * SECOND);
        assert_eq!(detector.state(), Working);
    }

    #[test]
    fn a_replica_is_suspended_only_if_that_helps_its_partition() {
        for (disk, needs_disk, is_suspended, others_in_sync, expected) in [
            (Stalled, true, true, 0, false),
            (Stalled, true, false, 1, true),
            (Stalled, false, true, 1, false),
            (Stalled, false, false, 2, true),
            (Probation, true, true, 2, true),
            (Probation, true, true, 1, false),
            (Probation, true, false, 2, false),
            (Working, true, true, 2, false),
        ] {
            let replica = ReplicaOnDisk {
                disk,
                needs_disk,
                is_suspended,
                others_in_sync,
                min_insync_replicas: 2,
            };
            assert_eq!(replica.must_suspend(), expected, "{replica:?}");
        }
    }
}
