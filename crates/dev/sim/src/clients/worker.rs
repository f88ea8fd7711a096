//! A member of a share group: it acquires records of its assigned partitions, and accepts most of
//! them. It releases or rejects some, and occasionally forgets its acquired records.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::ids::{Offset, TopicName};
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_groups::group::{
    self, Generation, GroupId, MemberId, ShareCommand, ShareHeartbeat, ShareReply, TopicIdPartition,
};
use gofka_groups::share::{Acknowledgement, Verdict};

use super::{ANSWER_LIMIT, Client, View, cluster_view, pause};
use crate::messages::{Call, Delivery, Message, PartitionId};
use crate::node::{Cx, home};
use crate::plan::QUEUE;

const HEARTBEAT_EVERY: Duration = Duration::from_millis(300);

pub(crate) struct Worker {
    id: MemberId,
    topic: TopicName,
    view: View,
    epoch: Generation,
    /// The heartbeat that is on its way, and when the next one is due.
    heartbeat: (Option<Call>, MonotonicMs),
    partitions: BTreeMap<PartitionId, Work>,
    is_finishing: bool,
}

#[derive(Default)]
struct Work {
    asked: Option<(Call, MonotonicMs)>,
    /// The acknowledgements of its last records.
    verdicts: Vec<Acknowledgement>,
    is_at_end: bool,
}

impl Worker {
    pub(crate) fn new(number: u32, topic: &str, view: View) -> Self {
        Self {
            id: MemberId::new(&number.to_string()),
            topic: TopicName::new(topic),
            view,
            epoch: Generation::JOIN,
            heartbeat: Default::default(),
            partitions: BTreeMap::new(),
            is_finishing: false,
        }
    }

    fn report(&mut self, cx: &mut Cx<'_>) {
        if self.heartbeat.0.take().is_some() {
            // The response may have had its partitions.
            self.epoch = Generation::JOIN;
            self.view.doubt();
        }
        let home = home(self.view.image(), CONSUMER_OFFSETS, QUEUE);
        let Some((home, (leader, _))) = home.and_then(|it| Some((it, self.view.leader(it)?)))
        else {
            return self.view.doubt();
        };
        let heartbeat = ShareHeartbeat {
            member: self.id.clone(),
            epoch: self.epoch,
            rack: None,
            topics: Some([self.topic.clone()].into()),
            client_id: self.id.as_str().into(),
            client_host: "/".into(),
            cluster: cluster_view(self.view.image(), cx.plan),
        };
        let heartbeat = ShareCommand::Heartbeat(Box::new(heartbeat));
        let (command, call) = (group::Command::Share(GroupId::new(QUEUE), heartbeat), cx.call());
        self.heartbeat = (Some(call), cx.now.monotonic.after(ANSWER_LIMIT));
        cx.send(leader, Message::Group(call, home, Box::new(command)));
    }

    fn told(&mut self, cx: &Cx<'_>, reply: group::Reply) {
        self.heartbeat = (None, cx.now.monotonic.after(HEARTBEAT_EVERY));
        let group::Reply::Share(Ok(ShareReply::Heartbeat(told))) = reply else {
            self.epoch = Generation::JOIN;
            return self.view.doubt();
        };
        self.epoch = told.epoch;
        let Some(assignment) = told.assignment else { return };
        let mut before = std::mem::take(&mut self.partitions);
        for TopicIdPartition { topic, index } in assignment {
            let id = PartitionId { topic, index };
            self.partitions.insert(id, before.remove(&id).unwrap_or_default());
        }
    }

    /// Asks about each partition of which nothing is on its way.
    fn work(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        for (partition, work) in &mut self.partitions {
            if work.asked.is_some_and(|(_, limit)| now < limit) {
                continue;
            }
            if work.asked.take().is_some() {
                self.view.doubt();
            }
            let Some((leader, _)) = self.view.leader(*partition) else { continue };
            let (call, member) = (cx.call(), self.id.clone());
            work.asked = Some((call, now.after(ANSWER_LIMIT)));
            let message = match std::mem::take(&mut work.verdicts) {
                verdicts if verdicts.is_empty() => Message::Acquire(call, *partition, member),
                verdicts => Message::Acknowledge(call, *partition, member, verdicts),
            };
            cx.send(leader, message);
        }
    }

    /// The work that `call` was for.
    fn answered(&mut self, call: Call) -> Option<&mut Work> {
        let is_its = |work: &&mut Work| work.asked.is_some_and(|(asked, _)| asked == call);
        let work = self.partitions.values_mut().find(is_its)?;
        work.asked = None;
        Some(work)
    }

    fn take(&mut self, cx: &mut Cx<'_>, call: Call, Delivery { ranges, is_at_end }: Delivery) {
        let forgets = !self.is_finishing && cx.random.permille(50);
        let Some(work) = self.answered(call) else { return };
        work.is_at_end = is_at_end;
        let offsets = ranges.iter().flat_map(|it| it.offsets.start.0..it.offsets.end.0);
        for offset in offsets.filter(|_| !forgets).map(Offset) {
            let verdict = match cx.random.below(20) {
                0 => Verdict::Reject,
                1..3 => Verdict::Release,
                _ => Verdict::Accept,
            };
            work.verdicts.push(Acknowledgement { first: offset, last: offset, verdict });
        }
    }
}

impl Client for Worker {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        self.view.look(cx);
        if self.heartbeat.1 <= cx.now.monotonic {
            self.report(cx);
        }
        self.work(cx);
        pause(cx, 100);
    }

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message) {
        match message {
            Message::Metadata(image) => self.view.learn(image),
            Message::GroupReply(call, reply) if self.heartbeat.0 == Some(call) => {
                self.told(cx, reply);
            }
            Message::Acquired(call, Ok(delivery)) => self.take(cx, call, delivery),
            Message::Acknowledged(call, Ok(())) => _ = self.answered(call),
            Message::Acquired(call, Err(_)) | Message::Acknowledged(call, Err(_)) => {
                if let Some(work) = self.answered(call) {
                    work.is_at_end = false;
                }
                self.view.doubt();
            }
            _ => {}
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        let open = self.partitions.iter().find(|(_, work)| !work.is_at_end);
        match open {
            Some((partition, _)) => Some(format!("worker {} is behind in {partition}", self.id)),
            None => self.partitions.is_empty().then(|| format!("worker {} has nothing", self.id)),
        }
    }
}
