//! What a connection reads from and writes to: a socket, or TLS over one (`tls.rs`).
//!
//! `frames.rs` and `writer.rs` are compiled for each of the two, so that a plaintext socket has no
//! indirection. On such a socket, Linux sends file data directly from the page cache.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::{self, IoSlice};

use bytes::{Buf, BufMut, BytesMut};
use tokio::io::Interest;
use tokio::net::TcpStream;

use gofka_wire::Part;

use crate::platform::{send_file, send_slices};

/// The size of one read when the frame size is unknown; small requests fit into it.
pub const SCRATCH_BYTES: usize = 16 << 10;
/// Parts that are sent at once.
const SLICES: usize = 32;

thread_local! {
    /// An idle connection owns no buffer; it reads into its thread's buffer and copies the bytes.
    static SCRATCH: RefCell<Box<[u8]>> = RefCell::new(vec![0; SCRATCH_BYTES].into());
}

/// Both directions of a connection. No method blocks: on `WouldBlock`, the caller waits for the
/// socket.
pub trait Transport: Send + Sync + 'static {
    /// The socket.
    fn socket(&self) -> &TcpStream;

    /// Receives into the spare capacity of `received`, up to `end` if given, else at most
    /// [`SCRATCH_BYTES`]. All bytes up to `end` must be on their way. Returns the number of bytes,
    /// or zero at the end of the stream.
    fn try_receive(&self, received: &mut BytesMut, end: Option<usize>) -> io::Result<usize>;

    /// Accepts as much of the start of `parts` as can be sent now, and returns the number of bytes.
    fn try_send(&self, parts: &VecDeque<Part>) -> io::Result<usize>;

    /// Whether some accepted bytes are not written to the socket yet.
    fn holds_unsent(&self) -> bool {
        false
    }

    /// The TLS version, if TLS is used.
    fn tls_version(&self) -> Option<&'static str> {
        None
    }

    /// Signals the end of the stream to the client, if the protocol has a message for that.
    fn end(&self) {}
}

impl Transport for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }

    fn try_receive(&self, received: &mut BytesMut, end: Option<usize>) -> io::Result<usize> {
        if let Some(end) = end {
            let room = end - received.len();
            return try_drain(self, room, || self.try_read_buf(&mut received.limit(room)));
        }
        SCRATCH.with_borrow_mut(|scratch| {
            let count = try_drain(self, scratch.len(), || self.try_read(scratch))?;
            received.extend_from_slice(&scratch[..count]);
            Ok(count)
        })
    }

    fn try_send(&self, parts: &VecDeque<Part>) -> io::Result<usize> {
        let sent = match parts.front() {
            Some(Part::File(range)) => self.try_io(Interest::WRITABLE, || send_file(self, range)),
            _ => self.try_io(Interest::WRITABLE, || send_bytes(self, parts)),
        };
        match sent? {
            0 => Err(io::ErrorKind::WriteZero.into()),
            count => Ok(count),
        }
    }
}

/// Sends only `parts`. Used during authentication and between members of the cluster.
pub async fn send(stream: &impl Transport, parts: Vec<Part>) -> io::Result<()> {
    let mut parts: VecDeque<Part> = parts.into();
    parts.retain(|part| !part.is_empty());
    while !parts.is_empty() || stream.holds_unsent() {
        match stream.try_send(&parts) {
            Ok(count) => advance(&mut parts, count),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                stream.socket().writable().await?;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Removes `count` sent bytes from the start of `parts`.
#[inline]
pub fn advance(parts: &mut VecDeque<Part>, mut count: usize) {
    while count > 0 {
        let part = parts.front_mut().expect("no more is written than there is");
        if part.len() > count {
            match part {
                Part::Bytes(bytes) => bytes.advance(count),
                Part::File(range) => {
                    range.position += count as u64;
                    range.len -= count;
                }
            }
            return;
        }
        count -= part.len();
        parts.pop_front();
    }
}

/// Reads up to `room` bytes with `read`. A short read means that the socket is empty, so it is not
/// read again until it signals readiness.
pub(crate) fn try_drain(
    stream: &TcpStream,
    room: usize,
    mut read: impl FnMut() -> io::Result<usize>,
) -> io::Result<usize> {
    let mut taken = None;
    let all = stream.try_io(Interest::READABLE, || {
        let count = read()?;
        if 0 < count && count < room {
            // `WouldBlock` makes the runtime clear only the readiness that it saw before the read.
            taken = Some(count);
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(count)
    });
    taken.map_or(all, Ok)
}

/// Sends the bytes before the first file range, and tells the kernel if more data follows.
fn send_bytes(stream: &TcpStream, parts: &VecDeque<Part>) -> io::Result<usize> {
    let mut slices = [IoSlice::new(&[]); SLICES];
    let mut used = 0;
    for (slice, part) in slices.iter_mut().zip(parts) {
        let Part::Bytes(bytes) = part else { break };
        *slice = IoSlice::new(bytes);
        used += 1;
    }
    send_slices(stream, &slices[..used], used < parts.len())
}
