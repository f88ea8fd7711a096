//! `cargo xtask test --full`: all tiers, in named parts of under an hour each.
//!
//! A part that has passed is noted in `target/results/full-tier`, with a hash of the sources. A
//! later run on the same sources continues with the other parts.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Instant;
use std::{env, fs};

use compat_tests::setup::{self, Tool};
use compat_tests::skip;

use super::tally::Tally;
use super::{portable, selections};
use crate::{builds, dist, root, step};

/// The seeds of the fault runs.
const SEEDS: [u64; 3] = [1, 2, 3];
/// The cluster faults of one seed are divided into so many parts.
const CLUSTER_SLICES: usize = 3;

type Work = Box<dyn Fn(&Tally) -> Result<(), String>>;

struct Part {
    name: String,
    work: Work,
}

fn parts() -> Vec<Part> {
    let part = |name: &str, work: Work| Part { name: name.to_owned(), work };
    let tier = |tier: fn(&Tally)| -> Work {
        Box::new(move |tally| {
            tier(tally);
            Ok(())
        })
    };
    let mut parts = vec![
        part("first", tier(super::first_tier)),
        part("ci", tier(super::ci_tier)),
        part("clippy-no-default-features", Box::new(|_| clippy_without_default_features())),
        part("oldest-rust", Box::new(|_| check_with_oldest_rust())),
    ];
    parts.extend(selections::PARTS.map(|it| part(it.name, Box::new(move |tally| it.run(tally)))));
    parts.extend([
        part("three-nodes", Box::new(|_| selections::three_nodes())),
        part("simulator", Box::new(|_| more_simulator_seeds())),
    ]);
    // Any user can build the packages, but only root can test the Debian package.
    parts.extend(dist::default_platforms().into_iter().map(|platform| {
        let work = move |_: &Tally| dist::run_for(platform).and_then(|()| as_root());
        part(&format!("dist-{}", platform.name), Box::new(work))
    }));
    let faults = |name: String, arguments: String| {
        part(&format!("faults-{name}"), Box::new(move |_| faults(&arguments, &[])))
    };
    let slices = |name: String, arguments: String| {
        (1..=CLUSTER_SLICES).map(move |k| {
            let arguments = format!("cluster {arguments} --slice {k}/{CLUSTER_SLICES}");
            faults(format!("{name}-{k}"), arguments)
        })
    };
    for seed in SEEDS {
        for fault in ["power", "kill", "full", "tiering"] {
            parts.push(faults(format!("{seed}-{fault}"), format!("{fault} --seed {seed}")));
        }
        parts.extend(slices(format!("{seed}-cluster"), format!("--no-kafka --seed {seed}")));
    }
    // What Apache Kafka's clusters lose fails no run, so one seed shows that these runs work.
    parts.extend(slices("kafka-cluster".to_owned(), "--only shipped".to_owned()));
    parts.push(part("portable-tests", Box::new(portable::run)));
    parts.push(part("portable-faults", Box::new(|_| portable_faults())));
    parts
}

/// Runs the parts whose names start with one of `names`. Without names, runs the parts that have
/// not passed on these sources.
pub(super) fn run(names: &[String], tally: &Tally) {
    let parts = parts();
    let Some(sources) = tally.step("choice of the parts", || {
        let is_known = |name: &&String| parts.iter().any(|part| part.name.starts_with(*name));
        match names.iter().find(|name| !is_known(name)) {
            Some(name) => Err(format!("no part starts with {name}: --full --list shows them")),
            None => hash_of_sources(),
        }
    }) else {
        return;
    };
    for Part { name, work } in &parts {
        if !names.is_empty() && !names.iter().any(|it| name.starts_with(it)) {
            continue;
        }
        if names.is_empty() && seconds_to_pass(name, &sources).is_some() {
            tally.say(&format!("part {name} has already passed on these sources"));
            continue;
        }
        tally.say(&format!("part {name}"));
        let (begin, before) = (Instant::now(), tally.not_passed());
        let _was_not_there = fs::remove_file(note(name));
        tally.step(&format!("part {name}"), || {
            work(tally)?;
            // With `GOFKA_BIN`, the part has tested another binary than that of these sources.
            if tally.not_passed() > before || env::var_os("GOFKA_BIN").is_some() {
                return Ok(());
            }
            let text = format!("{sources} {}\n", begin.elapsed().as_secs());
            let written = fs::create_dir_all(note("")).and_then(|()| fs::write(note(name), text));
            written.map_err(|cause| format!("cannot write {}: {cause}", note(name).display()))
        });
    }
}

