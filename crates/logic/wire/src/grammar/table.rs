//! The grammar of every request body that a client listener may see, one line per API.
//!
//! Read by `program.rs`, which compiles a line for one version. The facts are those of Apache
//! Kafka 4.4.0's message schemas, and of 3.9's for removed versions. The tests compare each line
//! with the codec.
//!
//! A line lists the fields in order:
//!
//! | sign | field |
//! |---|---|
//! | `1` `2` `4` `8` `16` | that many bytes (integers, booleans, ids) |
//! | `s` `b` `r` | string, bytes, records |
//! | `[]x` | array of x |
//! | `{ ... }` | structure |
//! | `#n x` | tagged field n; these come last |
//!
//! and may end in `?` (may be null) or `?n` (from version n on), then `@a`, `@a-b` or `@-b`: the
//! versions that have the field.

use super::limits::{GROUP, LARGE, Limits, MEDIUM, RECORDS, SMALL, VERDICTS};
use crate::ApiKey as Key;

/// No version of the API is flexible.
const NEVER: i16 = i16::MAX;

/// One API's grammar.
pub(super) struct Row {
    pub(super) key: Key,
    /// First version with compact lengths and tagged fields (KIP-482).
    pub(super) flexible_from: i16,
    pub(super) limits: &'static Limits,
    pub(super) text: &'static str,
}

const fn row(key: Key, flexible_from: i16, limits: &'static Limits, text: &'static str) -> Row {
    Row { key, flexible_from, limits, text }
}

