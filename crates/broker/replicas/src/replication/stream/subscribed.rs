//! The partitions of one replication stream at their leader: tracks which have something to send,
//! and applies the follower's messages to them.
//!
//! An idle partition costs nothing. It wakes the stream when it changes, and it is parked (ADR 18),
//! so that every message of the follower counts for it.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_core::replica::{Following, SessionTime, Subscription, Unsent};
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;

use super::messages::{FromFollower, Id};
use crate::partition::{DelayedGuard, Partition, PartitionMap, Partitions};
use crate::replication::session::Key;

/// While records flow, the partitions that are not parked are visited this often.
const VISIT_INTERVAL: Duration = Duration::from_millis(100);

/// The subscribed partitions of one stream.
pub(super) struct Subscribed {
    follower: (NodeId, BrokerEpoch),
    partitions: Partitions,
    all: HashMap<Id, Entry>,
    changed: Arc<ChangedPartitions>,
    /// When the follower's last message arrived, for the parked partitions.
    time: SessionTime,
    /// The partitions that are not known to be parked.
    active: Vec<Id>,
    visited_at: MonotonicMs,
    /// The partitions with [`Unsent::Log`], in the order in which they get their turn.
    pub(super) ready: VecDeque<Id>,
    /// Those with [`Unsent::HighWatermark`]. Some may have moved on to `ready`.
    pub(super) committed: Vec<Id>,
    /// The subscriptions whose end the follower has not been told.
    pub(super) ended: Vec<Id>,
}

/// One subscribed partition.
pub(super) struct Entry {
    pub(super) partition: Arc<Partition>,
    pub(super) subscription: Subscription,
    /// Which list it is in.
    pub(super) listed: Unsent,
    is_active: bool,
    waker: Waker,
    watch: Option<DelayedGuard>,
}

#[derive(Default)]
struct ChangedPartitions {
    ids: Mutex<Vec<Id>>,
    stream: AtomicWaker,
}

/// Reports a change of one partition.
struct PartitionWaker(Arc<ChangedPartitions>, Id);

impl Wake for PartitionWaker {
    fn wake(self: Arc<Self>) {
        self.0.ids.lock().push(self.1);
        self.0.stream.wake();
    }
}

impl Subscribed {
    pub(super) fn new(follower: (NodeId, BrokerEpoch), partitions: Partitions) -> Self {
        Self {
            follower,
            partitions,
            all: HashMap::new(),
            changed: Arc::default(),
            time: SessionTime::default(),
            active: Vec::new(),
            visited_at: MonotonicMs::default(),
            ready: VecDeque::new(),
            committed: Vec::new(),
            ended: Vec::new(),
        }
    }

    pub(super) fn get(&mut self, id: Id) -> Option<&mut Entry> {
        self.all.get_mut(&id)
    }

    /// Handles a message of the follower that has arrived `now`.
    pub(super) fn take(&mut self, now: MonotonicMs, message: FromFollower) {
        let FromFollower { unsubscribed, subscribed, acknowledged, .. } = message;
        for id in unsubscribed {
            self.remove(id);
        }
        self.time.fetched(now);
        if !subscribed.is_empty() {
            let map = self.partitions.snapshot();
            for (id, key, here) in subscribed {
                self.add(&map, id, key, &here);
            }
        }
        let is_heartbeat = acknowledged.is_empty();
        for (id, acknowledgement) in acknowledged {
            let Some(entry) = self.all.get_mut(&id) else { continue };
            if !(entry.subscription.acknowledge(acknowledgement) && entry.note(now, self.follower))
            {
                self.end(id);
            }
        }
        if is_heartbeat || now.since(self.visited_at) >= VISIT_INTERVAL {
            self.visit(now);
        }
    }

    fn add(&mut self, map: &PartitionMap, id: Id, (topic, index): Key, here: &Following) {
        let partition = map.topic_by_id(topic).and_then(|topic| topic.get(index)).ok();
        let Some(partition) = partition.filter(|it| it.continues_log(here.epoch, here.position))
        else {
            return self.ended.push(id);
        };
        let entry = Entry {
            partition: partition.clone(),
            subscription: Subscription::new(here),
            listed: Unsent::Nothing,
            is_active: false,
            waker: Waker::from(Arc::new(PartitionWaker(self.changed.clone(), id))),
            watch: None,
        };
        self.all.insert(id, entry);
        self.watch(id);
    }

    fn remove(&mut self, id: Id) {
        if let Some(entry) = self.all.remove(&id) {
            entry.partition.unpark(&self.time);
        }
    }

    /// Ends a subscription. The follower's next fetch finds out why.
    pub(super) fn end(&mut self, id: Id) {
        self.remove(id);
        self.ended.push(id);
    }

    /// Counts the follower's message for the partitions that it does not name, and parks them.
    fn visit(&mut self, now: MonotonicMs) {
        self.visited_at = now;
        for id in std::mem::take(&mut self.active) {
            let Some(entry) = self.all.get_mut(&id) else { continue };
            let Entry { partition, subscription, .. } = &*entry;
            if let Some(progress) = subscription.progress(self.follower)
                && subscription.is_settled()
            {
                // It may have been woken while it was parked. If noting the message ended that,
                // the partition would wake its streams again, at each heartbeat for ever.
                partition.unpark(&self.time);
                if !entry.note(now, self.follower) {
                    self.end(id);
                    continue;
                }
                entry.is_active = !partition.park(subscription.epoch, &progress, &self.time);
            }
            self.active.extend(entry.is_active.then_some(id));
        }
    }

    /// Looks at the partitions that have changed, and has the task woken at the next change.
    pub(super) fn handle_changes(&mut self, cx: &Context<'_>) {
        self.changed.stream.register(cx.waker());
        let changed = std::mem::take(&mut *self.changed.ids.lock());
        for id in changed {
            self.watch(id);
        }
    }

    fn watch(&mut self, id: Id) {
        let Some(entry) = self.all.get_mut(&id) else { return };
        entry.watch = Some(entry.partition.wake_at_change(entry.waker.clone()));
        if !std::mem::replace(&mut entry.is_active, true) {
            self.active.push(id);
        }
        self.list(id);
    }

    /// Ends the turn of a split batch. The partitions that were `waiting` for it go first.
    pub(super) fn resume(&mut self, split: Id, waiting: Vec<Id>) {
        for id in waiting.into_iter().rev() {
            self.ready.push_front(id);
        }

        if let Some(entry) = self.get(split) {
            entry.listed = Unsent::Nothing;
        }
        self.list(split);
    }

    /// Puts a partition into the list for what it has to send.
    pub(super) fn list(&mut self, id: Id) {
        let Some(Entry { partition, subscription, listed, .. }) = self.all.get_mut(&id) else {
            return;
        };
        if partition.check_leader(subscription.epoch).is_err() {
            return self.end(id);
        }
        let (start, end) = (partition.log().confirmed_start(), partition.log().log_end_offset());
        let unsent = subscription.unsent(start, partition.high_watermark(), end);
        match (*listed, unsent) {
            (Unsent::Nothing | Unsent::HighWatermark, Unsent::Log) => self.ready.push_back(id),
            (Unsent::Nothing, Unsent::HighWatermark) => self.committed.push(id),
            _ => return,
        }
        *listed = unsent;
    }
}

impl Entry {
    /// Reports the last acknowledgement to the partition. False if the partition refuses it.
    fn note(&self, now: MonotonicMs, follower: (NodeId, BrokerEpoch)) -> bool {
        let progress = self.subscription.progress(follower);
        progress.is_some_and(|it| self.partition.fetched(now, self.subscription.epoch, it).is_ok())
    }
}
