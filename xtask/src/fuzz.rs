//! `cargo xtask fuzz`: runs the targets of `fuzz/` for a while, one after the other.
//!
//! Needs a nightly toolchain. cargo-fuzz is installed below the target directory where it is
//! missing; inputs that the fuzzer finds stay there too.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use clap::Args;
use serde_json::Value;

use crate::{root, step};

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
    /// Which targets; all where none is named
    targets: Vec<String>,
}

/// Fuzzes each target that was asked for.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let target_dir = root().join("target");
    install(&target_dir.join("tools"))?;
    let seconds = format!("-max_total_time={}", options.seconds);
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
    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", target_dir.join("tools/bin").display());
    for target in targets {
        let corpus = target_dir.join("fuzz-corpus").join(target);
        std::fs::create_dir_all(&corpus).map_err(|e| format!("{}: {e}", corpus.display()))?;
        let artifacts = format!("-artifact_prefix={}/fuzz-found-{target}-", target_dir.display());
        let corpus = corpus.display().to_string();
        let fuzz_target_dir = target_dir.join("fuzz").display().to_string();
        let arguments = [
            "+nightly",
            "fuzz",
            "run",
            "--fuzz-dir",
            "fuzz",
            "--target-dir",
            &fuzz_target_dir,
            // The sanitizer makes the build slow and finds nothing in code without `unsafe`.
            "--sanitizer",
            "none",
            "--codegen-units=16",
            "--features",
            &features,
            target,
            &corpus,
            "--",
            &seconds,
            &artifacts,
            INPUT_BYTES_MAX,
            RESIDENT_MIB_MAX,
            INPUT_SECONDS_MAX,
            "-print_final_stats=1",
        ];
        step::cargo(&format!("fuzz {target}"), &arguments, &[("PATH", &path)])?;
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
