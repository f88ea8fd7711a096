//! `bodies/recovery.rs` under libFuzzer.

#![no_main]

#[path = "../bodies/recovery.rs"]
mod body;
#[path = "../corpus.rs"]
mod corpus;
#[expect(dead_code, reason = "the body uses only some of its functions")]
#[path = "../bodies/log_directory.rs"]
mod log_directory;

use std::path::PathBuf;
use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;

static DIR: LazyLock<PathBuf> = LazyLock::new(corpus::folder);

fuzz_target!(init: corpus::plant(body::seeds()), |data: &[u8]| body::run(&DIR, data));
