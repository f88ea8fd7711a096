//! A `read_committed` consumer never sees a record of a transaction that was aborted, or whose
//! commit was not requested (G1a).

use std::collections::{BTreeMap, BTreeSet};

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;

#[derive(Default)]
pub(super) struct AbortedIsNotShown {
    transactions: BTreeMap<Value, u64>,
    /// Transactions that may be committed by now.
    may_be_committed: BTreeSet<u64>,
}

impl Invariant for AbortedIsNotShown {
    fn name(&self) -> &'static str {
        "what is aborted is not shown"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Copies { transaction, value, .. } => {
                self.transactions.insert(*value, *transaction);
            }
            Fact::Ends { transaction, commits: true, .. } => {
                self.may_be_committed.insert(*transaction);
            }
            Fact::ReadCommitted { client, partition, values } => {
                for value in values {
                    let transaction = self.transactions.get(value);
                    let may_be = transaction.is_none_or(|it| self.may_be_committed.contains(it));
                    holds(may_be, || {
                        format!("client {client} reads {value} of {partition}, of {transaction:?}")
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}
