//! The benchmark `plan`: how long the balancer plans for a very large cluster.
//!
//! xtask is built without optimization, so an example of `gofka-balance` does the measuring, in a
//! release build.

use std::process::Command;

use compat_tests::broker::Kind;
use xtask::step;

use super::run::Run;

pub(super) fn measure(run: &mut Run<'_>) -> Result<(), String> {
    if run.kind == Kind::Kafka {
        return Ok(());
    }
    let mut cargo = Command::new(step::cargo_program());
    cargo.args(["run", "--quiet", "--release", "-p", "gofka-balance", "--example", "plan_times"]);
    let output = step::output(&mut cargo)?;
    for key in run.keys() {
        let seconds: Option<f64> =
            output.lines().find_map(|line| line.strip_prefix(key)?.trim().parse().ok());
        run.add(key, seconds.ok_or_else(|| format!("no time for {key} in {output:?}"))?);
    }
    Ok(())
}
