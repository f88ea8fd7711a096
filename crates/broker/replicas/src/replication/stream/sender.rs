//! The leader's end of a replication stream: reads what was appended and sends it, while it takes
//! in the follower's acknowledgements.
//!
//! Started by the internal listener. The next frame is read only when the socket has taken the last
//! one and the window has room, so a slow follower costs at most one frame of memory, and
//! one batch that is sent in pieces.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::replica::{Append, Unsent, Window};
use gofka_node::clock::{Clock, timer_now};
use gofka_node::tasks::blocking;
use gofka_node::transport::Duplex;
use gofka_wire::Part;
use tokio::time::Instant;

use super::messages::{self, FromFollower, FromLeader, Id, Opening};
use super::pieces::SplitBatch;
use super::subscribed::{Entry, Subscribed};
use super::window_size::{WINDOW_BYTES_MIN, WindowSize};
use crate::partition::{
    Isolation, KeptTimer, Partition, PartitionRead, Partitions, ReadRequest, part_of,
};
use crate::replication::apply::INLINE_BYTES_MAX;
use crate::replication::options::COMMIT_NEWS_WAIT;

/// A follower that says nothing for this long, beyond the time between heartbeats, is gone.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Heartbeats are at least this far apart, whatever `replica.fetch.wait.max.ms` is.
const HEARTBEAT_INTERVAL_MIN: Duration = Duration::from_millis(10);

/// Serves a follower until the connection ends. Calls `note_slow_transfer` at each message that
/// arrives while records are late.
pub async fn lead(
    connection: Duplex,
    opening: Opening,
    partitions: Partitions,
    clock: Clock,
    note_slow_transfer: Box<dyn Fn() + Send + Sync>,
) -> io::Result<()> {
    let now = timer_now();
    let wait_max = opening.wait_max.max(HEARTBEAT_INTERVAL_MIN);
    let size = window_size(&opening, &partitions);
    let mut sender = Sender {
        connection,
        opening: Opening { wait_max, ..opening },
        subscribed: Subscribed::new((opening.replica, opening.broker_epoch), partitions),
        window: Window::new(size.as_ref().map_or(opening.window_bytes, WindowSize::bytes)),
        size,
        split: None,
        records_sent_at: now,
        heartbeat_at: now + wait_max,
        heard_at: now,
        heartbeat_timer: KeptTimer::default(),
        commit_timer: KeptTimer::default(),
    };
    let mut has_yielded = false;

    loop {
        match poll_fn(|cx| sender.poll_next(cx)).await? {
            Next::Take(frame) => {
                let (message, _): (FromFollower, _) = messages::decode(&frame)?;
                let now = clock.stopwatch();
                sender.heard_at = now.on_timer();
                if sender.size.as_ref().is_some_and(|size| size.is_late(sender.heard_at)) {
                    note_slow_transfer();
                }
                sender.note_received(message.received_bytes);
                sender.subscribed.take(clock.monotonic_at(now), message);
            }
            // A busy thread first appends the requests that are ready, and they share the frame.
            Next::Send if !has_yielded => {
                tokio::task::yield_now().await;
                has_yielded = true;
            }
            Next::Send => {
                sender.send().await?;
                has_yielded = false;
            }
            Next::Heartbeat => sender.send_heartbeat()?,
        }
        tokio::task::consume_budget().await;
    }
}

/// `None` if the window is fixed, and batches are sent whole.
fn window_size(opening: &Opening, partitions: &Partitions) -> Option<WindowSize> {
    // Heartbeats meet a queue in each direction.
    let period = partitions.backlog_period() / 2;
    let image = partitions.applied().borrow().clone();
    let follower = image.brokers.get(&opening.replica)?;

    let accepts_pieces = follower.epoch == opening.broker_epoch.0 && follower.accepts_pieces();
    (accepts_pieces && !period.is_zero())
        .then(|| WindowSize::new(period, WINDOW_BYTES_MIN..=opening.window_bytes.max(1)))
}

struct Sender {
    connection: Duplex,
    opening: Opening,
    subscribed: Subscribed,
    window: Window,
    size: Option<WindowSize>,
    split: Option<SplitBatch>,
    records_sent_at: Instant,
    heartbeat_at: Instant,
    heard_at: Instant,
    heartbeat_timer: KeptTimer,
    commit_timer: KeptTimer,
}

enum Next {
    Take(Bytes),
    Send,
    Heartbeat,
}

