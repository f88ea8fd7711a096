//! Gofka's own requests about the object store, from `gofka storage`, `gofka doctor` and the
//! console, carried in a tagged field of DescribeCluster.
//!
//! Called by that API's handler. A broker reports only the partitions that it leads.
//!
//! ACLs: Describe on the cluster for the status and for sizes; Alter on the cluster for a probe,
//! which writes to the store, and for a take-over.

use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::PartitionIndex;
use gofka_core::tiered::StoredKind;
use gofka_core::topic_name::is_internal;
use gofka_tiered::plan::wanted_kind;
use gofka_wire::storage::{Keeper, Owners, Partition, Request, Response, Status, StoredSizes};
use serde::Serialize;

use crate::api::RequestContext;
use crate::api::common::{audit_events, permission};
use crate::broker::Broker;
use crate::tiered::{PartitionStatus, TieringStatus};

/// How long a request waits for the store. The commands wait 40 s for a response.
const STORE_TIMEOUT: Duration = Duration::from_secs(35);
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
    if broker.tiering.bucket().is_none() {
        return Ok(json::<()>(&Ok(None)));
    }
    let only_reads = matches!(request, Request::Status | Request::Sizes(_));
    let operation = if only_reads { Operation::Describe } else { Operation::Alter };
    permission::on_cluster(context, operation)?;
    Ok(match request {
        Request::Status => json(&Ok(broker.tiering.status().map(|it| status(broker, it)))),
        Request::Sizes(topics) => json(&Ok(Some(sizes(broker, topics)))),
        Request::Probe => {
            audit_events::object_store_used(context, "probed");
            json(&Ok(Some(in_time(broker.tiering.probe()).await?)))
        }
        Request::TakeOver { dry_run } => json(&Ok(Some(take_over(context, dry_run).await?))),
    })
}

async fn in_time<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, ApiError> {
    let Ok(result) = tokio::time::timeout(STORE_TIMEOUT, work).await else {
        let why = format!("the object store took more than {} s", STORE_TIMEOUT.as_secs());
        return Err(ApiError::new(ErrorCode::RequestTimedOut, why));
    };
    result.map_err(|why| ApiError::new(ErrorCode::UnknownServerError, why))
}

async fn take_over(context: &RequestContext, dry_run: bool) -> Result<Owners, ApiError> {
    let tiering = &context.broker.tiering;
    in_time(async {
        let owners = tiering.owners().await?;
        if !dry_run {
            // A take-over that fails may have replaced some of the `owner` objects.
            audit_events::object_store_used(context, "take-over requested");
            tiering.take_over().await?;
        }
        Ok(owners)
    })
    .await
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
        }),
        ownership_problem: status.ownership_problem,
        restored_from: image.bucket.origins.clone(),
        has_taken_over: image.bucket.has_taken_over,
        topics_without_backup,
    }
}

/// `None` if the broker has stopped leading the partition since its last check.
fn partition(broker: &Broker, status: PartitionStatus) -> Option<Partition> {
    let replica = broker.partitions.get(&status.name).ok().filter(|it| it.leads())?;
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
