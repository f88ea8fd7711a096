//! `gofka dev --chaos`: chooses the seeds, and says which faults have hit.

use std::convert::Infallible;

use clap::Args;
use gofka_admin::{Result, clock, fail};
use gofka_core::user_messages::say;
use gofka_faults::{ChaosLimits, ChaosReport, Injector, Syntax};

use super::command;
use super::stop_signals::StopSignals;
use crate::settings_file::TEST_HELPER_VARIABLE;

const NO_FAULT: &str = "chaos has injected no fault, because no client has sent a request that it \
    applies to. Check that the clients use this cluster, and the flags that limit chaos";

#[derive(Args, Debug)]
pub(super) struct ChaosArgs {
    /// Inject faults that a correct application survives into its writes, commits and
    /// transactions, and list them at the end [default: a random seed]
    #[arg(long, value_name = "SEED", num_args = 0..=1)]
    #[expect(clippy::option_option, reason = "the flag and its value are both optional")]
    chaos: Option<Option<u64>>,
    #[command(flatten)]
    limits: ChaosLimits,
    /// Run the command N times, each with a new cluster and the next seed, until it fails
    #[arg(long = "chaos-runs", value_name = "N", requires_all = ["chaos", "command"])]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    runs: Option<u64>,
}

/// Runs the cluster for each seed until the command fails, or once without chaos. Returns the exit
/// status.
pub(super) async fn try_seeds(
    args: &ChaosArgs,
    nodes: u8,
    signals: &mut StopSignals,
    run_cluster: impl AsyncFn(Option<u64>, &mut StopSignals) -> Result<(u8, Option<ChaosReport>)>,
) -> Result<u8> {
    let Some(first) = args.chaos else { return Ok(run_cluster(None, signals).await?.0) };
    args.limits.check(nodes).map_err(|error| error.to_string())?;
    let first = first.unwrap_or_else(|| clock::now().0.unsigned_abs() % 1_000_000);
    let runs = args.runs.unwrap_or(1);
    let mut faults = 0;
    for run in 1..=runs {
        let seed = first.wrapping_add(run - 1);
        let (status, report) = run_cluster(Some(seed), signals).await?;
        let Some(report) = report else { return Ok(status) };
        if args.runs.is_none() {
            list_faults(&report);
            return Ok(status);
        }
        if let Some(signal) = signals.last {
            say(&format!("gofka dev: run {run} of {runs}, with --chaos {seed}, was interrupted"));
            return Ok(command::status_of(signal));
        }
        if status != 0 {
            list_faults(&report);
            say(&format!(
                "gofka dev: run {run} of {runs} has failed; repeat it with --chaos {seed}"
            ));
            return Ok(status);
        }
        faults += report.faults.len();
    }
    if faults == 0 {
        return fail!("{NO_FAULT}");
    }
    say(&format!("gofka dev: all runs have passed (runs: {runs}, faults: {faults})"));
    Ok(0)
}

/// Starts chaos at once, and returns the future that runs its actions. Does nothing without a seed.
pub(super) fn start(
    args: &ChaosArgs,
    seed: Option<u64>,
    nodes: u8,
    injector: &Injector,
) -> impl Future<Output = Infallible> {
    let actions = seed.map(|seed| {
        say(&format!("gofka dev: injecting faults; repeat them with --chaos {seed}"));
        injector.start_chaos(seed, args.limits.clone(), nodes)
    });
    async move {
        match actions {
            Some(actions) => actions.await,
            None => std::future::pending().await,
        }
    }
}

fn list_faults(report: &ChaosReport) {
    if report.faults.is_empty() {
        return say(&format!("gofka dev: {NO_FAULT}"));
    }
    let syntax = match std::env::var(TEST_HELPER_VARIABLE).as_deref() {
        Ok("python") => Syntax::Python,
        Ok("node") => Syntax::Node,
        _ => Syntax::Shell,
    };
    say(&format!(
        "gofka dev: these faults of --chaos {} have hit. To repeat them without chaos, add them \
         before the clients start:",
        report.seed
    ));
    for fault in &report.faults {
        say(&format!("    {}", fault.line(syntax)));
    }
    if report.dropped > 0 {
        say(&format!("gofka dev: {} later faults are not listed", report.dropped));
    }
}
