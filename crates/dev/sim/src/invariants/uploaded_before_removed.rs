//! A record of a tiered partition leaves a replica's disk only after its upload was committed. A
//! replica that starts over skips only such records too.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::store_fact::StoreFact;

pub(super) struct UploadedBeforeRemoved;

impl Invariant for UploadedBeforeRemoved {
    fn name(&self) -> &'static str {
        "records are uploaded before they are removed"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Store(StoreFact::Trimmed { node, partition, start })
            | Fact::Opened { node, partition, start, .. }
                if history.is_tiered(*partition) =>
            {
                let end = history.uploaded_end(*partition);
                holds(*start <= end, || {
                    format!("node {node} has {partition} from {start}, and the store only to {end}")
                })
            }
            _ => Ok(()),
        }
    }
}
