//! A file of recorded counts: one line that describes the build, then a count and a name per line.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::Command;
use std::{env, fs};

use crate::{callgrind, root, step};

pub(crate) type Counts = BTreeMap<String, u64>;

/// The first line: the compiler, the output of `commands`, and the compiler's flags.
pub(crate) fn this_build(commands: &[(&str, &[&str])]) -> Result<String, String> {
    let mut facts = vec![env::consts::ARCH.to_owned()];
    let compiler: (&str, &[&str]) = ("rustc", &["--version"]);
    for (program, arguments) in [compiler].iter().chain(commands) {
        facts.push(step::output(Command::new(program).args(*arguments))?.trim().to_owned());
    }
    for name in ["CARGO_INCREMENTAL", "CFLAGS", "RUSTFLAGS"] {
        facts.extend(env::var(name).map(|value| format!("{name}={value}")));
    }
    Ok(format!("# {}", facts.join(", ")))
}

/// Counts of different builds cannot be compared.
pub(crate) fn reason_to_skip(recorded: &str, build: &str) -> Option<String> {
    let theirs = recorded.lines().next().unwrap_or_default();
    let [theirs, ours] = [theirs, build].map(|line| line.trim_start_matches("# "));
    (theirs != ours).then(|| format!("the counts were recorded with {theirs}, and this is {ours}"))
}

pub(crate) fn read(path: &str) -> Result<String, String> {
    fs::read_to_string(root().join(path)).map_err(|cause| format!("cannot read {path}: {cause}"))
}

pub(crate) fn write(path: &str, build: &str, counts: &Counts) -> Result<(), String> {
    let mut text = format!("{build}\n");
    for (name, count) in counts {
        let _ = writeln!(text, "{count}\t{name}");
    }
    fs::write(root().join(path), text).map_err(|cause| format!("cannot write {path}: {cause}"))
}

pub(crate) fn parse(text: &str) -> Counts {
    text.lines().filter_map(callgrind::numbered).collect()
}
