//! The settings of topics, groups and brokers.

pub mod alter_configs;
pub(crate) mod config_changes;
pub mod describe_configs;
pub mod incremental_alter_configs;
pub mod list_config_resources;
