//! A consumer without a group: it reads every partition of a topic from the beginning, and
//! occasionally lists the earliest offset, the latest one, or that of a timestamp.

use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;

use super::reading::Reading;
use super::{Client, View, pause};
use crate::fact::Fact;
use crate::messages::{Call, Find, Message, OffsetQuery, PartitionId};
use crate::node::Cx;

/// How far back it looks.
const PAST: Duration = Duration::from_secs(20);

pub(crate) struct Consumer {
    number: u32,
    topic: String,
    view: View,
    reading: Reading,
    /// It only lists offsets, as lag monitors do. Other readers' errors do not redirect it.
    only_looks: bool,
    looks_for: Option<(Call, PartitionId, OffsetQuery)>,
}

impl Consumer {
    pub(crate) fn new(number: u32, topic: &str, view: View) -> Self {
        let topic = topic.to_owned();
        let reading = Reading::default();
        Self { number, topic, view, reading, only_looks: false, looks_for: None }
    }

    pub(crate) fn that_only_looks(number: u32, topic: &str, view: View) -> Self {
        Self { only_looks: true, ..Self::new(number, topic, view) }
    }

    fn find(&mut self, cx: &mut Cx<'_>, partitions: &[PartitionId]) {
        let Some(partition) = cx.random.pick(partitions).copied() else { return };
        let Some((leader, leader_epoch)) = self.view.leader(partition) else { return };
        let past_ms = cx.random.below(PAST.as_millis() as u64) as i64;
        let sought = match cx.random.below(3) {
            0 => OffsetQuery::Earliest,
            1 => OffsetQuery::Latest,
            _ => OffsetQuery::Time(TimestampMs(cx.now.wall.0 - past_ms)),
        };
        let call = cx.call();
        self.looks_for = Some((call, partition, sought));
        cx.tell(Fact::Seeks { client: self.number, partition });
        cx.send(leader, Message::Find(call, Find { partition, sought, leader_epoch }));
    }
}

impl Client for Consumer {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        let wanted = self.view.partitions(&self.topic);
        // Those of a topic that was deleted are not read any more.
        self.reading.keep(&wanted);
        for partition in wanted.iter().filter(|_| !self.only_looks) {
            self.reading.begin(*partition, Offset::ZERO);
        }
        self.reading.read(cx, &mut self.view);
        if cx.random.permille(500) {
            self.find(cx, &wanted);
        }
        pause(cx, 200);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::Records(call, found) => {
                self.reading.records(cx, &mut self.view, self.number, call, found);
            }
            Message::Found(call, Ok(found)) => {
                let its = self.looks_for.take_if(|(asked, ..)| *asked == call);
                let Some((_, partition, sought)) = its else { return };
                let (client, offset, high_watermark) =
                    (self.number, found.offset, found.high_watermark);
                cx.tell(Fact::Found { client, partition, sought, offset, high_watermark });
            }
            Message::Found(_, Err(_)) => self.view.doubt(),
            _ => {}
        }
    }

    fn finish(&mut self) {}

    fn unfinished(&self) -> Option<String> {
        let behind = !self.reading.is_at_end();
        behind.then(|| format!("consumer {} is behind", self.number))
    }
}
