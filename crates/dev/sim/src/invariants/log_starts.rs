//! The simulator has no retention, so only tiered storage raises a log start offset. A replica that
//! has copied a compacted log must not start at its first record: consumers below that offset would
//! be out of range once it leads.

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct LogStarts;

impl Invariant for LogStarts {
    fn name(&self) -> &'static str {
        "only tiering raises a log start offset"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Opened { node, partition, start, .. } = fact else { return Ok(()) };
        holds(*start == Offset::ZERO || history.is_tiered(*partition), || {
            format!("{partition} starts at {start} on node {node}")
        })
    }
}
