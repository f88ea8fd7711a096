//! Samples one directory, and publishes and logs its state.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use gofka_config::ServerConfig;
use gofka_core::config::broker_setting;
use gofka_core::disk_stall::{DiskState, StallDetector};
use gofka_node::log;
use gofka_storage::PendingIo;

pub(super) struct DiskWatch {
    pending: Arc<PendingIo>,
    detector: StallDetector,
    has_logged_stall: bool,
}

impl DiskWatch {
    pub(super) fn new(pending: Arc<PendingIo>, config: &ServerConfig) -> Self {
        let limit_ms = config.integer(broker_setting::DISK_STALL_TIMEOUT_MS).unsigned_abs();
        let detector = StallDetector::new(Duration::from_millis(limit_ms));
        Self { pending, detector, has_logged_stall: false }
    }

    pub(super) fn check(&mut self, elapsed: Duration) -> DiskState {
        self.detector.observe(self.pending.sample(), elapsed);
        let state = self.detector.state();
        self.pending.publish(self.detector.wait(), state == DiskState::Stalled);
        state
    }

    /// Called after the watchdog has acted, because the node's log may be on the same disk.
    /// Returns the directory if its stall has ended.
    pub(super) fn log_change(&mut self, role: &str) -> Option<&Path> {
        if self.pending.is_stalled() == self.has_logged_stall {
            return None;
        }
        self.has_logged_stall = self.pending.is_stalled();
        if let Some(stall) = self.pending.describe_stall() {
            log::error!(
                role,
                "{stall}. Other nodes take over where they can. Check the drive and dmesg; this \
                 node resumes when the disk does"
            );
            return None;
        }

        let dir = self.pending.dir();
        let probation = self.detector.probation();
        log::info!(role, ?probation, "the disk of {} responds again", dir.display());
        Some(dir)
    }
}
