//! Checks the leader epoch of a request against that of the replica (KIP-320).

use crate::error::ErrorCode;
use crate::ids::LeaderEpoch;

/// Compares the epoch of a client or a follower (-1: any) with the `current` one of a replica. The
/// error says which side is out of date.
pub(super) fn check_epoch(believed: LeaderEpoch, current: LeaderEpoch) -> Result<(), ErrorCode> {
    if believed != LeaderEpoch::NONE && believed < current {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if believed > current {
        return Err(ErrorCode::UnknownLeaderEpoch);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_epoch_than_the_current_one_is_refused() {
        let check = |believed: i32, expected| {
            let checked = check_epoch(LeaderEpoch(believed), LeaderEpoch(5));
            assert_eq!(checked, expected, "{believed}");
        };
        check(-1, Ok(()));
        check(4, Err(ErrorCode::FencedLeaderEpoch));
        check(5, Ok(()));
        check(6, Err(ErrorCode::UnknownLeaderEpoch));
    }
}
