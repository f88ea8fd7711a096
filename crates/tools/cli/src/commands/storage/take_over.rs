//! `gofka storage take-over`: says what is deleted and which clusters lose objects, asks, and takes
//! over.

use std::time::Duration;

use gofka_admin::storage::{NO_STORE, Reports};
use gofka_admin::{List, Result, fail, list};
use gofka_client::blocking::Client;
use gofka_wire::storage::{Job, Owners};

use super::job::run_job;
use crate::{Output, Stop, confirm, progress};

/// Prints the clusters that have lost objects.
pub(super) fn run(client: &mut Client, yes: bool, force: bool, output: Output) -> Result<(), Stop> {
    let reports = Reports::require(client)?;
    // A broker with a wrong URL would claim an empty store, which lacks the cluster's records.
    if let Some(why) = reports.disagreement() {
        return fail!("nothing was changed, because {why}");
    }
    let id = reports.keeper().ok_or(NO_STORE.to_owned())?;
    let mut query = |dry_run| -> Result<Owners> {
        run_job(client.node(id)?, Job::TakeOver { dry_run, force }, "checking the objects")
    };
    let (mut list, owners) = (List::new(&["former_owner"]), query(true)?);
    let Some(mut consequence) = consequence(&owners) else {
        return output.print_or(&list, "this cluster already owns all objects that it uses");
    };
    if !owners.losses.is_empty() {
        let losses = owners.losses.join("; and ");
        if !force {
            let why =
                format!("nothing was changed, because {losses}. To take over anyway, pass --force");
            return Err(Stop::from(why));
        }
        consequence = format!("{losses}. Also, {consequence}");
    }
    confirm::risk(yes, &consequence)?;
    if yes {
        progress::say(&format!("gofka: {consequence}"));
    }
    for cluster in query(false)?.others {
        list.push([cluster.into()]);
    }
    output.print_or(&list, "this cluster now owns its objects")
}

/// What a take-over does to other clusters; `None` if there is nothing to take over.
fn consequence(owners: &Owners) -> Option<String> {
    let Owners { others, deleted_backups, deleted_objects, retention_ms, .. } = owners;
    let losers = match &others[..] {
        [] if owners.problem.is_none() => return None,
        [] => "any copy of this cluster".to_owned(),
        [one] => format!("the cluster {one:?}"),
        many => format!("each of the clusters {many:?}"),
    };
    let retention = list::duration(Duration::from_millis(*retention_ms));
    Some(format!(
        "after a take-over, {losers} can no longer upload or delete the objects that this cluster \
         uses, and after remote.backup.retention.ms ({retention}) this cluster deletes what it \
         does not use (backups: {deleted_backups}, other objects: {deleted_objects})"
    ))
}
