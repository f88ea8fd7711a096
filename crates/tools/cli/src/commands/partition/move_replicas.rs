//! `gofka partition move`: its arguments, and the plan for moves between nodes.

use std::collections::BTreeSet;

use clap::{ArgGroup, Args};
use gofka_admin::log_dirs::first_names;
use gofka_admin::{Result, fail};
use gofka_client::blocking::Client;

use super::disk_move;
use super::placement::Placement;
use super::reassign::Plan;
use super::selection::{self, Partition, Selection};
use super::waiting::MoveOptions;
use crate::{Output, Stop, confirm};

#[derive(Args, Debug)]
#[command(group = ArgGroup::new("destination").required(true))]
pub(crate) struct MoveReplicas {
    #[command(flatten)]
    selection: Selection,
    /// Move the replicas that are on this node
    #[arg(long, value_name = "ID", group = "destination")]
    from: Option<i32>,
    /// With --from: the nodes to choose from [default: all live nodes]
    ///
    /// Each replica goes to the node with the fewest replicas, in a rack that the partition does
    /// not use yet if there is one.
    #[arg(long, value_name = "ID,...", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["replicas", "to_dir"])]
    to: Vec<i32>,
    /// Put the replicas on exactly these nodes; the first is the preferred leader
    #[arg(long, value_name = "ID,...", value_delimiter = ',', group = "destination")]
    replicas: Vec<i32>,
    /// Move the replicas of --node to this log directory of the same node
    #[arg(long, value_name = "DIR", group = "destination", requires = "node")]
    to_dir: Option<String>,
    /// With --to-dir: only the replicas that are in this log directory
    #[arg(long, value_name = "DIR", conflicts_with_all = ["from", "replicas"])]
    from_dir: Option<String>,
    /// Do not ask for confirmation if --replicas lowers the number of replicas
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    options: MoveOptions,
}

impl MoveReplicas {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let mut partitions = self.selection.for_change(client)?;
        if let (Some(node), Some(to)) = (self.selection.node, &self.to_dir) {
            let from = self.from_dir.as_deref();
            let plan = disk_move::Plan::new(client, &partitions, node, from, to)?;
            return plan.run(client, self.options, output);
        }
        let mut plan = if let Some(from) = self.from {
            selection::check_known(client, from)?;
            partitions.retain(|partition| partition.replicas.contains(&from));
            let mut plan = Plan::new(client, &partitions)?;
            self.plan_replacements(&mut plan, &partitions, from)?;
            plan
        } else {
            let mut plan = Plan::new(client, &partitions)?;
            self.plan_assignments(&mut plan, &partitions)?;
            plan
        };
        plan.check_min_in_sync(client, None)?;
        if self.from.is_none() && !self.options.dry_run {
            self.confirm_fewer_replicas(&partitions)?;
        }
        plan.resend_running();
        plan.run(client, self.options, output)
    }

    fn confirm_fewer_replicas(&self, partitions: &[Partition]) -> Result<(), Stop> {
        let count = self.replicas.len();
        let shrinking =
            partitions.iter().filter(|it| it.reassignment.is_none() && it.replicas.len() > count);
        let names: Vec<_> = shrinking.map(|partition| partition.name.clone()).collect();
        if names.is_empty() {
            return Ok(());
        }
        let names = first_names(&names);
        let risk = format!("--replicas lowers the replication factor of {names} to {count}");
        confirm::risk(self.yes, &risk)
    }

    fn plan_replacements(
        &self,
        plan: &mut Plan,
        partitions: &[Partition],
        from: i32,
    ) -> Result<()> {
        if !self.to.is_empty() {
            self.to.iter().try_for_each(|node| plan.placement.check_usable(*node))?;
            plan.placement.usable.retain(|node| self.to.contains(node));
        }
        for partition in partitions {
            let is_wanted = |target: &[i32]| {
                !target.contains(&from)
                    && (self.to.is_empty() || self.to.iter().any(|node| target.contains(node)))
            };
            plan.add(partition, is_wanted, |placement| {
                Ok(placement.replace(&partition.replicas, from).ok_or_else(|| {
                    let which = if self.to.is_empty() { "usable node" } else { "node of --to" };
                    format!(
                        "every {which} already has a replica of it; name other nodes with --to, \
                         or other partitions with --partition"
                    )
                })?)
            })?;
        }
        Ok(())
    }

    fn plan_assignments(&self, plan: &mut Plan, partitions: &[Partition]) -> Result<()> {
        let mut seen = BTreeSet::new();
        if let Some(node) = self.replicas.iter().find(|node| !seen.insert(**node)) {
            return fail!("--replicas names node {node} twice; name each node once");
        }
        for partition in partitions {
            let choose = |placement: &mut Placement| {
                let mut new = self.replicas.iter().filter(|it| !partition.replicas.contains(it));
                new.try_for_each(|node| placement.check_usable(*node))?;
                Ok(self.replicas.clone())
            };
            plan.add(partition, |target| target == self.replicas, choose)?;
        }
        Ok(())
    }
}
