//! This crate has only a build script. `gofka-core` depends on it, so that the script runs early.
