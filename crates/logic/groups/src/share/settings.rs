//! The settings of one share group that partition leaders apply.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{ConfigLayers, OfGroup, OffsetReset, Setting, group_key, group_setting};

use super::{DeadLetterTopic, Delays};

/// The most unfinished records in a partition of a group with delays or with order.
pub const UNFINISHED_MAX: i64 = 2_000_000;
/// The limit while a node of release 0.2.0 may be the coordinator. The state then fits into one
/// record even if each unfinished record has its own due time and lies between complete records.
pub const UNFINISHED_IN_ONE_RECORD: i64 = 20_000;

/// How the records of a group are delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareSettings {
    /// How long an acquisition lock lasts.
    pub lock_duration: Duration,
    /// The maximum number of deliveries of a record.
    pub delivery_limit: i16,
    /// How far beyond the first incomplete record other records may be delivered.
    pub window: i64,
    /// The most unfinished records, including those that wait, if the group has delays.
    pub unfinished_max: i64,
    /// Whether locks may be renewed (KIP-1222).
    pub may_renew: bool,
    /// Whether records of open and aborted transactions are left out.
    pub reads_committed: bool,
    /// Whether only the oldest unfinished record of each key is delivered.
    pub is_ordered: bool,
    /// Where the group starts reading.
    pub reset: OffsetReset,
    /// Which records are delayed.
    pub delays: Delays,
    /// The dead-letter topic for archived records (KIP-1191).
    pub dead_letters: Option<DeadLetterTopic>,
}

impl ShareSettings {
    /// Reads a group's settings from `layers`. The group's values are clamped to the broker's
    /// limits, which may have changed since the values were set.
    #[must_use]
    pub fn of(layers: &ConfigLayers<'_>) -> Self {
        let name = |setting: Setting<String, OfGroup>| {
            Some(value(layers, setting)).filter(|it| !it.is_empty()).map(Arc::from)
        };
        let text = |setting: Setting<String, OfGroup>| value(layers, setting).to_ascii_lowercase();
        let copies = value(layers, group_setting::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE)
            .eq_ignore_ascii_case("true");
        Self {
            lock_duration: Self::lock_duration(layers),
            delivery_limit: number(layers, group_setting::SHARE_DELIVERY_COUNT_LIMIT)
                .try_into()
                .unwrap_or(i16::MAX),
            window: number(layers, group_setting::SHARE_PARTITION_MAX_RECORD_LOCKS),
            unfinished_max: UNFINISHED_MAX,
            may_renew: !value(layers, group_setting::SHARE_RENEW_ACKNOWLEDGE_ENABLE)
                .eq_ignore_ascii_case("false"),
            reads_committed: text(group_setting::SHARE_ISOLATION_LEVEL) == "read_committed",
            is_ordered: value(layers, group_setting::SHARE_ORDER_BY_KEY)
                .eq_ignore_ascii_case("true"),
            reset: OffsetReset::parse(&text(group_setting::SHARE_AUTO_OFFSET_RESET))
                .unwrap_or(OffsetReset::Latest),
            delays: Delays {
                backoff: millis(layers, group_setting::SHARE_RETRY_BACKOFF_MS),
                backoff_max: millis(layers, group_setting::SHARE_RETRY_BACKOFF_MAX_MS),
                header: name(group_setting::SHARE_DELIVERY_TIME_HEADER),
            },
            dead_letters: name(group_setting::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)
                .map(|name| DeadLetterTopic { name, copies }),
        }
    }

    /// Whether the group has the settings that `gofka queue create` gives it.
    #[must_use]
    pub fn is_queue(layers: &ConfigLayers<'_>) -> bool {
        let has = |name: &str| layers.own.get(name).is_some_and(|value| !value.trim().is_empty());

        has(group_setting::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name())
            || (has(group_setting::SHARE_AUTO_OFFSET_RESET.name())
                && has(group_setting::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE.name()))
    }

    /// Reads only the lock duration.
    #[must_use]
    pub fn lock_duration(layers: &ConfigLayers<'_>) -> Duration {
        millis(layers, group_setting::SHARE_RECORD_LOCK_DURATION_MS)
    }
}

fn value<T>(layers: &ConfigLayers<'_>, setting: Setting<T, OfGroup>) -> String {
    let value = group_key(setting.name()).and_then(|key| layers.own_value(key));
    value.unwrap_or_default().trim().to_owned()
}

/// A setting `share.NAME`, within the broker's `group.share.min.NAME` and `group.share.max.NAME`.
fn number(layers: &ConfigLayers<'_>, setting: Setting<i64, OfGroup>) -> i64 {
    let name = setting.name().trim_start_matches("share.");
    let limit = |end: &str| -> Option<i64> {
        layers.broker_value(&format!("group.share.{end}.{name}"))?.parse().ok()
    };
    let value: i64 = value(layers, setting).parse().unwrap_or_default();
    if !layers.own.contains_key(setting.name()) {
        return value;
    }
    value.min(limit("max").unwrap_or(value)).max(limit("min").unwrap_or_default())
}

fn millis(layers: &ConfigLayers<'_>, setting: Setting<i64, OfGroup>) -> Duration {
    Duration::from_millis(number(layers, setting).unsigned_abs())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use gofka_core::config::StaticConfig;

    use super::*;

    #[test]
    fn what_a_group_sets_is_held_within_the_limits_of_the_broker() {
        let own = [
            ("share.delivery.count.limit", "99"),
            ("share.auto.offset.reset", "earliest"),
            ("share.retry.backoff.ms", "250"),
            ("share.delivery.time.header", " Not-Before "),
            ("errors.deadletterqueue.topic.name", "dlq.Mails"),
            ("errors.deadletterqueue.copy.record.enable", "TRUE"),
        ];
        let own = own.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let (none, fixed) = (&BTreeMap::new(), &StaticConfig::new(BTreeMap::new()));
        let layers = ConfigLayers { own: &own, broker: none, cluster: none, fixed, replicas: 1 };
        let expected = ShareSettings {
            lock_duration: Duration::from_secs(30),
            delivery_limit: 10,
            window: 2_000,
            unfinished_max: UNFINISHED_MAX,
            may_renew: true,
            reads_committed: false,
            is_ordered: false,
            reset: OffsetReset::Earliest,
            delays: Delays {
                backoff: Duration::from_millis(250),
                backoff_max: Duration::from_secs(3_600),
                header: Some("Not-Before".into()),
            },
            dead_letters: Some(DeadLetterTopic { name: "dlq.Mails".into(), copies: true }),
        };
        assert_eq!(ShareSettings::of(&layers), expected);
    }
}
