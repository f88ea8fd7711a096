//! The tokens of OAUTHBEARER: whether one is good, and whom it was made for.
//!
//! `login_dialogue.rs` asks a listener's [`Provider`], which keeps the keys up to date. Signatures
//! are checked by aws-lc-rs and addresses are read with rustls, which the broker has for TLS: the
//! libraries for JWT and for HTTP clients bring signers, clocks and protocols that it has no use
//! for.

mod fetch;
mod keys;
mod provider;
#[cfg(test)]
mod tests;
mod token;

pub use fetch::body;
pub use keys::KeySet;
pub use provider::Provider;
pub use token::{Invalid, check};
