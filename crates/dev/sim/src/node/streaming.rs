//! Replication streams: an in-sync follower subscribes after a fetch, and its leader sends appends
//! without waiting for acknowledgements.
//!
//! The broker has one connection for all partitions. Here each message travels alone, so it may be
//! lost, doubled or overtaken. Each of these has to end the subscription at worst.

use std::time::Duration;

use bytes::Bytes;
use gofka_core::config::Durability;
use gofka_core::ids::{BrokerEpoch, NodeId, Offset};
use gofka_core::replica::{
    Acknowledgement, Append, FollowerAction, Following, Receiving, Subscription, Unsent, Window,
    compare_logs,
};
use gofka_core::time::MonotonicMs;
use gofka_storage::LogInDirs;

use super::cx::Cx;
use super::replica::{Owner, Replica};
use crate::Mutation;
use crate::fact::Fact;
use crate::messages::{Address, Call, Message, Streamed};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(250);
/// A follower that receives nothing for this long fetches again.
const SILENCE_MAX: Duration = Duration::from_millis(600);
/// Small, so that windows are often full.
const WINDOW_BYTES: u64 = 1_000;
const APPEND_BYTES: usize = 400;

/// A follower's subscription.
pub(super) struct Subscribed {
    call: Call,
    leader: NodeId,
    receiving: Receiving,
    /// A heartbeat has arrived, and the last acknowledgement is the response.
    repeats: bool,
    received_bytes: u64,
    heard_at: MonotonicMs,
}

/// The same at its leader.
pub(super) struct Subscriber {
    call: Call,
    broker_epoch: BrokerEpoch,
    subscription: Subscription,
    window: Window,
    heartbeat_at: MonotonicMs,
}

impl Replica {
    /// Handles a message of the subscription `call`, as its leader or as its follower.
    pub(crate) fn streamed(
        &mut self,
        cx: &mut Cx<'_>,
        from: NodeId,
        call: Call,
        message: Streamed,
    ) {
        match message {
            Streamed::Subscribe(broker_epoch, here) => {
                self.add_subscriber(cx, (from, broker_epoch), call, &here);
            }
            Streamed::Append(append, records) => self.take_append(cx, call, &append, records),
            Streamed::Acknowledge(acknowledgement, received_bytes) => {
                self.take_acknowledgement(cx, from, call, (acknowledgement, received_bytes));
            }
            Streamed::End => {
                self.subscribers.retain(|node, it| (*node, it.call) != (from, call));
                self.subscribed.take_if(|it| (it.leader, it.call) == (from, call));
                self.fetch(cx);
            }
        }
    }

    fn send_streamed(&self, cx: &mut Cx<'_>, to: NodeId, call: Call, message: Streamed) {
        cx.send(Address::Node(to), Message::Streamed(call, self.id, message));
    }

    /// Subscribes after a fetch without an error, if this replica is in sync.
    pub(super) fn subscribe(&mut self, cx: &mut Cx<'_>) {
        let may_stream = cx.plan.streams_appends() && self.image.isr.contains(&self.node);
        let here = self.runner.following(&*self.log).filter(|_| may_stream);
        let Some((here, broker_epoch)) = here.zip(cx.broker_epoch) else { return };
        let (call, leader, heard_at) = (cx.call(), here.leader, cx.now.monotonic);
        self.subscribed = Some(Subscribed {
            call,
            leader,
            receiving: Receiving::new(&here),
            repeats: false,
            received_bytes: 0,
            heard_at,
        });
        self.send_streamed(cx, leader, call, Streamed::Subscribe(broker_epoch, here));
    }

    fn unsubscribe(&mut self, cx: &mut Cx<'_>) {
        if let Some(Subscribed { call, leader, .. }) = self.subscribed.take() {
            self.send_streamed(cx, leader, call, Streamed::End);
        }
    }

    /// Acknowledges what is stored, if that has changed. False if the replica has to fetch.
    pub(super) fn continue_subscription(&mut self, cx: &mut Cx<'_>) -> bool {
        self.tell_shared_sync(cx);
        let Some(subscribed) = &mut self.subscribed else { return false };
        let (durability, synced) = (self.log.config().durability, self.log.synced_offset());
        let ignores_syncs =
            cx.has(Mutation::UnsyncedIsSafe) || cx.has(Mutation::StreamsAcknowledgeUnsynced);
        let applied = if ignores_syncs { Durability::PageCache } else { durability };
        let continues = self.image.isr.contains(&self.node)
            && cx.now.monotonic.since(subscribed.heard_at) < SILENCE_MAX;
        let here = self.runner.following(&*self.log).filter(|_| continues);
        let Some(receipt) =
            here.and_then(|it| subscribed.receiving.acknowledge(applied, synced, &it))
        else {
            self.unsubscribe(cx);
            return false;
        };
        if std::mem::take(&mut subscribed.repeats) || receipt.is_new {
            let Subscribed { call, leader, received_bytes, .. } = *subscribed;
            // That mutation is there to test the invariants about lost records.
            if durability == Durability::Fsync && !cx.has(Mutation::UnsyncedIsSafe) {
                let (node, partition, offset) =
                    (self.node, self.id, receipt.acknowledgement.offset);
                cx.tell(Fact::FollowerAcknowledges { node, partition, offset, synced });
            }
            let message = Streamed::Acknowledge(receipt.acknowledgement, received_bytes);
            self.send_streamed(cx, leader, call, message);
        }
        self.sync_soon(cx);
        true
    }

