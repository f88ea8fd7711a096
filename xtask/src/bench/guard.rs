//! `cargo xtask guard`, and a step of each test run: no operation of `gofka-server/benches/micro`
//! takes more than 3 % more instructions than are recorded for it.
//!
//! What is counted is the build of the tests, for a release takes too long to build. Counts hold
//! for one compiler, libc and set of flags: those in the repository are of continuous integration.
//! Any other build is held to what it took at its first run since they were last recorded.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use clap::Args;
use serde_json::Value;

use super::micro;
use crate::step::output;
use crate::{root, test};

const RECORDED: &str = "gofka-server/benches/micro/instructions.tsv";
const PERCENT_MAX: f64 = 3.0;
/// How often each operation is done.
const TIMES: u64 = 100;

/// Instructions each time, by operation.
type Counts = BTreeMap<String, u64>;

#[derive(Args, Default)]
pub(crate) struct Options {
    /// Record the counts instead: `bash .ci/run guard --write` has the flags that they hold for
    #[arg(long)]
    write: bool,
}

/// Counts with the benchmark among the test programs that were `built`.
pub(crate) fn run(options: &Options, built: &[Value]) -> Result<(), String> {
    let begin = Instant::now();
    micro::find_valgrind()?;
    let (build, path) = (this_build()?, root().join(RECORDED));
    if options.write && !build.contains("CARGO_INCREMENTAL=0") {
        return Err("counts are recorded with its flags: bash .ci/run guard --write".into());
    }
    let program = micro::program(built)?;
    let count = || micro::instructions(program, "", TIMES);
    // A machine that takes pages out of its cache meanwhile has reads go another way.
    let mut counts = count().or_else(|_| count())?;
    if options.write {
        return write(&path, &build, &counts);
    }
    let mut recorded = read(&path)?;
    if recorded.lines().next() != Some(&build) {
        let name = BuildHasherDefault::<DefaultHasher>::default().hash_one((&recorded, &build));
        let own = test::target().join(format!("instructions-{name:x}.tsv"));
        if !own.exists() {
            write(&own, &build, &counts)?;
        }
        println!("{RECORDED} is of another build: held to the first run, {}", own.display());
        recorded = read(&own)?;
    }
    let recorded = parse(&recorded);
    if !complaints(&recorded, &counts).is_empty() {
        for (name, again) in count()? {
            counts.entry(name).and_modify(|least| *least = again.min(*least));
        }
    }
    let found = complaints(&recorded, &counts);
    println!("== instructions of {} operations: {} s", counts.len(), begin.elapsed().as_secs());
    if found.is_empty() {
        return Ok(());
    }
    Err(format!("{}\nif that is meant to be: bash .ci/run guard --write", found.join("\n")))
}

/// All that counts depend on beside the source, in one line.
fn this_build() -> Result<String, String> {
    let folder = test::target().display().to_string();
    let asked: [(&str, &[&str]); 4] = [
        ("rustc", &["--version"]),
        ("getconf", &["GNU_LIBC_VERSION"]),
        ("valgrind", &["--version"]),
        ("stat", &["--file-system", "--format=%T", &folder]),
    ];
    let mut facts = vec![std::env::consts::ARCH.to_owned()];
    for (program, arguments) in asked {
        facts.push(output(Command::new(program).args(arguments))?.trim().to_owned());
    }
    for name in ["CARGO_INCREMENTAL", "CFLAGS", "RUSTFLAGS"] {
        facts.extend(std::env::var(name).map(|value| format!("{name}={value}")));
    }
    Ok(format!("# {}", facts.join(", ")))
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|cause| format!("{}: {cause}", path.display()))
}

fn write(path: &Path, build: &str, counts: &Counts) -> Result<(), String> {
    let mut text = format!("{build}\n");
    for (name, count) in counts {
        let _ = writeln!(text, "{count}\t{name}");
    }
    fs::write(path, text).map_err(|cause| format!("{}: {cause}", path.display()))
}

fn parse(text: &str) -> Counts {
    text.lines().filter_map(micro::numbered).collect()
}

fn complaints(recorded: &Counts, counts: &Counts) -> Vec<String> {
    let complaint = |(name, count): (&String, &u64)| {
        let Some(before) = recorded.get(name) else {
            return Some(format!("\"{name}\" has no count in {RECORDED}"));
        };
        let percent = (*count as f64 / *before as f64 - 1.0) * 100.0;
        (percent > PERCENT_MAX).then(|| {
            format!("\"{name}\" takes {percent:.1} % more instructions: {count}, not {before}")
        })
    };
    let gone = recorded.keys().filter(|name| !counts.contains_key(*name));
    let gone = gone.map(|name| format!("\"{name}\" is counted no more"));
    counts.iter().filter_map(complaint).chain(gone).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_three_percent_more_is_named() {
        let recorded = parse("# a build\r\n1000\tappend\r\n\r\n1000\tread\r\n1000\tdecode\r\n");
        let counts = parse("1029\tappend\n1031\tread\n500\tdecode\n");
        let named = "\"read\" takes 3.1 % more instructions: 1031, not 1000";
        assert_eq!(complaints(&recorded, &counts), [named]);
    }

    #[test]
    fn an_operation_neither_comes_nor_goes_unseen() {
        let found = complaints(&parse("5\told\n"), &parse("5\tnew\n"));
        let new = format!("\"new\" has no count in {RECORDED}");
        assert_eq!(found, [&new, "\"old\" is counted no more"]);
    }
}
