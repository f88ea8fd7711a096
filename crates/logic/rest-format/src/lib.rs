//! What the REST API reads and writes: routes, parameters, bodies, cursors and receipts. No IO.
//!
//! `gofka-rest` serves the requests. Everything that a client sends is parsed here, and the fuzz
//! target `rest` covers it.

pub mod batches;
pub mod body;
pub mod cursor;
mod envelope;
mod error;
pub mod fetched;
pub mod openapi;
pub mod query;
pub mod receipt;
pub mod render;
pub mod routes;
mod shapes;
#[cfg(test)]
mod tests;
pub mod v3;

pub use error::{Error, Result};
