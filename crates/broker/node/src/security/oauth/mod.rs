//! OAUTHBEARER tokens: validates them and extracts their subject.
//!
//! `net/sasl_exchange.rs` asks a listener's [`Provider`], which keeps the keys up to date.
//! `jsonwebtoken` parses keys and verifies signatures, and `reqwest` fetches the keys.

mod fetch;
mod keys;
mod provider;
#[cfg(test)]
mod tests;
mod token;

pub use keys::KeySet;
pub use provider::Provider;
pub use token::{Invalid, check};
