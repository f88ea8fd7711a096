//! What a seed chooses for tiered storage: the settings, and how often the object store fails.

use gofka_tiered::{Bucket, RemoteLog};

use crate::messages::PartitionId;
use crate::random::Random;

/// The cluster's directory in the object store.
pub(crate) const CLUSTER: &str = "sim";

#[derive(Clone, Copy, Debug)]
pub(crate) struct TieringPlan {
    pub(crate) object_bytes_max: u64,
    /// Whether leaders also upload active segments and compacted topics.
    pub(crate) has_backups: bool,
    /// `follower.fetch.last.tiered.offset.enable`
    pub(crate) followers_skip_uploaded: bool,
    /// How many of a thousand requests fail, lose their response or return wrong data.
    pub(crate) failures: u64,
    /// How many of a thousand requests take up to a few seconds.
    pub(crate) slow: u64,
    /// The name and the value of a `local.retention.*` setting.
    pub(crate) local_retention: (&'static str, &'static str),
}

impl TieringPlan {
    pub(crate) fn new(random: &mut Random) -> Self {
        let retentions = [
            ("local.retention.bytes", "0"),
            ("local.retention.bytes", "3000"),
            ("local.retention.ms", "1500"),
        ];
        Self {
            object_bytes_max: [500, 2_000, 20_000][random.below(3) as usize],
            has_backups: random.below(2) == 0,
            followers_skip_uploaded: random.below(2) == 0,
            failures: random.between(10, 150),
            slow: random.below(60),
            local_retention: retentions[random.below(3) as usize],
        }
    }
}

/// The objects of `partition` in `bucket`.
pub(crate) fn remote_log(bucket: &Bucket, partition: PartitionId) -> RemoteLog {
    RemoteLog {
        bucket: bucket.clone(),
        lineage: [CLUSTER.to_owned()].into(),
        partition: (partition.topic, partition.index),
    }
}
