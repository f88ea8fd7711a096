//! Provides the text of `gofka --version`: the version, and the commit when it is known.
//!
//! The commit comes from `SOURCE_COMMIT`, or else from git. A debug build does not ask git, because
//! every commit would then recompile this crate and its tests.

use std::env;
use std::path::Path;
use std::process::Command;

/// How many hexadecimal digits of the commit are shown.
const DIGITS: usize = 8;

fn main() {
    println!("cargo::rerun-if-env-changed=SOURCE_COMMIT");
    let given = env::var("SOURCE_COMMIT").ok().filter(|commit| !commit.trim().is_empty());
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let commit = given.or_else(|| is_release.then(checked_out_commit).flatten());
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
}

fn checked_out_commit() -> Option<String> {
    // Sources that were unpacked inside another repository must not get its commit.
    if !Path::new("../.git").exists() {
        return None;
    }
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    for name in ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref()) {
        let path = git(&["rev-parse", "--git-path", name])?;
        // Cargo would run this script at every build for a path that does not exist.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
