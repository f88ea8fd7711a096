//! Code shared by AlterConfigs and IncrementalAlterConfigs: each resource is changed independently,
//! and the results are in request order.
//!
//! Called by the two handlers. Log levels are changed here; the controller changes everything else.

use gofka_auth::authorizer::Operation;
use gofka_core::config::CordonedDirs;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_node::logging::{Logging, ROOT};
use gofka_node::wire::error_parts;
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, ResourceKind};
use gofka_requests::{RequestContext, permission};
use kafka_protocol::protocol::StrBytes;

use crate::common::topics::apply_latest;
use crate::common::{audit_events, duplicates};

/// One resource of a request, in a form common to both APIs.
pub(crate) struct Change {
    /// Resource type and name, as sent.
    pub(crate) resource: (i8, String),
    /// The change, or why it could not be parsed.
    pub(crate) alteration: Result<ConfigAlteration, ApiError>,
}

/// The result for one resource.
pub(crate) struct ResourceResult {
    /// The resource type.
    pub(crate) kind: i8,
    /// The resource name.
    pub(crate) name: StrBytes,
    /// The error code, or 0.
    pub(crate) code: i16,
    /// The error message.
    pub(crate) message: Option<StrBytes>,
}

/// Applies the valid changes. Returns all error codes, and one result for each of `changes`.
pub(crate) async fn apply(
    context: &RequestContext,
    changes: Vec<Change>,
    validate_only: bool,
) -> (Vec<ErrorCode>, Vec<ResourceResult>) {
    let mut codes = Vec::new();
    let answers = change_each(context, changes, validate_only).await;
    let answers = answers.into_iter().map(|((kind, name), answer)| {
        codes.extend(answer.as_ref().err().map(|error| error.code));
        let (code, message) = error_parts(answer.err().unwrap_or(ErrorCode::None.into()));
        ResourceResult { kind, name: StrBytes::from_string(name), code, message }
    });
    let answers = answers.collect();
    (codes, answers)
}

async fn change_each(
    context: &RequestContext,
    changes: Vec<Change>,
    validate_only: bool,
) -> Vec<((i8, String), Result<(), ApiError>)> {
    let twice = duplicates::of(changes.iter().map(|change| change.resource.clone()));
    let mut answers = Vec::with_capacity(changes.len());
    let mut for_controller = Vec::new();
    for change in changes {
        let answer = match change.alteration {
            _ if twice.contains(&change.resource) => {
                let text = "Each resource must appear at most once.";
                Err(ApiError::new(ErrorCode::InvalidRequest, text))
            }
            Err(error) => Err(error),
            Ok(alteration) if alteration.resource().kind == ResourceKind::BrokerLogger => {
                alter_loggers(context, &alteration, validate_only)
            }
            Ok(mut alteration) => {
                let checked = check(context, alteration.resource())
                    .and_then(|()| check_cordoned(context, &mut alteration));
                if checked.is_ok() {
                    for_controller.push((answers.len(), alteration));
                }
                checked
            }
        };
        answers.push((change.resource, answer));
    }
    if for_controller.is_empty() {
        return answers;
    }
    let (places, alterations): (Vec<usize>, Vec<ConfigAlteration>) =
        for_controller.into_iter().unzip();
    let lines: Vec<String> = alterations.iter().map(audit_events::changes).collect();
    let decided = context.broker.controller.alter_configs(alterations, validate_only).await;
    apply_latest(&context.broker, validate_only).await;
    for ((place, line), answer) in places.into_iter().zip(lines).zip(decided) {
        if answer.is_ok() && !validate_only {
            audit_events::altered(context, &line);
        }
        answers[place].1 = answer;
    }
    answers
}

/// Whether the client may change the settings of `resource`, and may do so through this broker.
fn check(context: &RequestContext, resource: &ConfigResource) -> Result<(), ApiError> {
    check_addressee(context, resource)?;
    permission::on_settings(context, Operation::AlterConfigs, resource.kind, &resource.name)
}

/// A broker's own settings are changed through that broker.
fn check_addressee(context: &RequestContext, resource: &ConfigResource) -> Result<(), ApiError> {
    if resource.kind != ResourceKind::Broker || resource.name.is_empty() {
        return Ok(());
    }
    let node = context.broker.node;
    let id = node_id(&resource.name)?;
    if id == node.0 {
        return Ok(());
    }
    Err(invalid(format!("Unexpected broker id, expected {node}, but received {id}")))
}

