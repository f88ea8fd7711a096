//! The metadata as a backup has it.

use std::collections::BTreeSet;

use gofka_core::ids::Offset;
use gofka_core::topic_name;

use super::{BACKUP_FEATURE, ConfigResource, MetadataImage, PartitionId};
use crate::record::MetadataRecord;

impl MetadataImage {
    /// Whether all brokers know the requests about backups that release 0.5.0 has added.
    pub fn supports_backup_level_2(&self) -> bool {
        let mut ranges = self.brokers.values().map(|broker| broker.features.get(BACKUP_FEATURE));
        ranges.all(|range| range.is_some_and(|(_, highest)| *highest >= 2))
    }

    /// A checksum of what a restore brings back: topics, settings, users, ACLs, quotas, and the
    /// `ends` of the partitions, in any order. Restarts and elections do not change it.
    pub fn digest(&self, ends: impl IntoIterator<Item = (PartitionId, Offset)>) -> u32 {
        use MetadataRecord::{Acl, ClientQuota, Config, FeatureLevel, Topic, UserCredential};
        let is_own = |resource: &ConfigResource| resource == ConfigResource::balancer();
        let mut digest = 0;
        for record in self.to_records() {
            match &record {
                Config { resource, .. } if is_own(resource) => {}
                Topic { .. }
                | Config { .. }
                | UserCredential { .. }
                | FeatureLevel { .. }
                | ClientQuota(_)
                | Acl { .. } => digest = crc32c::crc32c_append(digest, &record.encode()),
                _ => {}
            }
        }
        let counts: Vec<usize> = self.topics.values().map(|it| it.partitions.len()).collect();
        let ends: BTreeSet<_> = ends.into_iter().filter(|(_, end)| end.0 > 0).collect();
        crc32c::crc32c_append(digest, &postcard::to_stdvec(&(counts, ends)).expect("numbers"))
    }

    /// The records of a backup. Delegation tokens are left out: they depend on a secret that is not
    /// in the metadata, and end within days. So are mirrors, which have another cluster's
    /// password.
    pub fn backup_records(&self) -> Vec<Vec<u8>> {
        use MetadataRecord::{DelegationToken, Mirror, MirrorTopic, NodeTrust};
        let is_kept = |record: &MetadataRecord| {
            !matches!(record, DelegationToken(_) | NodeTrust { .. } | Mirror(..) | MirrorTopic(..))
        };
        self.to_records().into_iter().filter(is_kept).map(|it| it.encode()).collect()
    }

    /// The metadata of `cluster` at `offset`, from the `records` of a backup. An error says what is
    /// wrong with the backup.
    pub fn from_backup(cluster: &str, offset: Offset, records: &[Vec<u8>]) -> Result<Self, String> {
        let mut image = Self { cluster_id: cluster.into(), offset, ..Self::default() };
        for record in records {
            let record = MetadataRecord::decode(record)
                .map_err(|error| format!("it may be from a newer release: {error}"))?;
            image.replay(&record).map_err(|error| error.to_string())?;
        }
        // Topic names and cluster ids become paths.
        let is_plain = |id: &String| !["", ".", ".."].contains(&id.as_str()) && !id.contains('/');
        if !image.topics.keys().all(|name| topic_name::is_valid(name.as_str()))
            || !image.bucket.origins.iter().all(is_plain)
        {
            return Err("it has an invalid topic name or cluster ID".to_owned());
        }
        Ok(image)
    }
}