/// Prints each part, and whether it has passed on these sources.
pub(super) fn list() -> ExitCode {
    let sources = match hash_of_sources() {
        Ok(sources) => sources,
        Err(error) => {
            eprintln!("xtask: {error}");
            return ExitCode::FAILURE;
        }
    };
    let line = |Part { name, .. }: Part| match seconds_to_pass(&name, &sources) {
        Some(seconds) => format!("{name:28}passed in {} min\n", seconds.div_ceil(60)),
        None => format!("{name:28}has not passed on these sources\n"),
    };
    // One write, so that `head` can close the pipe after it.
    print!("{}", parts().into_iter().map(line).collect::<String>());
    ExitCode::SUCCESS
}

fn note(part: &str) -> PathBuf {
    builds::target().join("results/full-tier").join(part)
}

/// How long a part took, if it has passed on these sources.
fn seconds_to_pass(part: &str, sources: &str) -> Option<u64> {
    fs::read_to_string(note(part)).ok()?.strip_prefix(sources)?.trim().parse().ok()
}

/// A hash of the names and contents of all files that git does not ignore.
fn hash_of_sources() -> Result<String, String> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    let listed = step::output(&mut git)?;
    let mut paths: Vec<&str> = listed.split_terminator('\0').collect();
    paths.sort_unstable();
    let mut hasher = DefaultHasher::new();
    for path in paths {
        // A file that was deleted, but is still in the index, has no content.
        if let Ok(content) = fs::read(root().join(path)) {
            (path, content).hash(&mut hasher);
        }
    }
    Ok(format!("{:016x}", hasher.finish()))
}

/// The fuzz targets build the broker without its commands.
fn clippy_without_default_features() -> Result<(), String> {
    let targets = ["clippy", "--package", "gofka-server", "--no-default-features"];
    step::cargo("clippy", &[&targets[..], &["--", "-D", "warnings"]].concat(), &[])
}

/// The README and the container image use this compiler. Clippy knows which functions it lacks, but
/// not which implementations of traits.
fn check_with_oldest_rust() -> Result<(), String> {
    Tool::OldestRust.install().map_err(|cause| format!("cannot install Rust: {cause}"))?;
    let [cargo, rustc] = ["cargo", "rustc"].map(|it| setup::oldest_rust(it).display().to_string());
    let target = builds::target().join("oldest-rust").display().to_string();
    let arguments = ["check", "--locked", "--workspace", "--all-targets", "--keep-going"];
    let environment = [("RUSTC", rustc.as_str()), ("CARGO_TARGET_DIR", &target)];
    step::run("oldest Rust", &cargo, &arguments, &environment)
}

/// The other tiers run the seeds before these.
fn more_simulator_seeds() -> Result<(), String> {
    builds::tests()?;
    let program = builds::target().join("debug/gofka-sim").display().to_string();
    step::run("simulation of operators", &program, &["--operators", "--seeds", "30..500"], &[])?;
    step::run("simulation", &program, &["--seeds", "200..2200"], &[])
}

fn as_root() -> Result<(), String> {
    let is_root = rustix::process::geteuid().is_root();
    if is_root { Ok(()) } else { Err(format!("{}this part needs root", skip::PREFIX)) }
}

/// The fault runs need a process of their own, which starts itself again in namespaces.
fn faults(arguments: &str, environment: &[(&str, &str)]) -> Result<(), String> {
    as_root()?;
    let line = format!("xtask faults {arguments} --rounds 1");
    step::cargo("faults", &line.split(' ').collect::<Vec<_>>(), environment)
}

/// The faults of a single node's disk and process, with the code that macOS runs.
fn portable_faults() -> Result<(), String> {
    as_root()?;
    let (_, binary) = portable::build()?;
    faults("power kill full --no-kafka", &[("GOFKA_BIN", &binary)])
}
