//! How a follower handles a fetch response, and how a leader finds where two logs diverge.
//!
//! A response must be for the current log end offset: the fetcher drops late responses.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset};

/// The end of a follower's log, from which it fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The offset of the next record.
    pub offset: Offset,
    /// The epoch of the last one, or -1 where there is none.
    pub last_epoch: LeaderEpoch,
}

/// What a follower knows of its own log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OwnLog {
    /// Its log start offset.
    pub start: Offset,
    /// Its log end offset.
    pub end: Offset,
    /// The high watermark that it has learned from the leader.
    pub high_watermark: Offset,
}

/// The partition's part of a fetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderResponse {
    /// Why there is nothing, if so.
    pub error: ErrorCode,
    /// The last epoch that both logs have in common, as far as the leader can tell, and where it
    /// ends there (KIP-595).
    pub diverging: Option<(LeaderEpoch, Offset)>,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The leader's log start offset, also with `OFFSET_OUT_OF_RANGE`; -1 if it is missing. With
    /// `OFFSET_MOVED_TO_TIERED_STORAGE` it is the offset at which the follower starts over.
    pub log_start: Offset,
}

/// What a follower does with a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FollowerAction {
    /// Append the records, if there are any. `taken` then returns the new offsets.
    Append,
    /// Cut the log back, and ask again.
    Truncate {
        /// Its new end.
        to: Offset,
        /// Records go that were committed: a leader without them was elected. A person must know.
        loses_committed: bool,
    },
    /// Drop all of the log, and ask again.
    StartOver {
        /// Its new log start and end offset.
        at: Offset,
        /// As above; records that the leader has removed do not count.
        loses_committed: bool,
    },
    /// Retry after a while. Usually, pending metadata names another leader.
    Wait,
}

/// The offsets that a follower adopts after an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AdoptedOffsets {
    /// Its high watermark.
    pub high_watermark: Offset,
    /// Its log start offset.
    pub log_start: Offset,
}

/// Decides what `answer` means for `log`. `end_of` gives the last epoch of the log that is not
/// above another one, and where it ends.
pub(super) fn interpret(
    log: &OwnLog,
    answer: &LeaderResponse,
    end_of: impl Fn(LeaderEpoch) -> (LeaderEpoch, Offset),
) -> FollowerAction {
    match (answer.error, answer.diverging) {
        (ErrorCode::None, None) => FollowerAction::Append,
        (ErrorCode::None, Some((epoch, end))) => {
            let (own_epoch, own_end) = end_of(epoch);
            // An unknown epoch may be preceded by other unknown ones: the next response covers the
            // epoch before it (KIP-279).
            let to = if own_epoch == epoch { own_end.min(end) } else { own_end };
            cut(log, to.min(log.end))
        }
        (ErrorCode::OffsetOutOfRange | ErrorCode::OffsetMovedToTieredStorage, _)
            if answer.log_start >= Offset::ZERO =>
        {
            let at = answer.log_start;
            FollowerAction::StartOver { at, loses_committed: at < log.high_watermark }
        }
        _ => FollowerAction::Wait,
    }
}

fn cut(log: &OwnLog, to: Offset) -> FollowerAction {
    let loses_committed = to < log.high_watermark;
    if to < log.start {
        return FollowerAction::StartOver { at: to.max(Offset::ZERO), loses_committed };
    }
    FollowerAction::Truncate { to, loses_committed }
}

/// The offsets that a log adopts from a response whose records it has appended. The high watermark
/// never falls, although a new leader may not know the previous leader's yet.
pub(super) fn taken(log: &OwnLog, answer: &LeaderResponse) -> AdoptedOffsets {
    let high_watermark = log.high_watermark.max(answer.high_watermark.min(log.end));
    let log_start = log.start.max(answer.log_start.min(high_watermark));
    AdoptedOffsets { high_watermark, log_start }
}

/// Where a log that ends at `asked` diverges from the leader's, which begins at `log_start`, unless
/// it is a prefix. `ends` is the end of the follower's last epoch in the leader's log. An error if
/// the follower has to start over.
pub fn diverging(
    asked: Position,
    log_start: Offset,
    ends: (LeaderEpoch, Offset),
) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
    if asked.last_epoch == LeaderEpoch::NONE {
        return Ok(None);
    }
    let (epoch, end) = ends;
    if epoch == LeaderEpoch::NONE || end == Offset::NONE || asked.offset < log_start {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let diverges = epoch < asked.last_epoch || end < asked.offset;
    Ok(diverges.then_some(ends))
}

