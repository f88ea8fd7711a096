//! `gofka storage take-over`: names the clusters that lose objects, asks, and takes over.

use gofka_wire::storage::{Owners, Request};

use super::request::{Reports, try_ask};
use crate::commands::nodes::Nodes;
use crate::commands::output::{List, Output};
use crate::commands::{Stop, confirm};

/// Prints the clusters that have lost objects.
pub(super) fn run(nodes: &mut Nodes, yes: bool, output: Output) -> Result<(), Stop> {
    let reports = Reports::require(nodes)?;
    // A broker with a wrong URL would claim an empty store, which lacks the cluster's records.
    if let Some(why) = reports.disagreement() {
        return Err(Stop::Failed(format!("nothing was changed, because {why}")));
    }
    let id = reports.with_store.into_keys().next().expect("a broker has an object store");
    let mut ask = |dry_run| -> Result<Owners, String> {
        let owners = try_ask(nodes.node(id)?, &Request::TakeOver { dry_run })?;
        owners.ok_or_else(|| format!("node {id} no longer has an object store"))
    };
    let mut list = List::new(&["former_owner"]);
    let Some(consequence) = consequence(&ask(true)?) else {
        return output.print_or(&list, "this cluster already owns all objects that it uses");
    };
    confirm::risk(yes, &consequence)?;
    for cluster in ask(false)?.others {
        list.push([cluster.into()]);
    }
    output.print_or(&list, "this cluster now owns its objects")
}

/// What a take-over does to other clusters; `None` if there is nothing to take over.
fn consequence(owners: &Owners) -> Option<String> {
    const LOSS: &str = "can no longer upload or delete the objects that this cluster uses, and \
                        loses the records that this cluster deletes from the object store";
    let losers = match &owners.others[..] {
        [] if owners.problem.is_none() => return None,
        [] => "any copy of this cluster".to_owned(),
        [one] => format!("the cluster {one:?}"),
        many => format!("each of the clusters {many:?}"),
    };
    Some(format!("after a take-over, {losers} {LOSS}"))
}
