//! The limits of one schema and of one record.
//!
//! `docs/reference/schema-registry-limits.md` lists them for users.

/// The size of a schema's text. Confluent Cloud allows 1 MB.
pub const TEXT_BYTES_MAX: usize = 4 << 20;

/// The size of a schema together with all that it imports.
pub const TOTAL_BYTES_MAX: usize = 16 << 20;

/// The values in an Avro or JSON schema with its imports, counted by their punctuation.
pub const JSON_VALUES_MAX: usize = 1_250_000;

/// The depth of brackets and braces in a schema's text, and of the values in a record.
pub const NESTING_MAX: usize = 120;

/// The size of the JSON text that one record may decode to.
pub const DECODED_BYTES_MAX: usize = 64 << 20;

/// The stack that a thread needs to work with any schema and record within these limits.
pub const STACK_BYTES: usize = 16 << 20;
