//! How a record names its schema, in the format of Confluent's serializers.
//!
//! A key or value starts with a zero byte and a 4-byte id, or with a one and a 16-byte GUID.
//! Alternatively, a record header holds these bytes, and the key or value has only the data.

/// The header that names the schema of the key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header that names the schema of the value.
pub const VALUE_HEADER: &str = "__value_schema_id";

/// The name of a schema in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    /// An id, which is unique within one context.
    Id(i32),
    /// A GUID, which is unique in all contexts.
    Guid([u8; 16]),
}

/// Splits a key, a value or a header into the schema id and the bytes that follow it. In a header,
/// these are the message indexes of Protobuf, which belong in front of the data.
pub fn split(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    match bytes.split_first()? {
        (0, rest) => {
            rest.split_first_chunk().map(|(id, data)| (SchemaId::Id(i32::from_be_bytes(*id)), data))
        }
        (1, rest) => rest.split_first_chunk().map(|(guid, data)| (SchemaId::Guid(*guid), data)),
        _ => None,
    }
}

/// The name of the header for the key or for the value.
pub const fn header_name(is_key: bool) -> &'static str {
    if is_key { KEY_HEADER } else { VALUE_HEADER }
}

/// The header that a deserializer uses instead of the prefix: the last one with that name.
pub fn find_header<'a>(
    is_key: bool,
    headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> Option<&'a [u8]> {
    headers.filter(|(name, _)| *name == header_name(is_key).as_bytes()).last()?.1
}

/// A key or value that holds `data` of the schema `id`.
pub fn join(id: i32, data: &[u8]) -> Vec<u8> {
    [&[0], id.to_be_bytes().as_slice(), data].concat()
}
