//! What a handler returns: a response, a future of one, or no response.
//!
//! Created by handlers; `net::connection` prepends the size and header and writes it.

use std::fmt;
use std::os::unix::fs::FileExt;
use std::pin::Pin;

use bytes::{BufMut, Bytes, BytesMut};
use gofka_core::error::ErrorCode;
use gofka_core::trace::Stage;
use gofka_node::log;
use gofka_node::trace::Waits;
use gofka_node::transport::MemoryPermit;
use gofka_wire::messages::answer_buffer;
use gofka_wire::{ApiKey, Part};
use kafka_protocol::protocol::{Encodable, HeaderVersion};

/// A boxed future that may be polled on any thread.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The body could not be decoded; the connection is closed, as Kafka does.
#[derive(Debug, thiserror::Error)]
#[error("the request body could not be decoded: {0}")]
pub struct UndecodableBody(pub String);

/// The result of a handler's stage one.
pub enum Outcome {
    /// The response is ready.
    Now(Reply),
    /// The future yields the response. It is polled on the connection's task, together with the
    /// futures of the connection's other requests, and dropped when the connection closes.
    Later(BoxFuture<'static, Reply>),
    /// No response is sent (Produce with `acks=0`).
    Silent,
    /// No response; the connection is closed once the earlier responses have been sent.
    Close,
}

impl Outcome {
    /// Stage two from a plain future.
    pub fn later(future: impl Future<Output = Reply> + Send + 'static) -> Self {
        Self::Later(Box::pin(future))
    }

    /// Waits for the response. An outcome without one gives a reply that closes the connection.
    pub async fn into_reply(self) -> Reply {
        match self {
            Self::Now(reply) => reply,
            Self::Later(reply) => reply.await,
            Self::Silent | Self::Close => Reply::close(),
        }
    }
}

/// One encoded response, without size and header.
pub struct Reply {
    parts: Vec<Part>,
    errors: Vec<ErrorCode>,
    permit: Option<MemoryPermit>,
    close: bool,
    waits: Waits,
}

impl Reply {
    /// Encodes `response`. A failure to encode is a defect of the handler: it is logged, and the
    /// connection is closed, since the client could not tell what happened.
    pub fn encode<R: Encodable + HeaderVersion>(key: ApiKey, version: i16, response: &R) -> Self {
        let mut buffer = answer_buffer(key);
        match response.encode(&mut buffer, version) {
            Ok(()) => Self::parts([buffer.freeze()]),
            Err(error) => {
                log::error!(api = ?key, version, %error, "could not encode a response");
                Self::close()
            }
        }
    }

    /// A response whose body is the concatenation of these parts, written without being copied.
    pub fn parts(parts: impl IntoIterator<Item = impl Into<Part>>) -> Self {
        let parts = parts.into_iter().map(Into::into).collect();
        let waits = Waits::all(Stage::Remote);
        Self { parts, errors: Vec::new(), permit: None, close: false, waits }
    }

    /// Closes the connection instead of responding.
    pub fn close() -> Self {
        Self { close: true, ..Self::parts(Vec::<Part>::new()) }
    }

    /// Counts `code` in `gofka_request_errors_total`, once per response and code.
    #[must_use]
    pub fn with_error(mut self, code: ErrorCode) -> Self {
        if code != ErrorCode::None && !self.errors.contains(&code) {
            self.errors.push(code);
        }
        self
    }

    /// As [`Reply::with_error`], for several results in one response.
    #[must_use]
    pub fn with_errors(self, codes: impl IntoIterator<Item = ErrorCode>) -> Self {
        codes.into_iter().fold(self, Self::with_error)
    }

    /// Records for the trace what stage two waited for. The default is [`Stage::Remote`].
    #[must_use]
    pub fn after(mut self, waits: Waits) -> Self {
        self.waits = waits;
        self
    }

    /// What stage two has waited for.
    pub fn waits(&self) -> Waits {
        self.waits
    }

    /// The error codes that the response carries.
    pub fn errors(&self) -> &[ErrorCode] {
        &self.errors
    }

    /// Whether the connection is to be closed instead of sending a response.
    pub fn closes(&self) -> bool {
        self.close
    }

    /// Whether the reply has already reserved memory from the budget.
    pub fn has_permit(&self) -> bool {
        self.permit.is_some()
    }

    /// The size of the body in bytes.
    pub fn len(&self) -> usize {
        self.parts.iter().map(Part::len).sum()
    }

    /// Whether the body has no bytes.
    pub fn is_empty(&self) -> bool {
        self.parts.iter().all(Part::is_empty)
    }

    /// The bytes of the body that are held in memory.
    pub fn memory_bytes(&self) -> usize {
        let held = self.parts.iter().filter(|part| matches!(part, Part::Bytes(_)));
        held.map(Part::len).sum()
    }

    /// Overwrites `throttle_time_ms` at byte position `place` of the encoded response.
    #[must_use]
    pub fn with_throttle_time(mut self, place: usize, millis: i32) -> Self {
        let end = place + size_of::<i32>();
        if let Some(Part::Bytes(first)) = self.parts.first_mut()
            && first.len() >= end
        {
            let rest = first.split_off(end);
            let mut told = BytesMut::from(&first[..place]);
            told.put_i32(millis);
            *first = told.freeze();
            self.parts.insert(1, rest.into());
        }
        self
    }

    /// Holds `permit` until the response has been sent.
    #[must_use]
    pub fn with_permit(mut self, permit: MemoryPermit) -> Self {
        self.permit = Some(permit);
        self
    }

    /// Takes the memory that was reserved for the body.
    pub fn take_permit(&mut self) -> Option<MemoryPermit> {
        self.permit.take()
    }

    /// The body in one piece. `None` if the reply closes the connection, or a file cannot be read.
    /// Fetch leaves records in their file only if they are verified and in the page cache.
    pub fn into_body(self) -> Option<Bytes> {
        if self.closes() {
            return None;
        }
        let size = self.len();
        let (parts, _permit) = self.into_parts();
        if let [Part::Bytes(only)] = &parts[..] {
            return Some(only.clone());
        }
        let mut body = Vec::with_capacity(size);
        for part in parts {
            match part {
                Part::Bytes(bytes) => body.extend_from_slice(&bytes),
                Part::File(range) => {
                    let start = body.len();
                    body.resize(start + range.len, 0);
                    range.file.read_exact_at(&mut body[start..], range.position).ok()?;
                }
            }
        }
        Some(body.into())
    }

    /// The body, and the memory that was reserved for it.
    pub fn into_parts(self) -> (Vec<Part>, Option<MemoryPermit>) {
        (self.parts, self.permit)
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reply")
            .field("bytes", &self.len())
            .field("close", &self.close)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use gofka_wire::messages::streams_group_describe::StreamsGroupDescribeResponse;

    use super::*;

    #[test]
    fn a_message_of_ours_is_sent_from_the_buffer_that_it_was_written_to() {
        let response = StreamsGroupDescribeResponse::default();
        let (mut parts, _) = Reply::encode(ApiKey::StreamsGroupDescribe, 0, &response).into_parts();
        let Some(Part::Bytes(body)) = parts.pop() else { panic!("it has a body") };
        // A copy would have little more capacity than these few bytes need.
        let body = body.try_into_mut().expect("nobody else has it");
        assert!(body.len() < 8 && body.capacity() > 64, "{}", body.capacity());
    }
}
