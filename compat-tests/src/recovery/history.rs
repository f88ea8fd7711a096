//! The records that one client has written or read, and the recovery time that follows from them.
//! Times are milliseconds of the wall clock, which all processes share.

use std::time::Duration;

/// A client that has no success for longer than this is interrupted.
const INTERRUPTION_MS: i64 = 1000;

/// A record that was acknowledged to a producer, or received by a consumer.
#[derive(Clone, Debug)]
pub struct Success {
    /// The record's value, `PRODUCER@CREATED_MS`.
    pub value: String,
    pub created_ms: i64,
    pub completed_ms: i64,
}

/// Whether a record has succeeded that was created after `time_ms`.
pub fn works_after(history: &[Success], time_ms: i64) -> bool {
    history.iter().any(|success| success.created_ms > time_ms)
}

/// The time from a fault until a record succeeds that was created after it. Some faults take effect
/// late, so if the client is interrupted after that, the end of its last interruption counts.
pub fn recovery_time(history: &[Success], fault_ms: i64) -> Option<Duration> {
    let mut later = history.iter().filter(|success| success.created_ms > fault_ms);
    let mut recovered_ms = later.next()?.completed_ms;
    let mut previous_ms = recovered_ms;
    for success in later {
        if success.completed_ms - previous_ms > INTERRUPTION_MS {
            recovered_ms = success.completed_ms;
        }
        previous_ms = success.completed_ms;
    }
    Some(Duration::from_millis(recovered_ms.abs_diff(fault_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(times: &[(i64, i64)], expected_ms: Option<u64>) {
        let mut history = Vec::new();
        for &(created_ms, completed_ms) in times {
            history.push(Success { value: String::new(), created_ms, completed_ms });
        }
        assert_eq!(recovery_time(&history, 100), expected_ms.map(Duration::from_millis));
    }

    #[test]
    fn records_from_before_the_fault_do_not_count() {
        check(&[(90, 110)], None);
        check(&[(90, 110), (140, 600), (190, 650)], Some(500));
    }

    #[test]
    fn a_late_interruption_counts() {
        check(&[(140, 150), (190, 5100), (240, 5150)], Some(5000));
    }
}
