//! `gofka topic restore`: shows what a backup has of a topic, has the cluster restore that, and
//! names how the result differs from the original.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use gofka_admin::groups::{self, reset};
use gofka_admin::storage::{NO_STORE, Reports};
use gofka_admin::{List, Result, clock, fail, list, offset_spec};
use gofka_client::Offsets;
use gofka_client::blocking::{Client, wait};
use gofka_core::config::units;
use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicId;
use gofka_core::time::TimestampMs;
use gofka_core::user_messages::short_list;
use gofka_wire::storage::{GroupOffset, Job, RestoredTopic};
use gofka_wire::topic_restore::{FillReport, RestorePlan, TopicRestore, TopicState};

use crate::commands::config::pair;
use crate::commands::storage::job::run_job;
use crate::{Output, Stop, progress};

/// The command fails when a broker has reported errors for this long.
const PATIENCE: Duration = Duration::from_secs(10);
const SHOWN: usize = 10;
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
    /// The topic ID, if several topics have had the name; see gofka storage backups --topic
    #[arg(long, allow_hyphen_values = true)]
    id: Option<String>,
    /// A setting in place of the backup's, such as retention.ms=-1; can be repeated
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = pair)]
    config: Vec<(String, String)>,
    /// Create nothing; only show what would be restored
    #[arg(long)]
    dry_run: bool,
}

impl RestoreTopic {
    pub(crate) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let name = self.new_name.unwrap_or_else(|| self.name.clone());
        let request = TopicRestore {
            topic: self.name,
            id: self.id,
            at_ms: self.at.map(|at| at.0),
            name: name.clone(),
            settings: units::plain_values(self.config)?.into_iter().collect(),
            dry_run: self.dry_run,
        };
        let RestoredTopic { time_ms, group_offsets, plan, id } = start(client, request)?;
        let original = plan.as_ref().map(|plan| plan.original.clone());
        let (mut groups, mut queues, mut differences) =
            plan.map(|plan| (plan.groups, plan.queues, plan.differences)).unwrap_or_default();
        if let Some(running) = running_groups(client, &groups) {
            differences.push(format!(
                "a consumer that has run since before the deletion may keep its old position, and \
                 then skips or repeats records. Restart those of these groups: {running}"
            ));
        }
        if !self.dry_run {
            let report = wait_until_filled(client, &name, id.as_deref())?;
            if groups.is_empty() {
                groups = commit_all(client, &name, group_offsets);
            }
            groups.retain(|group| !report.refused_groups.contains(group));
            queues.retain(|group| !report.refused_groups.contains(group));
            differences.extend(differences_of(report));
        }
        let mut list = List::new(&["topic", "backup_time", "groups"]);
        list.push([name.into(), list::time_with_ms(time_ms), groups.into()]);
        list.add_column("queues", vec![queues.into()]);
        list.add_column("records", vec![original.as_ref().map(|topic| topic.records).into()]);
        let complete_until = original.and_then(|topic| topic.complete_until_ms);
        list.add_column("complete_until", vec![complete_until.map(list::time_with_ms).into()]);
        output.print(&list)?;
        for difference in differences {
            let difference = difference.replace(char::is_control, " ");
            progress::say(&format!("gofka: difference from the original: {difference}"));
        }
        Ok(())
    }
}

/// Shows what `request` brings back, and then starts it unless it is a dry run.
fn start(client: &mut Client, request: TopicRestore) -> Result<RestoredTopic> {
    const LOOKING: &str = "looking for the backup";
    let id = Reports::require(client)?.keeper().ok_or(NO_STORE.to_owned())?;
    let keeper = client.node(id)?;
    let has_new_flags = request.id.is_some() || !request.settings.is_empty() || request.dry_run;
    let trial = Job::Restore(TopicRestore { dry_run: true, ..request.clone() });
    let planned: RestoredTopic = match run_job(keeper, trial, LOOKING) {
        Err(why) if why.code == Some(ErrorCode::InvalidRequest) && !has_new_flags => {
            progress::say(
                "gofka: warning: the broker runs release 0.4.0, which restores the last topic of \
                 that name, and cannot say what it lacks",
            );
            let TopicRestore { topic, at_ms, name, .. } = request;
            return run_job(keeper, Job::RestoreTopic { topic, at_ms, name }, LOOKING);
        }
        result => result?,
    };
    let plan = planned.plan.as_ref().ok_or("the broker has not described the backup")?;
    announce(&request, plan);
    if request.dry_run {
        return Ok(planned);
    }
    // The restore uses what was shown, even if there is a newer backup by now.
    let shown = TopicRestore {
        id: Some(plan.original.id.clone()),
        at_ms: Some(planned.time_ms),
        ..request
    };
    let started: RestoredTopic = run_job(keeper, Job::Restore(shown), "creating the topic")?;
    Ok(RestoredTopic { id: started.id, ..planned })
}

