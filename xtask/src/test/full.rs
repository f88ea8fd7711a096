//! The full tier: what `cargo xtask test --full` runs after the test tier. It takes hours.

use compat_tests::skip;

use super::own_commands::{self, MIXED_RELEASES, SECURED, SHIPPED_OPENSSL, STREAMS, SUITES};
use super::tally::Tally;
use crate::{package, step};

pub(super) fn run(tally: &Tally) {
    // Fuzz targets and micro-benchmarks build the broker without its commands.
    tally.step("clippy without default features", || {
        let targets = ["clippy", "--package", "gofka-server", "--no-default-features"];
        step::cargo("clippy", &[&targets[..], &["--", "-D", "warnings"]].concat(), &[])
    });
    for selection in [SHIPPED_OPENSSL, MIXED_RELEASES, SECURED, STREAMS, SUITES] {
        tally.step(selection.name, || selection.run(tally));
    }
    tally.step("all scenarios on three nodes", own_commands::three_nodes);
    tally.step("Kerberos and Keycloak", || own_commands::logins(tally));
    tally.step("more simulator seeds", || xtask(&["sim", "--seeds", "200..2200"]));
    tally.step("the dist build and its Debian package", || as_root().and_then(|()| package::run()));
    tally.step("all faults", || as_root().and_then(|()| xtask(&["faults"])));
}

fn as_root() -> Result<(), String> {
    let is_root = rustix::process::geteuid().is_root();
    if is_root { Ok(()) } else { Err(format!("{}this step needs root", skip::PREFIX)) }
}

/// Runs a command in a process of its own, which may start itself again in namespaces.
fn xtask(arguments: &[&str]) -> Result<(), String> {
    step::cargo(arguments[0], &[&["xtask"], arguments].concat(), &[])
}
