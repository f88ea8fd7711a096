//! `gofka partition elect`: preferred and unclean leader elections.

use clap::Args;
use gofka_admin::elections::{self, Election};
use gofka_admin::log_dirs::first_names;
use gofka_admin::{List, fail};
use gofka_client::PartitionName;
use gofka_client::blocking::Client;

use super::selection::{Partition, Selection};
use crate::{Output, Stop, unclean_election};

#[derive(Args, Debug)]
pub(crate) struct Elect {
    #[command(flatten)]
    selection: Selection,
    /// Give offline partitions a leader that is not in sync; this can lose acknowledged records
    #[arg(long)]
    unclean: bool,
    /// Only show which partitions would get a new leader
    #[arg(long)]
    dry_run: bool,
    /// With --unclean: accept the possible data loss without asking for confirmation
    #[arg(short, long)]
    yes: bool,
}

impl Elect {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let partitions = self.selection.for_change(client)?;
        if self.unclean {
            self.unclean(client, partitions, output)
        } else {
            self.preferred(client, partitions, output)
        }
    }

    fn preferred(
        &self,
        client: &mut Client,
        partitions: Vec<Partition>,
        output: Output,
    ) -> Result<(), Stop> {
        let (mut possible, mut impossible) = (Vec::new(), Vec::new());
        for Partition { name, leader, replicas, in_sync, offline, reassignment, .. } in partitions {
            let Some(first) = replicas.first().filter(|first| leader != Some(**first)) else {
                continue;
            };
            if in_sync.contains(first) && !offline.contains(first) {
                possible.push((name, leader.unwrap_or(-1), *first));
            } else if reassignment.is_none_or(|it| !it.adding.contains(first)) {
                impossible.push(name);
            }
        }

        let names: Vec<PartitionName> = possible.iter().map(|(name, ..)| name.clone()).collect();
        let elected = if self.dry_run { &[] } else { &names[..] };
        let failures = elections::try_each(client, Election::Preferred, elected)?;
        let mut list = List::new(&["topic", "partition", "old_leader", "new_leader"]);
        for (name, old, new) in possible {
            if !failures.contains_key(&name) {
                list.push([name.0.as_str().into(), name.1.into(), old.into(), new.into()]);
            }
        }

        if !failures.is_empty() {
            print_if_any(&list, output)?;
            return Ok(gofka_admin::first_errors(failures.into_values().map(Err))?);
        }
        if impossible.is_empty() {
            return output.print_or(&list, "no partition needs an election");
        }
        let why = "is not in sync; gofka partition list --under-replicated shows the replicas";
        print_if_any(&list, output)?;
        fail!("the preferred leader of {} {why}", first_names(&impossible))
    }

    fn unclean(
        &self,
        client: &mut Client,
        partitions: Vec<Partition>,
        output: Output,
    ) -> Result<(), Stop> {
        let live = client.ids()?;
        let mut list = List::new(&["topic", "partition", "replicas", "available"]);
        let (mut possible, mut impossible): (Vec<PartitionName>, _) = (Vec::new(), Vec::new());
        for Partition { name, leader, replicas, offline, .. } in partitions {
            if leader.is_some() {
                continue;
            }
            let mut available = replicas.clone();
            available.retain(|node| live.contains(node) && !offline.contains(node));
            if available.is_empty() {
                impossible.push(name);
            } else {
                list.push([
                    name.0.as_str().into(),
                    name.1.into(),
                    replicas.into(),
                    available.into(),
                ]);
                possible.push(name);
            }
        }
        if possible.is_empty() && impossible.is_empty() {
            return output.print_or(&list, "all these partitions have a leader");
        }
        print_if_any(&list, output)?;
        if !self.dry_run && !possible.is_empty() {
            unclean_election::run(client, &possible, self.yes)?;
        }
        if impossible.is_empty() {
            return Ok(());
        }
        let names = first_names(&impossible);
        fail!("no replica of {names} is available; start a node that has one")
    }
}

/// Prints the list unless it is empty. A closed pipe does not end the command.
pub(super) fn print_if_any(list: &List, output: Output) -> Result<(), Stop> {
    if list.is_empty() {
        return Ok(());
    }
    match output.print(list) {
        Err(Stop::ReaderGone) => Ok(()),
        printed => printed,
    }
}
