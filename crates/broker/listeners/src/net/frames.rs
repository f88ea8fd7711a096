//! Reads frames from a socket: checks sizes and limits, and reserves memory as bytes arrive.
//!
//! Called by a connection's reader. The declared length is never allocated in advance: the buffer
//! grows with the received bytes. A complete frame is one buffer, which becomes the request's
//! `Bytes`.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use gofka_api::old_versions;
use gofka_node::transport::socket::SCRATCH_BYTES;
use gofka_node::transport::{MemoryPermit, Transport};
use gofka_raft::PeerApi;
use gofka_requests::{Api, Entry};
use gofka_wire::ApiKey;

use super::activity::Activity;
use super::connection_context::ConnectionContext;
use super::header::{self, PRELUDE_BYTES, Prelude};
use super::wrong_protocol::WrongProtocol;

const SIZE_BYTES: usize = 4;
/// The initial buffer size for a large frame that has filled the scratch buffer.
const LARGE_BYTES: usize = 64 << 10;
/// A frame's buffer may be this many times the size of its received bytes.
const GROWTH: usize = 4;
/// The largest initial buffer that a frame can get based on the size of earlier frames.
const PROVEN_BYTES_MAX: usize = 1 << 20;

/// Requests up to this size do not wait for memory.
pub(crate) const SMALL_BYTES: usize = SCRATCH_BYTES;

/// One whole request.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) prelude: Prelude,
    /// The API's table entry. It supports this version, or responds to any version.
    pub(crate) entry: &'static Entry,
    /// What follows the prelude.
    pub(crate) rest: Bytes,
    /// The frame's bytes, size included.
    pub(crate) bytes: usize,
    pub(crate) permit: MemoryPermit,
}

/// Why the next frame could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FrameError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the connection ended in the middle of a request")]
    EndInside,
    #[error("{0}")]
    WrongProtocol(WrongProtocol),
    #[error("the frame size of {size} bytes is {hint}")]
    Size { size: i32, hint: &'static str },
    #[error("the {api} request has {size} bytes, but the limit for this API is {limit} bytes")]
    TooLargeForApi { size: usize, api: String, limit: usize },
    #[error("API key {0}{name} is not supported{hint}", name = in_brackets(*.0), hint = hint(*.0))]
    UnservedKey(i16),
    #[error("{api} version {version} is not supported")]
    UnservedVersion { api: String, version: i16 },
    #[error(
        "{api:?} version {version} is not supported, because Kafka 4 has removed it, and {why}. \
         Upgrade the client, or raise its Kafka version setting"
    )]
    RemovedVersion { api: ApiKey, version: i16, why: &'static str },
}

/// The name of a Kafka API that is not in the table, to show what the client tried.
fn in_brackets(key: i16) -> String {
    ApiKey::of(key).map_or_else(String::new, |key| format!(" ({key:?})"))
}

/// Advice on what to change if the caller is a node rather than a client.
fn hint(key: i16) -> &'static str {
    // Kafka's brokers and controllers send these to each other; Gofka's internal keys are higher.
    let is_for_nodes =
        matches!(key, 4..=7 | 52..=54 | 56 | 58 | 59 | 62 | 63 | 67 | 70 | 73 | 82..=87);
    if is_for_nodes || key >= PeerApi::Append as i16 {
        " on client listeners. Nodes connect to each other at raft.addr, so give that address to \
         --join"
    } else {
        ""
    }
}

/// The receiving side of one connection.
pub(crate) struct Frames<'a, T> {
    stream: &'a T,
    shared: &'a ConnectionContext,
    activity: &'a Activity,
    received: BytesMut,
    proven_bytes: usize,
    /// Whether the connection came through the socket of the node's owner.
    is_owner: bool,
}

impl<'a, T: Transport> Frames<'a, T> {
    pub(crate) fn new(
        stream: &'a T,
        shared: &'a ConnectionContext,
        activity: &'a Activity,
        is_owner: bool,
    ) -> Self {
        Self { stream, shared, activity, received: BytesMut::new(), proven_bytes: 0, is_owner }
    }

    /// The next frame; `None` when the client ended the connection between frames.
    pub(crate) async fn next(&mut self) -> Result<Option<Frame>, FrameError> {
        while self.received.len() < SIZE_BYTES + PRELUDE_BYTES {
            if let Some(size) = self.received.first_chunk::<SIZE_BYTES>() {
                self.check_size(*size)?;
            }
            if !self.receive(None).await? {
                if self.received.is_empty() {
                    return Ok(None);
                }
                return Err(FrameError::EndInside);
            }
        }
        let (size, rest) = self.received.split_first_chunk().expect("that many were received");
        let prelude = Prelude::parse(*rest.first_chunk().expect("that many were received"));
        let size = self.check_size(*size)?;
        let entry = self.check_api(prelude, size)?;
        let bytes = SIZE_BYTES + size;
        let permit = self.receive_all(bytes).await?;
        self.activity.frame_rests();
        let mut frame = self.received.split_to(bytes);
        if self.received.is_empty() {
            self.received = BytesMut::new();
        }
        frame.advance(SIZE_BYTES + PRELUDE_BYTES);
        Ok(Some(Frame { prelude, entry, rest: frame.freeze(), bytes, permit }))
    }

