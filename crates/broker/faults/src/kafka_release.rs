//! The API versions of earlier Apache Kafka releases, for `gofka dev --kafka-version`.
//!
//! The numbers agree with franz-go's `kversion` package (1.22.2). Before 4.0, they are those of
//! brokers in ZooKeeper mode.

use std::fmt;
use std::str::FromStr;

use gofka_wire::ApiKey;
use serde::{Deserialize, Serialize};

/// A minor release of Apache Kafka, as ten times its major number plus its minor number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KafkaRelease(u8);

/// For each API that clients can use, the releases that raised its highest version.
#[rustfmt::skip]
const HIGHEST_VERSIONS: &[(ApiKey, &[(u8, i16)])] = &[
    (ApiKey::Produce, &[(21, 7), (24, 8), (28, 9), (37, 10), (38, 11), (40, 12), (41, 13)]),
    (ApiKey::Fetch,
        &[(21, 10), (23, 11), (27, 12), (31, 13), (35, 15), (37, 16), (39, 17), (41, 18)]),
    (ApiKey::ListOffsets,
        &[(21, 4), (22, 5), (28, 6), (30, 7), (35, 8), (39, 9), (40, 10), (42, 11)]),
    (ApiKey::Metadata, &[(21, 7), (23, 8), (24, 9), (28, 11), (31, 12), (40, 13)]),
    (ApiKey::OffsetCommit, &[(21, 6), (23, 7), (24, 8), (37, 9), (42, 10)]),
    (ApiKey::OffsetFetch, &[(21, 5), (24, 6), (25, 7), (30, 8), (37, 9), (42, 10)]),
    (ApiKey::FindCoordinator, &[(21, 2), (24, 3), (30, 4), (38, 5), (39, 6)]),
    (ApiKey::JoinGroup, &[(21, 3), (22, 4), (23, 5), (24, 6), (25, 7), (32, 9)]),
    (ApiKey::Heartbeat, &[(21, 2), (23, 3), (24, 4)]),
    (ApiKey::LeaveGroup, &[(21, 2), (24, 4), (32, 5)]),
    (ApiKey::SyncGroup, &[(21, 2), (23, 3), (24, 4), (25, 5)]),
    (ApiKey::DescribeGroups, &[(21, 2), (23, 3), (24, 5), (40, 6)]),
    (ApiKey::ListGroups, &[(21, 2), (24, 3), (26, 4), (38, 5)]),
    (ApiKey::SaslHandshake, &[(21, 1)]),
    (ApiKey::ApiVersions, &[(21, 2), (24, 3), (39, 4), (44, 5)]),
    (ApiKey::CreateTopics, &[(21, 3), (24, 5), (27, 6), (28, 7)]),
    (ApiKey::DeleteTopics, &[(21, 3), (24, 4), (27, 5), (28, 6)]),
    (ApiKey::DeleteRecords, &[(21, 1), (26, 2)]),
    (ApiKey::InitProducerId, &[(21, 1), (24, 2), (25, 3), (27, 4), (38, 5)]),
    (ApiKey::OffsetForLeaderEpoch, &[(21, 2), (23, 3), (28, 4)]),
    (ApiKey::AddPartitionsToTxn, &[(21, 1), (27, 2), (28, 3), (36, 4), (38, 5)]),
    (ApiKey::AddOffsetsToTxn, &[(21, 1), (27, 2), (28, 3), (38, 4)]),
    (ApiKey::EndTxn, &[(21, 1), (27, 2), (28, 3), (38, 4), (40, 5)]),
    (ApiKey::WriteTxnMarkers, &[(21, 0), (28, 1), (42, 2)]),
    (ApiKey::TxnOffsetCommit, &[(21, 2), (25, 3), (38, 4), (40, 5), (44, 6)]),
    (ApiKey::DescribeAcls, &[(21, 1), (25, 2), (33, 3)]),
    (ApiKey::CreateAcls, &[(21, 1), (25, 2), (33, 3)]),
    (ApiKey::DeleteAcls, &[(21, 1), (25, 2), (33, 3)]),
    (ApiKey::DescribeConfigs, &[(21, 2), (26, 3), (28, 4)]),
    (ApiKey::AlterConfigs, &[(21, 1), (28, 2)]),
    (ApiKey::AlterReplicaLogDirs, &[(21, 1), (28, 2)]),
    (ApiKey::DescribeLogDirs, &[(21, 1), (26, 2), (32, 3), (33, 4), (43, 5)]),
    (ApiKey::SaslAuthenticate, &[(21, 0), (22, 1), (25, 2)]),
    (ApiKey::CreatePartitions, &[(21, 1), (25, 2), (27, 3)]),
    (ApiKey::CreateDelegationToken, &[(21, 1), (24, 2), (33, 3)]),
    (ApiKey::RenewDelegationToken, &[(21, 1), (25, 2)]),
    (ApiKey::ExpireDelegationToken, &[(21, 1), (25, 2)]),
    (ApiKey::DescribeDelegationToken, &[(21, 1), (25, 2), (33, 3)]),
    (ApiKey::DeleteGroups, &[(21, 1), (24, 2), (44, 3)]),
    (ApiKey::ElectLeaders, &[(22, 0), (24, 2)]),
    (ApiKey::IncrementalAlterConfigs, &[(23, 0), (24, 1)]),
    (ApiKey::AlterPartitionReassignments, &[(24, 0), (41, 1)]),
    (ApiKey::ListPartitionReassignments, &[(24, 0)]),
    (ApiKey::OffsetDelete, &[(24, 0)]),
    (ApiKey::DescribeClientQuotas, &[(26, 0), (28, 1)]),
    (ApiKey::AlterClientQuotas, &[(26, 0), (28, 1)]),
    (ApiKey::DescribeUserScramCredentials, &[(27, 0)]),
    (ApiKey::AlterUserScramCredentials, &[(27, 0)]),
    (ApiKey::DescribeQuorum, &[(40, 2)]),
    (ApiKey::UpdateFeatures, &[(27, 0), (33, 1), (40, 2)]),
    (ApiKey::DescribeCluster, &[(28, 0), (37, 1), (40, 2)]),
    (ApiKey::DescribeProducers, &[(28, 0)]),
    (ApiKey::UnregisterBroker, &[(40, 0)]),
    (ApiKey::DescribeTransactions, &[(30, 0)]),
    (ApiKey::ListTransactions, &[(30, 0), (38, 1), (41, 2)]),
    (ApiKey::ConsumerGroupHeartbeat, &[(37, 0), (40, 1)]),
    (ApiKey::ConsumerGroupDescribe, &[(38, 0), (40, 1)]),
    (ApiKey::GetTelemetrySubscriptions, &[(40, 0)]),
    (ApiKey::PushTelemetry, &[(40, 0)]),
    (ApiKey::ListConfigResources, &[(40, 0), (41, 1)]),
    (ApiKey::DescribeTopicPartitions, &[(40, 0)]),
    (ApiKey::ShareGroupHeartbeat, &[(41, 1)]),
    (ApiKey::ShareGroupDescribe, &[(41, 1)]),
    (ApiKey::ShareFetch, &[(41, 1), (42, 2)]),
    (ApiKey::ShareAcknowledge, &[(41, 1), (42, 2)]),
    (ApiKey::AddRaftVoter, &[(40, 0), (42, 1)]),
    (ApiKey::RemoveRaftVoter, &[(40, 0)]),
    (ApiKey::InitializeShareGroupState, &[(41, 0)]),
    (ApiKey::ReadShareGroupState, &[(41, 0)]),
    (ApiKey::WriteShareGroupState, &[(41, 0), (42, 1)]),
    (ApiKey::DeleteShareGroupState, &[(41, 0)]),
    (ApiKey::ReadShareGroupStateSummary, &[(41, 0), (42, 1)]),
    (ApiKey::StreamsGroupHeartbeat, &[(42, 0), (44, 1)]),
    (ApiKey::StreamsGroupDescribe, &[(42, 0), (44, 1)]),
    (ApiKey::DescribeShareGroupOffsets, &[(41, 0), (42, 1)]),
    (ApiKey::AlterShareGroupOffsets, &[(41, 0)]),
    (ApiKey::DeleteShareGroupOffsets, &[(41, 0)]),
    (ApiKey::StreamsGroupTopologyDescriptionUpdate, &[(44, 0)]),
    (ApiKey::UnregisterController, &[(44, 0)]),
];

