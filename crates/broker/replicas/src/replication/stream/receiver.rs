//! The follower's end of a replication stream: subscribes, appends what arrives, and acknowledges.
//!
//! One task for each fetcher. It has a connection only while it has partitions. Where records must
//! be synced, it continues to append during a sync, and acknowledges when the sync has ended.
//! `gofka_core::replica::Receiving` decides what is appended and acknowledged.

use std::collections::HashMap;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{AbortHandle, Abortable, BoxFuture, abortable};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use gofka_core::ids::NodeId;
use gofka_core::replica::Receiving;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_node::transport::Duplex;
use tokio::time::{Instant, sleep, timeout};

use super::handover::{Changes, Handover};
use super::messages::{self, FromFollower, FromLeader, Id, Opening};
use super::pieces::JoinedBatch;
use super::window_size::WINDOW_BYTES_MIN;
use crate::partition::Followed;
use crate::replication::apply::{Work, apply};
use crate::replication::assigned::Follower;
use crate::replication::options::{ANSWER_LIMIT, ReplicationOptions};

/// A stream whose heartbeat is this late is given up. By default that happens before the leader
/// removes the follower from the ISR, so the follower never subscribes again on a dead connection.
const HEARTBEAT_DELAY_MAX: Duration = Duration::from_secs(1);

/// This many received bytes are reported at once, so that a sync does not look like a full link.
const UNREPORTED_BYTES_MAX: u64 = WINDOW_BYTES_MIN / 2;

/// A frame that has been arriving for this long shows a slow link.
const SLOW_FRAME: Duration = Duration::from_millis(100);

/// How long a leader may send nothing, by `replica.fetch.wait.max.ms`.
pub(super) fn silence_max(wait_max: Duration) -> Duration {
    wait_max * 2 + HEARTBEAT_DELAY_MAX
}

/// Streams the partitions that `handover` offers, for ever.
pub(crate) async fn follow(
    options: Arc<ReplicationOptions>,
    leader: NodeId,
    handover: Arc<Handover>,
) {
    loop {
        while !handover.has_offers() {
            handover.changed().await;
        }
        if let Err(error) = Receiver::new(&options, &handover).run(leader).await {
            // The fetcher logs it if it cannot reach the leader either.
            log::debug!(%leader, %error, "the replication stream has failed; fetching instead");
            handover.give_back_all();
        }
    }
}

async fn open(options: &ReplicationOptions, leader: NodeId) -> io::Result<Duplex> {
    let ReplicationOptions { node, epoch, settings, links, .. } = options;
    let opening = Opening {
        replica: *node,
        broker_epoch: *epoch,
        wait_max: settings.wait_max,
        window_bytes: u64::try_from(settings.response_max_bytes).unwrap_or(0),
        partition_bytes: usize::try_from(settings.partition_max_bytes).unwrap_or(0),
    };
    let opened = timeout(ANSWER_LIMIT, links.open_stream(leader, messages::encode(&opening)));
    opened.await?.map_err(io::Error::other)
}

/// The state of one connection.
struct Receiver<'a> {
    options: &'a ReplicationOptions,
    handover: &'a Handover,
    subscriptions: HashMap<Id, Subscribed>,
    /// Each ends when a partition has synced the records that it had when the wait began.
    syncing: FuturesUnordered<Abortable<BoxFuture<'static, Id>>>,
    next: FromFollower,
    /// Whether `next` has to be sent.
    is_due: bool,
    reported_bytes: u64,
    joined: JoinedBatch,
}

struct Subscribed {
    follower: Follower,
    receiving: Receiving,
    sync: Option<AbortHandle>,
}

impl<'a> Receiver<'a> {
    fn new(options: &'a ReplicationOptions, handover: &'a Handover) -> Self {
        Self {
            options,
            handover,
            subscriptions: HashMap::new(),
            syncing: FuturesUnordered::new(),
            next: FromFollower::default(),
            is_due: false,
            reported_bytes: 0,
            joined: JoinedBatch::default(),
        }
    }

    /// Runs until no partition is left.
    async fn run(mut self, leader: NodeId) -> io::Result<()> {
        let mut connection = open(self.options, leader).await?;
        let silence_max = silence_max(self.options.settings.wait_max);
        let (mut heard_at, mut silence) = (timer_now(), pin!(sleep(silence_max)));
        let mut partial_bytes = 0;
        let mut arriving_since = None;
        self.take_changes();
        while !self.subscriptions.is_empty() {
            // Frames that have arrived together share one acknowledgement.
            if self.is_due && !connection.has_frame() {
                connection.push(&self.take_message(), Vec::new())?;
            }
            let receive = poll_fn(|cx| {
                let _ = connection.poll_flush(cx)?;
                match connection.poll_receive(cx) {
                    Poll::Pending if connection.received_bytes() > partial_bytes => {
                        Poll::Ready(Ok(None))
                    }
                    received => received.map_ok(Some),
                }
            });
            tokio::select! {
                biased;
                () = self.handover.changed() => self.take_changes(),
                Some(synced) = self.syncing.next() => {
                    if let Ok(id) = synced {
                        self.synced(id);
                    }
                }
                frame = receive => {
                    if let Some(frame) = frame? {
                        self.take_frame(&frame).await?;
                        arriving_since = None;
                        partial_bytes = 0;
                    } else {
                        let since = arriving_since.get_or_insert_with(timer_now);
                        self.note_partial_frame(leader, since);
                        partial_bytes = connection.received_bytes();
                    }
                    heard_at = timer_now();
                    tokio::task::consume_budget().await;
                }
                () = &mut silence => {
                    if timer_now() >= heard_at + silence_max {
                        return Err(ErrorKind::TimedOut.into());
                    }
                    silence.as_mut().reset(heard_at + silence_max);
                }
            }
        }
        Ok(())
    }

