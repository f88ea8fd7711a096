//! The limits a coordinator works within, resolved from Kafka's `group.*` and `offset*` settings.
//!
//! Built by the server's coordinator, read by every handler under `group`.

use std::time::Duration;

use super::assignor::Assignor;

/// The settings of one coordinator. The defaults are Kafka's, except that the initial rebalance
/// delay is zero unless the caller sets one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    /// `group.min.session.timeout.ms`.
    pub session_timeout_min_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub session_timeout_max_ms: i32,
    /// `group.max.size`: members of one group.
    pub members_max: usize,
    /// `group.initial.rebalance.delay.ms`: how long an empty group waits for more members.
    pub initial_rebalance_delay: Duration,
    /// `offset.metadata.max.bytes`: length of the metadata of a committed offset.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`, in milliseconds of wall-clock time.
    pub offsets_retention_ms: i64,
    /// The largest record that the offsets topic accepts.
    pub record_bytes_max: usize,
    /// `group.consumer.max.size`: members of one consumer group.
    pub consumer_members_max: usize,
    /// `group.streams.max.size`: members of one streams group.
    pub streams_members_max: usize,
    /// `group.consumer.assignors`; the first one is for groups whose members name none.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`.
    pub migration: MigrationPolicy,
}

/// Which way a group may change its protocol while it has members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationPolicy {
    /// Either way.
    Bidirectional,
    /// A classic group may become a consumer group.
    Upgrade,
    /// A consumer group may become a classic one.
    Downgrade,
    /// Neither.
    Disabled,
}

impl MigrationPolicy {
    /// The policy of this name, in any case.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        match name.trim().to_ascii_lowercase().as_str() {
            "bidirectional" => Some(Self::Bidirectional),
            "upgrade" => Some(Self::Upgrade),
            "downgrade" => Some(Self::Downgrade),
            "disabled" => Some(Self::Disabled),
            _ => None,
        }
    }

    pub(super) fn allows_upgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Upgrade)
    }

    pub(super) fn allows_downgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Downgrade)
    }
}

impl Default for GroupSettings {
    fn default() -> Self {
        Self {
            session_timeout_min_ms: 6_000,
            session_timeout_max_ms: 1_800_000,
            members_max: i32::MAX as usize,
            initial_rebalance_delay: Duration::ZERO,
            offset_metadata_max: 4096,
            offsets_retention_ms: 10_080 * 60_000,
            record_bytes_max: 1_000_000,
            consumer_members_max: i32::MAX as usize,
            streams_members_max: i32::MAX as usize,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            migration: MigrationPolicy::Bidirectional,
        }
    }
}