/// Compares the log of a follower, which ends at `asked`, with the leader's `own`: what
/// [`diverging`] finds, and an error also where the follower's log does not end within the
/// leader's. If they do not diverge, the fetch offset is the follower's progress.
pub fn compare_logs(
    asked: Position,
    own: &RangeInclusive<Offset>,
    ends: (LeaderEpoch, Offset),
) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
    let parts = diverging(asked, *own.start(), ends)?;
    if parts.is_none() && !own.contains(&asked.offset) {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: OwnLog = OwnLog { start: Offset(10), end: Offset(100), high_watermark: Offset(80) };

    /// Epoch 2 wrote 10..40, epoch 4 wrote 40..90, epoch 7 the rest.
    fn end_of(epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let (epoch, end) = match epoch.0 {
            ..2 => (epoch.0, 10),
            2 | 3 => (2, 40),
            4..7 => (4, 90),
            _ => (7, 100),
        };
        (LeaderEpoch(epoch), Offset(end))
    }

    fn answer(error: ErrorCode, diverging: Option<(i32, i64)>) -> LeaderResponse {
        let diverging = diverging.map(|(epoch, end)| (LeaderEpoch(epoch), Offset(end)));
        LeaderResponse { error, diverging, high_watermark: Offset(90), log_start: Offset(20) }
    }

    #[test]
    fn a_log_is_cut_where_it_leaves_the_leaders() {
        let check = |told: (i32, i64), to: i64, loses_committed: bool| {
            let act = interpret(&LOG, &answer(ErrorCode::None, Some(told)), end_of);
            assert_eq!(
                act,
                FollowerAction::Truncate { to: Offset(to), loses_committed },
                "{told:?}"
            );
        };
        check((7, 95), 95, false);
        check((4, 85), 85, false);
        check((4, 95), 90, false);
        // Of epoch 5 nothing is here, and perhaps not all of 4 is there.
        check((5, 93), 90, false);
        check((3, 60), 40, true);
        check((2, 30), 30, true);
        check((1, 30), 10, true);
    }

    #[test]
    fn a_log_that_shares_nothing_with_the_leaders_starts_over() {
        let start_over =
            |at, loses_committed| FollowerAction::StartOver { at: Offset(at), loses_committed };
        let act = interpret(&LOG, &answer(ErrorCode::None, Some((2, 5))), end_of);
        assert_eq!(act, start_over(5, true));
        let behind =
            LeaderResponse { log_start: Offset(200), ..answer(ErrorCode::OffsetOutOfRange, None) };
        assert_eq!(interpret(&LOG, &behind, end_of), start_over(200, false));
        let ahead = answer(ErrorCode::OffsetOutOfRange, None);
        assert_eq!(interpret(&LOG, &ahead, end_of), start_over(20, true));
        let untold = LeaderResponse { log_start: Offset::NONE, ..ahead };
        assert_eq!(interpret(&LOG, &untold, end_of), FollowerAction::Wait);
    }

    #[test]
    fn other_errors_are_waited_out() {
        for error in [
            ErrorCode::NotLeaderOrFollower,
            ErrorCode::FencedLeaderEpoch,
            ErrorCode::UnknownLeaderEpoch,
            ErrorCode::UnknownTopicId,
            ErrorCode::KafkaStorageError,
        ] {
            assert_eq!(
                interpret(&LOG, &answer(error, None), end_of),
                FollowerAction::Wait,
                "{error}"
            );
        }
        assert_eq!(interpret(&LOG, &answer(ErrorCode::None, None), end_of), FollowerAction::Append);
    }

    #[test]
    fn high_watermark_and_log_start_only_rise_and_stay_within_the_log() {
        let check = |high_watermark, log_start, expected: (i64, i64)| {
            let (high_watermark, log_start) = (Offset(high_watermark), Offset(log_start));
            let told =
                LeaderResponse { high_watermark, log_start, ..answer(ErrorCode::None, None) };
            let taken = taken(&LOG, &told);
            assert_eq!((taken.high_watermark.0, taken.log_start.0), expected);
        };
        check(90, 20, (90, 20));
        check(70, 5, (80, 10));
        check(150, 0, (100, 10));
        check(150, 120, (100, 100));
        check(-1, -1, (80, 10));
    }

    #[test]
    fn a_leader_reports_where_a_followers_log_diverges() {
        let check = |asked: (i64, i32), ends: (i32, i64), expected| {
            let asked = Position { offset: Offset(asked.0), last_epoch: LeaderEpoch(asked.1) };
            let ends = (LeaderEpoch(ends.0), Offset(ends.1));
            let found = diverging(asked, Offset(10), ends);
            assert_eq!(found, expected, "{asked:?} {ends:?}");
        };
        let parts = |epoch, end| Ok(Some((LeaderEpoch(epoch), Offset(end))));
        check((50, 4), (4, 90), Ok(None));
        check((90, 4), (4, 90), Ok(None));
        check((91, 4), (4, 90), parts(4, 90));
        check((50, 5), (4, 90), parts(4, 90));
        check((9, 5), (4, 90), Err(ErrorCode::OffsetOutOfRange));
        check((50, 9), (-1, -1), Err(ErrorCode::OffsetOutOfRange));
        check((5, -1), (-1, -1), Ok(None));
    }

    #[test]
    fn a_follower_that_does_not_end_within_the_leaders_log_is_out_of_range() {
        let check = |offset: i64, last_epoch: i32, expected| {
            let asked = Position { offset: Offset(offset), last_epoch: LeaderEpoch(last_epoch) };
            let found = compare_logs(asked, &(LOG.start..=LOG.end), end_of(asked.last_epoch));
            assert_eq!(found, expected, "{asked:?}");
        };
        check(100, 7, Ok(None));
        check(101, 7, Ok(Some((LeaderEpoch(7), Offset(100)))));
        // An empty log has no epoch to compare.
        check(9, -1, Err(ErrorCode::OffsetOutOfRange));
        check(10, -1, Ok(None));
        check(100, -1, Ok(None));
        check(101, -1, Err(ErrorCode::OffsetOutOfRange));
    }
}
