//! Reads and compares the values in a DescribeConfigs response.

use gofka_core::config::{any_broker_key, group_key, topic_key};
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Current;

pub(crate) fn find<'a>(current: &'a [Current], name: &str) -> Option<&'a Current> {
    current.iter().find(|setting| setting.name.as_str() == name)
}

pub(crate) fn value_of(current: &[Current], name: &str) -> String {
    normal(name, find(current, name).and_then(|found| found.value.as_deref()).unwrap_or_default())
}

/// The spelling in which brokers report a value.
pub(crate) fn normal(name: &str, value: &str) -> String {
    let value = value.trim().to_owned();
    match topic_key(name).or_else(|| group_key(name)).or_else(|| any_broker_key(name)) {
        Some(key) => key.normal(value),
        None => value,
    }
}
