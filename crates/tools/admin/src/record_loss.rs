//! Decides which changes of settings may delete records that would otherwise be kept.

use gofka_core::config::{ConfigKey, ConfigSource, TOPIC_CONFIGS};
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Current;

use crate::queue::settings::{COPY, DEAD_LETTERS, TAKES_DEAD_LETTERS, WAITS_FOR, split_queues};
use crate::setting_values::{find, value_of};

/// `old` is the value in effect, whether it is set or inherited. `new` is `None` for a return to
/// the default, which brokers do not report reliably, and which may differ between them.
pub(crate) fn is_possible(name: &str, old: &str, new: Option<&str>) -> bool {
    match name {
        "retention.ms"
        | "retention.bytes"
        | "delete.retention.ms"
        | "min.compaction.lag.ms"
        | "max.compaction.lag.ms" => match (limit(old), new.and_then(limit)) {
            (Some(old), Some(new)) => new < old,
            (None, Some(u64::MAX)) => false,
            _ => true,
        },
        // Each policy deletes records that the other one keeps.
        "cleanup.policy" => new.is_none_or(|new| {
            new.split_terminator(',').any(|policy| !old.split(',').any(|known| known == policy))
        }),
        "remote.storage.enable" | COPY | TAKES_DEAD_LETTERS => old == "true" && new != Some("true"),
        "unclean.leader.election.enable" => old != "true" && new != Some("false"),
        DEAD_LETTERS => !old.is_empty() && new.is_none_or(str::is_empty),
        WAITS_FOR => {
            let kept = split_queues(new.unwrap_or_default());
            split_queues(old).iter().any(|queue| !kept.contains(queue))
        }
        _ => false,
    }
}

/// The topic setting whose default is the broker setting `name`.
pub(crate) fn inheriting_key(name: &str) -> Option<&'static ConfigKey> {
    TOPIC_CONFIGS.iter().find(|key| key.synonyms.iter().any(|(synonym, _)| *synonym == name))
}

/// The value of `key` that topics inherit from a broker with the `effective` settings.
pub(crate) fn inherited_value(key: &ConfigKey, effective: &[Current]) -> String {
    let mut known: Vec<_> =
        key.synonyms.iter().filter_map(|(synonym, _)| find(effective, synonym)).collect();
    known.retain(|setting| setting.value.is_some());

    // A value that somebody has set comes before the default of a stronger synonym.
    known.sort_by_key(|setting| setting.config_source == ConfigSource::Default as i8);
    known.first().map_or(String::new(), |setting| {
        in_topic_unit(key, &setting.name, &value_of(effective, &setting.name))
    })
}

/// Converts the `value` of a broker's `synonym` to the unit of the topic setting `key`.
pub(crate) fn in_topic_unit(key: &ConfigKey, synonym: &str, value: &str) -> String {
    let found = key.synonyms.iter().find(|(known, _)| *known == synonym);
    let scale = found.map_or(1, |(_, scale)| *scale);

    value.parse::<i64>().map_or(value.to_owned(), |number| number.saturating_mul(scale).to_string())
}

/// A negative number means no limit.
fn limit(value: &str) -> Option<u64> {
    Some(u64::try_from(value.parse::<i64>().ok()?).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_direction_of_a_change_loses_records() {
        for (name, keeps_more, keeps_less) in [
            ("retention.ms", "1000", "999"),
            ("retention.ms", "-1", "9223372036854775807"),
            ("retention.bytes", "-5", "0"),
            ("delete.retention.ms", "10", "9"),
            ("min.compaction.lag.ms", "1", "0"),
            ("cleanup.policy", "compact", "compact,delete"),
            ("cleanup.policy", "delete", "compact,delete"),
            ("cleanup.policy", "", "delete"),
            ("remote.storage.enable", "true", "false"),
            ("unclean.leader.election.enable", "false", "true"),
            (DEAD_LETTERS, "dlq.a", ""),
            (WAITS_FOR, "a,b", "b"),
        ] {
            assert!(is_possible(name, keeps_more, Some(keeps_less)), "{name}");
            assert!(is_possible(name, keeps_more, None), "{name}");
            assert!(!is_possible(name, keeps_less, Some(keeps_more)), "{name}");
        }
        assert!(is_possible("cleanup.policy", "compact", Some("delete")));
        assert!(is_possible("cleanup.policy", "delete", Some("compact")));
        assert!(!is_possible("max.message.bytes", "5", None));
    }
}
