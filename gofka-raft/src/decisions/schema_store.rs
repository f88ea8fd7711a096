//! Protects the topic in which the schema registry stores its state (`registry.store=true`).
//!
//! The registry never assigns an id twice only while that topic keeps all of its live records in
//! one partition. Called by the decisions about topics, partitions and settings.

use gofka_core::config::topic_setting::{CLEANUP_POLICY, REGISTRY_STORE, SCHEMA_VALIDATION};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::topic_name::SCHEMAS;

use super::RECOVERY_FEATURE;
use crate::image::{ConfigMap, MetadataImage, marks_schema_store};

/// Checks the settings that `topic` shall have. It has, or will have, this many `partitions`.
pub(super) fn check_settings(
    image: &MetadataImage,
    topic: &str,
    partitions: usize,
    wanted: &ConfigMap,
) -> Result<(), ApiError> {
    let invalid = |why: String| Err(ApiError::new(ErrorCode::InvalidConfig, why));
    let value = |name: &str| wanted.get(name).map(|value| value.trim());
    let is_store = marks_schema_store(wanted);
    let validates = value(SCHEMA_VALIDATION.name()).is_some_and(|parts| parts != "none");
    // The registry came with the same release as this feature.
    let older = image.brokers.values().find(|it| !it.features.contains_key(RECOVERY_FEATURE));
    if let Some(older) = older.filter(|_| is_store || validates) {
        return invalid(format!(
            "broker {} runs a release without a schema registry. Upgrade all nodes first",
            older.id
        ));
    }
    if !is_store {
        return Ok(());
    }
    if topic != SCHEMAS {
        return invalid(format!("{REGISTRY_STORE} can be set only on the topic {SCHEMAS}"));
    }
    if partitions != 1 {
        return invalid(format!(
            "{SCHEMAS} has {partitions} partitions, but the schema registry requires exactly one"
        ));
    }
    if value(CLEANUP_POLICY.name()) != Some("compact") {
        return invalid(format!(
            "{SCHEMAS} requires {CLEANUP_POLICY}=compact while it has {REGISTRY_STORE}=true, \
             because retention would delete schemas"
        ));
    }
    Ok(())
}

/// Refuses `change`, such as "be deleted", if `topic` is the registry's store.
pub(super) fn check_is_not_store(
    image: &MetadataImage,
    topic: &str,
    change: &str,
) -> Result<(), ApiError> {
    if topic != SCHEMAS || image.schema_store().is_none() {
        return Ok(());
    }
    let why = format!(
        "{SCHEMAS} cannot {change}, because the schema registry stores its schemas there. To stop \
         using the registry, set {REGISTRY_STORE}=false on the topic first"
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, why))
}
