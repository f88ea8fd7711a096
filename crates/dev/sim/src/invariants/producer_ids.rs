//! No producer id is assigned twice, whichever controller leads, even if a block is forgotten.

use std::collections::BTreeMap;

use gofka_core::ids::ProducerId;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

#[derive(Default)]
pub(super) struct ProducerIds {
    given: BTreeMap<ProducerId, u32>,
}

impl Invariant for ProducerIds {
    fn name(&self) -> &'static str {
        "a producer id is given once"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        let Fact::Identified { client, id } = fact else { return Ok(()) };
        // Each client takes the first id of a block of 1,000.
        let overlapping = ProducerId(id.0 - 999)..=ProducerId(id.0 + 999);
        let other = self.given.range(overlapping).next().map(|(_, other)| *other);
        self.given.insert(*id, *client);
        holds(other.is_none(), || format!("{client} is given {id}, and {other:?} has that block"))
    }
}
