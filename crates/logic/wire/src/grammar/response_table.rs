//! The grammar of every response body, for the APIs of `table.rs` and in its notation.
//!
//! The facts are those of Apache Kafka 4.4.0's message schemas, and of 3.9's for removed versions.
//! A field that may be null in some versions may be null in all, because the codec accepts that.
//! Every tagged field that a message decodes must be listed; others are kept as bytes.

use crate::ApiKey as Key;

/// The line of an API, which is flexible from the same version as its request.
pub(super) fn line(key: Key) -> Option<&'static str> {
    LINES.iter().find(|(listed, _)| *listed == key).map(|(_, line)| *line)
}

#[rustfmt::skip]
static LINES: &[(Key, &str)] = &[
    (Key::Produce,
        "[]{ s@-12 16@13 []{ 4 2 8 8@2 8@5 []{ 4 s? }@8 s?@8 #0 { 4 4 }@10 } } 4@1 #0 []{ 4 s 4 \
         s? }@10"),
    (Key::Fetch,
        "4@1 2@7 4@7 []{ s@-12 16@13 []{ 4 2 8 8@4 8@5 []{ 8 8 }?@4 4@11 r? #0 { 4 8 }@12 #1 { 4 \
         4 }@12 #2 { 8 4 }@12 } } #0 []{ 4 s 4 s? }@16"),
    (Key::ListOffsets, "4@2 []{ s []{ 4 2 []8@-0 8@1 8@1 4@4 } }"),
    (Key::Metadata,
        "4@3 []{ 4 s 4 s?@1 } s?@2 4@1 []{ 2 s? 16@10 1@1 []{ 2 4 4 4@7 []4 []4 []4@5 } 4@8 } \
         4@8-10 2@13"),
    (Key::OffsetCommit, "4@3 []{ s@-9 16@10 []{ 4 2 } }"),
    (Key::OffsetFetch,
        "4@3 []{ s []{ 4 8 4@5 s? 2 } }@-7 2@2-7 []{ s []{ s@-9 16@10 []{ 4 8 4 s? 2 } } 2 }@8"),
    (Key::FindCoordinator, "4@1 2@-3 s?@1-3 4@-3 s@-3 4@-3 []{ s 4 s 4 2 s? }@4"),
    (Key::JoinGroup, "4@2 2 4 s?@7 s? s 1@9 s []{ s s?@5 b }"),
    (Key::Heartbeat, "4@1 2"),
    (Key::LeaveGroup, "4@1 2 []{ s s? 2 }@3"),
    (Key::SyncGroup, "4@1 2 s?@5 s?@5 b"),
    (Key::DescribeGroups, "4@1 []{ 2 s?@6 s s s s []{ s s?@4 s s b b } 4@3 }"),
    (Key::ListGroups, "4@1 2 []{ s s s@4 s@5 }"),
    (Key::SaslHandshake, "2 []s"),
    (Key::ApiVersions, "2 []{ 2 2 2 } 4@1 #0 []{ s 2 2 }@3 #1 8@3 #2 []{ s 2 2 }@3 #3 1@3"),
    (Key::CreateTopics, "4@2 []{ s 16@7 2 s?@1 4@5 2@5 []{ s s? 1 1 1 }?@5 #0 2@5 }"),
    (Key::DeleteTopics, "4@1 []{ s? 16@6 2 s?@5 }"),
    (Key::DeleteRecords, "4 []{ s []{ 4 8 2 } }"),
    (Key::InitProducerId, "4 2 8 2 8@6 2@6"),
    (Key::OffsetForLeaderEpoch, "4@2 []{ s []{ 2 4 4@1 8 } }"),
    (Key::AddPartitionsToTxn, "4 2@4 []{ s []{ s []{ 4 2 } } }@4 []{ s []{ 4 2 } }@-3"),
    (Key::AddOffsetsToTxn, "4 2"),
    (Key::EndTxn, "4 2 8@5 2@5"),
    (Key::WriteTxnMarkers, "[]{ 8 []{ s []{ 4 2 } } }"),
    (Key::TxnOffsetCommit, "4 []{ s@-5 16@6 []{ 4 2 } }"),
    (Key::DescribeAcls, "4 2 s? []{ 1 s 1@1 []{ s s 1 1 } }"),
    (Key::CreateAcls, "4 []{ 2 s? }"),
    (Key::DeleteAcls, "4 []{ 2 s? []{ 2 s? 1 s 1@1 s s 1 1 } }"),
    (Key::DescribeConfigs, "4 []{ 2 s? 1 s []{ s s? 1 1 1 []{ s s? 1 }@1 1@3 s?@3 } }"),
    (Key::AlterConfigs, "4 []{ 2 s? 1 s }"),
    (Key::AlterReplicaLogDirs, "4 []{ s []{ 4 2 } }"),
    (Key::DescribeLogDirs, "4 2@3 []{ 2 s []{ s []{ 4 8 8 1 } } 8@4 8@4 1@5 }"),
    (Key::SaslAuthenticate, "2 s? b 8@1"),
    (Key::CreatePartitions, "4 []{ s 2 s? }"),
    (Key::CreateDelegationToken, "2 s s s@3 s@3 8 8 8 s b 4"),
    (Key::RenewDelegationToken, "2 8 4"),
    (Key::ExpireDelegationToken, "2 8 4"),
    (Key::DescribeDelegationToken, "2 []{ s s s@3 s@3 8 8 8 s b []{ s s } } 4"),
    (Key::DeleteGroups, "4 []{ s 2 s?@3 }"),
    (Key::ElectLeaders, "4 2@1 []{ s []{ 4 2 s? } }"),
    (Key::IncrementalAlterConfigs, "4 []{ 2 s? 1 s }"),
    (Key::AlterPartitionReassignments, "4 1@1 2 s? []{ s []{ 4 2 s? } }"),
    (Key::ListPartitionReassignments, "4 2 s? []{ s []{ 4 []4 []4 []4 } }"),
    (Key::OffsetDelete, "2 4 []{ s []{ 4 2 } }"),
    (Key::DescribeClientQuotas, "4 2 s? []{ []{ s s? } []{ s 8 } }?"),
    (Key::AlterClientQuotas, "4 []{ 2 s? []{ s s? } }"),
    (Key::DescribeUserScramCredentials, "4 2 s? []{ s 2 s? []{ 1 4 } }"),
    (Key::AlterUserScramCredentials, "4 []{ s 2 s? }"),
    (Key::DescribeQuorum,
        "2 s?@2 []{ s []{ 4 2 s?@2 4 4 8 []{ 4 16@2 8 8@1 8@1 } []{ 4 16@2 8 8@1 8@1 } } } []{ 4 \
         []{ s s 2 } }@2"),
    (Key::UpdateFeatures, "4 2 s? []{ s 2 s? }@-1"),
    (Key::DescribeCluster, "4 2 s? 1@1 s 4 []{ 4 s 4 s? 1@2 } 4"),
    (Key::DescribeProducers, "4 []{ s []{ 4 2 s? []{ 8 4 4 8 4 8 } } }"),
    (Key::UnregisterBroker, "4 2 s?"),
    (Key::DescribeTransactions, "4 []{ 2 s s 4 8 8 2 []{ s []4 } }"),
    (Key::ListTransactions, "4 2 []s []{ s 8 s }"),
    (Key::ConsumerGroupHeartbeat, "4 2 s? s? 4 4 { []{ 16 []4 } }?"),
    (Key::ConsumerGroupDescribe,
        "4 []{ 2 s? s s 4 4 s []{ s s? s? 4 s s []s s? { []{ 16 s []4 } } { []{ 16 s []4 } } 1@1 \
         } 4 }"),
    (Key::GetTelemetrySubscriptions, "4 2 16 4 []1 4 4 1 []s"),
    (Key::PushTelemetry, "4 2"),
    (Key::ListConfigResources, "4 2 []{ s 1@1 }"),
    (Key::DescribeTopicPartitions,
        "4 []{ 2 s? 16 1 []{ 2 4 4 4 []4 []4 []4? []4? []4 } 4 } { s 4 }?"),
    (Key::ShareGroupHeartbeat, "4 2 s? s? 4 4 { []{ 16 []4 } }?"),
    (Key::ShareGroupDescribe, "4 []{ 2 s? s s 4 4 s []{ s s? 4 s s []s { []{ 16 s []4 } } } 4 }"),
    (Key::ShareFetch, "4 2 s? 4@1 []{ 16 []{ 4 2 s? 2 s? { 4 4 } r []{ 8 8 2 } } } []{ 4 s 4 s? }"),
    (Key::ShareAcknowledge, "4 2 s? 4@2 []{ 16 []{ 4 2 s? { 4 4 } } } []{ 4 s 4 s? }"),
    (Key::AddRaftVoter, "4 2 s?"),
    (Key::RemoveRaftVoter, "4 2 s?"),
    (Key::InitializeShareGroupState, "[]{ 16 []{ 4 2 s? } }"),
    (Key::ReadShareGroupState, "[]{ 16 []{ 4 2 s? 4 8 []{ 8 8 1 2 } } }"),
    (Key::WriteShareGroupState, "[]{ 16 []{ 4 2 s? } }"),
    (Key::DeleteShareGroupState, "[]{ 16 []{ 4 2 s? } }"),
    (Key::ReadShareGroupStateSummary, "[]{ 16 []{ 4 2 s? 4 4 8 4@1 } }"),
    (Key::StreamsGroupHeartbeat,
        "4 2 s? s 4 4 4@-0 4 8@1 []{ 1 s }? []{ s []4 }? []{ s []4 }? []{ s []4 }? 1@1 4 []{ { s \
         2 } []{ s []4 } []{ s []4 } }?"),
    (Key::StreamsGroupDescribe,
        "4 []{ 2 s? s s 4 4 { 4 []{ s []s []s []{ s 4 2 []{ s s } } []{ s 4 2 []{ s s } } }? }? \
         []{ s 4 s? s? s s 4 s { s 2 }? []{ s s } []{ s 4 8 } []{ s 4 8 } { []{ s []4 } []{ s \
         []4 } []{ s []4 } } { []{ s []4 } []{ s []4 } []{ s []4 } } 1 } 4 { []{ s []{ s 1 []s \
         s? []s []s } } []{ { s 1 []s s? []s []s } { s 1 []s s? []s []s } } }?@1 1@1 s?@1 }"),
    (Key::DescribeShareGroupOffsets, "4 []{ s []{ s 16 []{ 4 8 4 8@1 2 s? } } 2 s? }"),
    (Key::AlterShareGroupOffsets, "4 2 s? []{ s 16 []{ 4 2 s? } }"),
    (Key::DeleteShareGroupOffsets, "4 2 s? []{ s 16 2 s? }"),
    (Key::StreamsGroupTopologyDescriptionUpdate, "4 2 s?"),
    (Key::UnregisterController, "4 2 s?"),
];
