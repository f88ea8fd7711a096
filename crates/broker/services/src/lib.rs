//! The tasks of tiered storage and backups, of mirrors, and of the schema registry. Their decisions
//! are in `gofka-tiered`, `gofka-mirror` and `gofka-registry`.

pub mod mirror;
pub mod registry;
pub mod tiered;
