//! Gofka's own requests about the object store, from `gofka storage`, `gofka doctor` and the
//! console, carried in a tagged field of DescribeCluster.
//!
//! Called by that API's handler. A broker reports only the partitions that it leads.
//!
//! ACLs: Describe on the cluster for the status, sizes and the list of backups; Alter on the
//! cluster for the rest. A move sends the backups elsewhere, and those have all credentials, so it
//! needs the same permission as a change of users.

use std::time::Duration;

use futures_util::FutureExt;
use gofka_assembly::Broker;
use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::PartitionIndex;
use gofka_core::tiered::StoredKind;
use gofka_core::topic_name::is_internal;
use gofka_requests::{RequestContext, permission};
use gofka_services::tiered::{PartitionStatus, TieringStatus};
use gofka_tiered::plan::wanted_kind;
use gofka_wire::storage::{Job, Keeper, Partition, Request, Response, Status, StoredSizes};
use gofka_wire::topic_restore::TopicRestore;
use serde::Serialize;

use crate::common::audit_events;

/// How long a request waits for the store. The commands wait 40 s for a response.
const STORE_TIMEOUT: Duration = Duration::from_secs(35);
/// How long a request waits for a job, before the command has to ask again.
const JOB_WAIT: Duration = Duration::from_secs(5);
const UNKNOWN_REQUEST: &str = "the node does not support this request; upgrade it";

/// Runs the JSON request in `field`, and returns the JSON response.
pub(crate) async fn respond(context: &RequestContext, field: &[u8]) -> Vec<u8> {
    let response = match serde_json::from_slice(field) {
        Ok(request) => run(context, request).await,
        Err(_) => Err(ApiError::new(ErrorCode::InvalidRequest, UNKNOWN_REQUEST)),
    };
    response.unwrap_or_else(|error| json::<()>(&Err((error.code.code(), error.message))))
}

fn json<T: Serialize>(response: &Response<T>) -> Vec<u8> {
    serde_json::to_vec(response).expect("plain texts and numbers")
}

async fn run(context: &RequestContext, request: Request) -> Result<Vec<u8>, ApiError> {
    let broker = &context.broker;
    if !broker.tiering.has_store() {
        return Ok(json::<()>(&Ok(None)));
    }
    if matches!(request, Request::Job { job: Job::Move { .. }, .. }) {
        permission::on_credentials(context)?;
    }
    let only_reads = matches!(
        request,
        Request::Status
            | Request::Sizes(_)
            | Request::Backups
            | Request::Job { job: Job::TopicHistory(_), .. }
    );
    let operation = if only_reads { Operation::Describe } else { Operation::Alter };
    permission::on_cluster(context, operation)?;
    Ok(match request {
        Request::Status => json(&Ok(broker.tiering.status().map(|it| status(broker, it)))),
        Request::Sizes(topics) => json(&Ok(Some(sizes(broker, topics)))),
        Request::Probe => {
            audit_events::object_store_used(context, "probed");
            json(&Ok(Some(in_time(broker.tiering.probe().map(Ok)).await?)))
        }
        Request::Backups => json(&Ok(Some(in_time(broker.tiering.backups()).await?))),
        Request::TakeOver { dry_run } => {
            audit(context, &Job::TakeOver { dry_run, force: false });
            json(&Ok(Some(in_time(broker.tiering.take_over(dry_run)).await?)))
        }
        Request::Job { id, job } => {
            if !broker.tiering.is_running(id, &job) {
                audit(context, &job);
            }
            json(&Ok(Some(broker.tiering.run_job((id, job), JOB_WAIT).await?)))
        }
    })
}

