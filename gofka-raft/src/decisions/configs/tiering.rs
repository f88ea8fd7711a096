//! The rules for a topic's settings of tiered storage. They are Kafka's (KIP-405, KIP-950,
//! KIP-1241).

use gofka_core::config::{ConfigLayers, topic_key, topic_setting};
use gofka_core::error::ApiError;
use gofka_core::topic_name;

use super::change::invalid_config;
use crate::image::{ConfigMap, MetadataImage, is_set_to_true};

/// The value of `local.retention.*` that stands for the value of `retention.*`.
const INHERITS: i64 = -2;
const UNLIMITED: i64 = -1;

/// Checks a topic with `remote.storage.enable=true`. `number` gives the value of a setting.
pub(super) fn check_enabled(
    image: &MetadataImage,
    layers: &ConfigLayers<'_>,
    number: impl Fn(&str) -> i64,
) -> Result<(), ApiError> {
    if !image.brokers.values().any(|broker| broker.has_object_store()) {
        // Clients and their tests match Kafka's text.
        return Err(invalid_config(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured \
             with remote log storage.",
        ));
    }
    let policy =
        topic_key(topic_setting::CLEANUP_POLICY.name()).and_then(|it| layers.own_value(it));
    if policy.is_some_and(|policy| policy.contains("compact")) {
        return Err(invalid_config(
            "a compacted topic cannot use tiered storage. Remove compact from cleanup.policy, or \
             set remote.storage.enable=false",
        ));
    }
    let is_copy_disabled = is_set_to_true(layers.own, topic_setting::REMOTE_LOG_COPY_DISABLE);
    for unit in ["bytes", "ms"] {
        let [all, local, lag] = ["retention", "local.retention", "remote.copy.lag"]
            .map(|name| number(&format!("{name}.{unit}")));
        let local = if local == INHERITS { all } else { local };
        let why = if all >= 0 && (local == UNLIMITED || local > all) {
            format!("local.retention.{unit} ({local}) must not exceed retention.{unit} ({all})")
        } else if local >= 0 && lag > local {
            format!(
                "remote.copy.lag.{unit} ({lag}) must not exceed local.retention.{unit} ({local})"
            )
        } else if is_copy_disabled && local != all {
            format!(
                "with remote.log.copy.disable=true, local.retention.{unit} ({local}) must equal \
                 retention.{unit} ({all}), because new records stay on the disk"
            )
        } else {
            continue;
        };
        return Err(invalid_config(why));
    }
    Ok(())
}

/// Checks that `topic` may turn tiered storage on or off, if the change from `present` to `wanted`
/// does that.
pub(in crate::decisions) fn check_switch(
    image: &MetadataImage,
    topic: &str,
    present: &ConfigMap,
    wanted: &ConfigMap,
) -> Result<(), ApiError> {
    let is_tiered = |settings| is_set_to_true(settings, topic_setting::REMOTE_STORAGE_ENABLE);
    let without_store = image.brokers.values().find(|broker| !broker.has_object_store());
    let why = match (is_tiered(present), is_tiered(wanted), without_store) {
        (false, true, _) if topic_name::is_internal(topic) => {
            format!("{topic} is an internal topic, which cannot use tiered storage")
        }
        (false, true, Some(broker)) => format!(
            "broker {} has no object store. Set remote.storage.url on all brokers first",
            broker.id
        ),
        (true, false, _)
            if !is_set_to_true(wanted, topic_setting::REMOTE_LOG_DELETE_ON_DISABLE) =>
        {
            "turning tiered storage off deletes the topic's records in the object store. To \
             confirm that, also set remote.log.delete.on.disable=true. To keep the records and \
             only stop uploads, set remote.log.copy.disable=true instead"
                .to_owned()
        }
        _ => return Ok(()),
    };
    Err(invalid_config(why))
}
