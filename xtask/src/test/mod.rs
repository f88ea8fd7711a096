//! `cargo xtask test`: the tiers of tests, which `docs/design/testing.md` describes.
//!
//! `listing` finds the tests of the build, `tiers` divides them, `schedule` decides which run side
//! by side, `execute` runs one, and `tally` counts the results (ADR 28). No failure stops a run,
//! unless it leaves nothing to test. `parts` has the gate and the search.

mod execute;
pub(crate) mod kafka;
mod listing;
mod parts;
mod portable;
mod schedule;
pub(crate) mod selections;
mod shared_build;
mod tally;
mod tiers;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use std::{env, fs, thread};

use clap::{ArgGroup, Args};
use compat_tests::setup::{self, Packages, Tool};

use self::execute::Conditions;
use self::listing::Test;
use self::tally::Tally;
use self::tiers::Tier;
use crate::{builds, check, code_size, guard, root, site, step, tidy};

/// Only a test that hangs takes so long.
const LIMIT: Duration = Duration::from_secs(15 * 60);

#[derive(Args)]
#[command(group = ArgGroup::new("mode").args(["package", "ci", "gate", "search", "full", "part"]))]
#[command(group = ArgGroup::new("parts").args(["gate", "search", "full"]))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Options {
    /// Run only the tests of the first and the CI tier that have one of these texts in their name;
    /// with --gate, --search or --full, only the parts whose names start with one
    #[arg(value_name = "NAME", conflicts_with_all = ["ci", "part"])]
    names: Vec<String>,
    /// Build and run only the unit tests of this crate, such as gofka-requests
    #[arg(long, short, value_name = "CRATE")]
    package: Option<String>,
    /// Run the CI tier instead: the lints, the other clients, and the tests that need root
    #[arg(long)]
    ci: bool,
    /// Test one binary for a release, except for the parts that it has already passed (as root)
    #[arg(long)]
    gate: bool,
    /// Look for bugs with new seeds for about so long, beginning with the part that ran longest ago
    /// (as root)
    #[arg(long, value_name = "MINUTES")]
    search: Option<u64>,
    /// Run the gate, and then each part of the search that has not passed yet, which takes hours
    #[arg(long)]
    full: bool,
    /// The binary to test; by default GOFKA_BIN, or else a new dist build (for --search, a release
    /// build). For --part, set GOFKA_BIN
    #[arg(long, value_name = "FILE", requires = "parts")]
    #[arg(conflicts_with_all = ["package", "ci", "part"])]
    binary: Option<PathBuf>,
    /// List the parts and their results, and run nothing
    #[arg(long, requires = "parts", conflicts_with_all = ["package", "ci", "part"])]
    list: bool,
    /// Run one part of the gate or the search with its output, and store no result; GOFKA_BIN names
    /// the binary
    #[arg(long, value_name = "NAME")]
    part: Option<String>,
    /// The seed for --part [default: 1]
    #[arg(long, requires = "part", conflicts_with_all = ["names", "package", "ci", "parts"])]
    seed: Option<u32>,
}

impl Options {
    fn binary(&self) -> Option<PathBuf> {
        self.binary.clone().or_else(builds::given_binary)
    }
}

pub(crate) fn run(options: &Options) -> ExitCode {
    match options {
        Options { gate: true, .. } | Options { full: true, .. } => {
            step::exit_code(parts::gate::run(options))
        }
        Options { search: Some(minutes), .. } => {
            step::exit_code(parts::search::run(options, *minutes))
        }
        Options { part: Some(name), seed, .. } => {
            let tally = Tally::new(true);
            tally.group(name, || parts::run(name, seed.map(u64::from), &tally));
            summarize("part", tally)
        }
        Options { ci: true, .. } => summarized("ci", |tally| ci_tier(&[], tally)),
        Options { package: Some(package), names, .. } => summarized("named", |tally| {
            tally.group("the unit tests", || unit_tests(package, names, tally));
        }),
        Options { names, .. } if names.is_empty() => {
            summarized("first", |tally| first_tier(&[], tally))
        }
        Options { names, .. } => summarized("named", |tally| {
            tally.group("the named tests", || named_tests(names, tally));
        }),
    }
}

fn summarized(name: &str, work: impl FnOnce(&Tally)) -> ExitCode {
    let tally = Tally::new(env::var("CI").is_ok_and(|ci| ci.eq_ignore_ascii_case("true")));
    work(&tally);
    summarize(name, tally)
}

