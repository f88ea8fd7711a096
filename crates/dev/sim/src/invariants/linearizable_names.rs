//! Metadata is linearizable for each key. Topics are created and deleted under a few names by
//! several clients; their responses must be possible in some order that real time allows.

use std::collections::{BTreeMap, BTreeSet};

use super::{CheckResult, Invariant, holds};
use crate::fact::{Change, Fact, Outcome};
use crate::history::History;
use crate::messages::Call;

#[derive(Default)]
pub(super) struct LinearizableNames {
    /// A logical clock that orders the events.
    clock: u64,
    changes: BTreeMap<Call, Attempt>,
}

#[derive(Clone, Copy, Debug)]
struct Attempt {
    change: Change,
    begun: u64,
    ended: u64,
    outcome: Outcome,
}

impl Invariant for LinearizableNames {
    fn name(&self) -> &'static str {
        "names are linearizable"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        self.clock += 1;
        match fact {
            Fact::Changes { call, change } => {
                let (begun, ended, outcome) = (self.clock, u64::MAX, Outcome::Unknown);
                self.changes.insert(*call, Attempt { change: *change, begun, ended, outcome });
            }
            Fact::Changed { call, outcome } => {
                if let Some(attempt) = self.changes.get_mut(call) {
                    attempt.outcome = *outcome;
                    // One of which nothing is known may be done at any time from now on.
                    if *outcome != Outcome::Unknown {
                        attempt.ended = self.clock;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, _history: &History) -> CheckResult {
        let mut names: BTreeMap<u8, Vec<Attempt>> = BTreeMap::new();
        for attempt in self.changes.values() {
            if attempt.outcome != Outcome::Refused {
                names.entry(attempt.change.name).or_default().push(*attempt);
            }
        }
        for (name, attempts) in names {
            holds(is_possible(&attempts), || {
                format!("no order explains name {name}: {attempts:?}")
            })?;
        }
        Ok(())
    }
}

/// Whether there is an order in which every attempt has its outcome (Wing and Gong's search,
/// without looking twice at the same state).
fn is_possible(attempts: &[Attempt]) -> bool {
    let certain = attempts.iter().enumerate().filter(|(_, it)| it.outcome != Outcome::Unknown);
    let certain: u128 = certain.map(|(at, _)| 1 << at).sum();
    let mut seen = BTreeSet::new();
    let mut open = vec![(0_u128, false)];
    while let Some((done, exists)) = open.pop() {
        if done & certain == certain {
            return true;
        }
        if !seen.insert((done, exists)) {
            continue;
        }
        let left = || attempts.iter().enumerate().filter(|(at, _)| done & (1 << at) == 0);
        let first_end = left().map(|(_, attempt)| attempt.ended).min().unwrap_or(u64::MAX);
        for (at, attempt) in left().filter(|(_, attempt)| attempt.begun < first_end) {
            let was_so = exists == attempt.change.makes;
            let fits = match attempt.outcome {
                Outcome::Done => !was_so,
                Outcome::WasSo => was_so,
                Outcome::Unknown | Outcome::Refused => true,
            };
            if fits {
                open.push((done | (1 << at), attempt.change.makes));
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(makes: bool, begun: u64, ended: u64, outcome: Outcome) -> Attempt {
        Attempt { change: Change { name: 0, makes }, begun, ended, outcome }
    }

    #[test]
    fn outcomes_need_an_order_that_time_allows() {
        use Outcome::{Done, Unknown, WasSo};
        let check = |attempts: &[Attempt], possible: bool| {
            assert_eq!(is_possible(attempts), possible, "{attempts:?}");
        };
        check(&[attempt(true, 0, 1, Done), attempt(true, 2, 3, WasSo)], true);
        check(&[attempt(true, 0, 1, Done), attempt(true, 2, 3, Done)], false);
        check(&[attempt(true, 0, 3, Done), attempt(true, 1, 2, WasSo)], true);
        check(&[attempt(true, 2, 3, Done), attempt(true, 0, 1, WasSo)], false);
        // A change without a response may have taken effect after the client stopped waiting.
        let unknown = attempt(false, 2, u64::MAX, Unknown);
        check(&[attempt(true, 0, 1, Done), unknown, attempt(true, 8, 9, Done)], true);
        check(&[attempt(true, 0, 1, Done), unknown, attempt(true, 8, 9, WasSo)], true);
    }
}
