//! `gofka topic restore`: has a broker create a topic from a backup, waits until the leaders have
//! filled it, and commits the offsets that consumer groups had.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use gofka_admin::groups::reset;
use gofka_admin::storage::{NO_STORE, Reports};
use gofka_admin::{List, Result, fail, list, offset_spec};
use gofka_client::Offsets;
use gofka_client::blocking::Client;
use gofka_core::time::TimestampMs;
use gofka_wire::storage::{GroupOffset, Job, RestoredTopic};

use crate::commands::storage::job::run_job;
use crate::{Output, Stop, progress};

const POLL_PAUSE: Duration = Duration::from_millis(200);

/// Which topic to restore.
#[derive(Args, Debug)]
pub(crate) struct RestoreTopic {
    /// The topic name in the backup
    name: String,
    /// Use the last backup up to this time (2026-01-31T12:00:00Z) or age (2h) [default: the last
    /// backup that has the topic]
    #[arg(long, value_name = "TIME", value_parser = offset_spec::past_time)]
    at: Option<TimestampMs>,
    /// Give the restored topic this name
    #[arg(long = "as", value_name = "NEW")]
    new_name: Option<String>,
}

impl RestoreTopic {
    pub(crate) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let (name, at_ms) =
            (self.new_name.unwrap_or_else(|| self.name.clone()), self.at.map(|at| at.0));
        let id = Reports::require(client)?.keeper().ok_or(NO_STORE.to_owned())?;
        let job = Job::RestoreTopic { topic: self.name, at_ms, name: name.clone() };
        let restored: RestoredTopic = run_job(client.node(id)?, job, "looking for the backup")?;
        wait_until_filled(client, &name)?;
        let mut by_group: BTreeMap<String, Offsets> = BTreeMap::new();
        for GroupOffset { group, partition, offset } in restored.group_offsets {
            by_group.entry(group).or_default().insert((name.clone(), partition), offset);
        }
        by_group.retain(|group, offsets| commit(client, group, offsets));
        let mut list = List::new(&["topic", "backup_time", "groups"]);
        let groups: Vec<String> = by_group.into_keys().collect();
        list.push([name.into(), list::time_with_ms(restored.time_ms), groups.into()]);
        output.print(&list)
    }
}

fn wait_until_filled(client: &mut Client, topic: &str) -> Result<()> {
    progress::start_status();
    progress::set_status(format!("filling {topic}"));
    loop {
        let reports = Reports::require(client)?;
        let all = reports.with_store.values().flat_map(|status| &status.restoring);
        let mut restoring = all.filter(|it| it.topic == topic).peekable();
        // A broker that has not responded may be the only one that knows the topic yet.
        if restoring.peek().is_none() && reports.failures.is_empty() {
            progress::end();
            return Ok(());
        }
        if let Some(why) = restoring.find_map(|it| it.error.as_ref()) {
            return fail!(
                "topic {topic} is not complete: {why}; the brokers keep trying, and producers wait \
                 until they succeed; to give up, delete the topic"
            );
        }
        std::thread::park_timeout(POLL_PAUSE);
    }
}

/// Returns whether the group has taken `offsets`. One with running consumers does not.
fn commit(client: &mut Client, group: &str, offsets: &Offsets) -> bool {
    let Err(why) = reset::set_offsets(client, group, false, offsets) else { return true };
    let listed: Vec<String> =
        offsets.iter().map(|((_, index), at)| format!("{index}:{at}")).collect();
    progress::say(&format!(
        "gofka: warning: the offsets of group {group:?} were not restored: {why}; they were {} \
         (partition:offset)",
        listed.join(" ")
    ));
    false
}
