//! A progress bar for the moves of replicas.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gofka_admin::clock;
use gofka_admin::moves::{Move, MoveKind};
use gofka_client::PartitionName;

use crate::progress;

/// A progress bar with bytes and time left, on stderr if that is a terminal. Dropping it removes
/// the bar.
pub(crate) struct MoveProgress {
    tally: Tally,
    /// The time of the first update, and the bytes that were copied before it.
    start: Option<(Instant, u64)>,
}

impl MoveProgress {
    /// Shows the bar, also if the command has already printed a table or asked a question.
    pub(crate) fn start() -> Self {
        progress::start_bytes();
        Self { tally: Tally::default(), start: None }
    }

    /// Shows the moves in progress. A move that was in an earlier update and is missing now counts
    /// as finished. `planned_bytes` belong to moves that have not started yet.
    pub(crate) fn update(&mut self, moves: &[Move], planned_bytes: u64) {
        let (copied, total) = self.tally.update(moves, planned_bytes);
        let (since, before) = *self.start.get_or_insert_with(|| (clock::timer_now(), copied));
        let left = time_left(copied.saturating_sub(before), since.elapsed(), total - copied);
        let left = match left {
            Some(left) => format!("{} left", humantime::format_duration(left)),
            None => "time left unknown".to_owned(),
        };
        progress::set_bytes(copied, total, format!("{} moving, {left}", moves.len()));
    }
}

impl Drop for MoveProgress {
    fn drop(&mut self) {
        progress::end();
    }
}

/// Adds up the bytes of finished and running moves.
#[derive(Default)]
struct Tally {
    /// The total bytes of each running move, by partition and, between log directories, by node.
    running: BTreeMap<(PartitionName, Option<i32>), u64>,
    finished_bytes: u64,
}

impl Tally {
    /// Returns the copied bytes and the total bytes.
    fn update(&mut self, moves: &[Move], planned_bytes: u64) -> (u64, u64) {
        let running = moves.iter().map(|one| {
            let node = match one.kind {
                MoveKind::Nodes(_) => None,
                MoveKind::LogDir { node, .. } => Some(node),
            };
            ((one.partition.clone(), node), one.total_bytes)
        });
        let before = std::mem::replace(&mut self.running, running.collect());
        let finished = before.iter().filter(|(key, _)| !self.running.contains_key(*key));
        self.finished_bytes += finished.map(|(_, bytes)| bytes).sum::<u64>();
        let copied: u64 = moves.iter().map(|one| one.copied_bytes.min(one.total_bytes)).sum();
        let total: u64 = moves.iter().map(|one| one.total_bytes).sum();
        (self.finished_bytes + copied, self.finished_bytes + total + planned_bytes)
    }
}

/// The time that `remaining` bytes take at the average rate so far, in whole seconds.
fn time_left(copied: u64, elapsed: Duration, remaining: u64) -> Option<Duration> {
    let ms = (elapsed.as_millis() * u128::from(remaining)).checked_div(copied.into())?;
    Some(Duration::from_secs(u64::try_from(ms.div_ceil(1000)).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moving(index: i32, copied_bytes: u64, total_bytes: u64) -> Move {
        let kind = MoveKind::LogDir { node: 1, to: "/disk2".to_owned() };
        Move { partition: ("orders".to_owned(), index), kind, copied_bytes, total_bytes }
    }

    #[test]
    fn finished_and_planned_moves_count_towards_the_total() {
        let mut tally = Tally::default();
        assert_eq!(tally.update(&[moving(0, 10, 100), moving(1, 0, 50)], 200), (10, 350));
        assert_eq!(tally.update(&[moving(1, 20, 50), moving(2, 0, 200)], 0), (120, 350));
        assert_eq!(tally.update(&[], 0), (350, 350));
    }

    #[test]
    fn the_time_left_follows_the_average_rate() {
        let seconds = Duration::from_secs;
        assert_eq!(time_left(100, seconds(10), 250), Some(seconds(25)));
        assert_eq!(time_left(0, seconds(10), 250), None);
    }
}