/// The controller does not know the paths of this broker's directories: a list of all becomes `*`.
fn check_cordoned(
    context: &RequestContext,
    alteration: &mut ConfigAlteration,
) -> Result<(), ApiError> {
    let is_own = *alteration.resource() == ConfigResource::broker(context.broker.node);
    let is_it = |name: &String| is_own && name == CordonedDirs::SETTING;
    let found = match alteration {
        ConfigAlteration::Incremental { changes, .. } => {
            let change = changes.iter_mut().find(|(name, ..)| is_it(name));
            change.map(|(_, op, value)| (*op, value))
        }
        ConfigAlteration::Replace { configs, .. } => {
            configs.iter_mut().find(|(name, _)| is_it(name)).map(|(_, value)| (AlterOp::Set, value))
        }
    };
    let Some((op @ (AlterOp::Set | AlterOp::Append), Some(value))) = found else { return Ok(()) };
    let (cordoned, dirs) = (CordonedDirs::parse(value), &context.broker.config.log_dirs);
    cordoned.misfit(dirs).map_or(Ok(()), |why| Err(invalid(why)))?;
    if op == AlterOp::Set && dirs.iter().all(|dir| cordoned.contains(dir)) {
        CordonedDirs::ALL.clone_into(value);
    }
    Ok(())
}

fn node_id(name: &str) -> Result<i32, ApiError> {
    let refused = |_| invalid(format!("Node id must be an integer, but it is: {name}"));
    name.parse().map_err(refused)
}

fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

fn alter_loggers(
    context: &RequestContext,
    alteration: &ConfigAlteration,
    validate_only: bool,
) -> Result<(), ApiError> {
    let ConfigAlteration::Incremental { resource, changes } = alteration else {
        return Err(invalid(format!("Unknown resource type {}", ResourceKind::BrokerLogger as i8)));
    };
    let mut names: Vec<&str> = changes.iter().map(|(logger, ..)| logger.as_str()).collect();
    names.sort_unstable();
    if names.windows(2).any(|pair| pair[0] == pair[1]) {
        return Err(invalid("Error due to duplicate config keys"));
    }
    permission::on_cluster(context, Operation::AlterConfigs)?;
    let node = context.broker.node;
    let id = node_id(&resource.name)?;
    if id != node.0 {
        return Err(invalid(format!("Unexpected node id. Expected {node}, but received {id}")));
    }
    for (logger, op, level) in changes {
        check_level(logger, *op, level.as_deref())?;
    }
    if validate_only {
        return Ok(());
    }
    for (logger, op, level) in changes {
        let level = level.as_deref().filter(|_| *op == AlterOp::Set);
        context.broker.logging.set(logger, level).map_err(invalid)?;
    }
    audit_events::altered(context, &audit_events::changes(alteration));
    Ok(())
}

fn check_level(logger: &str, op: AlterOp, level: Option<&str>) -> Result<(), ApiError> {
    let refused = |text: String| Err(ApiError::new(ErrorCode::InvalidConfig, text));
    let known = || {
        if Logging::knows(logger) {
            return Ok(());
        }
        refused(format!("Logger {logger} does not exist!"))
    };
    match (op, level) {
        (AlterOp::Set, None) => Err(invalid(format!("Null value not supported for : {logger}"))),
        (AlterOp::Set, Some(level)) => {
            known()?;
            if Logging::LEVELS.contains(&level) {
                return Ok(());
            }
            refused(format!(
                "Cannot set the log level of {logger} to {level} as it is not a supported log \
                 level. Valid log levels are {}",
                Logging::LEVELS.join(", ")
            ))
        }
        (AlterOp::Delete, _) => {
            known()?;
            match logger {
                ROOT => Err(invalid("Removing the log level of the root logger is not allowed")),
                _ => Ok(()),
            }
        }
        (AlterOp::Append | AlterOp::Subtract, _) => {
            let op = if op == AlterOp::Append { "APPEND" } else { "SUBTRACT" };
            Err(invalid(format!("{op} operation is not allowed for the BROKER_LOGGER resource")))
        }
    }
}
