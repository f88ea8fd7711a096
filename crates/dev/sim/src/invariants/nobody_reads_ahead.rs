//! A leader's high watermark and last stable offset only rise, and no consumer reads past them.

use std::collections::BTreeMap;

use gofka_core::ids::{LeaderEpoch, Offset};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct NobodyReadsAhead {
    /// By leader, its high watermark and last stable offset.
    ends: BTreeMap<(PartitionId, LeaderEpoch), (Offset, Offset)>,
}

impl Invariant for NobodyReadsAhead {
    fn name(&self) -> &'static str {
        "nobody reads ahead of the high watermark"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Committed { partition, epoch, to, stable, isr, .. } if !isr.is_empty() => {
                let before = self.ends.insert((*partition, *epoch), (*to, *stable));
                let rise = before.is_none_or(|before| before.0 < *to && before.1 <= *stable);
                holds(rise, || {
                    format!("the ends of {partition} fall from {before:?} to {to} and {stable}")
                })
            }
            Fact::Read { client, partition, batches, high_watermark, .. } => {
                let end = batches.last().map_or(Offset::ZERO, |last| last.last.plus(1));
                let committed = history.committed_end(*partition);
                holds(end <= *high_watermark && *high_watermark <= committed, || {
                    format!(
                        "client {client} reads {partition} to {end} of {high_watermark}, committed \
                         to {committed}"
                    )
                })
            }
            _ => Ok(()),
        }
    }
}