/// A job that fails may have made some of its changes, so the request is logged.
fn audit(context: &RequestContext, job: &Job) {
    let what = match job {
        Job::Verify { .. }
        | Job::TakeOver { dry_run: true, .. }
        | Job::TopicHistory(_)
        | Job::Restore(TopicRestore { dry_run: true, .. }) => return,
        Job::TakeOver { force: false, .. } => "take-over requested".to_owned(),
        Job::TakeOver { .. } => "forced take-over requested".to_owned(),
        Job::Move { .. } => "move requested".to_owned(),
        Job::Restore(TopicRestore { topic, name, .. }) | Job::RestoreTopic { topic, name, .. } => {
            format!("restore of {topic:?} as {name:?} requested")
        }
    };
    audit_events::object_store_used(context, &what);
}

async fn in_time<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, ApiError> {
    let Ok(result) = tokio::time::timeout(STORE_TIMEOUT, work).await else {
        let why = format!("the object store took more than {} s", STORE_TIMEOUT.as_secs());
        return Err(ApiError::new(ErrorCode::RequestTimedOut, why));
    };
    result.map_err(|why| ApiError::new(ErrorCode::UnknownServerError, why))
}

fn status(broker: &Broker, status: TieringStatus) -> Status {
    let image = broker.controller.image();
    let lacks_backup = |topic: &&str| {
        let config = image.topic_config(topic, broker.node, &broker.config.fixed);
        !is_internal(topic) && wanted_kind(topic, &config, true) == StoredKind::None
    };
    let mut topics_without_backup = Vec::new();
    if status.keeper.is_some() && status.backup_interval.is_some() {
        let topics = image.topics.values().map(|topic| topic.name.as_str());
        topics_without_backup.extend(topics.filter(lacks_backup).map(str::to_owned));
    }
    Status {
        url: status.url,
        backup_interval_ms: status.backup_interval.map(|it| it.as_millis() as u64),
        partitions: status.partitions.into_iter().filter_map(|it| partition(broker, it)).collect(),
        keeper: status.keeper.map(|keeper| Keeper {
            last_backup_ms: keeper.last_backup.map(|time| time.0),
            lag_ms: keeper.lag.as_millis() as u64,
            error: keeper.error,
            sweep_error: keeper.sweep_error,
            has_stale_backup: keeper.has_stale_backup,
        }),
        ownership_problem: status.ownership_problem,
        restored_from: image.bucket.origins.clone(),
        has_taken_over: image.bucket.has_taken_over,
        topics_without_backup,
        access_problem: status.access_problem,
        ignored_settings: status.ignored_settings,
        damaged_count: status.damaged_count,
        damaged: status.damaged,
        restoring: status.restoring,
        filled: broker.tiering.fill_reports(),
    }
}

/// `None` if the broker has stopped leading the partition since its last check.
fn partition(broker: &Broker, status: PartitionStatus) -> Option<Partition> {
    let replica = broker.partitions.get(&status.name).ok()?;
    if !replica.leads() && replica.tail_wait().is_none() {
        return None;
    }
    Some(Partition {
        topic: status.name.topic.to_string(),
        partition: status.name.partition.0,
        is_tiered: status.kind == StoredKind::Tiered,
        log_start_offset: replica.log_start_offset().0,
        local_start_offset: replica.log().log_start_offset().0,
        next_upload_offset: status.next_offset.0,
        local_bytes: replica.log().size_bytes(),
        stored_bytes: status.stored_bytes,
        lag_bytes: status.lag_bytes,
        lag_ms: status.lag.as_millis() as u64,
        error: status.error,
    })
}

/// The metadata has the sizes of all partitions, so any broker can respond.
fn sizes(broker: &Broker, mut topics: Vec<String>) -> StoredSizes {
    let image = broker.controller.image();
    topics.sort_unstable();
    topics.dedup();
    let of_topic = |name: String| {
        let topic = image.topic(&name).filter(|topic| image.is_tiered(topic.id))?;
        let indexes = (0..).map(PartitionIndex).take(topic.partitions.len());
        let logs = indexes.map(|index| image.stored_log((topic.id, index)));
        Some((name, logs.map(|log| log.map_or(0, |log| log.record_bytes)).collect()))
    };
    topics.into_iter().filter_map(of_topic).collect()
}
