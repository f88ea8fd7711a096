//! Records the times of a completed request in the metrics, and offers the request to the trace.
//!
//! Called by the writer, and by the reader for requests without a response. Responses that are sent
//! together complete together, when the socket accepts the last byte or the connection closes.

use std::cell::Cell;

use gofka_core::time::MonotonicMs;
use gofka_core::trace::Stage;
use gofka_node::clock::Stopwatch;
use gofka_node::trace::CompletedRequest;
use gofka_requests::{ConnectionInfo, Reply};

use super::connection_context::ConnectionContext;
use super::queue::Ticket;

/// Responses, each with the time when it left the queue. The queue's capacity bounds their number.
type Taken = Vec<(Stopwatch, CompletedRequest)>;

thread_local! {
    /// The buffer of the last [`Sending`] on this thread, so that the next one allocates nothing.
    static SPARE: Cell<Taken> = const { Cell::new(Vec::new()) };
}

/// Counts a request of `connection` that is done `now`.
pub(crate) fn note(
    shared: &ConnectionContext,
    connection: &ConnectionInfo,
    now: MonotonicMs,
    done: &CompletedRequest,
) {
    shared.metrics.requests.spent(done.key, done.times.iter());
    shared.broker.trace.slowest.offer(now, done, connection.principal.get(), connection.peer);
}

/// Responses that are being written to the socket. They are counted when this is dropped.
pub(crate) struct Sending<'a> {
    shared: &'a ConnectionContext,
    connection: &'a ConnectionInfo,
    taken: Taken,
    /// When all were sent, if they were.
    end: Option<(Stopwatch, MonotonicMs)>,
}

impl<'a> Sending<'a> {
    pub(crate) fn new(shared: &'a ConnectionContext, connection: &'a ConnectionInfo) -> Self {
        Self { shared, connection, taken: Vec::new(), end: None }
    }

    /// Adds a response that has just left the queue, and records what is known about it so far.
    pub(crate) fn add(&mut self, ticket: &mut Ticket, reply: &Reply) {
        let requests = &self.shared.metrics.requests;
        let now = self.shared.clock.stopwatch();
        let took = now.since(ticket.arrived);
        requests.finished(ticket.key, took);
        for error in reply.errors() {
            requests.failed(ticket.key, *error);
        }
        if self.taken.is_empty() {
            self.taken = SPARE.take();
        }
        let done = CompletedRequest {
            key: ticket.key,
            version: ticket.version,
            client_id: ticket.client_id.take(),
            request_bytes: ticket.request_bytes,
            response_bytes: reply.len(),
            error: reply.errors().first().copied(),
            times: ticket.marks.answered(took, reply.waits()),
        };
        self.taken.push((now, done));
    }

    /// Records when the socket accepted the last byte. Both arguments are the same instant.
    pub(crate) fn sent(&mut self, moment: Stopwatch, now: MonotonicMs) {
        self.end = Some((moment, now));
    }

    fn count(&mut self) {
        let clock = self.shared.clock;
        let (end, now) = self.end.unwrap_or_else(|| (clock.stopwatch(), clock.monotonic()));
        for (taken, done) in &mut self.taken {
            done.times.spend(Stage::ResponseSend, end.since(*taken));
            note(self.shared, self.connection, now, done);
        }
        self.taken.clear();
        // An exiting thread does not need the buffer.
        let _ = SPARE.try_with(|spare| spare.set(std::mem::take(&mut self.taken)));
    }
}

impl Drop for Sending<'_> {
    #[inline]
    fn drop(&mut self) {
        if !self.taken.is_empty() {
            self.count();
        }
    }
}
