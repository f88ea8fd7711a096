//! This crate has only a manifest.
//!
//! Cargo compiles a library again, with all that depends on it, when another command needs other
//! features of it. `gofka-server` and `xtask` depend on this crate, which enables those features
//! for every command. The CI tier names any library that is compiled twice.
