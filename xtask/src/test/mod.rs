//! `cargo xtask test`: the three tiers of tests, which `docs/design/testing.md` describes.
//!
//! `listing` finds the tests of the build, `tiers` divides them, `schedule` decides which run side
//! by side, `execute` runs one, and `tally` counts the results (ADR 28). No failure stops a run,
//! unless it leaves nothing to test.

mod execute;
mod full;
pub(crate) mod kafka;
mod listing;
mod portable;
mod schedule;
pub(crate) mod selections;
mod shared_build;
mod tally;
mod tiers;

use std::process::ExitCode;
use std::time::Duration;
use std::{env, fs, thread};

use clap::Args;
use compat_tests::setup::{self, Packages, Tool};

use self::execute::Conditions;
use self::listing::Test;
use self::tally::Tally;
use self::tiers::Tier;
use crate::{builds, check, code_size, guard, root, site, tidy};

/// Only a test that hangs takes so long.
const LIMIT: Duration = Duration::from_secs(15 * 60);

#[derive(Args)]
pub(crate) struct Options {
    /// Run only the tests of the first and the CI tier that have one of these texts in their name;
    /// with --full, only the parts whose names start with one
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Build and run only the unit tests of this crate, such as gofka-requests
    #[arg(long, short, value_name = "CRATE", conflicts_with_all = ["ci", "full"])]
    package: Option<String>,
    /// Run the CI tier instead: the lints, the other clients, and the tests that need root
    #[arg(long, conflicts_with_all = ["full", "names"])]
    ci: bool,
    /// Run all tiers, which takes hours, except for the parts that have passed on these sources
    #[arg(long)]
    full: bool,
    /// List the parts of --full, and which of them have passed on these sources
    #[arg(long, requires = "full")]
    list: bool,
}

pub(crate) fn run(options: &Options) -> ExitCode {
    match options {
        Options { list: true, .. } => full::list(),
        Options { full: true, names, .. } => summarized("full", |tally| full::run(names, tally)),
        Options { ci: true, .. } => summarized("ci", ci_tier),
        Options { package: Some(package), names, .. } => summarized("named", |tally| {
            tally.step("the unit tests", || unit_tests(package, names, tally));
        }),
        Options { names, .. } if names.is_empty() => summarized("first", first_tier),
        Options { names, .. } => summarized("named", |tally| {
            tally.step("the named tests", || named_tests(names, tally));
        }),
    }
}

/// Runs `work`, writes the times of its tests to `target/results`, and ends with the line
/// `N passed, N failed, N skipped`.
fn summarized(name: &str, work: impl FnOnce(&Tally)) -> ExitCode {
    let tally = Tally::new(env::var("CI").is_ok_and(|ci| ci.eq_ignore_ascii_case("true")));
    work(&tally);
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

fn first_tier(tally: &Tally) {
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
    let environment = &[(setup::FIRST_TIER_VARIABLE, "1")];
    tally.step("the tests", || {
        run_tests(&tests, |test| Tier::of(test) == Tier::First, environment, tally)
    });
}

/// The lints are here and not in the first tier, because their verdicts depend on the toolchain.
fn ci_tier(tally: &Tally) {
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
        tally.step("the tests", || {
            let mut tests = listing::list(&tests)?;
            tests.retain(|test| Tier::of(test) == Tier::Ci);
            tests.extend(listing::list(&builds::benchmark_tests()?)?);
            run_tests(&tests, |_| true, &[], tally)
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