/// Writes the times of the tests to `target/results`, and prints the line
/// `N passed, N failed, N skipped`.
fn summarize(name: &str, tally: Tally) -> ExitCode {
    let results = builds::target().join("results");
    let times = results.join(format!("test-times-{name}.tsv"));
    match fs::create_dir_all(&results).and_then(|()| fs::write(&times, tally.times())) {
        Ok(()) => tally.say(&format!("the CPU time of each test is in {}", times.display())),
        Err(cause) => eprintln!("xtask: cannot write {}: {cause}", times.display()),
    }
    let (has_failed, summary) = tally.summary();
    println!("{summary}");
    if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

fn first_tier(environment: &[(&str, &str)], tally: &Tally) {
    if tally.step("system packages", || system_packages(Packages::FirstTier)).is_none() {
        return;
    }
    tally.say("building the broker and the tests, and installing the Python clients");
    let tests = thread::scope(|scope| {
        scope.spawn(|| tally.step("installation of the clients", || install(&Tool::FIRST_TIER)));
        tally.step("build", || listing::list(&builds::first_tier_tests()?))
    });
    let Some(tests) = tests else { return };
    tally.step("the tables of the tiers", || tiers::check(&tests));
    let environment = &[environment, &[(setup::FIRST_TIER_VARIABLE, "1")]].concat();
    tally.group("the tests", || {
        run_tests(&tests, |test| Tier::of(test) == Tier::First, environment, tally)
    });
}

/// The lints are here and not in the first tier, because their verdicts depend on the toolchain.
fn ci_tier(environment: &[(&str, &str)], tally: &Tally) {
    if tally.step("system packages", || system_packages(Packages::CiTier)).is_none() {
        return;
    }
    tally.step("format", check::format);
    tally.step("tidy", || tidy::run(&root()));
    tally.say("building the examples and the benchmarks, and installing the clients");
    let built = thread::scope(|scope| {
        scope.spawn(|| {
            let tools = [&Tool::DRIVERS[..], &Tool::OTHERS, &[Tool::CargoDeny]].concat();
            tally.step("installation of the clients and tools", || install(&tools));
            tally.step("cargo-deny", check::dependencies);
            tally.step("the site of the docs", site::build);
        });
        tally.step("clippy", || check::clippy(&[]));
        tally.step("build", || Ok((builds::tests()?, builds::examples_and_benchmarks()?)))
    });
    let Some((tests, others)) = built else { return };
    tally.step("one build for all commands", || shared_build::check(&tests));
    tally.step("amount of generated code", code_size::check);
    thread::scope(|scope| {
        scope.spawn(|| tally.step("instruction counts", || guard::check(&others.programs)));
        tally.group("the tests", || {
            let mut tests = listing::list(&tests)?;
            tests.retain(|test| Tier::of(test) == Tier::Ci);
            tests.extend(listing::list(&builds::benchmark_tests()?)?);
            run_tests(&tests, |_| true, environment, tally)
        });
    });
}

/// A test that is run by name installs what it needs.
fn named_tests(names: &[String], tally: &Tally) -> Result<(), String> {
    system_packages(Packages::FirstTier)?;
    let tests = listing::list(&builds::first_tier_tests()?)?;
    let is_named = |test: &Test| {
        Tier::of(test) != Tier::Full && names.iter().any(|name| test.id.contains(name))
    };
    if tests.iter().any(|test| is_named(test) && test.is_among(&["clients examples::"])) {
        builds::examples_and_benchmarks()?;
    }
    run_tests(&tests, is_named, &[], tally)
}

fn unit_tests(package: &str, names: &[String], tally: &Tally) -> Result<(), String> {
    let built = if package == "gofka-bench" {
        builds::benchmark_tests()
    } else {
        builds::unit_tests(package)
    };
    let mut tests = listing::list(&built?)?;
    tests.retain(|test| names.is_empty() || names.iter().any(|name| test.id.contains(name)));
    run_tests(&tests, |_| true, &[], tally)
}

fn run_tests(
    all: &[Test],
    is_wanted: impl Fn(&Test) -> bool,
    environment: &[(&str, &str)],
    tally: &Tally,
) -> Result<(), String> {
    let tests: Vec<&Test> = all.iter().filter(|test| is_wanted(test)).collect();
    tally.say(&format!("running {} tests", tests.len()));
    schedule::run(
        &tests,
        schedule::default_slots(),
        Conditions { environment, limit: LIMIT },
        tally,
    )
}

fn system_packages(packages: Packages) -> Result<(), String> {
    setup::ensure_system_packages(packages).map_err(|error| error.to_string())
}

fn install(tools: &[Tool]) -> Result<(), String> {
    let failed = Tool::install_all(tools).into_iter();
    let failed = failed.filter_map(|(tool, it)| Some(format!("{tool:?}: {}", it.err()?)));
    nothing(&failed.collect::<Vec<_>>())
}

/// Fails with these problems, if there are any.
fn nothing(problems: &[String]) -> Result<(), String> {
    if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
}
