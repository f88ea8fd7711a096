//! Frames of the internal listener: Kafka's request header without a client id, and Kafka's size
//! and correlation id before each answer.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::api::Part;
use crate::net::{Transport, send_parts};

/// The largest frame: a fetch of several batches of the largest size, or a part of a snapshot.
pub(super) const FRAME_BYTES_MAX: usize = 256 << 20;
/// More than anything that a caller says before it is known: strangers get no memory.
pub(super) const HELLO_BYTES_MAX: usize = 64;
/// A frame's buffer grows as its bytes arrive, not by what its length claims.
const FIRST_BYTES: usize = 64 << 10;
/// Key, version, correlation id, and the length of no client id.
const HEADER_BYTES: usize = 10;

/// A request as it came.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) key: i16,
    pub(super) version: i16,
    pub(super) correlation_id: i32,
    pub(super) body: Bytes,
}

/// The bytes of a request.
pub(super) fn request(key: i16, version: i16, correlation_id: i32, body: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(4 + HEADER_BYTES + body.len());
    out.put_i32((HEADER_BYTES + body.len()) as i32);
    out.put_i16(key);
    out.put_i16(version);
    out.put_i32(correlation_id);
    out.put_i16(-1);
    out.put_slice(body);
    out
}

/// What stands before an answer of `body_bytes`.
pub(super) fn reply_header(correlation_id: i32, body_bytes: usize) -> [u8; 8] {
    let mut out = [0; 8];
    out[..4].copy_from_slice(&((4 + body_bytes) as i32).to_be_bytes());
    out[4..].copy_from_slice(&correlation_id.to_be_bytes());
    out
}

/// Sends one request, and gives the body of its answer.
pub(super) async fn call(
    stream: &impl Transport,
    (key, version): (i16, i16),
    correlation_id: i32,
    body: &[u8],
) -> io::Result<Bytes> {
    send(stream, request(key, version, correlation_id, body)).await?;
    read_reply(stream, correlation_id).await
}

/// Sends a small answer.
pub(super) async fn reply(
    stream: &impl Transport,
    correlation_id: i32,
    body: &[u8],
) -> io::Result<()> {
    send(stream, [&reply_header(correlation_id, body.len())[..], body].concat()).await
}

/// Sends a whole frame.
pub(super) async fn send(stream: &impl Transport, frame: Vec<u8>) -> io::Result<()> {
    send_parts(stream, vec![Part::Bytes(frame.into())]).await
}

/// The next request, of `bytes_max` at most; `None` where the connection ended between two.
pub(super) async fn read_request(
    stream: &impl Transport,
    bytes_max: usize,
) -> io::Result<Option<Request>> {
    let Some(frame) = read_frame(stream, bytes_max).await? else { return Ok(None) };
    let Some((header, _)) = frame.split_first_chunk::<HEADER_BYTES>() else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a frame without a header"));
    };
    let [k0, k1, v0, v1, c0, c1, c2, c3, client @ ..] = *header;
    if client != [0xff, 0xff] {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "it is no member of a cluster"));
    }
    Ok(Some(Request {
        key: i16::from_be_bytes([k0, k1]),
        version: i16::from_be_bytes([v0, v1]),
        correlation_id: i32::from_be_bytes([c0, c1, c2, c3]),
        body: frame.slice(HEADER_BYTES..),
    }))
}

/// The body of the answer to `correlation_id`.
pub(super) async fn read_reply(stream: &impl Transport, correlation_id: i32) -> io::Result<Bytes> {
    let frame = read_frame(stream, FRAME_BYTES_MAX).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    match frame.split_first_chunk::<4>() {
        Some((id, _)) if i32::from_be_bytes(*id) == correlation_id => Ok(frame.slice(4..)),
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, "the answer to something else")),
    }
}

async fn read_frame(stream: &impl Transport, bytes_max: usize) -> io::Result<Option<Bytes>> {
    let mut size = BytesMut::with_capacity(4);
    match fill(stream, &mut size, 4).await {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof && size.is_empty() => {
            return Ok(None);
        }
        filled => filled?,
    }
    let size = usize::try_from(size.get_i32()).unwrap_or(usize::MAX);
    if size > bytes_max {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a frame that is too large"));
    }
    let mut frame = BytesMut::with_capacity(size.min(FIRST_BYTES));
    fill(stream, &mut frame, size).await?;
    Ok(Some(frame.freeze()))
}

/// Receives until there are `end` bytes; the room for them doubles as they come.
async fn fill(stream: &impl Transport, received: &mut BytesMut, end: usize) -> io::Result<()> {
    // A member that never pauses must not keep the thread.
    tokio::task::consume_budget().await;
    while received.len() < end {
        if received.capacity() == received.len() {
            received.reserve(received.len().min(end - received.len()));
        }
        match stream.try_receive(received, Some(end.min(received.capacity()))) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                stream.socket().readable().await?;
            }
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}
