//! Sends the response to a [`PACED_FETCH`](super::keys::PACED_FETCH) in pieces (ADR 46).
//!
//! TCP alone would fill the queue of a slow link with a large batch, and heartbeats wait in that
//! queue. Each piece is a response whose body begins with the size of the whole, as a u32. The
//! caller confirms it with an empty frame, and the unconfirmed bytes have a window like a stream's.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use gofka_node::clock::timer_now;
use gofka_node::transport::{MEMBER_FRAME_BYTES_MAX, Transport, send_parts};
use gofka_replicas::replication::Arrivals;
use gofka_replicas::replication::stream::WindowSize;
use gofka_wire::Part;

use super::frame;

/// How long the pieces may wait in the link's queue. That and the least window are below those of
/// a stream, so a copy yields to the in-sync replicas.
const QUEUE_TIME: Duration = Duration::from_millis(50);
const WINDOW_BYTES: RangeInclusive<u64> = 16 << 10..=16 << 20;
/// A caller that confirms nothing for this long is gone.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const SIZE_BYTES: usize = 4;

/// The responding end of one connection.
#[derive(Debug)]
pub struct PacedResponses {
    window: WindowSize,
    /// The bytes of all responses that were sent, and those that were confirmed.
    sent: u64,
    confirmed: u64,
    /// The value of `sent` after each unconfirmed piece.
    piece_ends: VecDeque<u64>,
}

impl Default for PacedResponses {
    fn default() -> Self {
        let window = WindowSize::new(QUEUE_TIME, WINDOW_BYTES);
        Self { window, sent: 0, confirmed: 0, piece_ends: VecDeque::new() }
    }
}

impl PacedResponses {
    /// Returns when the caller has confirmed all of `body`.
    pub async fn send(
        &mut self,
        stream: &impl Transport,
        correlation_id: i32,
        body: Vec<Part>,
    ) -> io::Result<()> {
        let size: usize = body.iter().map(Part::len).sum();
        let end = self.sent + size as u64;
        let mut unsent = VecDeque::from(body);

        loop {
            let bytes = self.window.piece_bytes().min(end - self.sent) as usize;
            let header = frame::reply_header(correlation_id, SIZE_BYTES + bytes);
            let head = [&header[..], &(size as u32).to_be_bytes()].concat();
            let mut piece = vec![Part::Bytes(head.into())];
            move_bytes(&mut unsent, bytes, &mut piece);

            self.sent += bytes as u64;
            self.piece_ends.push_back(self.sent);
            self.window.sent(timer_now(), self.sent, self.sent - self.confirmed);
            send_parts(stream, piece).await?;

            let is_last = self.sent == end;
            while (is_last || self.sent - self.confirmed >= self.window.bytes())
                && let Some(piece_end) = self.piece_ends.pop_front()
            {
                let confirmation = tokio::time::timeout(SILENCE_MAX, frame::read_bytes(stream, 0));
                confirmation.await??.ok_or(ErrorKind::UnexpectedEof)?;
                self.confirmed = piece_end;
                self.window.received(timer_now(), piece_end);
            }
            if is_last {
                return Ok(());
            }
        }
    }
}

/// Moves the first `count` bytes of `from` to the end of `to`.
fn move_bytes(from: &mut VecDeque<Part>, mut count: usize, to: &mut Vec<Part>) {
    while count > 0
        && let Some(mut part) = from.pop_front()
    {
        if part.len() > count {
            from.push_front(part.slice(count..part.len()));
            part = part.slice(0..count);
        }
        count -= part.len();
        to.push(part);
    }
}

/// The body of the response to `correlation_id`.
pub(super) async fn receive(
    stream: &impl Transport,
    correlation_id: i32,
    arrivals: &Arrivals,
) -> io::Result<Bytes> {
    let invalid = || io::Error::new(ErrorKind::InvalidData, "received an invalid piece of a fetch");

    let mut body = BytesMut::new();
    loop {
        let mut piece = frame::receive_one_reply(stream, correlation_id, arrivals).await?;
        let size = piece.try_get_u32().map_err(|_| invalid())? as usize;
        if size > MEMBER_FRAME_BYTES_MAX || body.len() + piece.len() > size {
            return Err(invalid());
        }
        frame::send(stream, vec![0; SIZE_BYTES]).await?;
        if piece.len() == size {
            return Ok(piece);
        }

        body.reserve(size - body.len());
        body.extend_from_slice(&piece);
        if body.len() == size {
            return Ok(body.freeze());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    async fn connection() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let caller = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (called, _) = listener.accept().await.unwrap();

        caller.set_nodelay(true).unwrap();
        called.set_nodelay(true).unwrap();
        (caller, called)
    }

    #[tokio::test]
    async fn responses_of_any_size_arrive_whole_and_leave_the_connection_ready() {
        let (caller, called) = connection().await;
        let mut responses = PacedResponses::default();
        let arrivals = Arrivals::default();

        for size in [0, 1, 16 << 10, (16 << 10) + 1, 3_000_000, 100] {
            let body: Bytes = (0..size).map(|at: u32| (at / 3) as u8).collect();
            let parts = body.chunks(50_001).map(|part| body.slice_ref(part).into()).collect();

            let (sent, received) =
                tokio::join!(responses.send(&called, 7, parts), receive(&caller, 7, &arrivals));
            sent.unwrap();
            assert_eq!(received.unwrap(), body, "{size}");

            frame::send(&caller, frame::request(1, 0, 8, b"next")).await.unwrap();
            assert_eq!(frame::read_lone_request(&called).await.unwrap().unwrap().body, "next");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_that_confirms_nothing_gets_one_window() {
        let (mut caller, called) = connection().await;
        let send = async move {
            let body = vec![Bytes::from(vec![0; 1_000_000]).into()];
            PacedResponses::default().send(&called, 7, body).await
        };

        let mut received = Vec::new();
        let (sent, read) = tokio::join!(send, caller.read_to_end(&mut received));
        assert_eq!(sent.unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(read.unwrap() >> 10, 64);
    }

    #[tokio::test]
    async fn a_piece_with_a_wrong_size_is_an_error() {
        for body in [&b"ab"[..], b"\0\0\0\x01ab", b"\xff\xff\xff\xffab"] {
            let (caller, called) = connection().await;
            frame::reply(&called, 7, body).await.unwrap();

            let error = receive(&caller, 7, &Arrivals::default()).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidData);
        }
    }
}