#[rustfmt::skip]
pub(super) static ROWS: &[Row] = &[
    row(Key::Produce, 9, &RECORDS, "s?@3 2 4 []{ s@-12 16@13 []{ 4 r? } }"),
    row(Key::Fetch, 12, &LARGE,
        "4@-14 4 4 4@3 1@4 4@7 4@7 []{ s@-12 16@13 []{ 4 4@9 8 4@12 8@5 4 #0 16@17 #1 8@18 } \
         } []{ s@-12 16@13 []4 }@7 s@11 #0 s?@12 #1 { 4 8 }@15"),
    row(Key::ListOffsets, 6, &LARGE, "4 1@2 []{ s []{ 4 4@4 8 4@-0 } } 4@10"),
    row(Key::Metadata, 9, &LARGE, "[]{ 16@10 s?10 }?1 1@4 1@8-10 1@8"),
    row(Key::OffsetCommit, 8, &LARGE, "s 4 s s?@7 8@2-4 []{ s@-9 16@10 []{ 4 8 4@6 8@-1 s? } }"),
    row(
        Key::OffsetFetch,
        6,
        &LARGE,
        "s@-7 []{ s []4 }?2@-7 []{ s s?@9 4@9 []{ s@-9 16@10 []4 }? }@8 1@7",
    ),
    row(Key::FindCoordinator, 3, &MEDIUM, "s@-3 1@1 []s@4"),
    row(Key::JoinGroup, 6, &GROUP, "s 4 4@1 s s?@5 s []{ s b } s?@8"),
    row(Key::Heartbeat, 4, &SMALL, "s 4 s s?@3"),
    row(Key::LeaveGroup, 4, &MEDIUM, "s s@-2 []{ s s? s?@5 }@3"),
    row(Key::SyncGroup, 4, &LARGE, "s 4 s s?@3 s?@5 s?@5 []{ s b }"),
    row(Key::DescribeGroups, 5, &MEDIUM, "[]s 1@3"),
    row(Key::ListGroups, 3, &MEDIUM, "[]s@4 []s@5"),
    row(Key::SaslHandshake, NEVER, &SMALL, "s"),
    row(Key::ApiVersions, 3, &SMALL, "s@3 s@3 s?@5 4@5"),
    row(Key::CreateTopics, 5, &LARGE, "[]{ s 4 2 []{ 4 []4 } []{ s s? } } 4 1@1"),
    row(Key::DeleteTopics, 4, &LARGE, "[]{ s? 16 }@6 []s@-5 4"),
    row(Key::DeleteRecords, 2, &LARGE, "[]{ s []{ 4 8 } } 4"),
    row(Key::InitProducerId, 2, &SMALL, "s? 4 8@3 2@3 1@6 1@6"),
    row(Key::OffsetForLeaderEpoch, 4, &LARGE, "4@3 []{ s []{ 4 4@2 4 } }"),
    row(
        Key::AddPartitionsToTxn,
        3,
        &LARGE,
        "[]{ s 8 2 1 []{ s []4 } }@4 s@-3 8@-3 2@-3 []{ s []4 }@-3",
    ),
    row(Key::AddOffsetsToTxn, 3, &SMALL, "s 8 2 s"),
    row(Key::EndTxn, 3, &SMALL, "s 8 2 1"),
    row(Key::WriteTxnMarkers, 1, &LARGE, "[]{ 8 2 1 []{ s []4 } 4 1@2 }"),
    row(Key::TxnOffsetCommit, 3, &LARGE, "s s 8 2 4@3 s@3 s?@3 []{ s@-5 16@6 []{ 4 8 4@2 s? } }"),
    row(Key::DescribeAcls, 2, &MEDIUM, "1 s? 1@1 s? s? 1 1"),
    row(Key::CreateAcls, 2, &MEDIUM, "[]{ 1 s 1@1 s s 1 1 }"),
    row(Key::DeleteAcls, 2, &MEDIUM, "[]{ 1 s? 1@1 s? s? 1 1 }"),
    row(Key::DescribeConfigs, 4, &LARGE, "[]{ 1 s []s? } 1@1 1@3"),
    row(Key::AlterConfigs, 2, &LARGE, "[]{ 1 s []{ s s? } } 1"),
    row(Key::AlterReplicaLogDirs, 2, &LARGE, "[]{ s []{ s []4 } }"),
    row(Key::DescribeLogDirs, 2, &LARGE, "[]{ s []4 }?"),
    row(Key::SaslAuthenticate, 2, &MEDIUM, "b"),
    row(Key::CreatePartitions, 2, &LARGE, "[]{ s 4 []{ []4 }? } 4 1"),
    row(Key::CreateDelegationToken, 2, &MEDIUM, "s?@3 s?@3 []{ s s } 8"),
    row(Key::RenewDelegationToken, 2, &MEDIUM, "b 8"),
    row(Key::ExpireDelegationToken, 2, &MEDIUM, "b 8"),
    row(Key::DescribeDelegationToken, 2, &MEDIUM, "[]{ s s }?"),
    row(Key::DeleteGroups, 2, &MEDIUM, "[]s"),
    row(Key::ElectLeaders, 2, &LARGE, "1@1 []{ s []4 }? 4"),
    row(Key::IncrementalAlterConfigs, 1, &LARGE, "[]{ 1 s []{ s 1 s? } } 1"),
    row(Key::AlterPartitionReassignments, 0, &LARGE, "4 1@1 []{ s []{ 4 []4? } }"),
    row(Key::ListPartitionReassignments, 0, &LARGE, "4 []{ s []4 }?"),
    row(Key::OffsetDelete, NEVER, &LARGE, "s []{ s []{ 4 } }"),
    row(Key::DescribeClientQuotas, 1, &MEDIUM, "[]{ s 1 s? } 1"),
    row(Key::AlterClientQuotas, 1, &MEDIUM, "[]{ []{ s s? } []{ s 8 1 } } 1"),
    row(Key::DescribeUserScramCredentials, 0, &MEDIUM, "[]{ s }?"),
    row(Key::AlterUserScramCredentials, 0, &MEDIUM, "[]{ s 1 } []{ s 1 4 b b }"),
    row(Key::DescribeQuorum, 0, &MEDIUM, "[]{ s []{ 4 } }"),
    row(Key::UpdateFeatures, 0, &MEDIUM, "4 []{ s 2 1@-0 1@1 } 1@1"),
    row(Key::DescribeCluster, 0, &SMALL, "1 1@1 1@2"),
    row(Key::DescribeProducers, 0, &LARGE, "[]{ s []4 }"),
    row(Key::UnregisterBroker, 0, &SMALL, "4"),
    row(Key::DescribeTransactions, 0, &LARGE, "[]s"),
    row(Key::ListTransactions, 0, &LARGE, "[]s []8 8@1 s?@2"),
    row(Key::ConsumerGroupHeartbeat, 0, &LARGE, "s s 4 s? s? 4 []s? s?@1 s? []{ 16 []4 }?"),
    row(Key::ConsumerGroupDescribe, 0, &MEDIUM, "[]s 1"),
    row(Key::GetTelemetrySubscriptions, 0, &SMALL, "16"),
    row(Key::PushTelemetry, 0, &MEDIUM, "16 4 1 1 b"),
    row(Key::ListConfigResources, 0, &MEDIUM, "[]1@1"),
    row(Key::DescribeTopicPartitions, 0, &LARGE, "[]{ s } 4 { s 4 }?"),
    row(Key::ShareGroupHeartbeat, 0, &LARGE, "s s 4 s? []s?"),
    row(Key::ShareGroupDescribe, 0, &MEDIUM, "[]s 1"),
    row(
        Key::ShareFetch,
        0,
        &VERDICTS,
        "s? s? 4 4 4 4 4 4 1@2 1@2 []{ 16 []{ 4 []{ 8 8 []1 } } } []{ 16 []4 }",
    ),
    row(Key::ShareAcknowledge, 0, &VERDICTS, "s? s? 4 1@2 []{ 16 []{ 4 []{ 8 8 []1 } } }"),
    row(Key::AddRaftVoter, 0, &MEDIUM, "s? 4 4 16 []{ s s 2 } 1@1"),
    row(Key::RemoveRaftVoter, 0, &MEDIUM, "s? 4 16"),
    row(Key::InitializeShareGroupState, 0, &LARGE, "s []{ 16 []{ 4 4 8 } }"),
    row(Key::ReadShareGroupState, 0, &LARGE, "s []{ 16 []{ 4 4 } }"),
    row(
        Key::WriteShareGroupState, 0, &LARGE,
        "s []{ 16 []{ 4 4 4 8 4@1 []{ 8 8 1 2 #7007 8@1 } #7008 8@1 } }",
    ),
    row(Key::DeleteShareGroupState, 0, &LARGE, "s []{ 16 []{ 4 } }"),
    row(Key::ReadShareGroupStateSummary, 0, &LARGE, "s []{ 16 []{ 4 4 } }"),
    row(Key::StreamsGroupHeartbeat, 0, &LARGE,
        "s s 4 4 s? s? 4 { 4 []{ s []s []s []{ s 4 2 []{ s s } } []s []{ s 4 2 []{ s s } \
         } []{ []2 []2 []2 } } }? []{ s []4 }? []{ s []4 }? []{ s []4 }? s? { s 2 }? []{ \
         s s }? []{ s 4 8 }? []{ s 4 8 }? 1"),
    row(Key::StreamsGroupDescribe, 0, &MEDIUM, "[]s 1 1@1"),
    row(Key::DescribeShareGroupOffsets, 0, &LARGE, "[]{ s []{ s []4 }? }"),
    row(Key::AlterShareGroupOffsets, 0, &LARGE, "s []{ s []{ 4 8 } }"),
    row(Key::DeleteShareGroupOffsets, 0, &LARGE, "s []{ s }"),
    row(Key::StreamsGroupTopologyDescriptionUpdate, 0, &LARGE,
        "s s 4 { []{ s []{ s 1 []s s? []s []s } } \
         []{ { s 1 []s s? []s []s } { s 1 []s s? []s []s } } }"),
    row(Key::UnregisterController, 0, &SMALL, "4"),
];
