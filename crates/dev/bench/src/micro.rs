//! `cargo xtask micro`: how long the parts of a request take, and how many instructions.
//!
//! The operations are those of `crates/dev/bench/benches/micro`. Their time is measured by that
//! program itself, with divan, whose table is read here. Their instructions are counted by
//! valgrind's callgrind, which collects only inside the one function that repeats an operation, so
//! that neither what is prepared nor other threads count.

use std::process::Command;

use clap::Args;
use xtask::builds;
use xtask::callgrind::{find_valgrind, instructions, numbered, program};
use xtask::document::{self, Place};
use xtask::step::{self, output};

/// How often an operation is done while its instructions are counted: what is done at every
/// hundredth time only, such as an entry of an index, has its share.
const TIMES: u64 = 1000;

const HEAD: &str = "\
| | ns each time | instructions | bytes | GB/s |
|---|---|---|---|---|
";

#[derive(Args)]
pub(crate) struct Options {
    /// Operations whose names contain this
    #[arg(long, default_value = "")]
    only: String,
    /// Put the result into docs/design/performance/micro-benchmarks.md, too
    #[arg(long)]
    write: bool,
}

/// A row of the table.
#[derive(Debug)]
struct Operation {
    name: String,
    /// That go by each time; 0 where their number says nothing.
    bytes: u64,
}

/// Nanoseconds each time.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Time {
    fastest: f64,
    slowest: f64,
    median: f64,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    find_valgrind()?;
    let program = build()?;
    let listed = output(Command::new(&program).arg("--operations"))?;
    let mut operations: Vec<Operation> = listed.lines().filter_map(operation).collect();
    operations.retain(|operation| operation.name.contains(&options.only));
    if operations.is_empty() {
        let only = &options.only;
        return Err(format!("no operation has {only:?} in its name; there are\n{listed}"));
    }
    eprintln!("== times");
    let times = output(Command::new(&program).args(["--bench", &options.only]))?;
    eprintln!("== instructions");
    let counts = instructions(&program, &options.only, TIMES)?;
    let mut table = HEAD.to_owned();
    for operation in &operations {
        let time = time(&times, &operation.name)
            .ok_or_else(|| format!("no time for {} in\n{times}", operation.name))?;
        table += &line(operation, time, counts[&operation.name]);
    }
    let only = match options.only.as_str() {
        "" => String::new(),
        only => format!(" --only {only:?}"),
    };
    let text = format!("{}\n\n{table}", document::describe(&format!("cargo xtask micro{only}")));
    println!("{text}");
    document::keep("micro", &text)?;
    if options.write { document::write(Place::Micro, &text) } else { Ok(()) }
}

/// Builds the program as a release is built, and tells where it is.
fn build() -> Result<String, String> {
    let arguments = ["bench", "-p", "gofka-bench", "--bench", "micro", "--no-run"];
    let built = builds::compile(Command::new(step::cargo_program()).args(arguments))?;
    program(&built.programs).map(str::to_owned)
}

fn operation(line: &str) -> Option<Operation> {
    numbered(line).map(|(name, bytes)| Operation { name, bytes })
}

/// What divan's table says of `name`: the fastest and the slowest sample, the median.
fn time(table: &str, name: &str) -> Option<Time> {
    let row = table.lines().find_map(|line| {
        let (_, rest) = line.split_once("─ ")?;
        rest.strip_prefix(name).filter(|rest| rest.starts_with("  "))
    })?;
    let mut cells = row.split('│').map(nanoseconds);
    let (fastest, slowest, median) = (cells.next()??, cells.next()??, cells.next()??);
    Some(Time { fastest, slowest, median })
}

/// `1.5 µs` is 1500.
fn nanoseconds(cell: &str) -> Option<f64> {
    let mut words = cell.split_whitespace();
    let number: f64 = words.next()?.parse().ok()?;
    let unit = match words.next()? {
        "ns" => 1.0,
        "µs" => 1e3,
        "ms" => 1e6,
        "s" => 1e9,
        _ => return None,
    };
    Some(number * unit)
}

fn line(operation: &Operation, time: Time, instructions: u64) -> String {
    let Operation { name, bytes } = operation;
    let Time { fastest, slowest, median } = time;
    let (bytes, rate) = match bytes {
        0 => ("-".to_owned(), "-".to_owned()),
        bytes => (bytes.to_string(), format!("{:.2}", *bytes as f64 / median)),
    };
    let times = format!("{median:.0} ({fastest:.0}-{slowest:.0})");
    format!("| {name} | {times} | {instructions} | {bytes} | {rate} |\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str = "\
micro                           fastest       │ slowest       │ median        │ samples
╰─ time                                       │               │               │
   ├─ append one record         2.139 µs      │ 51.87 µs      │ 2.5 µs        │ 200
   ╰─ append one record, again  99.1 ns       │ 1.2 ms        │ 102.4 ns      │ 200
";

    #[test]
    fn times_are_read_from_divans_table() {
        let first = Time { fastest: 2139.0, slowest: 51870.0, median: 2500.0 };
        assert_eq!(time(TABLE, "append one record"), Some(first));
        let second = Time { fastest: 99.1, slowest: 1_200_000.0, median: 102.4 };
        assert_eq!(time(TABLE, "append one record, again"), Some(second));
        assert_eq!(time(TABLE, "append"), None);
    }

    #[test]
    fn a_line_has_a_rate_where_bytes_go_by() {
        let time = Time { fastest: 9.0, slowest: 30.5, median: 10.0 };
        let of = |bytes| line(&Operation { name: "a".into(), bytes }, time, 7);
        assert_eq!(of(25), "| a | 10 (9-30) | 7 | 25 | 2.50 |\n");
        assert_eq!(of(0), "| a | 10 (9-30) | 7 | - | - |\n");
    }
}