/// What has become of the next records of a partition.
enum Added {
    /// They are in the frame, or there are none.
    Whole,
    /// They are sent in pieces.
    Split,
    NoRoom,
}

/// A message that is being put together.
#[derive(Default)]
struct Frame {
    message: FromLeader,
    records: Vec<Part>,
    bytes: usize,
}

impl Sender {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Next>> {
        let is_flushed = self.connection.poll_flush(cx)?.is_ready();
        if let Poll::Ready(frame) = self.connection.poll_receive(cx) {
            return Poll::Ready(frame.map(Next::Take));
        }
        let given_up_at = self.heard_at + self.opening.wait_max * 2 + SILENCE_MAX;
        if is_flushed {
            self.subscribed.handle_changes(cx);
            let Subscribed { ready, committed, ended, .. } = &self.subscribed;
            let has_records = !ready.is_empty() || self.split.is_some();
            let is_urgent = !ended.is_empty() || (has_records && self.window.room() > 0);
            // Under steady traffic, the next records take the high watermark along.
            let commits_due_at = self.records_sent_at + COMMIT_NEWS_WAIT;
            if is_urgent
                || (!committed.is_empty()
                    && self.commit_timer.poll_until(cx, commits_due_at).is_ready())
            {
                return Poll::Ready(Ok(Next::Send));
            }
        }
        let due_at = if is_flushed { self.heartbeat_at.min(given_up_at) } else { given_up_at };
        ready!(self.heartbeat_timer.poll_until(cx, due_at));
        Poll::Ready(if due_at < given_up_at {
            Ok(Next::Heartbeat)
        } else {
            Err(ErrorKind::TimedOut.into())
        })
    }

    fn send_heartbeat(&mut self) -> io::Result<()> {
        // An idle cluster may sleep longer, as it does between fetches.
        self.heartbeat_at = timer_now() + self.opening.wait_max * 2;
        self.connection.push(&messages::encode(&FromLeader::default()), Vec::new())
    }

    fn note_sent(&mut self, bytes: usize) {
        self.window.sent(bytes as u64);
        self.records_sent_at = timer_now();
        self.heartbeat_at = self.records_sent_at + self.opening.wait_max;

        if let Some(size) = &mut self.size {
            size.sent(self.records_sent_at, self.window.sent_bytes(), self.window.in_flight());
        }
    }

    fn note_received(&mut self, total: u64) {
        self.window.received(total);

        if let Some(size) = &mut self.size {
            size.received(self.heard_at, total);
            self.window.set_limit(size.bytes());
        }
    }

    fn piece_bytes(&self) -> usize {
        let bytes = self.size.as_ref().map_or(u64::MAX, WindowSize::piece_bytes);
        usize::try_from(bytes).unwrap_or(usize::MAX).min(INLINE_BYTES_MAX)
    }

    /// Beside a split batch, the other partitions get as much as one of its pieces.
    fn frame_bytes_max(&self) -> usize {
        match usize::try_from(self.window.room()).unwrap_or(usize::MAX) {
            1.. if self.split.is_some() => self.piece_bytes(),
            room => room.min(INLINE_BYTES_MAX),
        }
    }

    async fn send(&mut self) -> io::Result<()> {
        let has_room = self.window.room() > 0;
        self.send_frame().await?;

        if has_room { self.send_piece() } else { Ok(()) }
    }

    /// Queues one frame, in which the partitions take turns.
    async fn send_frame(&mut self) -> io::Result<()> {
        let mut frame = Frame::default();
        let mut served = Vec::new();
        while frame.bytes < self.frame_bytes_max()
            && let Some(&id) = self.subscribed.ready.front()
        {
            match (self.add_records(&mut frame, id).await, &mut self.split) {
                (Added::Whole, _) => served.push(id),
                (Added::Split, _) => {}
                (Added::NoRoom, Some(split)) if frame.bytes == 0 => split.waiting.push(id),
                (Added::NoRoom, _) => break,
            }
            self.subscribed.ready.pop_front();
        }

        for id in std::mem::take(&mut self.subscribed.committed) {
            self.add_high_watermark(&mut frame, id);
        }
        for id in served {
            self.subscribed.list(id);
        }
        frame.message.ended = std::mem::take(&mut self.subscribed.ended);

        if frame.bytes > 0 {
            self.note_sent(frame.bytes);
        }
        if frame.message.is_empty() {
            return Ok(());
        }
        self.connection.push(&messages::encode(&frame.message), frame.records)
    }

