//! Rules out quickly that a batch has records with a schema id.
//!
//! Used by the web console's message search, for each batch that does not contain the search text.
//! It is in this crate because release builds optimize `gofka-console` for size.

use crate::record::RecordWalk;

/// Whether any of `count` uncompressed records may name a schema, in one of the ways that
/// `gofka_schema::framing` reads.
pub fn may_have_schema_ids(records: &[u8], count: i32) -> bool {
    let starts_like_id = |data: Option<&[u8]>| matches!(data, Some([0 | 1, _, _, _, _, ..]));
    let mut walk = RecordWalk::new(records, count);
    while let Ok(Some(record)) = walk.next_record() {
        if starts_like_id(record.key)
            || starts_like_id(record.value)
            || record.headers().any(|(name, _)| name.ends_with(b"_schema_id"))
        {
            return true;
        }
    }
    false
}
