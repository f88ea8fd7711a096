//! `gofka cluster balance` and `gofka cluster decommission`.
//!
//! A Gofka cluster plans and moves by itself, so the commands only ask, show and wait. For any
//! other cluster, `partition/balance.rs` runs the same planner and starts the moves.

mod show;
mod wait;

use std::io::{self, IsTerminal as _};

use clap::Args;
use gofka_admin::{balancer, fail};
use gofka_balance::{Preview, Request, RunState};
use gofka_client::blocking::Client;

use crate::commands::partition::balance::LocalBalancer;
use crate::commands::partition::waiting::positive_rate;
use crate::{Output, Stop, confirm, say};

/// The options of both commands.
#[derive(Args, Clone, Copy, Debug)]
struct Options {
    /// Only show the plan
    #[arg(long)]
    dry_run: bool,
    /// Wait until everything has finished, and show the progress
    ///
    /// If you interrupt the command, a Gofka cluster continues. With Apache Kafka, the command
    /// starts the moves itself, and always waits.
    #[arg(long)]
    wait: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// With Apache Kafka, limit the copying to this rate on each node, such as 50MB/s
    ///
    /// Gofka always throttles, with the broker setting replica.growth.bytes.per.second.
    #[arg(long, value_name = "RATE", value_parser = positive_rate)]
    throttle: Option<u64>,
}

#[derive(Args, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Balance {
    #[command(flatten)]
    options: Options,
    /// Also move the replicas that were placed manually, now and in later runs
    #[arg(long, group = "action")]
    include_manual: bool,
    /// Show what the balancer is doing, and change nothing
    #[arg(long, group = "action", conflicts_with = "dry_run")]
    status: bool,
    /// Start no further moves; the moves in progress finish
    #[arg(long, group = "action", conflicts_with_all = ["dry_run", "wait"])]
    pause: bool,
    /// Continue after --pause
    #[arg(long, group = "action", conflicts_with = "dry_run")]
    resume: bool,
    /// Revert the moves in progress, and stop balancing and decommissioning
    #[arg(long, group = "action", conflicts_with_all = ["dry_run", "wait"])]
    cancel: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Decommission {
    /// The ID of the node
    #[arg(value_name = "ID")]
    node: i32,
    #[command(flatten)]
    options: Options,
    /// Stop draining the node, and keep it in the cluster
    #[arg(long, conflicts_with_all = ["dry_run", "wait"])]
    cancel: bool,
}

impl Balance {
    pub(crate) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let Self { options, include_manual, .. } = self;
        let controls = [
            (self.status, Request::Status),
            (self.pause, Request::Pause),
            (self.resume, Request::Resume),
            (self.cancel, Request::Cancel),
        ];
        if let Some((_, control)) = controls.into_iter().find(|(is_chosen, _)| *is_chosen) {
            let mut status = balancer::query(client, control)?.status;
            if options.wait {
                status = wait::until_done(client, None)?;
            }
            return show::status(&status, output);
        }
        // Balancing loses nothing, so a script needs no --yes.
        let confirm = |preview: &Preview| {
            let is_asked = !preview.moves.is_empty() && io::stdin().is_terminal();
            confirm::risk(options.yes || !is_asked, "the moves use network and disk bandwidth")
        };
        let request = |dry_run| Request::Balance { include_manual, dry_run };
        options.carry_out(client, output, None, request, confirm)
    }
}

impl Decommission {
    pub(crate) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let Self { node, options, cancel } = self;
        if cancel {
            return show::status(&balancer::query(client, Request::KeepNode(node))?.status, output);
        }
        let consequence = format!("node {node} will leave the cluster permanently");
        let confirm = |_: &Preview| confirm::risk(options.yes, &consequence);
        let request = |dry_run| Request::Decommission { node, dry_run };
        options.carry_out(client, output, Some(node), request, confirm)
    }
}

impl Options {
    /// Shows the plan, asks for confirmation, starts the plan and waits for it.
    fn carry_out(
        self,
        client: &mut Client,
        output: Output,
        leaving: Option<i32>,
        request: impl Fn(bool) -> Request,
        confirm: impl FnOnce(&Preview) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        let Some(response) = balancer::try_request(client.any(), request(true))? else {
            let balancer = LocalBalancer::plan(client, leaving)?;
            let preview = balancer.preview();
            show::plan(&preview, output)?;
            if self.dry_run {
                return Ok(());
            }
            confirm(&preview)?;
            return balancer.run(client, self.throttle);
        };
        if let Some(rate) = self.throttle {
            return fail!(
                "Gofka throttles with a setting; omit --throttle, and run gofka config set \
                 --brokers replica.growth.bytes.per.second={rate}"
            );
        }
        let preview = response.preview.unwrap_or_default();
        show::plan(&preview, output)?;
        if self.dry_run {
            return Ok(());
        }
        confirm(&preview)?;
        // The node that responds may be the one that leaves.
        client.ids()?;
        let status = balancer::query(client, request(false))?.status;
        if self.wait {
            wait::until_done(client, leaving)?;
        } else if status.state == RunState::Paused {
            say(&format!("gofka: {}", wait::PAUSED));
        } else if output.is_table() && (leaving.is_some() || !preview.moves.is_empty()) {
            say("the cluster is working on it; gofka cluster balance --status shows the progress");
        }
        Ok(())
    }
}
