//! The cluster as its own CA: the keys, certificates and tokens of this node ([ADR
//! 15](../../../../docs/design/adr/0015-a-cluster-is-its-own-authority.md)).
//!
//! The metadata records whom the cluster trusts. `gofka-cluster` stores what applies to
//! this node in `keyring.rs`, which the internal listener and outgoing connections read.

pub mod certificates;
pub mod keyring;
pub mod names;
pub mod server_certificate;
pub mod token;
