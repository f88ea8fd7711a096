//! A connection's requests between their stage one and their response, in arrival order.
//!
//! Filled by the connection's reader, emptied by its writer; both run on one task, which polls
//! the reader first, so that no wake-up passes between them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll};

use gofka_node::clock::Stopwatch;
use gofka_node::trace::Marks;
use gofka_node::transport::{MemoryBudget, MemoryPermit};
use gofka_requests::{BoxFuture, Reply, States};
use parking_lot::Mutex;

/// The maximum number of in-flight requests per connection.
const REQUESTS_MAX: usize = 128;
/// Above this many bytes of in-flight requests, a connection reads no further request.
const REQUEST_BYTES_MAX: usize = 32 << 20;
/// Above this many bytes of completed responses, no further request is read and no pending response
/// is built. Bytes in files count too, because they keep the files open.
const READY_BYTES_MAX: usize = 1 << 20;
/// The total bytes of a connection's responses that need no reservation, and are sent even if the
/// budget is exhausted.
const SMALL_BYTES: usize = 128 << 10;

/// The details of a request that awaits its response.
#[derive(Debug)]
pub(crate) struct Ticket {
    pub(crate) key: i16,
    pub(crate) version: i16,
    pub(crate) client_id: Option<Arc<str>>,
    pub(crate) correlation_id: i32,
    pub(crate) header_version: i16,
    pub(crate) request_bytes: usize,
    /// The state that the request may change until it completes.
    pub(crate) changes: States,
    /// When its last byte was read.
    pub(crate) arrived: Stopwatch,
    pub(crate) marks: Marks,
    /// The request's memory: a future may still hold the frame.
    pub(crate) _permit: MemoryPermit,
}

