//! The test programs of `compat-tests`: which of them run in parallel, and in which order.
//!
//! Called by `cargo xtask test`. One program alone leaves half of a small machine idle: it waits
//! for processes that start, for clients and for disks.

use std::process::Command;

use serde_json::Value;

use crate::{parallel, root, step, test};

/// The packages to build with: `cargo xtask` has compiled what these two need, with the same
/// features.
pub(crate) const PACKAGES: [&str; 4] = ["-p", "compat-tests", "-p", "xtask"];

/// What commands of their own run.
const APART: [&str; 3] = ["logins", "streams_smoke", "suites"];

/// Programs at a time. Of more, some would be late on a small machine.
const AT_ONCE: usize = 2;

/// The longest, which begin first in their phase: short ones fill the time beside the last.
const LONG: [&str; 11] = [
    "python_package",
    "scenarios",
    "requests",
    "rights",
    "there_and_back",
    "many_partitions",
    "command_line",
    "restarts",
    "queues",
    "files",
    "moving",
];

/// They wait most of their time, and want prompt answers: they run after the busy ones.
const LIGHT: [&str; 3] = ["python_package", "addresses", "fixtures"];

/// What runs one at a time, after the others.
const ALONE: [&str; 9] = [
    // They judge how long something takes.
    "cluster_faults",
    "growth",
    "power_loss",
    "upgrade",
    // They fill disks, or have them fail.
    "file_systems",
    "full_disk",
    "one_disk_fails",
    // Three nodes and every client at once take all of a small machine.
    "cluster",
    // So do the commands of all documents.
    "tour",
];

/// Builds and runs all of them but for those of [`APART`]. The last ones leave half of the machine
/// idle, and `background` runs beside them.
pub(crate) fn run(
    background: impl FnOnce() -> Result<(), String> + Send + 'static,
) -> Result<(), String> {
    println!("== build of the tests with clients");
    let build = ["test", "--no-run", "--lib", "--test", "*"];
    let built = step::programs(&[&build[..], &PACKAGES].concat())?;
    let mut programs: Vec<(String, Command)> = built.iter().filter_map(program).collect();
    programs.sort_by_cached_key(|(name, _)| (place(name), name.clone()));
    let (alone, others): (Vec<_>, Vec<_>) =
        programs.into_iter().partition(|(name, _)| ALONE.contains(&name.as_str()));
    let (light, others): (Vec<_>, Vec<_>) =
        others.into_iter().partition(|(name, _)| LIGHT.contains(&name.as_str()));
    parallel::run(others, AT_ONCE)?;
    // A failure here does not wait for it: its programs end with this process.
    let background = std::thread::spawn(background);
    parallel::run(light, AT_ONCE)?;
    parallel::run(alone, 1)?;
    background.join().expect("it does not panic")
}

/// The long ones come in their order, and before all others.
fn place(name: &str) -> usize {
    LONG.iter().position(|long| *long == name).unwrap_or(LONG.len())
}

/// The test program that a message of cargo's is about, as `cargo test` would run it.
fn program(message: &Value) -> Option<(String, Command)> {
    let name = message["target"]["name"].as_str().filter(|name| !APART.contains(name))?;
    let is_test = message["profile"]["test"] == true;
    let path = message["executable"].as_str().filter(|_| is_test)?;
    let mut command = Command::new(path);
    command.args(arguments(name)).current_dir(root().join("compat-tests"));
    command.env("GOFKA_BIN", test::debug_binary());
    Some((name.to_owned(), command))
}

fn arguments(name: &str) -> &'static [&'static str] {
    match name {
        // Each test is a client, which waits most of the time.
        "scenarios" | "secured_scenarios" | "consumer_groups" => &["--test-threads=3"],
        // What they print is of interest where they pass, too.
        "cluster_faults" | "end_to_end" | "upgrade" => &["--nocapture"],
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_programs_of_the_lists_are_there() {
        for name in LONG.iter().chain(&LIGHT).chain(&ALONE).chain(&APART) {
            let source = root().join(format!("compat-tests/tests/{name}.rs"));
            assert!(source.exists(), "{name} has another name, or is gone");
        }
    }

    #[test]
    fn programs_that_cargo_makes_beside_the_tests_are_not_run() {
        let message = |name: &str, is_test: bool| {
            let target = serde_json::json!({ "name": name });
            let profile = serde_json::json!({ "test": is_test });
            serde_json::json!({ "target": target, "profile": profile, "executable": "/a" })
        };
        assert!(program(&message("files", true)).is_some());
        assert!(program(&message("setup", false)).is_none());
        assert!(program(&message("suites", true)).is_none());
    }
}
