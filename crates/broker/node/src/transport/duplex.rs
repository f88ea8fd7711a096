//! A connection between two members on which both send frames at any time, without responses.
//!
//! The internal listener and its callers create it after the usual authentication. Replication
//! streams use it. A frame is its size as a 32-bit integer, followed by that many bytes.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use gofka_wire::Part;

use super::socket::{Transport, advance};

/// Room for several batches of the largest size, or for a part of a metadata snapshot.
pub const MEMBER_FRAME_BYTES_MAX: usize = 256 << 20;
const SIZE_BYTES: usize = 4;

/// One end of the connection. No method loses data if its caller stops polling.
pub struct Duplex {
    transport: Arc<dyn Transport>,
    is_trusted: Box<dyn Fn() -> bool + Send + Sync>,
    received: BytesMut,
    unsent: VecDeque<Part>,
}

impl Duplex {
    /// `is_trusted` is asked for each frame in both directions, because the other member may be
    /// unregistered, or the cluster may begin to require TLS.
    pub fn new(
        transport: Arc<dyn Transport>,
        is_trusted: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        let (received, unsent) = Default::default();
        Self { transport, is_trusted: Box::new(is_trusted), received, unsent }
    }

    /// The next frame, without its size. The end of the connection is an error.
    pub fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        loop {
            let end = self.frame_end();
            if let Some(end) = end {
                if end > MEMBER_FRAME_BYTES_MAX {
                    let why = "received a frame that is too large";
                    return Poll::Ready(Err(io::Error::new(ErrorKind::InvalidData, why)));
                }
                if self.received.len() >= end {
                    return Poll::Ready(self.check_trust().map(|()| self.take_frame(end)));
                }
                self.received.reserve(end - self.received.len());
            }
            match self.transport.try_receive(&mut self.received, end) {
                Ok(0) => return Poll::Ready(Err(ErrorKind::UnexpectedEof.into())),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    ready!(self.transport.socket().poll_read_ready(cx))?;
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
    }

    /// Whether a whole frame has arrived and was not taken yet.
    pub fn has_frame(&self) -> bool {
        self.frame_end().is_some_and(|end| self.received.len() >= end)
    }

    /// How many bytes have arrived that were not taken yet.
    pub fn received_bytes(&self) -> usize {
        self.received.len()
    }

    fn frame_end(&self) -> Option<usize> {
        let size = u32::from_be_bytes(*self.received.first_chunk()?);
        Some(SIZE_BYTES.saturating_add(size as usize))
    }

    fn take_frame(&mut self, end: usize) -> Bytes {
        let mut frame = self.received.split_to(end);
        if self.received.is_empty() {
            // An idle connection keeps no buffer.
            self.received = BytesMut::new();
        }
        frame.advance(SIZE_BYTES);
        frame.freeze()
    }

    /// Queues one frame of `head` and `rest`. [`Duplex::poll_flush`] sends it.
    pub fn push(&mut self, head: &[u8], rest: Vec<Part>) -> io::Result<()> {
        self.check_trust()?;
        let size = head.len() + rest.iter().map(Part::len).sum::<usize>();
        self.unsent.push_back(Part::Bytes([&(size as u32).to_be_bytes(), head].concat().into()));
        self.unsent.extend(rest.into_iter().filter(|part| !part.is_empty()));
        Ok(())
    }

    /// Ready once the socket has taken all queued frames.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() || self.transport.holds_unsent() {
            match self.transport.try_send(&self.unsent) {
                Ok(count) => advance(&mut self.unsent, count),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    ready!(self.transport.socket().poll_write_ready(cx))?;
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        Poll::Ready(Ok(()))
    }

    fn check_trust(&self) -> io::Result<()> {
        let why = "the connection no longer meets the cluster's security settings";
        if (self.is_trusted)() {
            Ok(())
        } else {
            Err(io::Error::new(ErrorKind::ConnectionAborted, why))
        }
    }
}

impl fmt::Debug for Duplex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.transport.socket().fmt(f)
    }
}