fn announce(request: &TopicRestore, plan: &RestorePlan) {
    let topic = &plan.original;
    let state = if topic.state == TopicState::Current { "current" } else { "deleted" };
    progress::say(&format!(
        "gofka: the backup from {} has the {state} topic {} (ID {}): partitions {}, records {}, \
         groups {}, queues {}",
        list::time_with_ms(topic.last_ms).as_str().unwrap_or_default(),
        request.topic,
        topic.id,
        topic.partitions,
        topic.records,
        plan.groups.len(),
        plan.queues.len()
    ));
}

/// Those of the `restored` groups that have members, or may have some.
fn running_groups(client: &mut Client, restored: &[String]) -> Option<String> {
    let listing = client.ids().ok().and_then(|ids| groups::names(client, ids).ok());
    let states = listing.and_then(|listing| listing.complete().ok());
    let mut running = restored.to_vec();
    if let Some(states) = states {
        running.retain(|group| states.get(group).is_some_and(|(state, _)| state != "Empty"));
    }
    (!running.is_empty()).then(|| short_list(running, SHOWN))
}

fn differences_of(report: FillReport) -> Vec<String> {
    let mut differences = Vec::new();
    if !report.aborted.is_empty() {
        let partitions = short_list(report.aborted, SHOWN);
        differences
            .push(format!("open transactions were aborted in these partitions: {partitions}"));
    }
    if !report.refused_groups.is_empty() {
        differences.push(format!(
            "these groups have committed other offsets meanwhile, or have another type by now, so \
             their offsets were not restored: {}",
            short_list(report.refused_groups, SHOWN)
        ));
    }
    differences
}

/// `id` is that of the new topic.
fn wait_until_filled(client: &mut Client, topic: &str, id: Option<&str>) -> Result<FillReport> {
    progress::start_status();
    progress::set_status(format!("filling {topic}"));
    let mut healthy_at = clock::timer_now();
    let reports = loop {
        let reports = match Reports::require(client) {
            Ok(reports) => reports,
            Err(why) if healthy_at.elapsed() > PATIENCE => {
                return Err(why.after("the restore continues, but this command cannot follow it: "));
            }
            Err(_) => {
                std::thread::park_timeout(POLL_PAUSE);
                // The next request fails if this does.
                drop(wait(client.reconnect()));
                continue;
            }
        };
        let all = reports.with_store.values().flat_map(|status| &status.restoring);
        let restoring: Vec<_> = all.filter(|restoring| restoring.topic == topic).collect();
        // A broker that has not responded may be the only one that knows the topic yet.
        if restoring.is_empty() && reports.failures.is_empty() {
            break reports;
        }
        match restoring.iter().find_map(|restoring| restoring.error.as_ref()) {
            Some(why) if healthy_at.elapsed() > PATIENCE => {
                return fail!(
                    "topic {topic} is not complete: {why}; the brokers keep trying, and clients \
                     wait until they succeed; to give up, delete the topic"
                );
            }
            Some(_) => {}
            None => healthy_at = clock::timer_now(),
        }
        std::thread::park_timeout(POLL_PAUSE);
    };
    progress::end();
    let mut found = FillReport::default();
    let Some(id) = id else { return Ok(found) };
    if !client.topics(None)?.iter().any(|topic| TopicId(topic.topic_id).to_string() == id) {
        return fail!("topic {topic} was deleted before its restore had finished");
    }
    for report in reports.with_store.values().filter_map(|status| status.filled.get(id)) {
        found.aborted.extend(&report.aborted);
        found.refused_groups.extend(report.refused_groups.clone());
    }
    Ok(found)
}

/// While a broker runs release 0.4.0, the command restores the offsets. Returns the groups that
/// have taken them.
fn commit_all(client: &mut Client, topic: &str, offsets: Vec<GroupOffset>) -> Vec<String> {
    let mut by_group: BTreeMap<String, Offsets> = BTreeMap::new();
    for GroupOffset { group, partition, offset } in offsets {
        by_group.entry(group).or_default().insert((topic.to_owned(), partition), offset);
    }
    by_group.retain(|group, offsets| commit(client, group, offsets));
    by_group.into_keys().collect()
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
