//! Kafka's broker, topic and group settings as tables, and the typed form that code reads.
//!
//! The tables define each setting: name, type, default, range, unit, meaning, and how a change
//! takes effect. The server's loader, the controller's checks, `DescribeConfigs` and the
//! configuration reference are all derived from them; there is no second list. Values stay Kafka's
//! strings until a typed struct such as [`TopicConfig`] is resolved from the layers they were set
//! in. Code reads a setting with its constant in [`broker_setting`], [`topic_setting`] or
//! [`group_setting`].

mod broker_authorizer;
mod broker_cluster;
mod broker_consumer_groups;
mod broker_log;
mod broker_net;
mod broker_own;
mod broker_replication;
mod broker_security;
mod broker_share;
mod broker_streams_groups;
mod broker_tiering;
mod broker_transactions;
mod constants;
mod cordoned;
mod effective;
pub mod encoding;
mod group_keys;
mod ignored;
mod jaas;
pub mod jaas_file;
mod key;
mod lookup;
mod offset_reset;
mod parse;
pub mod properties;
pub mod providers;
mod read_only;
mod run_time;
mod setting;
mod setting_error;
mod tiering;
mod topic;
mod topic_keys;
pub mod units;
#[cfg(test)]
mod usage_tests;
mod validate;

pub use constants::{
    MIRROR_STATE, RESTORE_SOURCE, TIERED_BY_DEFAULT, broker_setting, group_setting, topic_setting,
};
pub use cordoned::CordonedDirs;
pub use effective::{ConfigLayers, ConfigSource, SourcedValue, StaticConfig};
pub use jaas::LoginModule;
pub use key::{ConfigKey, ConfigValue, Dynamic, Kind, Unit};
pub use lookup::{
    BROKER_CONFIGS, BrokerName, CLIENT_METRICS_CONFIGS, GROUP_CONFIGS, SASL_MECHANISMS,
    TOPIC_CONFIGS, all_broker_keys, any_broker_key, broker_key, broker_keys, broker_name,
    client_metrics_key, group_key, ignored_broker_names, is_sensitive, key_of_broker_or_listener,
    listener_setting, nearest, run_time_keys, topic_key,
};
pub use offset_reset::{OffsetReset, iso_duration};
pub use read_only::ReadOnly;
pub use setting::{List, Numeric, OfBroker, OfGroup, OfTopic, Setting};
pub use setting_error::SettingError;
pub use tiering::{BACKUP_SETTINGS, Retention, STORE_LOCATION, TopicTiering};
pub use topic::{
    CleanupPolicy, Durability, SchemaRule, ThrottledReplicas, TimestampType, TopicCompression,
    TopicConfig,
};
pub use topic_keys::SEGMENT_BYTES_MIN;
