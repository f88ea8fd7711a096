//! What the record types share: key types, the limit on strings, and the version prefix of a value.

use gofka_core::coordinator::{Reader, RecordError};

/// Key type of an offset as Kafka wrote it before it had groups; same fields as type 1.
pub(super) const TYPE_LEGACY_OFFSET: i16 = 0;
pub(super) const TYPE_OFFSET: i16 = 1;
pub(super) const TYPE_GROUP: i16 = 2;
/// Gofka's own. Kafka and earlier releases skip a record of an unknown type.
pub(super) const TYPE_STATE_EPOCH_BASE: i16 = 10_000;

/// The longest string that a group's record can hold. It leaves space for a member ID's suffix.
pub(in crate::group) const TEXT_BYTES_MAX: usize = 32_000;

/// Returns a reader at the first field of a flexible value. Accepts only the `known` version.
pub(super) fn open_value(
    record_type: i16,
    known: i16,
    value: Option<&[u8]>,
) -> Result<Option<Reader<'_>>, RecordError> {
    let Some(mut value) = value.map(Reader::new) else { return Ok(None) };
    let version = value.i16()?;
    if version != known {
        return Err(RecordError::UnknownVersion { record_type, version });
    }
    value.set_flexible(true);
    Ok(Some(value))
}
