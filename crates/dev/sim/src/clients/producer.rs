//! An idempotent producer with `acks=all`: a few batches are in flight for each partition, and are
//! retried in order until they are acknowledged or time out.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset, ProducerEpoch, ProducerId, Sequence};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::{MonotonicMs, TimestampMs};

use super::{ANSWER_LIMIT, Client, View, pause};
use crate::fact::{Fact, Value};
use crate::messages::{Call, Message, PartitionId, Produce, Produced, Reply, Request, Response};
use crate::node::Cx;

/// `max.in.flight.requests.per.connection`
const IN_FLIGHT: usize = 5;
/// `delivery.timeout.ms`
const DELIVERY_LIMIT: Duration = Duration::from_secs(8);

pub(crate) struct Producer {
    number: u32,
    topic: String,
    view: View,
    id: Option<(ProducerId, ProducerEpoch)>,
    id_asked: Option<(Call, MonotonicMs)>,
    queues: BTreeMap<PartitionId, PartitionQueue>,
    sent: u32,
    is_finishing: bool,
}

/// The batches for one partition that are not acknowledged yet.
#[derive(Default)]
struct PartitionQueue {
    next: i32,
    batches: VecDeque<Outgoing>,
}

struct Outgoing {
    records: Bytes,
    values: Vec<Value>,
    timestamp: TimestampMs,
    begun: MonotonicMs,
    asked: Option<(Call, MonotonicMs)>,
}

impl Producer {
    pub(crate) fn new(number: u32, topic: &str, view: View) -> Self {
        Self {
            number,
            topic: topic.to_owned(),
            view,
            id: None,
            id_asked: None,
            queues: BTreeMap::new(),
            sent: 0,
            is_finishing: false,
        }
    }

    fn ask_for_id(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        if self.id_asked.is_some_and(|(_, limit)| now < limit) {
            return;
        }
        let call = cx.call();
        self.id_asked = Some((call, now.after(ANSWER_LIMIT)));
        let to = self.view.anyone(cx);
        cx.send(to, Message::Request(call, Request::ProducerIds(NodeId(0))));
    }

    /// Builds a batch of a few records for some partition.
    fn write(&mut self, cx: &mut Cx<'_>, (id, epoch): (ProducerId, ProducerEpoch)) {
        let partitions = self.view.partitions(&self.topic);
        let Some(partition) = cx.random.pick(&partitions).copied() else { return };
        let queue = self.queues.entry(partition).or_default();
        if queue.batches.len() >= IN_FLIGHT {
            return;
        }
        let sequence = Sequence(queue.next);
        let mut builder =
            BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime)
                .producer(id, epoch, sequence);
        let mut values = Vec::new();
        let timestamp = cx.now.wall;
        for _ in 0..cx.random.between(1, 4) {
            let value = Value { client: self.number, number: self.sent };
            self.sent += 1;
            let bytes = value.to_bytes();
            builder.push(&NewRecord { timestamp, value: Some(&bytes), ..NewRecord::default() });
            cx.tell(Fact::Sent { partition, value });
            values.push(value);
        }
        queue.next += values.len() as i32;
        let (records, begun) = (builder.build(), cx.now.monotonic);
        queue.batches.push_back(Outgoing { records, values, timestamp, begun, asked: None });
    }

    /// Sends what is not under way, in order: nothing overtakes a batch that is sent again.
    fn send(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        for (partition, queue) in &mut self.queues {
            let Some((leader, _)) = self.view.leader(*partition) else { continue };
            let mut again = false;
            for batch in &mut queue.batches {
                if batch.asked.is_some_and(|(_, limit)| limit <= now) {
                    self.view.doubt();
                    batch.asked = None;
                }
                again |= batch.asked.is_none();
                if again {
                    let call = cx.call();
                    batch.asked = Some((call, now.after(ANSWER_LIMIT)));
                    let produce = Produce {
                        partition: *partition,
                        records: batch.records.clone(),
                        within: None,
                    };
                    cx.send(leader, Message::Produce(call, produce));
                }
            }
        }
    }

    /// After a delivery timeout, the sequence that the broker expects is unknown. So the producer
    /// abandons all batches in flight, and restarts in a higher epoch (KIP-360) or with another id.
    fn give_up(&mut self, cx: &mut Cx<'_>) {
        let limit = |batch: &Outgoing| batch.begun.after(DELIVERY_LIMIT) <= cx.now.monotonic;
        if !self.queues.values().filter_map(|queue| queue.batches.front()).any(limit) {
            return;
        }
        for (partition, queue) in std::mem::take(&mut self.queues) {
            for value in queue.batches.into_iter().flat_map(|batch| batch.values) {
                cx.tell(Fact::GivenUp { partition, value });
            }
        }
        self.id = self.id.filter(|_| cx.random.below(2) == 0);
        self.id = self.id.map(|(id, epoch)| (id, ProducerEpoch(epoch.0 + 1)));
    }

    fn produced(&mut self, cx: &mut Cx<'_>, call: Call, produced: Result<Produced, ErrorCode>) {
        for (partition, queue) in &mut self.queues {
            let is_its = |batch: &Outgoing| batch.asked.is_some_and(|(asked, _)| asked == call);
            let Some(at) = queue.batches.iter().position(is_its) else { continue };
            let Ok(produced) = produced else {
                queue.batches[at].asked = None;
                self.view.doubt();
                return;
            };
            let batch = queue.batches.remove(at).expect("it was just found");
            for (count, value) in (0..).zip(batch.values) {
                let (offset, timestamp) = (produced.first.plus(count), batch.timestamp);
                cx.tell(Fact::Acknowledged { partition: *partition, value, offset, timestamp });
            }
            return;
        }
    }
}

impl Client for Producer {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        self.give_up(cx);
        match self.id {
            None => self.ask_for_id(cx),
            Some(id) if !self.is_finishing => self.write(cx, id),
            Some(_) => {}
        }
        self.send(cx);
        pause(cx, 80);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::Produced(call, produced) => self.produced(cx, call, produced),
            Message::Response(call, reply) if self.id_asked.is_some_and(|(it, _)| it == call) => {
                self.id_asked = None;
                if let Reply::Decided(answer, _) = reply
                    && let Response::ProducerIds(block) = *answer
                {
                    cx.tell(Fact::Identified { client: self.number, id: block.first });
                    self.id = Some((block.first, ProducerEpoch(0)));
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        let waiting: usize = self.queues.values().map(|queue| queue.batches.len()).sum();
        (waiting > 0).then(|| format!("producer {} waits for {waiting} batches", self.number))
    }
}
