//! Gofka's own requests about mirrors, from `gofka mirror`, `gofka doctor` and the console, carried
//! in a tagged field of DescribeCluster.
//!
//! ACLs: Describe on the cluster for the state of mirrors, and Alter on the cluster for the rest. A
//! mirror can create ACLs, which requires the same.

use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_core::config::broker_setting::DELETE_TOPIC_ENABLE;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::TimestampMs;
use gofka_mirror::api::{CUT_OVER_TIMEOUT_MS, Request, Response};
use gofka_mirror::{Change, Command, CutOver, Definition, Patterns, PendingCutOver};
use gofka_requests::{RequestContext, permission};
use serde::Serialize;

use crate::common::audit_events;

/// The commands wait 40 s for a response.
const TIMEOUT: Duration = Duration::from_secs(35);

/// Runs the JSON request in `field`, and returns the JSON response.
pub(crate) async fn respond(context: &RequestContext, field: &[u8]) -> Vec<u8> {
    let response = tokio::time::timeout(TIMEOUT, run(context, field)).await;
    let response = response.unwrap_or_else(|_| {
        let why = format!("the source or the controller took more than {} s", TIMEOUT.as_secs());
        Err(ApiError::new(ErrorCode::RequestTimedOut, why))
    });
    response.unwrap_or_else(|error| json::<()>(&Err(error)))
}

fn json<T: Serialize>(response: &Response<T>) -> Vec<u8> {
    serde_json::to_vec(response).expect("plain texts and numbers")
}

async fn run(context: &RequestContext, field: &[u8]) -> Result<Vec<u8>, ApiError> {
    let unknown = "the node does not support this request; upgrade it";
    let request = serde_json::from_slice(field);
    let request: Request =
        request.map_err(|_| ApiError::new(ErrorCode::InvalidRequest, unknown))?;
    permission::on_cluster(
        context,
        if request.only_reads() { Operation::Describe } else { Operation::Alter },
    )?;
    let mirrors = &context.broker.mirrors;
    Ok(match request {
        Request::Describe(name) => {
            let statuses = mirrors.describe(name).await;
            if statuses.as_ref().is_ok_and(|all| !all.is_empty()) {
                apply_metadata(context).await;
            }
            json(&statuses)
        }
        Request::Offsets(partition) => json(&mirrors.offsets(&partition).await),
        Request::Page(partition, from) => json(&mirrors.page(&partition, from).await),
        Request::Survey(definition) => {
            audit_events::mirror_used(
                context,
                "",
                &format!("source {:?} probed", definition.source),
            );
            json(&mirrors.survey(*definition).await)
        }
        Request::Check { mirror, is_urgent } => json(&mirrors.check(mirror, is_urgent).await),
        Request::AclsFor(cluster) => {
            json(&Ok(context.broker.controller.image().acls_not_copied_from(&cluster)))
        }
        Request::Plan { mirror, topics, cut_over, timeout_ms } => {
            json(&plan(context, &mirror, topics, cut_over, timeout_ms).await)
        }
        // From the command of release 0.4.0.
        Request::Command(name, Command::Stop(topics, cut_over)) if !cut_over.is_forced => {
            json(&plan(context, &name, topics, cut_over, CUT_OVER_TIMEOUT_MS).await)
        }
        Request::Command(name, command) => json(&change(context, &name, command).await),
    })
}

/// Makes this broker's partitions accept or refuse writes as a response says they do.
async fn apply_metadata(context: &RequestContext) {
    context.broker.partitions.apply(context.broker.controller.image()).await;
}

async fn plan(
    context: &RequestContext,
    name: &str,
    topics: Option<Patterns>,
    cut_over: CutOver,
    timeout_ms: u64,
) -> Response<Vec<String>> {
    let controller = &context.broker.controller;
    // The keeper may not have done that yet.
    if !controller.image().has_checked_mirrors() {
        controller.change_mirror(name, Change::Upgrade).await?;
    }
    let limit_ms = timeout_ms.saturating_add(cut_over.quiet_ms);
    let deadline = TimestampMs(context.now.wall.0.saturating_add_unsigned(limit_ms));
    let shown = format!("changed: {:?}", Command::Stop(topics.clone(), cut_over));
    let pending = PendingCutOver { cut_over, topics, deadline };
    let topics = controller.change_mirror(name, Change::Plan(pending)).await?;
    audit_events::mirror_used(context, name, &shown);
    apply_metadata(context).await;
    Ok(topics)
}

async fn change(context: &RequestContext, name: &str, command: Command) -> Response<Vec<String>> {
    let broker = &context.broker;
    if let Command::Alter(alteration) = &command
        && (alteration.servers.is_some() || alteration.security.is_some())
        && let Some(before) = broker.controller.image().mirrors.get(name)
    {
        let before = &before.mirror.definition;
        if before.source.has_secret() && alteration.security.is_none() {
            let why = "the stored credentials are not sent to another address. Pass \
                       --source-config together with --source";
            return Err(ApiError::new(ErrorCode::PolicyViolation, why));
        }
        // Only connects.
        let (topics, copies_schemas) = (Patterns::default(), false);
        let changed = Definition { topics, copies_schemas, ..alteration.applied_to(before) };
        broker.mirrors.survey(changed).await?;
    }
    if matches!(command, Command::Delete { deletes_topics: true }) {
        let image = broker.controller.image();
        if !image.broker_layers(broker.node, &broker.config.fixed).is_on(DELETE_TOPIC_ENABLE) {
            let why = "no topic can be deleted while delete.topic.enable is false. To keep the \
                       topics, leave out --delete-topics";
            return Err(ApiError::new(ErrorCode::TopicDeletionDisabled, why));
        }
    }
    // `Debug` omits the secrets.
    let shown = format!("changed: {command:?}");
    let topics = broker.controller.change_mirror(name, Change::Command(command)).await?;
    audit_events::mirror_used(context, name, &shown);
    apply_metadata(context).await;
    Ok(topics)
}
