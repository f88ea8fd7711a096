//! Passes the benchmark commands on to `gofka-bench`, which is built only when it is needed.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use clap::Arg;

use crate::step;

/// The commands of `gofka-bench`.
pub const COMMANDS: [&str; 12] = [
    "compare",
    "headline",
    "limit",
    "pair",
    "recovery",
    "overload",
    "registry",
    "tiering",
    "micro",
    "sync-cost",
    "apply",
    "filter",
];

/// The entries for xtask's help. They accept any arguments, which `gofka-bench` checks.
pub(crate) fn subcommands() -> [clap::Command; COMMANDS.len()] {
    COMMANDS.map(|name| {
        clap::Command::new(name)
            .about("A benchmark; its --help describes it")
            .disable_help_flag(true)
            .arg(Arg::new("arguments").num_args(0..).allow_hyphen_values(true))
    })
}

/// Replaces this process with `gofka-bench`, which gets the same arguments.
pub(crate) fn run() -> Result<(), String> {
    let mut cargo = Command::new(step::cargo_program());
    cargo.args(["run", "--quiet", "--package", "gofka-bench", "--"]);
    let cause = cargo.args(std::env::args_os().skip(1)).exec();
    Err(format!("cannot start cargo: {cause}"))
}
