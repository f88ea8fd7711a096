//! Frames of the internal listener: Kafka's request header without a client id, and Kafka's size
//! and correlation id before each response.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use gofka_node::transport::{MEMBER_FRAME_BYTES_MAX, Transport, send_parts};
use gofka_replicas::replication::Arrivals;
use gofka_wire::Part;

/// More than anything that a caller says before it is known: strangers get no memory.
pub const HELLO_BYTES_MAX: usize = 64;
/// A frame's buffer grows as its bytes arrive, not by what its length claims.
const FIRST_BYTES: usize = 64 << 10;
const SIZE_BYTES: usize = 4;
/// Key, version, correlation id, and the length of no client id.
const HEADER_BYTES: usize = 10;

/// A request as it came.
#[derive(Debug)]
pub struct Request {
    pub key: i16,
    pub version: i16,
    pub correlation_id: i32,
    pub body: Bytes,
}

/// The bytes of a request.
pub fn request(key: i16, version: i16, correlation_id: i32, body: &[u8]) -> Vec<u8> {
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
pub fn reply_header(correlation_id: i32, body_bytes: usize) -> [u8; 8] {
    let mut out = [0; 8];
    out[..4].copy_from_slice(&((4 + body_bytes) as i32).to_be_bytes());
    out[4..].copy_from_slice(&correlation_id.to_be_bytes());
    out
}

/// Sends one request, and gives the body of its answer.
pub(crate) async fn call(
    stream: &impl Transport,
    (key, version): (i16, i16),
    correlation_id: i32,
    body: &[u8],
) -> io::Result<Bytes> {
    send(stream, request(key, version, correlation_id, body)).await?;
    read_reply(stream, correlation_id).await
}

/// Sends a small answer.
pub async fn reply(stream: &impl Transport, correlation_id: i32, body: &[u8]) -> io::Result<()> {
    send(stream, [&reply_header(correlation_id, body.len())[..], body].concat()).await
}

/// Sends a whole frame.
pub(crate) async fn send(stream: &impl Transport, frame: Vec<u8>) -> io::Result<()> {
    send_parts(stream, vec![Part::Bytes(frame.into())]).await
}

/// The next request, of `bytes_max` at most; `None` where the connection ended between two.
pub async fn read_request(
    stream: &impl Transport,
    bytes_max: usize,
) -> io::Result<Option<Request>> {
    read_bytes(stream, bytes_max).await?.as_ref().map(parse_request).transpose()
}

/// The next frame, without its length.
pub async fn read_bytes(stream: &impl Transport, bytes_max: usize) -> io::Result<Option<Bytes>> {
    read_frame(stream, BytesMut::with_capacity(SIZE_BYTES), bytes_max, &Arrivals::default()).await
}

/// The same of a member, which sends nothing more before it has the answer. Only its proof of the
/// secret is followed by a request at once.
pub async fn read_lone_request(stream: &impl Transport) -> io::Result<Option<Request>> {
    read_lone_frame(stream, &Arrivals::default()).await?.as_ref().map(parse_request).transpose()
}

fn parse_request(frame: &Bytes) -> io::Result<Request> {
    let Some((header, _)) = frame.split_first_chunk::<HEADER_BYTES>() else {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "received a frame without a header",
        ));
    };
    let [k0, k1, v0, v1, c0, c1, c2, c3, client @ ..] = *header;
    if client != [0xff, 0xff] {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the remote side is not a Gofka node",
        ));
    }
    Ok(Request {
        key: i16::from_be_bytes([k0, k1]),
        version: i16::from_be_bytes([v0, v1]),
        correlation_id: i32::from_be_bytes([c0, c1, c2, c3]),
        body: frame.slice(HEADER_BYTES..),
    })
}

/// The body of the answer to `correlation_id`.
pub async fn read_reply(stream: &impl Transport, correlation_id: i32) -> io::Result<Bytes> {
    receive_reply(stream, correlation_id, &Arrivals::default()).await
}

/// The same, counting its bytes in `arrivals`.
pub(super) async fn receive_reply(
    stream: &impl Transport,
    correlation_id: i32,
    arrivals: &Arrivals,
) -> io::Result<Bytes> {
    reply_body(read_lone_frame(stream, arrivals).await?, correlation_id)
}

