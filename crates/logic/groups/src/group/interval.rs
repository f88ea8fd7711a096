//! The heartbeat interval of consumer and streams groups shortly after a change.

use std::time::Duration;

/// The shortest heartbeat interval of a member.
const INTERVAL_MIN: Duration = Duration::from_millis(40);
/// The shortest average time between two heartbeats of one group.
const GROUP_INTERVAL_MIN: Duration = Duration::from_micros(250);

/// The heartbeat interval for a member of a group that last changed `quiet` ago.
pub(super) fn sooner(quiet: Duration, waits: bool, members: usize) -> Duration {
    let soonest = INTERVAL_MIN.max(GROUP_INTERVAL_MIN * u32::try_from(members).unwrap_or(u32::MAX));
    (quiet / if waits { 32 } else { 2 }).max(soonest)
}
