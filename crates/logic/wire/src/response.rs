//! Decodes responses, which are trusted no more than requests are (ADR 2).

use bytes::{Buf, Bytes};
use gofka_core::error::ErrorCode;
use kafka_protocol::protocol::{Decodable, HeaderVersion, Message, Request, VersionRange};

use crate::ApiKey;
use crate::grammar::{self, Refusal};

/// Why a response cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MalformedResponse {
    #[error("the response has correlation ID {found} instead of {expected}")]
    CorrelationId { expected: i32, found: i32 },
    #[error("the response is truncated")]
    Truncated,
    #[error("the response has a length or count that is negative or exceeds its size")]
    Length,
    /// A null, variable-length number or tagged field that is not allowed, or invalid UTF-8.
    #[error("the response has an invalid field")]
    InvalidField,
    #[error("the response would use too much memory")]
    Memory,
    #[error("the response's API key or version is not supported")]
    Unsupported,
}

impl From<Refusal> for MalformedResponse {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Truncated => Self::Truncated,
            Refusal::Length => Self::Length,
            Refusal::Null | Refusal::Varint | Refusal::Tag => Self::InvalidField,
            Refusal::UnknownTags | Refusal::Memory => Self::Memory,
            Refusal::Unknown => Self::Unsupported,
        }
    }
}

/// Checks and decodes the response to a request that was sent with `correlation_id` in `version`.
///
/// `frame` is a response without its 4-byte size. Bytes after the last field are ignored.
pub fn decode<R: Request>(
    mut frame: Bytes,
    correlation_id: i32,
    version: i16,
) -> Result<R::Response, MalformedResponse> {
    skip_header(&mut frame, correlation_id, R::Response::header_version(version))?;
    let version = check_body(&frame, R::KEY, version, R::Response::VERSIONS)?;
    R::Response::decode(&mut frame, version).or(Err(MalformedResponse::InvalidField))
}

fn skip_header(frame: &mut Bytes, expected: i32, version: i16) -> Result<(), MalformedResponse> {
    let found = frame.try_get_i32().or(Err(MalformedResponse::Truncated))?;
    if found != expected {
        return Err(MalformedResponse::CorrelationId { expected, found });
    }
    if version >= 1 {
        frame.advance(grammar::tagged_fields_size(frame)?);
    }
    Ok(())
}

/// Returns the version that the body is written in.
fn check_body(
    body: &[u8],
    key: i16,
    version: i16,
    supported: VersionRange,
) -> Result<i16, MalformedResponse> {
    if !(supported.min..=supported.max).contains(&version) {
        return Err(MalformedResponse::Unsupported);
    }
    // A broker that does not support this version of ApiVersions says so in version 0 (KIP-511).
    let unsupported = ErrorCode::UnsupportedVersion.code().to_be_bytes();
    let is_fallback = key == ApiKey::ApiVersions as i16 && body.starts_with(&unsupported);
    let version = if is_fallback { 0 } else { version };
    grammar::check_response(key, version, body)?;
    Ok(version)
}
