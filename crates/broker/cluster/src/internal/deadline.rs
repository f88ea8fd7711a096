//! Lets a node drop a request whose caller has timed out (ADR 45).
//!
//! The two ends share no clock, so both count from the previous request on their connection, or
//! from its start. A negative correlation ID is the deadline, in milliseconds after that moment.
//! Releases up to 0.5.0 only copy the ID to the response.
//!
//! **Invariant:** the receiver begins to count after the caller, so it drops no request whose
//! caller still waits.

use std::time::Duration;

use gofka_raft::PeerApi;
use tokio::time::Instant;

/// Over a longer time, the clocks of the two ends could drift apart.
const IDLE_LIMIT: Duration = Duration::from_secs(600);

/// Whether requests with this API key have a deadline. Raft's messages and probes are harmless when
/// they are late, and still show that a slow node is alive.
pub(super) fn applies_to(key: i16) -> bool {
    !matches!(
        PeerApi::from_key(key),
        Some(PeerApi::Append | PeerApi::Vote | PeerApi::Snapshot | PeerApi::Greet)
    )
}

/// The state at one end of a connection. It must see every request after the handshake.
#[derive(Debug)]
pub struct Deadlines {
    previous_request: Instant,
}

impl Deadlines {
    /// The caller reads `now` before it connects, and the receiver before the handshake.
    pub fn new(now: Instant) -> Self {
        Self { previous_request: now }
    }

    /// Whether the caller should use a new connection.
    pub(super) fn is_stale(&self, now: Instant) -> bool {
        now.duration_since(self.previous_request) > IDLE_LIMIT
    }

    /// The correlation ID of a request that is about to be sent.
    pub(super) fn send(&mut self, deadline: Option<Instant>, now: Instant) -> i32 {
        let previous = std::mem::replace(&mut self.previous_request, now);
        let Some(deadline) = deadline else { return 0 };

        let rounded_up_ms = deadline.duration_since(previous).as_millis() + 1;
        -i32::try_from(rounded_up_ms).unwrap_or(i32::MAX)
    }

    /// Whether a request that has just arrived is in time.
    pub fn admit(&mut self, correlation_id: i32, now: Instant) -> bool {
        let previous = std::mem::replace(&mut self.previous_request, now);
        let allowed = Duration::from_millis(correlation_id.unsigned_abs().into());

        correlation_id >= 0 || now.duration_since(previous) <= allowed
    }
}

#[cfg(test)]
mod tests {
    use gofka_node::clock::timer_now;

    use super::*;

    /// Sends a request each minute, with these delays. Returns whether the last one is admitted.
    fn is_admitted(timeout_ms: Option<u64>, delays_ms: &[u64]) -> bool {
        let mut now = timer_now();
        let clock_difference = Duration::from_secs(1_000);
        let mut caller = Deadlines::new(now);
        let mut receiver = Deadlines::new(now + clock_difference);

        let mut is_admitted = false;
        for delay_ms in delays_ms {
            now += Duration::from_secs(60);
            let id = caller.send(timeout_ms.map(|ms| now + Duration::from_millis(ms)), now);
            let arrival = now + clock_difference + Duration::from_millis(*delay_ms);
            is_admitted = receiver.admit(id, arrival);
        }
        is_admitted
    }

    #[test]
    fn a_request_is_admitted_while_its_caller_waits() {
        for delays_ms in [&[5_000][..], &[0, 5_000], &[5_000, 5_000], &[5_000, 0]] {
            assert!(is_admitted(Some(5_000), delays_ms), "{delays_ms:?}");
        }
        assert!(is_admitted(None, &[0, 1_000_000]));
    }

    #[test]
    fn only_the_delay_of_the_previous_request_extends_a_deadline() {
        for delays_ms in [&[5_002][..], &[0, 5_002], &[30, 5_032], &[4_000, 0, 5_002]] {
            assert!(!is_admitted(Some(5_000), delays_ms), "{delays_ms:?}");
        }
    }
}
