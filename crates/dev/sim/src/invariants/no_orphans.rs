//! In the end, the object store has only the objects that the metadata uses.

use std::collections::BTreeSet;

use super::{CheckResult, Invariant};
use crate::fact::Fact;
use crate::history::History;
use crate::store_fact::StoreFact;

pub(super) struct NoOrphans;

impl Invariant for NoOrphans {
    fn name(&self) -> &'static str {
        "no orphan is left"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Store(StoreFact::Listed { keys }) = fact else { return Ok(()) };
        let used: BTreeSet<&String> = history.used_keys().collect();
        let orphan = keys.iter().find(|key| !used.contains(key));
        orphan.map_or(Ok(()), |key| Err(format!("the metadata does not use {key}")))
    }
}
