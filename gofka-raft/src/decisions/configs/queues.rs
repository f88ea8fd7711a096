//! The settings of queues that releases up to 0.5.0 would ignore (ADR 48).

use gofka_core::config::{group_setting, topic_setting};
use gofka_core::error::ApiError;

use super::change::invalid_config;
use crate::decisions::features::refuse_release_0_5;
use crate::image::{ConfigMap, MetadataImage};
use crate::record::MetadataRecord;

const ORDER: &str = group_setting::SHARE_ORDER_BY_KEY.name();
const WAIT: &str = topic_setting::RETENTION_WAIT_FOR_QUEUES.name();

/// Refuses the settings while a broker of such a release is registered.
pub(super) fn check(image: &MetadataImage, wanted: &ConfigMap) -> Result<(), ApiError> {
    let name = [ORDER, WAIT].into_iter().find(|name| wanted.contains_key(*name));

    match name.zip(image.broker_before_0_6()) {
        Some((name, broker)) => Err(invalid_config(format!(
            "broker {broker} runs a release without {name}. Upgrade all nodes first"
        ))),
        None => Ok(()),
    }
}

/// The records that come before a group gets the settings `wanted`.
pub(super) fn fence(image: &MetadataImage, wanted: &ConfigMap) -> Vec<MetadataRecord> {
    if !wanted.get(ORDER).is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
        return Vec::new();
    }
    refuse_release_0_5(image)
}