/// A completed or pending response.
pub(crate) enum QueuedResponse {
    Ready(Reply),
    Waiting(BoxFuture<'static, Reply>),
    /// A response that exceeds the connection's free allowance and waits for memory.
    Unfunded(BoxFuture<'static, Reply>),
}

struct Inner {
    memory: MemoryBudget,
    slots: VecDeque<(Ticket, QueuedResponse)>,
    /// What requests have changed since the last time none was in flight.
    changed: States,
    request_bytes: usize,
    ready_bytes: usize,
    /// The part of those bytes that is in memory.
    ready_memory: usize,
    /// Bytes of unsent responses that no permit covers.
    free_bytes: usize,
    /// The part of those bytes that the writer has taken.
    taken_bytes: usize,
    /// The number of slots whose response waits for memory.
    unfunded: usize,
    ended: bool,
    reader_waits: Option<WaitsFor>,
}

/// What the reader is waiting for.
#[derive(Clone, Copy)]
enum WaitsFor {
    /// Free space for another request.
    Room,
    /// In-flight requests whose changes the next request must see.
    Changes(States),
}

/// The queue.
pub(crate) struct Queue(Mutex<Inner>);

impl Inner {
    /// Whether the wait for `what` is over.
    fn is_over(&self, what: WaitsFor) -> bool {
        match what {
            WaitsFor::Room => self.has_room(),
            WaitsFor::Changes(states) => !self.slots.iter().any(|(ticket, answer)| {
                ticket.changes.meets(states) && matches!(answer, QueuedResponse::Waiting(_))
            }),
        }
    }

    fn poll_over(&mut self, what: WaitsFor) -> Poll<()> {
        self.reader_waits = (!self.is_over(what)).then_some(what);
        if self.reader_waits.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }

    fn has_room(&self) -> bool {
        self.slots.len() < REQUESTS_MAX
            && self.request_bytes < REQUEST_BYTES_MAX
            && self.may_make_more()
    }

    /// Whether another response may be built before the writer takes the completed ones. If memory
    /// is low, a connection waits early instead of requesting memory that may not be available.
    fn may_make_more(&self) -> bool {
        self.unfunded == 0
            && self.ready_bytes < READY_BYTES_MAX
            && (self.ready_memory < SMALL_BYTES || !self.memory.is_short())
    }

    /// Reserves memory for `reply` until it is sent, if available. Only one or two responses of a
    /// connection wait for memory, so their size is bounded as well.
    fn admit(&mut self, reply: Reply) -> QueuedResponse {
        let bytes = reply.memory_bytes();
        if reply.has_permit() {
            return self.ready(reply);
        }
        if self.free_bytes + bytes <= SMALL_BYTES {
            self.free_bytes += bytes;
            return self.ready(reply);
        }
        let mut permit = self.memory.permit();
        if permit.try_hold(bytes) {
            return self.ready(reply.with_permit(permit));
        }
        self.unfunded += 1;
        QueuedResponse::Unfunded(Box::pin(async move {
            permit.hold(bytes).await;
            reply.with_permit(permit)
        }))
    }

    fn ready(&mut self, reply: Reply) -> QueuedResponse {
        self.ready_bytes += reply.len();
        self.ready_memory += reply.memory_bytes();
        QueuedResponse::Ready(reply)
    }

    /// Polls the pending responses: always the first, and the others only while few bytes are ready
    /// behind it, so that a client that does not read cannot pile up responses.
    fn poll_answers(&mut self, cx: &mut Context<'_>) {
        for index in 0..self.slots.len() {
            if index > 0 && !self.may_make_more() {
                return;
            }
            self.poll_answer(index, cx);
        }
    }

    /// Only the first response waits for memory: a later one could not release its memory before
    /// the first is sent, and the first may need that memory.
    fn poll_answer(&mut self, index: usize, cx: &mut Context<'_>) {
        if let QueuedResponse::Waiting(future) = &mut self.slots[index].1
            && let Poll::Ready(reply) = future.as_mut().poll(cx)
        {
            let long_poll = reply.waits().intended();
            self.slots[index].1 = self.admit(reply);
            // Else it is taken at once, and the writer reads the clock.
            if index > 0 || self.unfunded > 0 {
                let ticket = &mut self.slots[index].0;
                ticket.marks.ready(ticket.arrived.elapsed());
            }
            if !long_poll.is_zero() {
                for (behind, _) in self.slots.range_mut(index + 1..) {
                    behind.marks.behind_long_poll(behind.arrived.elapsed(), long_poll);
                }
            }
        }
        if index == 0
            && let QueuedResponse::Unfunded(future) = &mut self.slots[index].1
            && let Poll::Ready(reply) = future.as_mut().poll(cx)
        {
            self.unfunded -= 1;
            self.slots[index].1 = self.ready(reply);
        }
    }
}

impl Queue {
    /// An empty queue whose responses, except for a few small ones, share `memory` with other
    /// connections.
    pub(crate) fn new(memory: MemoryBudget) -> Self {
        Self(Mutex::new(Inner {
            memory,
            slots: VecDeque::new(),
            changed: States::NONE,
            request_bytes: 0,
            ready_bytes: 0,
            ready_memory: 0,
            free_bytes: 0,
            taken_bytes: 0,
            unfunded: 0,
            ended: false,
            reader_waits: None,
        }))
    }

    /// Waits until another request may be read. Returns what the in-flight requests may change.
    pub(crate) fn poll_room(&self) -> Poll<States> {
        let mut inner = self.0.lock();
        inner.poll_over(WaitsFor::Room).map(|()| inner.changed)
    }

    /// Waits until no in-flight request changes any of `states`.
    pub(crate) fn poll_settled(&self, states: States) -> Poll<()> {
        self.0.lock().poll_over(WaitsFor::Changes(states))
    }

    /// Whether the reader's wait is over.
    pub(crate) fn reader_can_go_on(&self) -> bool {
        let mut inner = self.0.lock();
        let can = inner.reader_waits.is_some_and(|what| inner.is_over(what));
        if can {
            inner.reader_waits = None;
        }
        can
    }

    /// Adds a request. The next [`Queue::poll_next`] sees it.
    pub(crate) fn push(&self, mut ticket: Ticket, answer: QueuedResponse) {
        let mut inner = self.0.lock();
        let inner = &mut *inner;
        inner.request_bytes += ticket.request_bytes;
        inner.changed = inner.changed.and(ticket.changes);
        let answer = match answer {
            QueuedResponse::Ready(reply) => {
                ticket.marks.ready_at_once();
                inner.admit(reply)
            }
            waiting => waiting,
        };
        if inner.slots.capacity() == 0 {
            // Most connections have one request at a time, which may wait for a long time.
            inner.slots = VecDeque::with_capacity(1);
        }
        inner.slots.push_back((ticket, answer));
    }

    /// No request follows.
    pub(crate) fn end(&self) {
        self.0.lock().ended = true;
    }

    /// Drops the first incomplete response and all later ones. For a queue that has ended.
    pub(crate) fn abandon_waiting(&self) {
        let mut inner = self.0.lock();
        let is_made =
            |(_, answer): &&(Ticket, QueuedResponse)| !matches!(answer, QueuedResponse::Waiting(_));
        let made = inner.slots.iter().take_while(is_made).count();
        inner.slots.truncate(made);
    }

    /// Records that the responses that the writer took have been sent.
    pub(crate) fn sent(&self) {
        let mut inner = self.0.lock();
        inner.free_bytes -= inner.taken_bytes;
        inner.taken_bytes = 0;
    }

    /// Whether completed responses use memory behind an incomplete one.
    pub(crate) fn parks_memory(&self) -> bool {
        let inner = self.0.lock();
        let head_waits = inner.slots.front().is_some_and(|(_, answer)| {
            matches!(answer, QueuedResponse::Waiting(_) | QueuedResponse::Unfunded(_))
        });
        head_waits && inner.ready_memory > SMALL_BYTES
    }

    /// Whether no request is in flight.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().slots.is_empty()
    }

    /// The next response in order; `None` once the queue has ended and is empty.
    pub(crate) fn poll_next(&self, cx: &mut Context<'_>) -> Poll<Option<(Ticket, Reply)>> {
        let mut inner = self.0.lock();
        inner.poll_answers(cx);
        match inner.slots.pop_front() {
            None if inner.ended => Poll::Ready(None),
            None => Poll::Pending,
            Some((ticket, QueuedResponse::Ready(reply))) => {
                inner.request_bytes -= ticket.request_bytes;
                inner.ready_bytes -= reply.len();
                inner.ready_memory -= reply.memory_bytes();
                if !reply.has_permit() {
                    inner.taken_bytes += reply.memory_bytes();
                }
                if inner.slots.is_empty() {
                    inner.changed = States::NONE;
                    inner.slots = VecDeque::new();
                }
                Poll::Ready(Some((ticket, reply)))
            }
            Some(waiting) => {
                inner.slots.push_front(waiting);
                Poll::Pending
            }
        }
    }
}

#[cfg(test)]
mod tests;
