//! `gofka storage backups`: lists the times of the cluster's backups.

use gofka_admin::storage::{NO_STORE, Reports, try_request};
use gofka_admin::{List, clock, list};
use gofka_client::blocking::Client;
use gofka_wire::storage::{BackupTime, Request};

use crate::{Output, Stop};

pub(super) fn run(client: &mut Client, output: Output) -> Result<(), Stop> {
    let id = Reports::require(client)?.keeper().ok_or(NO_STORE.to_owned())?;
    let backups: Option<Vec<BackupTime>> = try_request(client.node(id)?, &Request::Backups)?;
    let mut list = List::new(&["time", "age_seconds", "object", "warning"]);
    for BackupTime { time_ms, key, is_inconsistent } in backups.into_iter().flatten().rev() {
        let age = clock::now().0.saturating_sub(time_ms).max(0) / 1_000;
        let warning = is_inconsistent.then_some("not a consistent cut");
        list.push([list::time_with_ms(time_ms), age.into(), key.into(), warning.into()]);
    }
    output.print_or(&list, "the store has no backup of this cluster; set remote.backup.interval.ms")
}
