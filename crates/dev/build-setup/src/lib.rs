//! This crate has no code. Its manifest and its build script serve the build.
//!
//! Cargo compiles a library again, with all that depends on it, when another command needs other
//! features of it. `gofka-core` and `xtask` depend on this crate, which enables those features for
//! every command. The CI tier names any library that is compiled twice.
