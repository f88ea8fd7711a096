//! A lookup by timestamp finds the first record with that or a later timestamp, as a scan does.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::OffsetQuery;

pub(super) struct FoundByTime;

impl Invariant for FoundByTime {
    fn name(&self) -> &'static str {
        "a time is found where it is read"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Found { client, partition, sought, offset, high_watermark } = fact else {
            return Ok(());
        };
        let OffsetQuery::Time(timestamp) = sought else { return Ok(()) };
        let mut committed = history.committed(*partition).iter();
        let first = committed.find(|batch| batch.timestamp >= *timestamp).map(|batch| batch.first);
        let first = first.filter(|first| first < high_watermark);
        holds(first == *offset, || {
            format!("client {client} finds {timestamp} at {offset:?} of {partition}, not {first:?}")
        })
    }
}
