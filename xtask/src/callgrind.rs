//! Counts the instructions of the micro-benchmarks with valgrind's callgrind.

use std::collections::BTreeMap;
use std::process::Command;

use compat_tests::setup::Tool;
use serde_json::Value;

use crate::step::output;

/// The function that `crates/dev/bench/benches/micro/main.rs` repeats an operation in.
const COUNTED: [&str; 2] =
    ["--toggle-collect=micro::run_counted", "--dump-after=micro::run_counted"];

/// Has libc fill and copy large buffers with vectors. callgrind takes each byte that a `rep stosb`
/// or `rep movsb` writes for an instruction: a MiB of zeros would be a million.
pub const LIBC: (&str, &str) = (
    "GLIBC_TUNABLES",
    "glibc.cpu.x86_rep_stosb_threshold=1073741824:glibc.cpu.x86_rep_movsb_threshold=1073741824",
);

pub fn find_valgrind() -> Result<(), String> {
    Tool::Valgrind.install().map_err(|error| error.to_string())
}

/// Where the benchmark is, of all that cargo has `built`.
pub fn program(built: &[Value]) -> Result<&str, String> {
    let micro = built.iter().rfind(|program| program["target"]["name"] == "micro");
    let path = micro.and_then(|program| program["executable"].as_str());
    path.ok_or_else(|| "cargo has not named the benchmark".to_owned())
}

/// A number, a tabulator, a name.
pub fn numbered(line: &str) -> Option<(String, u64)> {
    let (number, name) = line.split_once('\t')?;
    Some((name.to_owned(), number.parse().ok()?))
}

/// Instructions each time, of the operations that have `only` in their names.
pub fn instructions(
    program: &str,
    only: &str,
    times: u64,
) -> Result<BTreeMap<String, u64>, String> {
    let dir = tempfile::tempdir().map_err(|cause| format!("no temporary folder: {cause}"))?;
    let mut command = Command::new("valgrind");
    command.env(LIBC.0, LIBC.1).args(["--tool=callgrind", "--quiet"]).args(COUNTED);
    command.arg(format!("--callgrind-out-file={}/counts", dir.path().display()));
    let names = output(command.args([program, "--count", only, &times.to_string()]))?;
    let count = |(name, dump): (&str, u32)| {
        let text = std::fs::read_to_string(dir.path().join(format!("counts.{dump}")));
        match text.ok().and_then(|text| total(&text)) {
            Some(total) if total > 0 => Ok((name.to_owned(), total / times)),
            _ => Err(format!("{name}: nothing was counted in `run_counted`")),
        }
    };
    names.lines().zip(1..).map(count).collect()
}

/// The sum in a file of callgrind's.
pub fn total(counts: &str) -> Option<u64> {
    counts.lines().find_map(|line| line.strip_prefix("totals:")?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sum_is_found_in_callgrinds_file() {
        assert_eq!(total("events: Ir\nfn=(1) a\n3 4\n\ntotals: 123456\n"), Some(123_456));
        assert_eq!(total("events: Ir\n"), None);
    }
}
