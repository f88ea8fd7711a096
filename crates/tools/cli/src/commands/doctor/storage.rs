//! The checks of `gofka doctor` for the object store: what the store supports, the uploads, the
//! backups, and the existence and the ownership of the objects. A cluster without an object store
//! gets no rows.

use std::time::Duration;

use gofka_admin::storage::{Reports, job_request, try_request};
use gofka_admin::{Result, list};
use gofka_client::Connection;
use gofka_wire::storage::{
    Check, CheckResult, DamagedObject, Job, JobState, Keeper, Partition, Request, Status, Verified,
};
use indicatif::HumanBytes;

use super::findings::Findings;

/// Uploads that are this far behind get a warning, as in the alert `GofkaUploadsBehind`.
const LAG_MS_MAX: u64 = 15 * 60 * 1_000;
/// The broker responds to each request about a job within 5 s.
const VERIFY_REQUESTS_MAX: usize = 4;
/// The most topics that one finding names.
const TOPICS_SHOWN: usize = 10;

/// Has one node test its object store, and adds the node's status to `reports`.
pub(crate) fn check_node(
    id: i32,
    connection: &mut Connection,
    reports: &mut Reports,
    findings: &mut Findings,
) -> Result<()> {
    let check = format!("node {id}: object store");
    let status: Status = match try_request(connection, &Request::Status) {
        Ok(Some(status)) => status,
        Ok(None) => {
            reports.without_store.push(id);
            return Ok(());
        }
        Err(why) if why.is_denial() => {
            findings.warn(check, why);
            return Ok(());
        }
        Err(why) => return Err(why),
    };
    match try_request::<Vec<Check>>(connection, &Request::Probe) {
        Ok(checks) => judge_probe(&check, &status.url, &checks.unwrap_or_default(), findings),
        Err(why) if why.is_denial() => findings.warn(check, why),
        Err(why) => findings.wrong(check, why),
    }
    // The probe has brought the ownership up to date.
    let status = try_request(connection, &Request::Status)?.unwrap_or(status);
    if let Some(why) = &status.access_problem {
        let led = status.partitions.len();
        let detail = format!(
            "the node cannot use the store, and still leads {led} tiered or backed-up \
             partitions: {why}"
        );
        findings.wrong(format!("node {id}: object store"), detail);
    }
    if let Some(detail) = describe_damage(status.damaged_count, &status.damaged) {
        findings.wrong(format!("node {id}: objects"), detail);
    }
    for restoring in &status.restoring {
        let detail = format!("{} is being restored, and its clients wait", restoring.topic);
        match &restoring.error {
            Some(why) => findings.wrong("topic restore", format!("{detail}: {why}")),
            None if status.keeper.is_some() => findings.warn("topic restore", detail),
            None => {}
        }
    }
    for sentence in &status.ignored_settings {
        findings.warn(format!("node {id}: object store"), sentence);
    }
    if status.keeper.is_some() {
        check_objects(connection, findings);
    }
    reports.with_store.insert(id, status);
    Ok(())
}

/// Has the keeper look for every object that the cluster and its latest backup need.
fn check_objects(connection: &mut Connection, findings: &mut Findings) {
    let request = job_request(Job::Verify { reads_content: false, all_backups: false });
    for _ in 0..VERIFY_REQUESTS_MAX {
        match try_request::<JobState<Verified>>(connection, &request) {
            Ok(None | Some(JobState::Running)) => continue,
            Ok(Some(JobState::Done(found))) => {
                match found.backup_problem.or(describe_damage(found.damaged_count, &found.damaged))
                {
                    Some(detail) => findings.wrong("objects", detail),
                    None => {
                        findings.ok("objects", format!("all {} objects exist", found.objects));
                    }
                }
            }
            Err(why) => findings.warn("objects", why),
        }
        return;
    }
    findings.warn("objects", "there are too many to check them here; run gofka storage verify");
}

fn describe_damage(count: usize, damaged: &[DamagedObject]) -> Option<String> {
    let DamagedObject { topic, partition, start_offset, end_offset, problem } = damaged.first()?;
    Some(format!(
        "unreadable objects: {count}; the first has the offsets {start_offset} to {} of \
         {topic}-{partition}: {problem}; gofka storage verify --content lists them",
        end_offset - 1
    ))
}

fn judge_probe(check: &str, url: &str, checks: &[Check], findings: &mut Findings) {
    let with = |result: CheckResult| {
        let matching = checks.iter().filter(|it| it.result == result);
        matching.map(|it| it.operation.as_str()).collect::<Vec<_>>().join(", ")
    };
    let mut has_failed = false;
    for Check { operation, result } in checks {
        if let CheckResult::Failed(why) = result {
            has_failed = true;
            let helps = "check the store, and this node's remote.storage.* settings";
            findings.wrong(check, format!("{url} fails the test of {operation}: {why}; {helps}"));
        }
    }
    let ignored = with(CheckResult::ConditionIgnored);
    if !ignored.is_empty() {
        let risk = "two clusters that claim the same objects at the same time may both succeed";
        findings.warn(check, format!("{url} ignores the condition of {ignored}, so {risk}"));
    } else if !has_failed {
        let mut detail = format!("{url} supports {}", with(CheckResult::Passed));
        let impossible = with(CheckResult::NotInDirectory);
        if !impossible.is_empty() {
            detail = format!("{detail}; a directory cannot do {impossible}");
        }
        findings.ok(check, detail);
    }
}

