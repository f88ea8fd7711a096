//! Renews the lease of this broker, by which it leads partitions. A broker that is cut off from the
//! controllers stops leading on its own before other brokers take over.
//!
//! One task on the quorum's runtime. `gofka_core::leader_lease` decides; the partitions
//! are told, and answer requests by it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::leader_lease::times::BROKER_STANDSTILL;
use gofka_core::leader_lease::{LeaderLease, LeaseState};
use gofka_node::log;

use super::ReplicationOptions;
use super::stalls::Probe;

/// For the latest metadata to come, once a controller is heard again.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);

/// Renews the lease until the task is stopped.
pub(super) async fn run(options: Arc<ReplicationOptions>, mut probe: Probe) {
    let ReplicationOptions { partitions, clock, .. } = &*options;
    let mut images = partitions.applied();
    let mut lease = LeaderLease::new(clock.monotonic());
    let mut was_cut_off = false;
    loop {
        let is_alone = images.borrow_and_update().brokers.len() < 2;
        if is_alone {
            let held = lease.holds(clock.monotonic());
            lease.suspend();
            if held {
                partitions.renew_lease(&lease);
            } else {
                partitions.change_lease(&lease);
            }
            if images.changed().await.is_err() {
                return;
            }
            lease.resume(clock.monotonic());
            continue;
        }
        let wait = lease.plan_check(clock.monotonic());
        partitions.renew_lease(&lease);
        tokio::time::sleep(wait).await;
        match check(&options, &mut lease, &mut probe) {
            LeaseState::Renewed => {}
            LeaseState::CutOff => {
                if !std::mem::replace(&mut was_cut_off, true) {
                    log::warn!("lost contact with the controller quorum");
                }
                partitions.change_lease(&lease);
            }
            LeaseState::Doubtful => {
                partitions.change_lease(&lease);
                if refresh(&options, &mut lease, &mut probe).await
                    && std::mem::take(&mut was_cut_off)
                {
                    log::info!("regained contact with the controller quorum");
                }
            }
        }
    }
}

fn check(options: &ReplicationOptions, lease: &mut LeaderLease, probe: &mut Probe) -> LeaseState {
    let now = options.clock.monotonic();
    if probe.delay() > BROKER_STANDSTILL {
        lease.note_stall(now);
    }
    lease.check(now, options.links.quorum_contact())
}

/// Waits until the partitions here follow the latest metadata: a controller may be heard again
/// before it has told who has led in the meantime. False where the metadata did not come.
async fn refresh(options: &ReplicationOptions, lease: &mut LeaderLease, probe: &mut Probe) -> bool {
    let ReplicationOptions { partitions, links, clock, .. } = options;
    let asked_at = clock.monotonic();
    let mut images = partitions.applied();
    let followed = async {
        let end = links.refresh().await.ok()?;
        images.wait_for(|image| image.offset >= end).await.ok().map(|_| ())
    };
    let mut followed = pin!(tokio::time::timeout(REFRESH_TIMEOUT, followed));
    loop {
        let wait = lease.plan_check(clock.monotonic());
        partitions.renew_lease(lease);
        tokio::select! {
            followed = &mut followed => {
                let is_refreshed = matches!(followed, Ok(Some(())));
                if is_refreshed {
                    lease.refreshed(asked_at, clock.monotonic(), links.quorum_contact());
                    partitions.change_lease(lease);
                }
                return is_refreshed;
            }
            // The followers of a partition may be heard by now, which tells as much.
            () = tokio::time::sleep(wait) => {
                let _ = check(options, lease, probe);
                partitions.change_lease(lease);
            }
        }
    }
}