    fn take_append(&mut self, cx: &mut Cx<'_>, call: Call, append: &Append, records: Bytes) {
        let Some(subscribed) = self.subscribed.as_mut().filter(|it| it.call == call) else {
            return;
        };
        subscribed.heard_at = cx.now.monotonic;
        subscribed.received_bytes += records.len() as u64;
        // A heartbeat counts only for a partition that waits for no sync.
        subscribed.repeats = records.is_empty() && subscribed.receiving.is_settled();
        let ignores_gaps = cx.has(Mutation::GapsInStreamsAreIgnored);
        let here = self.runner.following(&*self.log).filter(|here| {
            subscribed.receiving.accepts(append, here)
                || (ignores_gaps && append.from > here.position.offset)
        });
        if let Some(here) = here {
            subscribed.receiving.appended(append);
            let log = LogInDirs { dirs: &self.dirs, log: &self.log, now: cx.now.wall };
            let mut owner = Owner { cx, replica: self };
            let followed = self.runner.follow(&mut owner, &log, &here, &append.answer(), records);
            assert!(
                matches!(followed, Ok(Some(FollowerAction::Append))),
                "an append continues the log: {followed:?}"
            );
            self.tell_if_trimmed(cx, here.log_start);
        } else {
            self.unsubscribe(cx);
        }
        self.fetch(cx);
    }

    fn add_subscriber(
        &mut self,
        cx: &mut Cx<'_>,
        (node, broker_epoch): (NodeId, BrokerEpoch),
        call: Call,
        here: &Following,
    ) {
        let own = self.log.log_start_offset()..=self.log.log_end_offset();
        let ends = self.end_offset_for_epoch(here.position.last_epoch);
        if self.check_epoch(here.epoch).is_err()
            || compare_logs(here.position, &own, ends) != Ok(None)
        {
            return self.send_streamed(cx, node, call, Streamed::End);
        }
        let (subscription, window) = (Subscription::new(here), Window::new(WINDOW_BYTES));
        let heartbeat_at = cx.now.monotonic;
        self.subscribers
            .insert(node, Subscriber { call, broker_epoch, subscription, window, heartbeat_at });
        self.release(cx);
    }

    fn take_acknowledgement(
        &mut self,
        cx: &mut Cx<'_>,
        from: NodeId,
        call: Call,
        (acknowledgement, received_bytes): (Acknowledgement, u64),
    ) {
        let Some(subscriber) = self.subscribers.get_mut(&from).filter(|it| it.call == call) else {
            return;
        };
        let Subscriber { subscription, window, broker_epoch, .. } = subscriber;
        window.received(received_bytes);
        let is_valid = subscription.acknowledge(acknowledgement);
        let progress = subscription.progress((from, *broker_epoch)).filter(|_| is_valid);
        let (now, epoch) = (cx.now.monotonic, subscription.epoch);
        let noted = progress
            .map(|it| self.runner.fetched(&mut Owner { cx, replica: self }, now, epoch, it));
        if noted != Some(Ok(())) {
            self.subscribers.remove(&from);
            self.send_streamed(cx, from, call, Streamed::End);
        }
        self.release(cx);
    }

    /// Sends each subscriber what it lacks, as far as its window allows.
    pub(super) fn send_appends(&mut self, cx: &mut Cx<'_>) {
        let mut subscribers = std::mem::take(&mut self.subscribers);
        subscribers.retain(|node, subscriber| {
            let goes_on = self.send_to(cx, *node, subscriber).is_some();
            if !goes_on {
                self.send_streamed(cx, *node, subscriber.call, Streamed::End);
            }
            goes_on
        });
        self.subscribers = subscribers;
    }

    /// `None` if the subscription has to end.
    fn send_to(&self, cx: &mut Cx<'_>, node: NodeId, subscriber: &mut Subscriber) -> Option<()> {
        let Subscriber { call, subscription, window, heartbeat_at, .. } = subscriber;
        self.check_epoch(subscription.epoch).ok()?;
        let (start, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        let (high_watermark, now) = (self.high_watermark(), cx.now.monotonic);
        loop {
            let (from, unsent) =
                (subscription.next_offset(), subscription.unsent(start, high_watermark, end));
            let (next, records): (Offset, _) = match unsent {
                Unsent::Log if from < end && window.room() > 0 => {
                    let read = self.log.read(from, APPEND_BYTES, end, true).ok()?;
                    let records = read.records.load().expect("a log can be read");
                    (read.next_offset, Some(records).filter(|it| !it.is_empty())?)
                }
                _ if now >= *heartbeat_at || (unsent != Unsent::Nothing && from == end) => {
                    (from, Bytes::new())
                }
                _ => return Some(()),
            };
            window.sent(records.len() as u64);
            *heartbeat_at = now.after(HEARTBEAT_INTERVAL);
            let append = subscription.send(start, high_watermark, next);
            self.send_streamed(cx, node, *call, Streamed::Append(append, records));
        }
    }
}
