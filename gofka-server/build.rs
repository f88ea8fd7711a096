//! Tells the program its version, its commit and its build profile.
//!
//! The commit comes from `SOURCE_COMMIT`, which the builds of packages and images set. A build in a
//! checkout does not ask git, because every commit would then compile and link the program again.

use std::env;
use std::path::Path;
use std::process::Command;

/// How many hexadecimal digits of the commit are shown.
const DIGITS: usize = 8;

fn main() {
    println!("cargo::rerun-if-env-changed=SOURCE_COMMIT");
    let given = env::var("SOURCE_COMMIT").ok().filter(|commit| !commit.trim().is_empty());
    let commit = given.or_else(commit_of_cargo_install);
    let version = env!("CARGO_PKG_VERSION");
    let text = match commit.as_deref().map(str::trim) {
        None => version.to_owned(),
        Some(commit) if commit.chars().all(|digit| digit.is_ascii_hexdigit()) => {
            format!("{version} ({commit:.DIGITS$})")
        }
        Some(_) => panic!("SOURCE_COMMIT is not the hash of a commit: correct it, or unset it"),
    };
    // `cargo run` passes this variable on, and the broker takes any `GOFKA_*` for a setting.
    println!("cargo::rustc-env=VERSION_WITH_COMMIT={text}");
    println!("cargo::rustc-env=BUILD_PROFILE={}", env::var("PROFILE").unwrap_or_default());
}

/// `cargo install --git` builds in a directory that always has the same commit, and marks it.
fn commit_of_cargo_install() -> Option<String> {
    if !Path::new("../.cargo-ok").exists() {
        return None;
    }
    let output = Command::new("git").args(["rev-parse", "HEAD"]).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
