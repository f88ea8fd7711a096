//! The format that a manifest and a segment list share.
//!
//! ```text
//! 0 magic | 8 CRC-32C of the body u32 | 12 body in postcard
//! ```

use serde::Serialize;
use serde::de::DeserializeOwned;

pub(super) fn encode(magic: &[u8], value: &impl Serialize) -> Vec<u8> {
    let body = postcard::to_stdvec(value).expect("its lengths are known");
    [magic, &crc32c::crc32c(&body).to_be_bytes(), &body].concat()
}

/// `None` if the bytes are corrupt.
pub(super) fn decode<T: DeserializeOwned>(magic: &[u8], bytes: &[u8]) -> Option<T> {
    let (checksum, body) = bytes.strip_prefix(magic)?.split_first_chunk()?;
    if crc32c::crc32c(body) != u32::from_be_bytes(*checksum) {
        return None;
    }

    postcard::from_bytes(body).ok()
}
