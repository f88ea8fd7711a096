//! The limits that only Protobuf schemas have. They bound the work of the libraries, which search
//! some lists from start to end.

use crate::limits::TEXT_BYTES_MAX;
use crate::types::InvalidSchema;

/// The statements and list items in one file, and the definitions in a schema with its imports.
/// Parsing that many takes about 200 MB.
pub(super) const ELEMENTS_MAX: usize = 60_000;

/// The fields of one message, and the values of one enum.
pub(super) const MEMBERS_MAX: usize = 10_000;

/// The ranges of one message or enum, the fields of one oneof, and the extensions and the imported
/// files of one schema.
pub(super) const LIST_MAX: usize = 1_000;

/// The length of a fully qualified name.
pub(super) const NAME_BYTES_MAX: usize = 512;

/// The depth of message declarations, which is protoc's limit, and of packages and option values.
pub(super) const DEPTH_MAX: usize = 31;

/// Refuses a `count` of `what` that is above `limit`.
pub(super) fn at_most(count: usize, limit: usize, what: &str) -> Result<(), InvalidSchema> {
    if count > limit {
        let why = format!("the schema exceeds the limit of {limit} {what}");
        return Err(InvalidSchema::TooLarge(why));
    }
    Ok(())
}

/// Refuses a schema that is too large in a form that the registry stores or returns.
pub(super) fn check_printed(bytes: usize) -> Result<(), InvalidSchema> {
    at_most(bytes, TEXT_BYTES_MAX, "bytes when it is formatted with fully qualified names")
}
