//! Keys, certificates, OAuth and Kerberos verification, and the state that limits access to a node.
//!
//! The rules without IO are in `gofka-auth`, and `gofka-tls` reads key stores. `net/` and `http/`
//! use this module to authenticate their connections.

pub mod certificate_reload;
pub mod handshake_budget;
#[cfg(feature = "gssapi")]
pub mod kerberos;
pub mod oauth;
pub mod plain_access;
pub mod plain_clients;
pub mod policy;
pub mod trust;
