//! No sweep deletes an object that the metadata uses, either before or after the commit that adds
//! it.

use std::collections::BTreeSet;

use super::{CheckResult, Invariant};
use crate::fact::Fact;
use crate::history::History;
use crate::store_fact::StoreFact;

#[derive(Default)]
pub(super) struct ObjectsInUseAreKept {
    deleted: BTreeSet<String>,
}

impl Invariant for ObjectsInUseAreKept {
    fn name(&self) -> &'static str {
        "objects in use are kept"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let lost = match fact {
            Fact::Store(StoreFact::Deleted { keys, .. }) => {
                self.deleted.extend(keys.iter().cloned());
                history.used_keys().find(|key| self.deleted.contains(*key))
            }
            Fact::Store(StoreFact::Committed { objects, .. }) => {
                objects.keys.iter().find(|key| self.deleted.contains(*key))
            }
            _ => None,
        };
        lost.map_or(Ok(()), |key| Err(format!("the metadata uses {key}, which was deleted")))
    }
}
