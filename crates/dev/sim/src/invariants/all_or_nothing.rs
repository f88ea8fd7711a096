//! A transaction is read whole or not at all (G1b), and whole if its commit was acknowledged.

use std::collections::{BTreeMap, BTreeSet};

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;

#[derive(Default)]
pub(super) struct AllOrNothing {
    transactions: BTreeMap<u64, Vec<Value>>,
    outcomes: BTreeMap<u64, bool>,
    /// By reader.
    read: BTreeMap<u32, BTreeSet<Value>>,
}

impl Invariant for AllOrNothing {
    fn name(&self) -> &'static str {
        "a transaction is read whole, or not at all"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Copies { transaction, value, .. } => {
                self.transactions.entry(*transaction).or_default().push(*value);
            }
            Fact::HasEnded { transaction, commits } => {
                self.outcomes.insert(*transaction, *commits);
            }
            Fact::ReadCommitted { client, values, .. } => {
                self.read.entry(*client).or_default().extend(values);
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, _history: &History) -> CheckResult {
        for (client, read) in &self.read {
            for (transaction, values) in &self.transactions {
                let found = values.iter().filter(|value| read.contains(value)).count();
                let is_whole = found == values.len();
                let expected = match self.outcomes.get(transaction) {
                    Some(true) => is_whole,
                    Some(false) => found == 0,
                    None => is_whole || found == 0,
                };
                holds(expected, || {
                    let (all, told) = (values.len(), self.outcomes.get(transaction));
                    format!(
                        "client {client} has read {found} of {all} records of transaction \
                         {transaction}, whose producer was told {told:?}"
                    )
                })?;
            }
        }
        Ok(())
    }
}
