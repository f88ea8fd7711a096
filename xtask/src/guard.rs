//! `cargo xtask guard`, and a step of the CI tier: no operation of `crates/dev/bench/benches/micro`
//! takes more than 3 % more instructions than are recorded for it.
//!
//! What is counted is the build of the tests, for a release takes too long to build. Counts hold
//! for one compiler, libc and set of flags. With any other, the guard is skipped.

use std::process::Command;

use clap::Args;
use compat_tests::skip;
use serde_json::Value;

use crate::recorded::{self, Counts, parse, reason_to_skip};
use crate::step::output;
use crate::{builds, callgrind};

const RECORDED: &str = "crates/dev/bench/benches/micro/instructions.tsv";
const PERCENT_MAX: f64 = 3.0;
/// How often each operation is done.
const TIMES: u64 = 100;

#[derive(Args)]
pub(crate) struct Options {
    /// Record the counts instead
    #[arg(long)]
    write: bool,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let built = builds::examples_and_benchmarks()?.programs;
    if options.write {
        return recorded::write(RECORDED, &this_build()?, &count(&built)?);
    }
    check(&built)
}

/// Compares the recorded counts with those of the benchmark among the programs that were `built`.
pub(crate) fn check(built: &[Value]) -> Result<(), String> {
    let (build, recorded) = (this_build()?, recorded::read(RECORDED)?);
    if let Some(reason) = reason_to_skip(&recorded, &build) {
        // Each operation still has to work.
        output(&mut Command::new(callgrind::program(built)?))?;
        return Err(format!("{}{reason}", skip::PREFIX));
    }
    let (recorded, mut counts) = (parse(&recorded), count(built)?);
    if !complaints(&recorded, &counts).is_empty() {
        for (name, again) in count(built)? {
            counts.entry(name).and_modify(|least| *least = again.min(*least));
        }
    }
    let found = complaints(&recorded, &counts);
    if found.is_empty() {
        return Ok(());
    }
    Err(format!("{}\nIf that is intended, run `cargo xtask guard --write`.", found.join("\n")))
}

fn count(built: &[Value]) -> Result<Counts, String> {
    let count = || callgrind::instructions(callgrind::program(built)?, "", TIMES);
    // A machine that takes pages out of its cache meanwhile has reads go another way.
    count().or_else(|_| count())
}

/// All that counts depend on beside the source, in one line.
fn this_build() -> Result<String, String> {
    callgrind::find_valgrind()?;
    let folder = builds::target().display().to_string();
    recorded::this_build(&[
        ("getconf", &["GNU_LIBC_VERSION"]),
        ("valgrind", &["--version"]),
        ("stat", &["--file-system", "--format=%T", &folder]),
    ])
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
    fn counts_of_another_build_are_not_compared() {
        assert_eq!(reason_to_skip("# rustc 1\r\n5\tread\r\n", "# rustc 1"), None);
        let reason = "the counts were recorded with rustc 1, and this is rustc 2";
        assert_eq!(reason_to_skip("# rustc 1\n5\tread\n", "# rustc 2").as_deref(), Some(reason));
    }

    #[test]
    fn an_operation_neither_comes_nor_goes_unseen() {
        let found = complaints(&parse("5\told\n"), &parse("5\tnew\n"));
        let new = format!("\"new\" has no count in {RECORDED}");
        assert_eq!(found, [&new, "\"old\" is counted no more"]);
    }
}
