//! A member's acknowledgements of acquired records, parsed from the batches of its request.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::Offset;

/// The acknowledge type of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// There is no record at this offset.
    Gap,
    /// The record was processed.
    Accept,
    /// The record should be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
    /// The member needs more time (KIP-1222).
    Renew,
}

/// One verdict on consecutive offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// The verdict.
    pub verdict: Verdict,
}

impl Acknowledgement {
    /// Adds an acknowledgement batch to those of its partition. `types` has either one Kafka
    /// acknowledge type for all `offsets`, or one per offset. `renews` is the request's renew flag.
    pub fn push_batch(
        all: &mut Vec<Self>,
        (first, last): (Offset, Offset),
        types: &[i8],
        renews: bool,
    ) -> Result<(), ApiError> {
        let invalid = |why| Err(ApiError::new(ErrorCode::InvalidRequest, why));
        if first > last || all.last().is_some_and(|before| before.last >= first) {
            return invalid("The offsets of acknowledgements must be in ascending order.");
        }
        if types.len() != 1 && types.len() as u128 != u128::from(last.0.abs_diff(first.0)) + 1 {
            return invalid(
                "An acknowledgement must have either one type, or one type for each offset.",
            );
        }
        for (at, code) in (0..).zip(types) {
            let verdict = match code {
                0 => Verdict::Gap,
                1 => Verdict::Accept,
                2 => Verdict::Release,
                3 => Verdict::Reject,
                4 if renews => Verdict::Renew,
                _ => return invalid("This type of acknowledgement is not allowed in the request."),
            };
            let first = first.plus(at);
            let last = if types.len() == 1 { last } else { first };
            match all.last_mut() {
                Some(tail) if tail.verdict == verdict && tail.last.plus(1) == first => {
                    tail.last = last;
                }
                _ => all.push(Self { first, last, verdict }),
            }
        }
        Ok(())
    }
}