/// The same for a response that others may follow at once.
pub(super) async fn receive_one_reply(
    stream: &impl Transport,
    correlation_id: i32,
    arrivals: &Arrivals,
) -> io::Result<Bytes> {
    tokio::task::consume_budget().await;

    let received = BytesMut::with_capacity(SIZE_BYTES);
    let frame = read_frame(stream, received, MEMBER_FRAME_BYTES_MAX, arrivals).await?;
    reply_body(frame, correlation_id)
}

fn reply_body(frame: Option<Bytes>, correlation_id: i32) -> io::Result<Bytes> {
    let frame = frame.ok_or(io::ErrorKind::UnexpectedEof)?;
    match frame.split_first_chunk::<4>() {
        Some((id, _)) if i32::from_be_bytes(*id) == correlation_id => Ok(frame.slice(4..)),
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the response has the wrong correlation ID",
        )),
    }
}

/// A frame that no other follows. A small one takes one system call, with its size.
async fn read_lone_frame(
    stream: &impl Transport,
    arrivals: &Arrivals,
) -> io::Result<Option<Bytes>> {
    // A member that never pauses must not keep the thread.
    tokio::task::consume_budget().await;
    let mut received = BytesMut::new();
    arrivals.add(receive(stream, &mut received, None).await?);
    read_frame(stream, received, MEMBER_FRAME_BYTES_MAX, arrivals).await
}

/// The frame that begins with `received`.
async fn read_frame(
    stream: &impl Transport,
    mut received: BytesMut,
    bytes_max: usize,
    arrivals: &Arrivals,
) -> io::Result<Option<Bytes>> {
    match fill(stream, &mut received, SIZE_BYTES, arrivals).await {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof && received.is_empty() => {
            return Ok(None);
        }
        filled => filled?,
    }
    let size = usize::try_from(received.get_i32()).unwrap_or(usize::MAX);
    if size > bytes_max {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "received a frame that is too large",
        ));
    }
    if received.len() > size {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "received unexpected data after a frame",
        ));
    }
    received.reserve(size.min(FIRST_BYTES).saturating_sub(received.len()));
    fill(stream, &mut received, size, arrivals).await?;
    Ok(Some(received.freeze()))
}

/// Receives until there are `end` bytes; the room for them doubles as they come.
async fn fill(
    stream: &impl Transport,
    received: &mut BytesMut,
    end: usize,
    arrivals: &Arrivals,
) -> io::Result<()> {
    while received.len() < end {
        if received.capacity() == received.len() {
            received.reserve(received.len().clamp(1, end - received.len()));
        }
        let end = end.min(received.capacity());
        match receive(stream, received, Some(end)).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            bytes => arrivals.add(bytes),
        }
    }
    Ok(())
}

/// As [`Transport::try_receive`], once there is something.
async fn receive(
    stream: &impl Transport,
    received: &mut BytesMut,
    end: Option<usize>,
) -> io::Result<usize> {
    loop {
        match stream.try_receive(received, end) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                stream.socket().readable().await?;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            received => return received,
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    /// What is read of `pieces`, which come one after the other.
    async fn read(pieces: &[&[u8]]) -> io::Result<Option<Bytes>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut caller = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        caller.set_nodelay(true).unwrap();
        let (called, _) = listener.accept().await.unwrap();
        let sending = async move {
            for piece in pieces {
                caller.write_all(piece).await.unwrap();
                tokio::task::yield_now().await;
                tokio::task::yield_now().await;
            }
        };
        let ((), read) = tokio::join!(sending, read_lone_request(&called));
        Ok(read?.map(|request| request.body))
    }

    #[tokio::test]
    async fn a_frame_is_whole_wherever_it_is_cut() {
        for size in [0, 100, 16 << 10, 300_000] {
            let body: Vec<u8> = (0..size).map(|at: u32| (at / 3) as u8).collect();
            let frame = request(1, 0, 7, &body);
            for cut in [0, 1, 3, 4, 5, frame.len() - 1] {
                let (first, second) = frame.split_at(cut);
                assert_eq!(read(&[first, second]).await.unwrap().unwrap(), body, "{size} at {cut}");
            }
        }
    }

    #[tokio::test]
    async fn an_end_inside_a_frame_and_a_frame_out_of_turn_are_errors() {
        let frame = request(1, 0, 7, b"body");
        assert_eq!(read(&[]).await.unwrap(), None);
        for cut in [2, 4, frame.len() - 1] {
            let error = read(&[&frame[..cut]]).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
        let error = read(&[&frame.repeat(2)]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }
}
