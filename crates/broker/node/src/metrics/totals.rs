//! The counters that the history of `trace/` is made from, all APIs and topics together.

use gofka_core::trace::Stage;

use super::requests::DURATION_BOUNDS_US;

/// Requests by the bucket of their time; the last is above all bounds.
pub(super) type Buckets = [u64; DURATION_BOUNDS_US.len() + 1];

/// What was counted since the start, or between two moments.
#[derive(Clone, Debug, Default)]
pub struct Totals {
    /// Bytes of batches that were appended.
    pub bytes_in: u64,
    /// Bytes of batches that consumers got.
    pub bytes_out: u64,
    pub(super) stages: [Buckets; Stage::ALL.len()],
}

impl Totals {
    /// What was counted after `before`.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        let mut stages = self.stages;
        for (count, before) in
            stages.as_flattened_mut().iter_mut().zip(before.stages.as_flattened())
        {
            *count = count.saturating_sub(*before);
        }
        Self {
            bytes_in: self.bytes_in.saturating_sub(before.bytes_in),
            bytes_out: self.bytes_out.saturating_sub(before.bytes_out),
            stages,
        }
    }

    /// Requests that were done: each comes to this stage.
    pub fn requests(&self) -> u64 {
        self.stages[Stage::Local as usize].iter().sum()
    }

    /// The time that 99 % of the requests in `stage` kept within, if there were any. As Prometheus
    /// does, it takes those of a bucket as spread evenly, and the last bound for all above it.
    pub fn p99_us(&self, stage: Stage) -> Option<u32> {
        let buckets = &self.stages[stage as usize];
        let all: u64 = buckets.iter().sum();
        if all == 0 {
            return None;
        }
        let (mut left, mut lower) = (all as f64 * 0.99, 0);
        for (&count, &upper) in buckets.iter().zip(DURATION_BOUNDS_US) {
            if left <= count as f64 {
                let within = (upper - lower) as f64 * left / count as f64;
                return Some(lower as u32 + within.round() as u32);
            }
            (left, lower) = (left - count as f64, upper);
        }
        Some(lower as u32)
    }
}
