//! Counts the records for which an expression has no result, by reason.

use serde::Serialize;

/// Further reasons are counted together.
const REASONS_MAX: usize = 5;
const OTHER: &str = "of other problems";

/// The records that did not match because the expression could not be evaluated.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Skipped(Vec<Reason>);

/// The records with the same problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reason {
    /// It continues "the records did not match, because".
    pub reason: String,
    /// The number of records.
    pub count: u64,
}

impl Skipped {
    /// The reasons, in the order of their first records.
    pub fn reasons(&self) -> &[Reason] {
        &self.0
    }

    pub(crate) fn add(&mut self, reason: &str) {
        let is_known = self.0.iter().any(|known| known.reason == reason);
        let reason = if is_known || self.0.len() < REASONS_MAX { reason } else { OTHER };

        match self.0.iter_mut().find(|known| known.reason == reason) {
            Some(known) => known.count += 1,
            None => self.0.push(Reason { reason: reason.to_owned(), count: 1 }),
        }
    }
}
