//! What the watchdog does for a broker.
//!
//! If only syncs wait for a stalled disk, the broker gives up the replicas on that disk. If threads
//! that serve requests wait too, the broker is *blocked*: any task may be stuck behind them. It
//! then gives up all replicas that others can serve, and moves its clients to spare threads.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_assembly::{Broker, Common};
use gofka_core::disk_stall::{DiskState, SUSPECT_WAIT};
use gofka_core::handover::Handover;
use gofka_core::ids::Offset;
use gofka_node::log;
use gofka_node::metrics::Resource;
use gofka_node::tasks::blocking;
use gofka_raft::Symptom;
use gofka_replicas::partition::Suspensions;
use tokio::runtime::Handle;

use super::disk::DiskWatch;
use super::job::Job;
use super::spare_threads::SpareThreads;
use super::workers::{Stuck, Workers};

/// Waiting requests fail after the failover, so that their responses name the new leader. This is
/// how long they wait for it.
const FAILOVER_WAIT: Duration = Duration::from_millis(500);
/// During a stall, metadata that is not applied within this time waits for the disk.
const APPLY_LIMIT: Duration = Duration::from_millis(1_500);

pub(in crate::broker) struct BrokerWatch {
    broker: Arc<Broker>,
    disks: Vec<DiskWatch>,
    workers: Workers,
    spare_threads: SpareThreads,
    applied: Offset,
    /// For how long `applied` has not moved although there is newer metadata.
    behind_for: Duration,
    has_logged_common_stall: bool,
    failover: Job,
    lease_check: Job,
    wake_up: Job,
    log_line: Job,
}

impl BrokerWatch {
    /// Must be called on the runtime of requests.
    pub(in crate::broker) fn new(
        common: &Common,
        broker: Arc<Broker>,
        spare_threads: SpareThreads,
    ) -> Self {
        let requests = Handle::current();
        let disks = broker.partitions.dirs().pending_io().iter();
        Self {
            disks: disks.map(|disk| DiskWatch::new(disk.clone(), &common.config)).collect(),
            broker,
            workers: Workers::new(&requests),
            spare_threads,
            applied: Offset::NONE,
            behind_for: Duration::ZERO,
            has_logged_common_stall: false,
            failover: Job::new(common.quorum.handle()),
            lease_check: Job::new(&requests),
            wake_up: Job::new(&requests),
            log_line: Job::new(&requests),
        }
    }

    pub(super) fn check(&mut self, elapsed: Duration) {
        let states: Vec<_> = self.disks.iter_mut().map(|disk| disk.check(elapsed)).collect();
        let is_stalled = states.contains(&DiskState::Stalled);
        let is_blocked = self.is_blocked(is_stalled, elapsed);
        let handover = self.decide_handover(is_stalled);
        if is_stalled || self.broker.partitions.has_suspended() {
            self.update_replicas(&states, is_stalled && is_blocked, &handover);
        }
        if self.broker.is_blocked.swap(is_blocked, Ordering::Relaxed) != is_blocked {
            if is_blocked {
                self.move_clients(&handover);
            } else {
                self.spare_threads.stop_serving();
            }
        }
        let Broker { partitions, controller, .. } = &*self.broker;
        if partitions.may_be_replaced() && !controller.pending_io().wait().is_zero() {
            let partitions = partitions.clone();
            self.lease_check.start(blocking(move || partitions.enforce_lease()));
        }
        if partitions.dirs().pending_io().iter().any(|disk| !disk.wait().is_zero()) {
            // The thread that polls all sockets may be stuck. A new task wakes another one.
            self.wake_up.start(async {});
        }
        controller.handovers().note_load(partitions.is_busy());
        for disk in &mut self.disks {
            if let Some(dir) = disk.log_change("log directory") {
                let (dir, now) = (dir.display().to_string(), partitions.now().monotonic);
                self.broker.metrics.shortages.note(Resource::StalledDisk, dir, 1, now);
            }
        }
    }

    fn decide_handover(&mut self, is_stalled: bool) -> Handover {
        let Broker { partitions, controller, .. } = &*self.broker;
        let disks = partitions.dirs().pending_io().iter().chain([controller.pending_io()]);
        let wait = disks.map(|disk| disk.wait()).max().unwrap_or_default();
        if wait >= SUSPECT_WAIT {
            controller.handovers().note(Symptom::Disk, wait);
        }
        if !is_stalled {
            self.has_logged_common_stall = false;
            return Handover::Later;
        }

        let handover = controller.handovers().decide(Symptom::Disk);
        if handover == Handover::Useless
            && !controller.is_alone()
            && !std::mem::replace(&mut self.has_logged_common_stall, true)
        {
            // The node's log may be on the stalled disk, so another thread writes this.
            self.log_line.start(async {
                log::warn!(
                    "this broker keeps its partitions although its disk is stalled, because most \
                     brokers have a stalled disk or do not respond"
                );
            });
        }
        handover
    }

    fn is_blocked(&mut self, is_stalled: bool, elapsed: Duration) -> bool {
        let Broker { partitions, controller, is_blocked, .. } = &*self.broker;
        let stuck = self.workers.check(elapsed);
        let applied = partitions.applied().borrow().offset;
        let is_behind = applied == self.applied && applied < controller.image().offset;
        self.behind_for = if is_behind { self.behind_for + elapsed } else { Duration::ZERO };
        self.applied = applied;
        if is_stalled {
            is_blocked.load(Ordering::Relaxed)
                || stuck != Stuck::None
                || self.behind_for >= APPLY_LIMIT
        } else {
            stuck == Stuck::All
                && (partitions.may_be_replaced() || controller.pending_io().is_stalled())
        }
    }

    fn update_replicas(&mut self, states: &[DiskState], is_blocked: bool, handover: &Handover) {
        if !states.contains(&DiskState::Stalled) && !self.failover.ends_within(Duration::ZERO) {
            // No replica resumes while another broker may be about to lead it.
            return;
        }
        let Broker { partitions, controller, lifecycle, .. } = &*self.broker;
        let Suspensions { in_sync, new } =
            partitions.update_suspensions(&controller.image(), states, is_blocked, handover);
        if !in_sync.is_empty() {
            let controller = controller.clone();
            let epoch = lifecycle.epoch();
            self.failover.start(async move {
                let partitions = in_sync.len();
                match controller.step_aside(controller.node(), epoch, in_sync).await {
                    Ok(()) => log::warn!(partitions, "this broker has left ISRs because of a disk"),
                    Err(error) => log::warn!(partitions, %error, "could not leave ISRs; retrying"),
                }
            });
        }
        if !new.is_empty() {
            self.failover.ends_within(FAILOVER_WAIT);
        }
        for partition in new {
            partition.wake_waiters();
        }
    }

    fn move_clients(&mut self, handover: &Handover) {
        // Without a healthier broker or another disk, a client gains nothing by reconnecting.
        let has_successor = !self.broker.controller.is_alone() && *handover != Handover::Useless;
        if has_successor || self.disks.len() > 1 {
            self.broker.client_sockets.abort_all();
        }
        match self.spare_threads.serve() {
            Ok(()) => log::warn!(
                "threads that serve requests are blocked, so spare threads serve new connections"
            ),
            Err(error) => log::error!(
                %error,
                "threads that serve requests are blocked, and spare threads could not start"
            ),
        }
    }
}
