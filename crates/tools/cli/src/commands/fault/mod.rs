//! `gofka fault`: adds and removes fault rules, runs actions, and shows what clients have done.

mod api;

use std::time::Duration;

use clap::{Parser, Subcommand, ValueEnum};
use gofka_admin::{List, Result};
use gofka_faults::{Action, Activity, ChaosReport, RuleSpec, RuleState, Syntax};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{ClusterFlags, Output, Stop, say};
use api::Api;
pub(crate) use api::URL_VARIABLE;

#[derive(Parser, Debug)]
/// Make requests fail, rebalance groups and stop nodes, for tests
///
/// This works with gofka dev, and with a broker that was started with --faults.addr. Rules do not
/// apply to traffic between nodes, to the web console, or to gofka's admin commands on the broker's
/// machine.
///
/// Example: gofka fault add --api Produce --topic orders --lose-response
pub(crate) struct FaultArgs {
    #[command(subcommand)]
    command: Command,
    /// The URL of the fault API [default: that of the cluster in -b; without -b, GOFKA_FAULTS_URL,
    /// or else that of your only running gofka dev]
    #[arg(long, value_name = "URL", global = true)]
    url: Option<String>,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Add a rule that makes matching requests fail, and print it with its ID
    ///
    /// A rule fires once, unless you pass --times, --always or --rate. If several rules match a
    /// request, the oldest one fires. An error is always true: after NOT_ENOUGH_REPLICAS, nothing
    /// is written, and after REBALANCE_IN_PROGRESS, the group is rebalancing.
    ///
    /// Example: gofka fault add --api Produce --topic orders --error NOT_ENOUGH_REPLICAS --times 3
    Add(Box<RuleSpec>),
    /// List the rules, and how often each has fired
    ///
    /// Example: gofka fault list
    List,
    /// Remove rules
    ///
    /// Example: gofka fault remove 1
    Remove {
        /// The IDs of the rules
        #[arg(value_name = "ID", required_unless_present = "all")]
        ids: Vec<u64>,
        /// Remove all rules
        #[arg(long, conflicts_with = "ids")]
        all: bool,
    },
    /// Wait until a rule has fired, and fail if it does not
    ///
    /// Clients retry most faults silently, so a test should check that its fault has happened.
    ///
    /// Example: gofka fault wait 1 --hits 3
    Wait {
        /// The ID of the rule
        id: u64,
        /// How often the rule must have fired
        #[arg(long, value_name = "N", default_value = "1")]
        hits: u64,
        /// How long to wait
        #[arg(long, value_name = "DURATION", default_value = "30s")]
        #[arg(value_parser = gofka_core::time::parse_duration)]
        timeout: Duration,
    },
    /// Show the requests of each client, their commits, or the errors that they received
    ///
    /// Example: gofka fault activity errors
    Activity {
        /// What to show
        #[arg(default_value = "requests")]
        kind: Kind,
        /// Forget all activity instead of showing it
        #[arg(long)]
        clear: bool,
    },
    /// List the faults that gofka dev --chaos has injected, or pause it
    ///
    /// Example: gofka fault chaos pause
    Chaos {
        /// What to do
        #[arg(default_value = "list")]
        step: ChaosStep,
    },
    #[command(flatten)]
    Action(Action),
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum ChaosStep {
    /// List the faults that have hit, as commands that repeat them
    List,
    /// Inject no more faults, and wait until a node that chaos has stopped is back
    Pause,
    /// Inject faults again
    Resume,
    /// Start again with the same seed and an empty list, for the next test
    Reset,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum Kind {
    /// The number of requests of each client ID and API
    Requests,
    /// The offsets that were committed, the oldest first
    Commits,
    /// The error codes in responses, the oldest first
    Errors,
}

#[derive(Deserialize)]
struct Performed {
    changes: Vec<String>,
}

impl FaultArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let api = Api::find(self.url, &self.cluster)?;
        let rules = match self.command {
            Command::Add(spec) => vec![api.call(Method::POST, "/rules", Some(json!(spec)))?],
            Command::List => api.call(Method::GET, "/rules", None)?,
            Command::Remove { ids, all } => {
                let of_ids = ids.iter().map(|id| format!("/rules/{id}"));
                for path in of_ids.chain(all.then(|| "/rules".to_owned())) {
                    api.call::<Value>(Method::DELETE, &path, None)?;
                }
                return Ok(());
            }
            Command::Wait { id, hits, timeout } => {
                let millis = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
                let path = format!("/rules/{id}?hits={hits}&timeout_ms={millis}");
                vec![api.call(Method::GET, &path, None)?]
            }
            Command::Activity { clear: true, .. } => {
                return Ok(api.call::<Value>(Method::DELETE, "/activity", None).map(drop)?);
            }
            Command::Activity { kind, .. } => {
                return self.output.print_found(&activity(&api, kind)?);
            }
            Command::Chaos { step } => {
                let path = match step {
                    ChaosStep::List => {
                        return self.output.print_or(&chaos_faults(&api)?, "no fault has hit");
                    }
                    ChaosStep::Pause => "/chaos/pause",
                    ChaosStep::Resume => "/chaos/resume",
                    ChaosStep::Reset => "/chaos/reset",
                };
                return Ok(api.call::<Value>(Method::POST, path, None).map(drop)?);
            }
            Command::Action(action) => {
                let done: Performed = api.call(Method::POST, "/actions", Some(json!(action)))?;
                let mut list = List::new(&["change"]);
                for change in done.changes {
                    list.push([change.into()]);
                }
                return self.output.print_or(&list, "nothing has changed");
            }
        };
        let mut list = List::new(&["id", "hits", "remaining", "rule"]);
        for RuleState { id, hits, remaining, rule } in rules {
            list.push([id.into(), hits.into(), remaining.into(), rule.to_string().into()]);
        }
        self.output.print_or(&list, "there are no rules")
    }
}

fn chaos_faults(api: &Api) -> Result<List> {
    let report: ChaosReport = api.call(Method::GET, "/chaos", None)?;
    if report.dropped > 0 {
        say(&format!("gofka: {} later faults are not listed", report.dropped));
    }
    let mut list = List::new(&["fault"]);
    for fault in report.faults {
        list.push([fault.line(Syntax::Shell).into()]);
    }
    Ok(list)
}

fn activity(api: &Api, kind: Kind) -> Result<List> {
    let all: Activity = api.call(Method::GET, "/activity", None)?;
    if all.dropped > 0 {
        say(&format!("gofka: {} entries were dropped because the lists were full", all.dropped));
    }
    let (columns, entries): (&[&'static str], Value) = match kind {
        Kind::Requests => (&["client_id", "api", "count"], json!(all.requests)),
        Kind::Commits => (
            &["client_id", "group", "topic", "partition", "offset", "transactional_id"],
            json!(all.commits),
        ),
        Kind::Errors => (&["client_id", "api", "node", "error", "rule"], json!(all.errors)),
    };
    let mut list = List::new(columns);
    for entry in entries.as_array().into_iter().flatten() {
        list.push_all(columns.iter().map(|column| entry[*column].clone()).collect());
    }
    Ok(list)
}
