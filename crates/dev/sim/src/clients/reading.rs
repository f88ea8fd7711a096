//! Reading partitions from some offset on, for consumers with and without a group.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::record::{Batch, split};
use gofka_core::time::MonotonicMs;
use gofka_storage::AbortedTransaction;

use super::{ANSWER_LIMIT, View};
use crate::fact::{Fact, Value, Written};
use crate::messages::{Call, Message, PartitionId, Read, Readable};
use crate::node::Cx;

#[derive(Default)]
pub(crate) struct Reading {
    partitions: BTreeMap<PartitionId, Position>,
    /// Nothing of transactions that are open, or aborted (`isolation.level=read_committed`).
    committed: bool,
}

#[derive(Default)]
struct Position {
    next: Offset,
    asked: Option<(Call, MonotonicMs)>,
    /// It had everything when it read last.
    is_at_end: bool,
}

impl Reading {
    pub(crate) fn of_committed() -> Self {
        Self { committed: true, ..Self::default() }
    }

    /// Reads a partition from `offset` on, unless that is being done already.
    pub(crate) fn begin(&mut self, partition: PartitionId, offset: Offset) {
        let position = || Position { next: offset, ..Position::default() };
        self.partitions.entry(partition).or_insert_with(position);
    }

    /// Leaves all but these.
    pub(crate) fn keep(&mut self, wanted: &[PartitionId]) {
        self.partitions.retain(|partition, _| wanted.contains(partition));
    }

    /// What would be read next.
    pub(crate) fn positions(&self) -> Vec<(PartitionId, Offset)> {
        self.partitions.iter().map(|(partition, position)| (*partition, position.next)).collect()
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.partitions.values().all(|position| position.is_at_end)
    }

    /// Asks for more of every partition of which nothing is on its way.
    pub(crate) fn read(&mut self, cx: &mut Cx<'_>, view: &mut View) {
        let now = cx.now.monotonic;
        for (partition, position) in &mut self.partitions {
            if position.asked.is_some_and(|(_, limit)| now < limit) {
                continue;
            }
            if position.asked.take().is_some() {
                view.doubt();
            }
            let Some((leader, leader_epoch)) = view.leader(*partition) else { continue };
            let call = cx.call();
            position.asked = Some((call, now.after(ANSWER_LIMIT)));
            let (partition, from, committed) = (*partition, position.next, self.committed);
            let read = Read { partition, from, leader_epoch, committed };
            cx.send(leader, Message::Read(call, read));
        }
    }

    /// Takes in what `client` has read.
    pub(crate) fn records(
        &mut self,
        cx: &mut Cx<'_>,
        view: &mut View,
        client: u32,
        call: Call,
        found: Result<Readable, ErrorCode>,
    ) {
        let is_its = |position: &Position| position.asked.is_some_and(|(asked, _)| asked == call);
        let its = self.partitions.iter_mut().find(|(_, position)| is_its(position));
        let Some((partition, position)) = its else { return };
        position.asked = None;
        let Ok(found) = found else { return view.doubt() };
        let batches = split(found.records).expect("a leader sends batches");
        let shown = self.committed.then(|| committed(&batches, found.aborted));
        let batches: Vec<Written> = batches.iter().map(Written::of).collect();
        let from = position.next;
        if let Some(last) = batches.last() {
            position.next = last.last.plus(1);
        }
        position.is_at_end = position.next >= found.high_watermark;
        let (partition, high_watermark) = (*partition, found.high_watermark);
        cx.tell(match shown {
            Some(values) => Fact::ReadCommitted { client, partition, values },
            None => Fact::Read { client, partition, from, batches, high_watermark },
        });
    }
}

/// The records of `batches` that a `read_committed` consumer returns, as in Kafka's clients: a
/// transaction counts as aborted from its first record to its marker.
fn committed(batches: &[Batch], mut aborted: Vec<AbortedTransaction>) -> Vec<Value> {
    aborted.sort_by_key(|transaction| transaction.first_offset);
    let mut aborted = aborted.into_iter().peekable();
    let mut hidden = BTreeSet::new();
    let mut values = Vec::new();
    for batch in batches {
        let header = &batch.header;
        while let Some(next) = aborted.next_if(|next| next.first_offset <= header.last_offset()) {
            hidden.insert(next.producer_id);
        }
        if header.attributes.is_control() {
            hidden.remove(&header.producer_id);
        } else if !header.attributes.is_transactional() || !hidden.contains(&header.producer_id) {
            values.extend(Written::of(batch).values);
        }
    }
    values
}
