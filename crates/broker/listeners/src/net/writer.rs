//! Writes responses to a client in batches, copying only small ones.
//!
//! One per connection, on the connection's task. `transport/socket.rs` sends them.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use gofka_node::transport::socket::advance;
use gofka_node::transport::{MemoryPermit, Transport};
use gofka_requests::{ConnectionInfo, Reply};
use gofka_wire::Part;

use super::activity::Activity;
use super::connection_context::ConnectionContext;
use super::header;
use super::queue::{Queue, Ticket};
use super::timing::Sending;

/// Completed responses are batched up to this size before they are written.
const GATHER_BYTES: usize = 256 << 10;
/// Parts up to this size are copied together; a part of its own costs more than the copy.
const COPY_BYTES: usize = 2 << 10;

/// What is to be written, in order.
#[derive(Default)]
struct Output {
    parts: VecDeque<Part>,
    /// The end of the output, while it is small parts copied together.
    tail: BytesMut,
    bytes: usize,
    permits: Vec<MemoryPermit>,
}

impl Output {
    fn push(&mut self, ticket: &Ticket, reply: Reply) {
        let body_bytes = reply.len();
        let before = self.tail.len();
        self.tail.reserve(header::REPLY_BYTES_MAX + body_bytes.min(COPY_BYTES));
        header::write_reply(
            &mut self.tail,
            ticket.correlation_id,
            ticket.header_version,
            body_bytes,
        );
        self.bytes += self.tail.len() - before + body_bytes;
        let (parts, permit) = reply.into_parts();
        for part in parts {
            match part {
                Part::Bytes(bytes) if bytes.len() <= COPY_BYTES => {
                    self.tail.extend_from_slice(&bytes);
                }
                other => {
                    self.seal_tail();
                    self.parts.push_back(other);
                }
            }
        }
        self.permits.extend(permit);
    }

    fn seal_tail(&mut self) {
        if !self.tail.is_empty() {
            self.parts.push_back(self.tail.split().freeze().into());
        }
    }

    fn advance(&mut self, count: usize) {
        self.bytes -= count;
        advance(&mut self.parts, count);
    }
}

/// Writes responses until the queue has ended, or one of them closes the connection.
pub(crate) async fn run(
    stream: &impl Transport,
    queue: &Queue,
    shared: &ConnectionContext,
    info: &ConnectionInfo,
    activity: &Activity,
) -> io::Result<()> {
    loop {
        let (unsent, ended) = {
            let (mut batch, ended) = poll_fn(|cx| gather(cx, queue, shared, info)).await;
            // An idle connection uses no memory for responses that wait for the client.
            (
                if batch.send(stream, shared, activity)? { None } else { Some(Box::new(batch)) },
                ended,
            )
        };
        if let Some(mut batch) = unsent {
            poll_fn(|cx| stream.socket().poll_write_ready(cx)).await?;
            while !batch.send(stream, shared, activity)? {
                poll_fn(|cx| stream.socket().poll_write_ready(cx)).await?;
            }
        }
        queue.sent();
        if ended {
            return Ok(());
        }
    }
}

/// Responses that are sent together.
struct Batch<'a> {
    output: Output,
    sending: Sending<'a>,
}

/// The completed responses, and whether they are the last ones.
fn gather<'a>(
    cx: &mut Context<'_>,
    queue: &Queue,
    shared: &'a ConnectionContext,
    info: &'a ConnectionInfo,
) -> Poll<(Batch<'a>, bool)> {
    let mut next = ready!(queue.poll_next(cx));
    let (mut output, mut sending) = (Output::default(), Sending::new(shared, info));
    let ended = loop {
        let Some((mut ticket, reply)) = next else { break true };
        sending.add(&mut ticket, &reply);
        if reply.closes() {
            break true;
        }
        output.push(&ticket, reply);
        drop(ticket);
        if output.bytes >= GATHER_BYTES {
            break false;
        }
        let Poll::Ready(more) = queue.poll_next(cx) else { break false };
        next = more;
    };
    output.seal_tail();
    Poll::Ready((Batch { output, sending }, ended))
}

