//! `gofka storage verify`: has a broker check all objects, and lists the damaged ones.

use gofka_admin::List;
use gofka_admin::storage::{NO_STORE, Reports};
use gofka_client::blocking::Client;
use gofka_wire::storage::{DamagedObject, Job, Verified};

use super::job::run_job;
use crate::{Output, Stop};

pub(super) fn run(client: &mut Client, reads_content: bool, output: Output) -> Result<(), Stop> {
    let id = Reports::require(client)?.keeper().ok_or(NO_STORE.to_owned())?;
    let Verified { objects, damaged_count, damaged, backup_problem, ownership_problem, .. } =
        run_job(
            client.node(id)?,
            Job::Verify { reads_content, all_backups: true },
            "checking the objects",
        )?;
    let mut list = List::new(&["topic", "partition", "start_offset", "end_offset", "problem"]);
    for DamagedObject { topic, partition, start_offset, end_offset, problem } in damaged {
        list.push([
            topic.into(),
            partition.into(),
            start_offset.into(),
            end_offset.into(),
            problem.into(),
        ]);
    }
    let other = ownership_problem.or(backup_problem);
    if damaged_count == 0 && other.is_none() {
        let found = if reads_content { "exist and match their checksums" } else { "exist" };
        return output.print_or(&list, &format!("all {objects} objects {found}"));
    }
    if damaged_count > 0 {
        output.print(&list)?;
    }
    let damage = (damaged_count > 0).then(|| {
        format!(
            "missing, corrupt or refused: {damaged_count} of {objects} objects; the brokers now \
             upload again what their disks still have, so repeat this command in a minute; a \
             refused object may be archived, or its key may be disabled; to give up records \
             that are lost, run gofka topic trim TOPIC --partition N --before END_OFFSET"
        )
    });
    Err(Stop::from(other.into_iter().chain(damage).collect::<Vec<_>>().join("; ")))
}