    /// Queues the next piece of the split batch, unless its subscription has ended.
    fn send_piece(&mut self) -> io::Result<()> {
        let Some(mut split) = self.split.take() else { return Ok(()) };
        let id = split.id();

        // A broker that has lost the leadership may have truncated the file.
        let piece_bytes = self.piece_bytes();
        let leads =
            |entry: &&mut Entry| entry.partition.check_leader(entry.subscription.epoch).is_ok();
        if let Some(entry) = self.subscribed.get(id).filter(leads) {
            let (piece, bytes) = split.next_piece(piece_bytes);
            // Before the last piece, each message shows that the follower follows the partition.
            if split.is_sent() {
                let Append { log_start, high_watermark, next, .. } = piece.append;
                entry.subscription.send(log_start, high_watermark, next);
            }
            entry.partition.note_piece(bytes.len());
            self.note_sent(bytes.len());

            let head = messages::encode(&(FromLeader::default(), piece));
            self.connection.push(&head, vec![bytes])?;
            if !split.is_sent() {
                self.split = Some(split);
                return Ok(());
            }
        }

        self.subscribed.resume(id, split.waiting);
        Ok(())
    }

    /// Adds the next records of a partition.
    async fn add_records(&mut self, frame: &mut Frame, id: Id) -> Added {
        let room = self.frame_bytes_max() - frame.bytes;
        let Some(entry) = self.subscribed.get(id) else { return Added::Whole };
        let (partition, from) = (&entry.partition, entry.subscription.next_offset());
        let request = ReadRequest {
            from,
            max_bytes: room.min(self.opening.partition_bytes),
            isolation: Isolation::Everything,
            at_least_one_batch: frame.bytes == 0 && self.split.is_none(),
        };

        // A broker that has lost the leadership meanwhile may have read another leader's records.
        let may_send = |_: &PartitionRead| {
            partition.check_leader(entry.subscription.epoch).is_ok()
                && !partition.is_throttled_for(self.opening.replica)
        };
        let read = match read(partition, request).await.filter(may_send) {
            Some(read) if !read.records.is_empty() || from >= read.log_end_offset => read,
            Some(_) if !request.at_least_one_batch => return Added::NoRoom,
            _ => {
                self.subscribed.end(id);
                return Added::Whole;
            }
        };

        let next = read.next_offset.max(from);
        let bytes = read.records.len();
        let is_large = |size: &WindowSize| bytes as u64 > 2 * size.piece_bytes();
        if bytes > request.max_bytes && self.size.as_ref().is_some_and(is_large) {
            // The partition stays listed, so that nothing else is sent for it meanwhile.
            let append =
                entry.subscription.append(read.log_start_offset, read.high_watermark, next);
            self.split = Some(SplitBatch::new(id, append, part_of(&read.records)));
            return Added::Split;
        }

        let append = entry.subscription.send(read.log_start_offset, read.high_watermark, next);
        entry.listed = Unsent::Nothing;
        frame.message.appends.push((id, append, bytes));
        frame.records.push(part_of(&read.records));
        frame.bytes += bytes;
        Added::Whole
    }

    fn add_high_watermark(&mut self, frame: &mut Frame, id: Id) {
        let entry = self.subscribed.get(id).filter(|entry| entry.listed == Unsent::HighWatermark);
        let Some(entry) = entry else { return };
        let (partition, subscription) = (&entry.partition, &mut entry.subscription);
        let (start, high_watermark) =
            (partition.log().confirmed_start(), partition.high_watermark());
        // In this order: the high watermark of a later epoch is for other records.
        if partition.check_leader(subscription.epoch).is_err() {
            return self.subscribed.end(id);
        }
        let append = subscription.send(start, high_watermark, subscription.next_offset());
        entry.listed = Unsent::Nothing;
        frame.message.appends.push((id, append, 0));
    }
}

/// Reads records that can be sent without waiting for the disk. `None` after any error.
async fn read(partition: &Arc<Partition>, request: ReadRequest) -> Option<PartitionRead> {
    if partition.is_hot(request.from, request.isolation) {
        let read = partition.read(&request).ok()?;
        if read.records.is_warm() {
            return Some(read);
        }
    }
    let partition = partition.clone();
    let load = move || {
        let mut read = partition.read(&request).ok()?;
        let expected = read.records.len();
        if !read.records.is_warm() {
            read.records = partition.load_for_sending(read.records, request.from).ok()?;
        }
        (read.records.len() == expected).then_some(read)
    };
    blocking(load).await
}
