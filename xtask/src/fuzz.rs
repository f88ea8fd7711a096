//! `cargo xtask fuzz`: runs the targets of `fuzz/` for a while, one after the other.
//!
//! Needs a nightly toolchain. cargo-fuzz is installed below the target directory where it is
//! missing; inputs that the fuzzer finds stay there too.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use serde_json::Value;

use crate::{builds, root, step};

const CARGO_FUZZ: &str = "0.13.1";

/// What an input may be at most; long ones are slow and find little.
const INPUT_BYTES_MAX: &str = "-max_len=8192";
const RESIDENT_MIB_MAX: &str = "-rss_limit_mb=2048";
/// An input that takes this long is a finding.
const INPUT_SECONDS_MAX: &str = "-timeout=10";

#[derive(Args)]
pub(crate) struct Options {
    /// How long each target runs, in seconds
    #[arg(long, default_value_t = 60)]
    seconds: u32,
    /// The seed of the fuzzer; a new one by default
    #[arg(long)]
    seed: Option<u64>,
    /// Run only this input, to repeat a failure
    #[arg(long, value_name = "FILE", requires = "targets")]
    #[arg(conflicts_with_all = ["seconds", "seed"])]
    input: Option<PathBuf>,
    /// Which targets; all where none is named
    targets: Vec<String>,
}

/// A seed above those that tests use anyway. Every tool accepts it, because it fits into 31 bits.
pub(crate) fn new_seed() -> u64 {
    10_000 + RandomState::new().hash_one(0) % 1_000_000_000
}

/// The part of the search.
pub(crate) fn run_all(seed: u64) -> Result<(), String> {
    run(&Options { seconds: 30, seed: Some(seed), input: None, targets: Vec::new() })
}

/// Fuzzes each target that was asked for, even after one has failed.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let required = required_features()?;
    let names: Vec<&str> = required.keys().map(String::as_str).collect();
    let asked = options.targets.iter().map(String::as_str);
    let targets: Vec<&str> =
        if options.targets.is_empty() { names.clone() } else { asked.collect() };

    // All targets get the same features, so that no library is compiled twice.
    let mut features = BTreeSet::new();
    for target in &targets {
        let Some(needed) = required.get(*target) else {
            return Err(format!("no fuzz target {target}; there are {}", names.join(", ")));
        };
        features.extend(needed.iter().map(String::as_str));
    }
    let features = Vec::from_iter(features).join(",");

    install(&builds::target().join("tools"))?;
    let mut failures = Vec::new();
    for target in targets {
        let result = match &options.input {
            Some(input) => cargo_fuzz(target, &features, input, &[]),
            None => fuzz(target, &features, options),
        };
        failures.extend(result.err());
    }
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
}

fn fuzz(target: &str, features: &str, options: &Options) -> Result<(), String> {
    let corpus = builds::target().join("fuzz-corpus").join(target);
    let results = builds::target().join("results");
    for directory in [&corpus, &results] {
        fs::create_dir_all(directory)
            .map_err(|cause| format!("cannot create {}: {cause}", directory.display()))?;
    }

    let seed = options.seed.unwrap_or_else(new_seed);
    let found = results.join(format!("fuzz-found-{target}-{seed}"));
    // The corpus has grown since this seed failed, so the fuzzer may not find that input again.
    let repeated = if found.exists() { cargo_fuzz(target, features, &found, &[]) } else { Ok(()) };
    let flags = [
        format!("-seed={seed}"),
        format!("-max_total_time={}", options.seconds),
        format!("-exact_artifact_path={}", found.display()),
    ];

    match repeated.and_then(|()| cargo_fuzz(target, features, &corpus, &flags)) {
        Err(error) if found.exists() => {
            let input = step::quote(&found.to_string_lossy());
            Err(format!("{error}. To repeat it: cargo xtask fuzz {target} --input {input}"))
        }
        result => result,
    }
}

/// Builds a target, and runs it with a corpus or with one input. `flags` are for libFuzzer.
fn cargo_fuzz(target: &str, features: &str, inputs: &Path, flags: &[String]) -> Result<(), String> {
    let inputs = fs::canonicalize(inputs)
        .map_err(|cause| format!("cannot read {}: {cause}", inputs.display()))?;
    let inputs = inputs.display().to_string();
    let target_dir = builds::target().join("fuzz").display().to_string();

    let mut arguments = vec!["+nightly", "fuzz", "run", "--fuzz-dir", "fuzz"];
    // The sanitizer makes the build slow and finds nothing in code without `unsafe`.
    arguments.extend(["--sanitizer", "none", "--codegen-units=16", "--target-dir", &target_dir]);
    arguments.extend(["--features", features, target, &inputs, "--", "-print_final_stats=1"]);
    arguments.extend([INPUT_BYTES_MAX, RESIDENT_MIB_MAX, INPUT_SECONDS_MAX]);
    arguments.extend(flags.iter().map(String::as_str));

    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", builds::target().join("tools/bin").display());
    step::cargo(&format!("fuzz {target}"), &arguments, &[("PATH", &path)])
}

/// Checks that each target compiles with only the features that it requires. A run of all targets
/// enables all features, and so would not notice a missing one.
pub(crate) fn check_features() -> Result<(), String> {
    let sets: BTreeSet<Vec<String>> = required_features()?.into_values().collect();
    for features in sets {
        let features = format!("--features={}", features.join(","));
        let arguments =
            ["check", "--locked", "--manifest-path=fuzz/Cargo.toml", "--bins", &features];
        let target_dir = builds::target().display().to_string();
        step::cargo("fuzz targets", &arguments, &[("CARGO_TARGET_DIR", &target_dir)])?;
    }
    Ok(())
}

/// Every target of `fuzz/Cargo.toml`, with the features that it requires.
fn required_features() -> Result<BTreeMap<String, Vec<String>>, String> {
    let mut cargo = Command::new(step::cargo_program());
    cargo.args(["metadata", "--no-deps", "--format-version=1", "--manifest-path"]);
    let text = step::output(cargo.arg(root().join("fuzz/Cargo.toml")))?;
    let metadata: Value = serde_json::from_str(&text)
        .map_err(|cause| format!("cannot read the output of cargo metadata: {cause}"))?;
    let mut required = BTreeMap::new();
    for target in metadata["packages"][0]["targets"].as_array().into_iter().flatten() {
        let name = target["name"].as_str().ok_or("cargo lists a fuzz target without a name")?;
        let features = target["required-features"].as_array().into_iter().flatten();
        let features = features.filter_map(Value::as_str).map(str::to_owned).collect();
        required.insert(name.to_owned(), features);
    }
    Ok(required)
}

fn install(tools: &Path) -> Result<(), String> {
    if tools.join("bin/cargo-fuzz").exists() {
        return Ok(());
    }
    let tools = tools.display().to_string();
    let arguments =
        ["install", "--root", &tools, "cargo-fuzz", "--version", CARGO_FUZZ, "--locked"];
    step::cargo("cargo-fuzz", &arguments, &[])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_is_found_with_its_features() {
        let required = required_features().unwrap();
        let files = std::fs::read_dir(root().join("fuzz/fuzz_targets")).unwrap();
        assert_eq!(required.len(), files.count());
        assert_eq!(required["handler"], ["broker"]);
        assert!(required["codecs"].is_empty());
    }
}
