//! There is no cycle of transactions that have each read the next one's writes (G1c): a transaction
//! that saw another's record before it ended was not seen by that one.

use std::collections::{BTreeMap, BTreeSet};

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;

#[derive(Default)]
pub(super) struct NoCycles {
    transactions: BTreeMap<Value, u64>,
    /// The transactions that a client has read records of, which include all that these had seen.
    seen: BTreeMap<u32, BTreeSet<u64>>,
    /// What each transaction had seen when its end was asked for.
    depends_on: BTreeMap<u64, BTreeSet<u64>>,
}

impl Invariant for NoCycles {
    fn name(&self) -> &'static str {
        "no transactions have read each other's records"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Copies { transaction, value, .. } => {
                self.transactions.insert(*value, *transaction);
            }
            Fact::ReadCommitted { client, values, .. } => {
                let seen = self.seen.entry(*client).or_default();
                let of = values.iter().filter_map(|value| self.transactions.get(value));
                for transaction in of {
                    if seen.insert(*transaction) {
                        seen.extend(self.depends_on.get(transaction).into_iter().flatten());
                    }
                }
            }
            Fact::Ends { client, transaction, .. } => {
                let seen = self.seen.get(client).cloned().unwrap_or_default();
                holds(!seen.contains(transaction), || {
                    format!("transaction {transaction} has seen its own end")
                })?;
                self.depends_on.insert(*transaction, seen);
            }
            _ => {}
        }
        Ok(())
    }
}