/// Judges what all nodes have reported.
pub(crate) fn check_cluster(reports: &Reports, findings: &mut Findings) {
    if reports.with_store.is_empty() {
        return;
    }
    if let Some(why) = reports.disagreement() {
        findings.wrong("object store", why);
    }
    check_ownership(reports, findings);
    let partitions = reports.partitions();
    check_uploads(&partitions, findings);
    for (id, status) in &reports.with_store {
        let Some(keeper) = &status.keeper else { continue };
        if let Some(why) = &keeper.sweep_error {
            findings.wrong("unused objects", format!("node {id} cannot delete them: {why}"));
        }
        if let Some(why) = &keeper.error {
            let detail = format!("node {id} cannot write it to the object store: {why}");
            findings.wrong("metadata upload", detail);
        }
        check_backups(status, keeper, &partitions, findings);
    }
}

fn check_ownership(reports: &Reports, findings: &mut Findings) {
    let mut is_owner = true;
    for (id, status) in &reports.with_store {
        if let Some(why) = &status.ownership_problem {
            is_owner = false;
            findings.wrong(format!("node {id}: ownership"), why);
        }
    }
    let waits = |status: &&Status| !status.restored_from.is_empty() && !status.has_taken_over;
    if let Some(status) = reports.with_store.values().find(waits) {
        let detail = format!(
            "this cluster was restored, and reads objects that the cluster {} may delete; if this \
             cluster replaces that one, run gofka storage take-over, which refuses if that cluster \
             has a newer backup",
            status.restored_from.join(" or ")
        );
        findings.warn("ownership", detail);
    } else if is_owner {
        findings.ok("ownership", "no node has found another owner of this cluster's objects");
    }
}

/// The partition whose records have been due for the longest time.
fn most_behind<'a>(partitions: &[(i32, &'a Partition)]) -> Option<&'a Partition> {
    let behind = partitions.iter().map(|(_, it)| *it).filter(|it| it.lag_bytes > 0);
    behind.max_by_key(|it| it.lag_ms)
}

fn check_uploads(partitions: &[(i32, &Partition)], findings: &mut Findings) {
    let oldest = most_behind(partitions);
    let state = oldest.map_or_else(
        || "all records that are due have been uploaded".to_owned(),
        |it| {
            format!(
                "the oldest byte that is not uploaded is at offset {} of {}-{}, and has been due \
                 for {}; {} are due in all",
                it.next_upload_offset,
                it.topic,
                it.partition,
                duration(it.lag_ms),
                HumanBytes(partitions.iter().map(|(_, it)| it.lag_bytes).sum())
            )
        },
    );
    let mut failing = partitions.iter().filter_map(|(id, it)| Some((id, it, it.error.as_ref()?)));
    if let Some((id, Partition { topic, partition, .. }, why)) = failing.next() {
        let others = match failing.count() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let detail = format!("{state}; {topic}-{partition} on node {id}{others} failed: {why}");
        findings.wrong("uploads", detail);
    } else if oldest.is_some_and(|it| it.lag_ms > LAG_MS_MAX) {
        let helps = "check the store's speed and remote.log.manager.copy.max.bytes.per.second";
        findings.warn("uploads", format!("{state}; {helps}"));
    } else {
        findings.ok("uploads", state);
    }
}

fn check_backups(
    status: &Status,
    keeper: &Keeper,
    partitions: &[(i32, &Partition)],
    findings: &mut Findings,
) {
    let Some(interval_ms) = status.backup_interval_ms else {
        let helps = "run gofka config set --brokers remote.backup.interval.ms=60000";
        if keeper.has_stale_backup {
            let detail = format!(
                "remote.backup.interval.ms is not set, so the last backup is outdated, and no \
                 later object is deleted; {helps}, or set it to 0 to delete the backups"
            );
            findings.wrong("backup", detail);
        } else if !status.restored_from.is_empty() {
            findings.warn("backup", format!("this restored cluster makes no backups; {helps}"));
        }
        return;
    };
    let limit = format!("remote.backup.interval.ms ({})", duration(interval_ms));
    let (what, lag_ms) = match most_behind(partitions).filter(|it| it.lag_ms > keeper.lag_ms) {
        Some(it) => (format!("a record of {}-{}", it.topic, it.partition), it.lag_ms),
        None => ("a change of the metadata".to_owned(), keeper.lag_ms),
    };
    if lag_ms > interval_ms {
        let detail = format!(
            "{what} has been waiting for its backup for {}, which is longer than {limit}; gofka \
             storage status --internal lists all partitions",
            duration(lag_ms)
        );
        findings.wrong("backup", detail);
    } else {
        findings.ok("backup", format!("nothing has been waiting for longer than {limit}"));
    }
    let topics = &status.topics_without_backup;
    if !topics.is_empty() {
        let mut names = topics[..topics.len().min(TOPICS_SHOWN)].join(", ");
        if topics.len() > TOPICS_SHOWN {
            names = format!("{names} and {} more", topics.len() - TOPICS_SHOWN);
        }
        let detail = format!(
            "no backup has the records of these topics, which are neither tiered nor compacted: \
             {names}; set remote.storage.enable=true on them"
        );
        findings.warn("backup", detail);
    }
}

/// In whole seconds from one second on.
fn duration(ms: u64) -> String {
    list::duration(Duration::from_millis(if ms < 1_000 { ms } else { ms - ms % 1_000 }))
}
