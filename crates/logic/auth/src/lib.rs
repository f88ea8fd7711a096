//! Authentication and authorization: principals, both sides of SASL, ACLs, and the access decision.
//!
//! **Invariant:** nothing in this crate does IO. Time and random bytes are arguments.

pub mod access;
pub mod authorizer;
pub mod kerberos_name;
pub mod principal;
pub mod principal_mapping;
pub mod sasl;
mod substitution;
