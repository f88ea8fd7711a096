//! A topic's settings for tiered storage in typed form, with their special values resolved, and
//! which of the broker settings belong to the cluster.

use super::constants::broker_setting;

/// The settings that say where the object store is. The cluster's metadata has them.
pub const STORE_LOCATION: [&str; 6] = [
    broker_setting::REMOTE_STORAGE_URL.name(),
    broker_setting::REMOTE_STORAGE_ENDPOINT.name(),
    broker_setting::REMOTE_STORAGE_REGION.name(),
    broker_setting::REMOTE_STORAGE_VIRTUAL_HOSTED.name(),
    broker_setting::REMOTE_STORAGE_CHECKSUM.name(),
    broker_setting::REMOTE_STORAGE_KMS_KEY_ID.name(),
];

/// The settings that decide what the store keeps. The first value that a broker is started with
/// becomes the cluster-wide value, so no later start can delete a backup.
pub const BACKUP_SETTINGS: [&str; 4] = [
    broker_setting::REMOTE_BACKUP_INTERVAL_MS.name(),
    broker_setting::REMOTE_BACKUP_RETENTION_MS.name(),
    broker_setting::REMOTE_STORAGE_DELETE_DELAY_MS.name(),
    broker_setting::LOG_REMOTE_STORAGE_ENABLE.name(),
];

/// Limits on the age and the size of a log. `None` means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// The age of a segment's newest record.
    pub ms: Option<u64>,
    /// The size of the log.
    pub bytes: Option<u64>,
}

/// The settings of a topic with `remote.storage.enable=true`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TopicTiering {
    /// `local.retention.ms` and `local.retention.bytes`
    pub local_retention: Retention,
    /// `remote.copy.lag.ms` and `remote.copy.lag.bytes`: a closed segment is uploaded when it
    /// passes one of these limits. `None` if it is uploaded at once.
    pub copy_lag: Option<Retention>,
    /// `remote.log.copy.disable`
    pub is_copy_disabled: bool,
}

impl Retention {
    /// The limits that `[ms, bytes]` stand for. The value `inherits` means the limit of `self`, and
    /// any other negative value means no limit.
    pub(super) fn overridden(self, [ms, bytes]: [i64; 2], inherits: i64) -> Self {
        let limit = |value, own| if value == inherits { own } else { u64::try_from(value).ok() };
        Self { ms: limit(ms, self.ms), bytes: limit(bytes, self.bytes) }
    }

    /// Whether these limits of `remote.copy.lag.*` make a closed segment wait.
    pub(super) fn delays_uploads(self) -> bool {
        self != Self::default() && self.ms != Some(0) && self.bytes != Some(0)
    }
}
