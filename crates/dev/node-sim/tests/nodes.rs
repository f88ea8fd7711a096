//! A few seeds of the shipped binary.

#![cfg(target_os = "linux")]

use std::process::Command;

/// The line of each seed.
fn run(arguments: &[&str]) -> Vec<String> {
    let isolated = ["--map-root-user", "--mount", "setarch", "--addr-no-randomize", "true"];
    let probe = Command::new("unshare").args(isolated).output().expect("util-linux is installed");
    assert!(
        probe.status.success(),
        "SKIPPED: this test needs a user namespace, without address randomization"
    );

    // This test is in `deps`, below the binaries.
    let test = std::env::current_exe().unwrap();
    let mut simulator = Command::new(test.parent().unwrap().with_file_name("gofka-node-sim"));
    simulator.args(arguments);
    if let Some(binary) = std::env::var_os("GOFKA_BIN") {
        simulator.arg("--binary").arg(binary);
    }

    let output = simulator.output().expect("the simulator starts");
    let lines = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{lines}{}", String::from_utf8_lossy(&output.stderr));
    lines.lines().filter(|line| line.starts_with("seed ")).map(str::to_owned).collect()
}

#[test]
fn the_first_seeds_pass() {
    assert_eq!(run(&["--seeds", "0..3"]).len(), 3);
}

#[test]
fn more_seeds_pass_and_repeat_exactly() {
    let lines = run(&["--seeds", "3..12", "--twice"]);
    assert_eq!(lines.len(), 9);

    let checksum = |line: &String| line.rsplit(' ').next().map(str::to_owned);
    assert_ne!(checksum(&lines[0]), checksum(&lines[1]));
}
