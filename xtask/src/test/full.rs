//! The full tier: what `cargo xtask test --full` runs after the test tier. It takes hours.

use compat_tests::skip;

use super::own_commands::{
    self, MIXED_RELEASES, OTHER_STORES, ROLLBACKS, SECURED, SHIPPED_OPENSSL, STREAMS, SUITES,
};
use super::tally::Tally;
use crate::{package, step};

type Step = (&'static str, fn(&Tally) -> Result<(), String>);

const STEPS: [Step; 13] = [
    ("clippy without default features", |_| clippy_without_default_features()),
    (SHIPPED_OPENSSL.name, |tally| SHIPPED_OPENSSL.run(tally)),
    (MIXED_RELEASES.name, |tally| MIXED_RELEASES.run(tally)),
    (ROLLBACKS.name, |tally| ROLLBACKS.run(tally)),
    (OTHER_STORES.name, |tally| OTHER_STORES.run(tally)),
    (SECURED.name, |tally| SECURED.run(tally)),
    (STREAMS.name, |tally| STREAMS.run(tally)),
    (SUITES.name, |tally| SUITES.run(tally)),
    ("all scenarios on three nodes", |_| own_commands::three_nodes()),
    ("Kerberos and Keycloak", own_commands::logins),
    ("more simulator seeds", |_| xtask(&["sim", "--seeds", "200..2200"])),
    // Any user can build the package, but only root can try it.
    ("the dist build and its package", |_| package::run().and_then(|()| as_root())),
    ("all faults", |_| as_root().and_then(|()| xtask(&["faults"]))),
];

/// Runs the steps that have one of `names` in their name, or all steps if there are no names.
pub(super) fn run(names: &[String], tally: &Tally) {
    let is_named = |(step, _): &&Step| names.is_empty() || names.iter().any(|it| step.contains(it));
    let steps: Vec<&Step> = STEPS.iter().filter(is_named).collect();
    if steps.is_empty() {
        let all = STEPS.map(|(name, _)| name).join("; ");
        tally.step("the named steps", || Err::<(), _>(format!("no step matches; they are: {all}")));
    }
    for (name, step) in steps {
        tally.step(name, || step(tally));
    }
}

/// Fuzz targets and micro-benchmarks build the broker without its commands.
fn clippy_without_default_features() -> Result<(), String> {
    let targets = ["clippy", "--package", "gofka-server", "--no-default-features"];
    step::cargo("clippy", &[&targets[..], &["--", "-D", "warnings"]].concat(), &[])
}

fn as_root() -> Result<(), String> {
    let is_root = rustix::process::geteuid().is_root();
    if is_root { Ok(()) } else { Err(format!("{}this step needs root", skip::PREFIX)) }
}

/// Runs a command in a process of its own, which may start itself again in namespaces.
fn xtask(arguments: &[&str]) -> Result<(), String> {
    step::cargo(arguments[0], &[&["xtask"], arguments].concat(), &[])
}