    /// The client ID in the frame that was refused, if it has arrived.
    pub(crate) fn client_id(&self) -> Option<Arc<str>> {
        let rest = self.received.get(SIZE_BYTES + PRELUDE_BYTES..)?;
        let client_id = header::parse_rest(rest, 1).ok()?.client_id?;
        Some(String::from_utf8_lossy(client_id).into())
    }

    fn check_size(&self, bytes: [u8; SIZE_BYTES]) -> Result<usize, FrameError> {
        let size = i32::from_be_bytes(bytes);
        let limit = self.shared.options.request_bytes_max;
        match usize::try_from(size) {
            Ok(size) if size >= PRELUDE_BYTES && size <= limit => return Ok(size),
            _ => {}
        }
        Err(match WrongProtocol::detect(bytes) {
            Some(protocol) => FrameError::WrongProtocol(protocol),
            None if size < PRELUDE_BYTES as i32 => {
                FrameError::Size { size, hint: "too small for a request" }
            }
            None => FrameError::Size { size, hint: "larger than socket.request.max.bytes" },
        })
    }

    fn check_api(&self, prelude: Prelude, size: usize) -> Result<&'static Entry, FrameError> {
        let Prelude { key, version, .. } = prelude;
        let entry = (self.shared.find)(key).ok_or(FrameError::UnservedKey(key))?;
        if !entry.api.serves(version) && !entry.api.answers_any_version() {
            self.check_old_version(entry.api, version)?;
        }

        // The owner's requests to the schema registry, which has its own limit, use this API.
        if self.is_owner && entry.api.api_key() == ApiKey::DescribeCluster {
            return Ok(entry);
        }

        let limit = super::grammar::limits(key).and_then(|limits| limits.frame_bytes_max);
        match limit {
            Some(limit) if size > limit => {
                let api = format!("{:?}", entry.api.api_key());
                Err(FrameError::TooLargeForApi { size, api, limit })
            }
            _ => Ok(entry),
        }
    }

    /// Refuses a version that the API's handler lacks, unless it is translated.
    fn check_old_version(&self, api: &Api, version: i16) -> Result<(), FrameError> {
        if !(0..api.lowest()).contains(&version) {
            return Err(FrameError::UnservedVersion {
                api: format!("{:?}", api.api_key()),
                version,
            });
        }

        let why = if !old_versions::is_old(api, version) {
            "Gofka cannot translate it"
        } else if self.shared.options.serves_old_versions {
            return Ok(());
        } else {
            "--kafka-version imitates that release"
        };
        Err(FrameError::RemovedVersion { api: api.api_key(), version, why })
    }

    /// Receives `bytes` bytes, reserving memory before the buffer grows.
    async fn receive_all(&mut self, bytes: usize) -> Result<MemoryPermit, FrameError> {
        let mut permit = self.shared.request_memory.permit();
        if bytes <= SMALL_BYTES {
            // Never waits: small requests are served even if the budget is exhausted.
            permit.try_hold(bytes);
        } else if self.received.len() >= bytes {
            self.hold(&mut permit, bytes).await;
        }
        while self.received.len() < bytes {
            // The size of earlier frames counts only once enough of this frame has arrived.
            let in_earnest = self.received.len() >= SCRATCH_BYTES / 2;
            let trust = if in_earnest { LARGE_BYTES.max(self.proven_bytes) } else { 0 };
            let capacity = trust.max(self.received.len() * GROWTH).max(SMALL_BYTES / 8).min(bytes);
            if bytes > SMALL_BYTES {
                self.hold(&mut permit, capacity).await;
            }
            self.received.reserve(capacity - self.received.len());
            while self.received.len() < capacity {
                if !self.receive(Some(capacity)).await? {
                    return Err(FrameError::EndInside);
                }
            }
        }
        self.proven_bytes = bytes.min(PROVEN_BYTES_MAX);
        Ok(permit)
    }

    /// Reserves memory. The wait does not count towards the client's timeout.
    async fn hold(&self, permit: &mut MemoryPermit, bytes: usize) {
        if !permit.try_hold(bytes) {
            self.activity.frame_rests();
            permit.hold(bytes).await;
        }
    }

    /// Receives some bytes, up to `end` if given. Returns false at the end of the stream.
    async fn receive(&mut self, end: Option<usize>) -> io::Result<bool> {
        loop {
            match self.stream.try_receive(&mut self.received, end) {
                Ok(0) => return Ok(false),
                Ok(count) => {
                    let clock = self.shared.clock;
                    self.activity.received(clock.uptime_at(clock.stopwatch()));
                    self.shared.metrics.bytes_received.inc_by(count as u64);
                    return Ok(true);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if !self.received.is_empty() {
                        let now = self.shared.clock.monotonic();
                        self.activity.frame_waits(now, self.received.len());
                    }
                    poll_fn(|cx| self.stream.socket().poll_read_ready(cx)).await?;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }
}