impl Batch<'_> {
    /// Sends what the socket accepts, and returns true if that was everything. Updates the metrics
    /// and the activity that the watchdog reads.
    fn send(
        &mut self,
        stream: &impl Transport,
        shared: &ConnectionContext,
        activity: &Activity,
    ) -> io::Result<bool> {
        let mut end = None;
        while self.output.bytes > 0 || stream.holds_unsent() {
            match stream.try_send(&self.output.parts) {
                Ok(count) => {
                    self.output.advance(count);
                    shared.metrics.bytes_sent.inc_by(count as u64);
                    let moment = shared.clock.stopwatch();
                    let now = shared.clock.monotonic_at(moment);
                    end = Some((moment, now));
                    activity.touch(now);
                    activity.all_read();
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    activity.unread(shared.clock.monotonic());
                    return Ok(false);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        if let Some((moment, now)) = end {
            self.sending.sent(moment, now);
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::Bytes;
    use gofka_node::clock::Clock;
    use gofka_node::trace::Marks;
    use gofka_node::transport::MemoryBudget;
    use gofka_requests::States;
    use gofka_wire::FileRange;
    use tokio::io::AsyncReadExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    fn ticket() -> Ticket {
        Ticket {
            key: 0,
            correlation_id: 9,
            header_version: 0,
            request_bytes: 0,
            changes: States::NONE,
            version: 0,
            client_id: None,
            arrived: Clock::start().stopwatch(),
            marks: Marks::new(Duration::ZERO, Duration::ZERO),
            _permit: MemoryBudget::new(1).permit(),
        }
    }

    fn flat(output: &Output) -> Vec<u8> {
        output.parts.iter().flat_map(|part| part.in_memory().iter().copied()).collect()
    }

    #[test]
    fn small_parts_are_joined_and_large_ones_are_not_copied() {
        let large = Bytes::from(vec![7; COPY_BYTES + 1]);
        let mut output = Output::default();
        output.push(&ticket(), Reply::parts(vec![Bytes::from_static(b"ab")]));
        output.push(&ticket(), Reply::parts(vec![Bytes::from_static(b"c"), large.clone()]));
        output.push(&ticket(), Reply::parts(vec![Bytes::from_static(b"d")]));
        output.seal_tail();
        assert_eq!(output.parts.len(), 3);
        assert_eq!(output.parts[1].in_memory().as_ptr(), large.as_ptr());
        assert_eq!(flat(&output).len(), output.bytes);
        assert_eq!(&flat(&output)[..10], [0, 0, 0, 6, 0, 0, 0, 9, b'a', b'b']);
    }

    #[test]
    fn advancing_stops_within_parts() {
        let mut output = Output::default();
        let parts = vec![Bytes::from(vec![1; 5000]), Bytes::from(vec![2; 5000])];
        output.push(&ticket(), Reply::parts(parts));
        output.seal_tail();
        output.advance(8 + 5000 + 10);
        assert_eq!(output.bytes, 4990);
        assert_eq!(flat(&output), vec![2; 4990]);
        output.advance(4990);
        assert!(output.parts.is_empty());
    }

    #[tokio::test]
    async fn a_range_of_a_file_stands_between_the_parts_around_it() {
        let mut file = tempfile::tempfile().expect("a file");
        let content: Vec<u8> = (0..3_000_000u32).map(|at| (at / 7) as u8).collect();
        io::Write::write_all(&mut file, &content).expect("it is written");
        let range = FileRange { file: Arc::new(file), position: 5, len: 2_999_990 };
        let large = Bytes::from(vec![7; COPY_BYTES + 1]);
        let parts = [large.clone().into(), Part::File(range), Bytes::from_static(b"end").into()];
        let mut output = Output::default();
        output.push(&ticket(), Reply::parts(parts));
        output.seal_tail();
        let expected = [&large[..], &content[5..2_999_995], b"end"].concat();
        let all = output.bytes;

        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let mut client = TcpStream::connect(address).await.expect("a connection");
        let (stream, _) = listener.accept().await.expect("a connection");
        let sending = async {
            while output.bytes > 0 {
                match stream.try_send(&output.parts) {
                    Ok(count) => output.advance(count),
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                        stream.writable().await.expect("the client reads");
                    }
                    Err(error) => panic!("{error}"),
                }
            }
            drop(stream);
        };
        let mut received = Vec::new();
        let ((), read) = tokio::join!(sending, client.read_to_end(&mut received));
        assert_eq!(read.expect("all of it"), all);
        assert!(received.ends_with(&expected), "after size and header");
    }

    #[tokio::test]
    async fn a_file_that_is_shorter_than_it_was_ends_the_connection() {
        let file = Arc::new(tempfile::tempfile().expect("a file"));
        let mut output = Output::default();
        output.parts.push_back(Part::File(FileRange { file, position: 0, len: 10 }));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let stream = TcpStream::connect(address).await.expect("a connection");
        let error = stream.try_send(&output.parts).expect_err("nothing is there");
        assert_eq!(error.kind(), io::ErrorKind::WriteZero);
    }
}
