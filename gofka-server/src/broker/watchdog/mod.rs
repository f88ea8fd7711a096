//! The watchdog: a thread that notices stalled disks, and moves work and clients away from them
//! (ADR 37).
//!
//! This thread must run when all others wait for a disk. So it touches no file, takes no lock of a
//! log, and leaves each call to the controller to a [`Job`].

mod broker;
mod disk;
mod job;
mod spare_threads;
mod workers;

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use gofka_assembly::Common;
use gofka_core::disk_stall::DiskState;
use gofka_raft::Controller;

pub(super) use self::broker::BrokerWatch;
use self::disk::DiskWatch;
use self::job::Job;
pub(super) use self::spare_threads::SpareThreads;

/// The time between two checks in a cluster.
const INTERVAL: Duration = Duration::from_millis(250);
/// A single node has no failover to start, and should sleep while it is idle.
const SINGLE_NODE_INTERVAL: Duration = Duration::from_secs(1);

/// The running thread. Dropping this stops and joins it.
pub(super) struct Watchdog {
    stop: SyncSender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Watchdog {
    /// Watches the metadata directory, and the broker if the node has one.
    pub(super) fn start(
        common: Common,
        controller: Controller,
        broker: Option<BrokerWatch>,
    ) -> io::Result<Self> {
        let (stop, stopped) = sync_channel(1);
        let thread = std::thread::Builder::new().name("watchdog".to_owned());
        let thread = thread.spawn(move || run(&common, &controller, broker, &stopped))?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // These fail only if the thread has panicked, which has been logged.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn run(
    common: &Common,
    controller: &Controller,
    mut broker: Option<BrokerWatch>,
    stopped: &Receiver<()>,
) {
    let mut metadata = DiskWatch::new(controller.pending_io().clone(), &common.config);
    let mut resignation = Job::new(common.quorum.handle());
    let mut last_check = common.clock.monotonic();
    loop {
        let interval = if controller.is_alone() { SINGLE_NODE_INTERVAL } else { INTERVAL };
        if stopped.recv_timeout(interval) != Err(RecvTimeoutError::Timeout) {
            return;
        }
        let now = common.clock.monotonic();
        let elapsed = now.since(last_check);
        last_check = now;
        if metadata.check(elapsed) == DiskState::Stalled {
            let controller = controller.clone();
            resignation.start(async move { controller.resign_if_stalled().await });
        }
        if let Some(broker) = &mut broker {
            broker.check(elapsed);
        }
        metadata.log_change("metadata directory");
    }
}
