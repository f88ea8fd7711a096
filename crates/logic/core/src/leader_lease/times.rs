//! The timeouts between brokers and controllers. A change that breaks their order does not compile.
//!
//! All of them are measured on monotonic
//! clocks, each by the process that waits. Such a clock stops while a machine is suspended.

use std::time::Duration;

/// Between two messages of the active controller to a member of the cluster.
pub const HEARTBEAT: Duration = Duration::from_millis(300);

/// A voter without a heartbeat from the active controller for this long stands for election.
pub const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);

/// A voter votes for no other candidate within this time of the controller's heartbeat.
pub const VOTER_LEASE: Duration = Duration::from_millis(650);

/// An active controller has a majority while a majority of the voters has responded to a message
/// that it sent within this time.
pub const MAJORITY_TIMEOUT: Duration = Duration::from_millis(800);

/// A member counts as cut off after this time without the quorum: a broker without contact to the
/// active controller, or an active controller without contact to a majority of the voters.
pub const QUORUM_TIMEOUT: Duration = Duration::from_secs(1);

/// The longest time in which a broker leads partitions on its own, and acknowledges `acks=1`
/// without its followers. It counts from the last response that the active controller has received.
pub const LEADER_LEASE: Duration = Duration::from_millis(1_250);

/// The same on the node of the active controller, after the last message that a majority of the
/// voters has responded to.
pub const CONTROLLER_LEASE: Duration = Duration::from_millis(900);

/// Between two checks of the lease, where it may be over before the next one.
pub const LEASE_CHECK: Duration = Duration::from_millis(250);

/// The time between two lease checks, if the lease is valid until the next one.
pub const RARE_LEASE_CHECK: Duration = Duration::from_millis(500);

/// A broker whose lease check is this late was paused. The fetches that it then finds were sent
/// during the pause.
pub const BROKER_STANDSTILL: Duration = Duration::from_millis(400);

/// A leader without the quorum keeps serving clients while every in-sync follower has fetched
/// within this time: another leader would have taken the followers away. A follower with nothing to
/// fetch asks once a second, after twice `replica.fetch.wait.max.ms`.
pub const FOLLOWER_LEASE: Duration = Duration::from_millis(1_250);

/// A broker whose last response reached the active controller this long ago is fenced, and its
/// partitions fail over.
pub const BROKER_LEASE: Duration = Duration::from_millis(1_500);

/// A new active controller gives its predecessor this long to respond.
pub const PREDECESSOR_TIMEOUT: Duration = Duration::from_millis(300);

/// An active controller that has not checked the brokers for this long was paused, and has missed
/// their responses too.
pub const CONTROLLER_STANDSTILL: Duration = Duration::from_millis(700);

const fn ms(time: Duration) -> u128 {
    time.as_millis()
}

const _: () = {
    // A broker that is cut off stops leading on its own before the same controller fences it: both
    // count from one response, and the controller from a later moment.
    assert!(ms(LEADER_LEASE) < ms(BROKER_LEASE));
    // The same where the broker is cut off together with its controller. Once that controller
    // misses a majority, the voters elect another one after their lease, and the new controller
    // gives every broker a new lease.
    assert!(ms(MAJORITY_TIMEOUT) + ms(LEADER_LEASE) < ms(VOTER_LEASE) + ms(BROKER_LEASE));
    // The same for the broker on the node of the active controller, which gets no new lease.
    assert!(ms(CONTROLLER_LEASE) < ms(VOTER_LEASE) + ms(PREDECESSOR_TIMEOUT));
    // A leader without contact to the quorum and to its followers rejects its clients before other
    // brokers take over.
    assert!(ms(FOLLOWER_LEASE) < ms(BROKER_LEASE));

    // A voter that misses one heartbeat still has a leader. When one voter stands for election, the
    // leases of the others are over.
    assert!(2 * ms(HEARTBEAT) < ms(VOTER_LEASE));
    assert!(ms(VOTER_LEASE) + ms(HEARTBEAT) < ms(ELECTION_TIMEOUT));
    // An active controller that misses one round of responses still has a majority, and the broker
    // on its node keeps its lease until the next check.
    assert!(2 * ms(HEARTBEAT) < ms(MAJORITY_TIMEOUT));
    assert!(2 * ms(HEARTBEAT) + ms(LEASE_CHECK) < ms(CONTROLLER_LEASE));
    // A controller notices that it was paused before it takes the time for silence of the brokers.
    assert!(ms(HEARTBEAT) + ms(CONTROLLER_STANDSTILL) < ms(BROKER_LEASE));
    // A broker that receives every heartbeat checks its lease rarely: a response is known to have
    // arrived with the next heartbeat, and counts until the one after that.
    assert!(2 * ms(HEARTBEAT) + ms(RARE_LEASE_CHECK) < ms(LEADER_LEASE));
};