impl KafkaRelease {
    /// The release whose APIs Gofka has.
    pub const CURRENT: Self = Self(44);
    /// The first release whose clients act on the feature levels in ApiVersions.
    pub const WITH_FEATURES: Self = Self(40);

    /// Whether the release serves the request versions that KIP-896 has removed.
    pub fn has_old_versions(self) -> bool {
        self.0 < 40
    }

    /// The highest version of `api`, or `None` if the release lacks it.
    pub fn highest_version(self, api: ApiKey) -> Option<i16> {
        let (_, steps) = HIGHEST_VERSIONS.iter().find(|row| row.0 == api)?;
        steps.iter().rfind(|(release, _)| *release <= self.0).map(|step| step.1)
    }
}

/// The APIs that clients can use.
pub(crate) fn client_apis() -> impl Iterator<Item = ApiKey> {
    HIGHEST_VERSIONS.iter().map(|row| row.0)
}

impl FromStr for KafkaRelease {
    type Err = String;

    /// Accepts `3.6` and `3.6.2`.
    fn from_str(text: &str) -> Result<Self, String> {
        let numbers: Result<Vec<u8>, _> = text.trim().split('.').map(str::parse).collect();
        let number = match numbers.as_deref() {
            Ok([major @ 2..=4, minor @ 0..=9, patch @ ..]) if patch.len() < 2 => major * 10 + minor,
            _ => 0,
        };
        if matches!(number, 21..=28 | 30..=44) {
            return Ok(Self(number));
        }
        Err(format!("give a Kafka release from 2.1 to {}, such as 3.6", Self::CURRENT))
    }
}

impl fmt::Display for KafkaRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0 / 10, self.0 % 10)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_has_the_versions_that_were_added_up_to_it() {
        let highest = |text: &str, api| text.parse::<KafkaRelease>().unwrap().highest_version(api);
        assert_eq!(highest("2.8.2", ApiKey::Produce), Some(9));
        assert_eq!(highest("3.6", ApiKey::Produce), Some(9));
        assert_eq!(highest("3.6", ApiKey::ConsumerGroupHeartbeat), None);
        for wrong in ["2.0", "2.9", "3.10", "4.5", "4", "latest", "200.1"] {
            assert!(wrong.parse::<KafkaRelease>().is_err(), "{wrong}");
        }
    }
}