    /// Heartbeats wait behind a slow frame, so both nodes learn that it is still arriving.
    fn note_partial_frame(&mut self, leader: NodeId, noted_at: &mut Instant) {
        let now = timer_now();
        if now.duration_since(*noted_at) >= SLOW_FRAME {
            *noted_at = now;
            self.options.links.note_slow_transfer(leader);
            self.is_due = true;
        }
    }

    fn take_message(&mut self) -> Vec<u8> {
        let message = messages::encode(&self.next);
        let received_bytes = self.next.received_bytes;
        self.reported_bytes = received_bytes;
        (self.next, self.is_due) = (FromFollower { received_bytes, ..Default::default() }, false);
        message
    }

    fn take_changes(&mut self) {
        let Changes { started, stopped } = self.handover.take_changes();
        for id in stopped {
            self.unsubscribe(id);
        }
        for (id, follower) in started {
            let here = follower.partition.following().filter(|here| here.epoch == follower.epoch);
            let Some(here) = here else {
                self.handover.give_back(follower.key(), id);
                continue;
            };
            self.next.subscribed.push((id, follower.key(), here));
            let receiving = Receiving::new(&here);
            self.subscriptions.insert(id, Subscribed { follower, receiving, sync: None });
            self.acknowledge(id);
        }
    }

    /// Ends a subscription, and has the partition fetched if it is still assigned.
    fn unsubscribe(&mut self, id: Id) {
        let Some(ended) = self.subscriptions.remove(&id) else { return };
        ended.sync.inspect(AbortHandle::abort);

        // The last fetch of a copy can end after its partition has joined the ISR.
        let here = ended.follower.partition.following();
        if here.is_some_and(|here| ended.receiving.is_overtaken(&here)) {
            self.handover.give_back_for_one_fetch(ended.follower.key(), id);
        } else {
            self.handover.give_back(ended.follower.key(), id);
        }

        self.next.subscribed.retain(|(unsent, ..)| *unsent != id);
        self.next.unsubscribed.push(id);
        self.is_due = true;
    }

    async fn take_frame(&mut self, frame: &Bytes) -> io::Result<()> {
        let (message, piece, records) = messages::decode_from_leader(frame)?;
        self.is_due |= message.is_empty();
        self.count_received(&records);

        let Some(piece) = piece else { return self.take_appends(message, records).await };
        let Some(batch) = self.joined.add(&piece, &records)? else { return Ok(()) };

        let appends = vec![(piece.id, piece.append, batch.len())];
        self.take_appends(FromLeader { appends, ended: Vec::new() }, batch).await
    }

    fn count_received(&mut self, records: &Bytes) {
        self.next.received_bytes += records.len() as u64;
        self.options.streamed_bytes.inc_by(records.len() as u64);

        self.is_due |= self.next.received_bytes - self.reported_bytes >= UNREPORTED_BYTES_MAX;
    }

    async fn take_appends(&mut self, message: FromLeader, mut rest: Bytes) -> io::Result<()> {
        let (mut work, mut appends) = (Vec::new(), Vec::new());
        for (id, append, bytes) in message.appends {
            if bytes > rest.len() {
                return Err(messages::invalid());
            }
            let records = rest.split_to(bytes);
            let found = self.subscriptions.get(&id).and_then(|subscribed| {
                let partition = &subscribed.follower.partition;
                let here = partition.following()?;
                subscribed.receiving.accepts(&append, &here).then(|| (partition.clone(), here))
            });
            if let Some((partition, asked)) = found {
                let answer = append.answer();
                work.push(Work { partition, asked, answer, records, may_have_holes: false });
                appends.push((id, append));
            } else {
                // The leader's window has to open for these records too.
                self.is_due = true;
                self.unsubscribe(id);
            }
        }
        for ((id, append), followed) in appends.into_iter().zip(apply(self.options, work).await) {
            match self.subscriptions.get_mut(&id).filter(|_| followed == Followed::Onward) {
                Some(subscribed) => {
                    subscribed.receiving.appended(&append);
                    self.acknowledge(id);
                }
                None => self.unsubscribe(id),
            }
        }
        for id in message.ended {
            self.unsubscribe(id);
        }
        Ok(())
    }

    fn synced(&mut self, id: Id) {
        if let Some(subscribed) = self.subscriptions.get_mut(&id) {
            subscribed.sync = None;
            self.acknowledge(id);
        }
    }

    /// Reports what a partition has stored, if that has changed, and waits for the sync of the
    /// rest.
    fn acknowledge(&mut self, id: Id) {
        let Some(subscribed) = self.subscriptions.get_mut(&id) else { return };
        let Subscribed { follower: Follower { partition, .. }, receiving, sync } = subscribed;
        let (durability, synced) = (partition.config().durability, partition.log().synced_offset());
        let here = partition.following().filter(|_| !partition.is_suspended());
        let Some(receipt) = here.and_then(|here| receiving.acknowledge(durability, synced, &here))
        else {
            return self.unsubscribe(id);
        };
        if let Some(end) = receipt.awaits_sync.filter(|_| sync.is_none()) {
            let partition = partition.clone();
            // A partition whose sync fails is closed, and the next call finds that.
            let (wait, handle) =
                abortable(async move { partition.synced(end).map(|_| id).await }.boxed());
            self.syncing.push(wait);
            *sync = Some(handle);
        }
        if receipt.is_new {
            self.next.acknowledged.push((id, receipt.acknowledgement));
            self.is_due = true;
        }
    }
}
