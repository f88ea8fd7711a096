//! Selects records by an expression in the Common Expression Language (ADR 50), and decodes keys
//! and values that have no schema. Used by `gofka consume` and by the web console.

mod compile;
mod decoder;
mod evaluate;
mod fields;
mod filter;
mod json;
mod mistake;
mod number;
mod pattern;
mod skipped;
#[cfg(test)]
mod tests;
mod value;

pub use decoder::{Decoded, Decoder, Undecodable, hex};
pub use filter::{Data, Filter, HEADERS_MAX, Record};
pub use mistake::Mistake;
pub use skipped::{Reason, Skipped};
