//! Reads a field at the end of a message between members, which earlier releases do not send.

use serde::{Deserialize, Deserializer};

/// The field, or its default if the message has ended.
#[expect(clippy::unnecessary_wraps, reason = "serde wants this signature")]
pub(crate) fn if_told<'a, D: Deserializer<'a>, T: Deserialize<'a> + Default>(
    end: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(end).unwrap_or_default())
}
