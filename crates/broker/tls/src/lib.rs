//! Key stores, trust stores, X.509 certificates, and the rustls configuration of a listener.
//!
//! `x509-parser` reads certificates, and rustls verifies signatures and ordinary chains. This crate
//! adds the certificates that Apache Kafka accepts and rustls does not. It reads files, and no
//! sockets.

pub mod certificate;
pub mod certificate_choice;
pub mod certificate_refusal;
mod chain;
pub mod client;
pub mod listener;
pub mod name;
pub mod pem;
mod rejection;
pub mod settings;
mod signature;
pub mod stores;
#[cfg(test)]
mod tests;
mod trust_store;
mod verifier;

pub use rejection::Rejection;
pub use trust_store::TrustStore;
pub use verifier::{ClientVerifier, ServerVerifier};
