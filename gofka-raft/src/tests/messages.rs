//! The bytes of the messages between members. Postcard numbers variants by position, and stores no
//! field names.

use std::collections::BTreeMap;
use std::fmt::Debug;

use gofka_auth::authorizer::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use gofka_auth::sasl::{DelegationToken, ScramCredential, ScramMechanism};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{
    LeaderEpoch, NodeId, Offset, PartitionEpoch, PartitionIndex, ProducerId, TopicId, TopicName,
    TopicPartition,
};
use gofka_core::replica::LogSummary;
use gofka_core::time::TimestampMs;
use openraft::error::{InstallSnapshotError, SnapshotMismatch};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, Membership, SnapshotSegmentId};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::network::messages::{Decided, NotDecided, QuorumRequest};
use crate::network::{Envelope, Refusal};
use crate::raft::{Command, Entry, SnapshotMeta, StoredMembership, Types, Vote, log_id};
use crate::request_types::{LogComparison, LostPartition, LostTopic, ReplicaSummary};
use crate::requests::{self, ControllerRequest, Request};
use crate::rollback::RollbackReport;
use crate::tests::golden::{assert_golden, each_variant, id, stored_log};
use crate::{
    Admission, AlterOp, AlterPartitions, BalancerChange, BrokerEpoch, BrokerHeartbeat,
    BrokerHeartbeatResult, BrokerRegistration, ConfigAlteration, ConfigResource, CreatedTopic,
    ElectionKind, Endpoint, FeatureRange, Handshake, IsrChange, IsrMember, JoinRequest, Member,
    MemberRole, MemberView, NewPartitions, NewTopic, NotAdmitted, PartitionState, PeerApi,
    ProducerIdBlock, QuorumView, QuotaAlteration, Reassignment, RequestedNodeId, ResourceKind,
    TokenChange, TopicRef, UserChange, VoterChange,
};

const TOPIC: TopicId = TopicId(id(b't'));
const PARTITION: PartitionIndex = PartitionIndex(3);
const NODE: NodeId = NodeId(1);
const EPOCH: BrokerEpoch = BrokerEpoch(5);

pub(super) fn check<T: Serialize + DeserializeOwned + Debug>(message: &T, golden: &[u8]) {
    assert_golden(message, &postcard::to_stdvec(message).unwrap(), golden);
    let read: T = postcard::from_bytes(golden).unwrap();
    assert_eq!(format!("{read:?}"), format!("{message:?}"));
}

fn text(text: &str) -> String {
    text.to_owned()
}

fn refused() -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, "why")
}

/// Each request with its bytes, then its response with those.
macro_rules! requests {
    ($($name:ident $fields:tt = $asked:literal, $answer:expr => $answered:literal;)*) => {
        #[test]
        fn requests_to_the_leading_controller() {
            each_variant!(check, Request { $($name(requests::$name $fields) = $asked),* });
            $({
                type Response = <requests::$name as ControllerRequest>::Response;
                let answer: Decided<Response> = Ok(($answer, Offset(9)));
                check(&answer, $answered);
            })*
        }
    };
}

requests! {
    CreateTopics { topics: vec![new_topic()], validate_only: true }
        = b"\x00\x01\x04name\x01\x02\x01\x04\x01\x06\x01\x02\x01\x03key\x01\x05value\x01",
        vec![Ok(created()), Err(refused())]
        => b"\x00\x02\x00\x04name\x10tttttttttttttttt\x02\x04\x01T\x01\x03why\x12";
    DeleteTopics { topics: vec![TopicRef::Id(TOPIC)] } = b"\x01\x01\x01\x10tttttttttttttttt",
        vec![Ok((TopicName::new("name"), TOPIC))]
        => b"\x00\x01\x00\x04name\x10tttttttttttttttt\x12";
    CreatePartitions { topics: vec![new_partitions()], validate_only: true }
        = b"\x02\x01\x04name\x08\x01\x01\x01\x02\x01",
        vec![Ok(())] => b"\x00\x01\x00\x12";
    AlterConfigs { alterations: vec![], validate_only: true } = b"\x03\x00\x01",
        vec![Ok(())] => b"\x00\x01\x00\x12";
    AllocateProducerIds { broker: NODE } = b"\x04\x02",
        ProducerIdBlock { first: ProducerId(2), count: 3 } => b"\x00\x04\x06\x12";
    RegisterBroker { registration: registration() }
        = b"\x05\x02\x10iiiiiiiiiiiiiiii\x01\x08listener\x04host\x02\x06\x01\x04rack\x01\x07\
          feature\x08\n\x01\x10dddddddddddddddd\x01\n\x01\x0c\x01\x10tttttttttttttttt\x06\x01\x03\
          key\x05value\x01\x01\n",
        Ok(EPOCH) => b"\x00\x00\n\x12";
    Heartbeat { heartbeat: heartbeat() } = b"\x06\x02\n\x0c\x01\x00",
        Ok(BrokerHeartbeatResult { is_caught_up: true, is_fenced: false, should_shut_down: false })
            => b"\x00\x00\x01\x00\x00\x12";
    FenceBroker { broker: NODE } = b"\x07\x02", () => b"\x00\x12";
    UnregisterBroker { broker: NODE } = b"\x08\x02", Ok(()) => b"\x00\x00\x12";
    AlterIsr { request: isr_changes() }
        = b"\t\x02\n\x01\x10tttttttttttttttt\x06\x08\x0c\x01\x02\x01\n",
        Ok(vec![Ok(partition_state())]) => b"\x00\x00\x01\x00\x01\x02\x08\x01\x04\x0c\x12";
    ElectLeaders { kind: ElectionKind::Unclean, partitions: Some(vec![partition()]) }
        = b"\n\x01\x01\x01\x04name\x06",
        vec![(partition(), Ok(()))] => b"\x00\x01\x04name\x06\x00\x12";
    AlterReassignments { wanted: vec![reassignment()], allow_factor_change: true }
        = b"\x0b\x01\x04name\x06\x01\x01\x02\x01",
        vec![Ok(())] => b"\x00\x01\x00\x12";
    BalanceLeaders { most: 7 } = b"\x0c\x07", true => b"\x00\x01\x12";
    RaiseReplication { most: 7 } = b"\r\x07", 6 => b"\x00\x06\x12";
    FinalizeFeatures {} = b"\x0e", () => b"\x00\x12";
    NameNode { node: NODE, name: text("name") } = b"\x0f\x02\x04name", () => b"\x00\x12";
    LoseReplicas { broker: NODE, epoch: EPOCH, partitions: vec![(TOPIC, PARTITION)] }
        = b"\x10\x02\n\x01\x10tttttttttttttttt\x06",
        Ok(()) => b"\x00\x00\x12";
    StepAside { broker: NODE, epoch: EPOCH, partitions: vec![(TOPIC, PARTITION)] }
        = b"\x11\x02\n\x01\x10tttttttttttttttt\x06",
        Ok(()) => b"\x00\x00\x12";
    SkipProducerIds { broker: NODE, seen: ProducerId(2) } = b"\x12\x02\x04", () => b"\x00\x12";
    SkipLeaderEpochs { seen: vec![(TOPIC, PARTITION, LeaderEpoch(4))] }
        = b"\x13\x01\x10tttttttttttttttt\x06\x08",
        () => b"\x00\x12";
    AlterUsers { changes: vec![user_change()] }
        = b"\x14\x01\x04name\x01\x01\x04salt\x06stored\x06server\x80@",
        vec![Ok(())] => b"\x00\x01\x00\x12";
    CreateAcls { acls: vec![acl()] } = b"\x15\x01\x01\x01\x04name\x08User:ann\x01*\x06\x00",
        vec![Ok(true)] => b"\x00\x01\x00\x01\x12";
    DeleteAcls { filters: vec![acl_filter()] }
        = b"\x16\x01\x01\x01\x02\x01\x01\x04name\x00\x00\x01\x06\x00",
        vec![Ok(vec![acl()])]
            => b"\x00\x01\x00\x01\x01\x01\x04name\x08User:ann\x01*\x06\x00\x12";
    AlterQuotas { alterations: vec![quota_alteration()], validate_only: true }
        = b"\x17\x01\x01\x04user\x00\x01\x03key\x01\x00\x00\x00\x00\x00\x00\xf8?\x01",
        vec![Ok(())] => b"\x00\x01\x00\x12";
    RaiseSecurityFeature {} = b"\x18", () => b"\x00\x12";
    ChangeTrust { change: crate::TrustChange::Renew } = b"\x19\x05", Ok(()) => b"\x00\x00\x12";
    ReviewTrust { members: vec![id(b'd')], now: TimestampMs(1), seen: Offset(2) }
        = b"\x1a\x01\x10dddddddddddddddd\x02\x04",
        () => b"\x00\x12";
    SetEndpoints { broker: NODE, epoch: EPOCH, endpoints: vec![] } = b"\x1b\x02\n\x00",
        Ok(()) => b"\x00\x00\x12";
    AlterToken {
        change: TokenChange::Remove { id: text("id"), by: text("ann"), now: TimestampMs(1) },
    }
        = b"\x1c\x02\x02id\x03ann\x02",
        Ok(TimestampMs(2)) => b"\x00\x00\x04\x12";
    UpdateFeatures {
        updates: vec![crate::FeatureUpdate { name: text("name"), level: 1, is_downgrade: true }],
    }
        = b"\x1d\x01\x04name\x02\x01",
        Ok(()) => b"\x00\x00\x12";
    RaiseRecoveryFeature {} = b"\x1e", () => b"\x00\x12";
    ElectByLogs { comparisons: vec![comparison()], is_forced: true }
        = b"\x1f\x01\x10tttttttttttttttt\x06\x08\x01\x02\n\x01\x02\x04\x06\x08\x01",
        vec![true] => b"\x00\x01\x01\x12";
    RestoreTopics { topics: vec![lost_topic()] }
        = b" \x01\x04name\x10tttttttttttttttt\x01\x03key\x05value\x01\x01\x02\x01\x04\x06",
        vec![true] => b"\x00\x01\x01\x12";
    ChangeBalancer { change: BalancerChange::Drain(NODE) } = b"!\x03\x02",
        Ok(2) => b"\x00\x00\x02\x12";
    ChangeTiering { changes: tiering_changes() }
        = b"\"\x0a\x00\x10tttttttttttttttt\x06\x08\x12\x28\x2a\x01\x02\x04\x01\x02\x04\x00\
          \x03\x08\x0a\x06\x07\x08\x12\x0a\x0b\x01\x02\x04\x00\x03\x08\x0a\x06\x07\x08\x12\
          \x0a\x0b\x07\x00\x0a\x01\x0a\x02\x01\x10tttttttttttttttt\x06\x08\x12\x02\x10ssss\
          ssssssssssss\x10nnnnnnnnnnnnnnnn\x03\
          \x04\x10tttttttttttttttt\x06\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\
          \x05\x01\x03key\x05value\x00\x06\x02\x07\x01\x03why\x07\x00\x08\x01\x02\
          \x0a\x10tttttttttttttttt\x06\x08",
        vec![Ok(())] => b"\x00\x01\x00\x12";
    SetSlow { broker: NODE, epoch: EPOCH, partitions: None } = b"#\x02\n\x00", () => b"\x00\x12";
    ChangeMirror {
        name: text("old"),
        change: gofka_mirror::Change::Open([(text("tea"), vec![])].into()),
    } = b"$\x03old\x06\x01\x03tea\x00",
        Ok(vec![text("why")]) => b"\x00\x00\x01\x03why\x12";
}

fn tiering_changes() -> Vec<crate::TieringChange> {
    use crate::TieringChange::{
        Access, Adopt, Claim, Commit, Filled, Move, Own, RaiseStart, Recover, TakeOver,
    };
    let (partition, epoch, offset) = ((TOPIC, PARTITION), LeaderEpoch(4), Offset(9));
    vec![
        Commit { partition, epoch, planned_at: offset, log: stored_log().into() },
        RaiseStart { partition, epoch, start: offset },
        Claim { seen: id(b's'), next: id(b'n') },
        TakeOver,
        Recover { partition, log: Box::default() },
        Adopt { location: [(text("key"), text("value"))].into(), settings: [].into() },
        Access { node: NODE, directory: 7, problem: Some(text("why")) },
        Move { location: [].into() },
        Own { history_since: Some(gofka_core::time::TimestampMs(1)) },
        Filled { partition, epoch },
    ]
}

fn comparison() -> LogComparison {
    let epochs = vec![(LeaderEpoch(1), Offset(2))];
    let summary = LogSummary { epochs, end: Offset(3), high_watermark: Offset(4) };
    let logs = vec![ReplicaSummary { node: NODE, broker_epoch: EPOCH, summary }];
    LogComparison { topic: TOPIC, index: PARTITION, leader_epoch: LeaderEpoch(4), logs }
}

fn lost_topic() -> LostTopic {
    let (replicas, in_sync) = (vec![NODE], vec![NodeId(2)]);
    let partitions = vec![LostPartition { replicas, in_sync, leader_epoch: LeaderEpoch(3) }];
    let configs = [(text("key"), text("value"))].into();
    LostTopic { name: TopicName::new("name"), id: TOPIC, configs, partitions }
}

fn new_topic() -> NewTopic {
    NewTopic {
        name: text("name"),
        partitions: Some(1),
        replication_factor: Some(2),
        assignments: vec![(PARTITION, vec![NODE])],
        configs: vec![(text("key"), Some(text("value")))],
    }
}

fn user_change() -> UserChange {
    let [salt, stored_key, server_key] =
        ["salt", "stored", "server"].map(|text| text.as_bytes().to_vec());
    let credential = ScramCredential { salt, stored_key, server_key, iterations: 4096 };
    UserChange {
        user: text("name"),
        mechanism: ScramMechanism::Sha512,
        credential: Some(credential),
    }
}

fn acl() -> Acl {
    Acl {
        resource_type: ResourceType::Group,
        pattern_type: PatternType::Prefixed,
        resource_name: text("name"),
        principal: text("User:ann"),
        host: text("*"),
        operation: Operation::Describe,
        permission: Permission::Deny,
    }
}

fn acl_filter() -> AclFilter {
    AclFilter {
        resource_type: Some(ResourceType::Group),
        pattern: PatternFilter::Is(PatternType::Prefixed),
        resource_name: Some(text("name")),
        principal: None,
        host: None,
        operation: Some(Operation::Describe),
        permission: None,
    }
}

fn quota_alteration() -> QuotaAlteration {
    QuotaAlteration { entity: vec![(text("user"), None)], values: vec![(text("key"), Some(1.5))] }
}

fn created() -> CreatedTopic {
    CreatedTopic { name: TopicName::new("name"), id: TOPIC, partitions: 1, replication_factor: 2 }
}

fn new_partitions() -> NewPartitions {
    NewPartitions { topic: text("name"), count: 4, assignments: Some(vec![vec![NODE]]) }
}

fn registration() -> BrokerRegistration {
    BrokerRegistration {
        id: NODE,
        incarnation: id(b'i'),
        endpoints: vec![Endpoint {
            listener: text("listener"),
            host: text("host"),
            port: 2,
            security_protocol: 3,
        }],
        rack: Some(text("rack")),
        features: [(text("feature"), FeatureRange { min: 4, max: 5 })].into(),
        log_dirs: vec![id(b'd')],
        previous_epoch: Some(EPOCH),
        synced_at: Some(Offset(6)),
        missing: vec![(TOPIC, PARTITION)],
        settings: [(text("key"), text("value"))].into(),
        unfenced: true,
        clean_shutdown_epoch: Some(EPOCH),
    }
}

#[test]
fn a_registration_of_an_earlier_release_has_no_clean_shutdown() {
    let bytes = postcard::to_stdvec(&registration()).unwrap();
    let read: BrokerRegistration = postcard::from_bytes(&bytes[..bytes.len() - 2]).unwrap();
    assert_eq!(read, BrokerRegistration { clean_shutdown_epoch: None, ..registration() });
}

fn heartbeat() -> BrokerHeartbeat {
    BrokerHeartbeat {
        id: NODE,
        epoch: EPOCH,
        applied_offset: Offset(6),
        wants_fence: true,
        wants_shutdown: false,
    }
}

fn partition() -> TopicPartition {
    TopicPartition::new("name", 3)
}

fn isr_changes() -> AlterPartitions {
    let change = IsrChange {
        topic: TOPIC,
        index: PARTITION,
        leader_epoch: LeaderEpoch(4),
        partition_epoch: PartitionEpoch(6),
        isr: vec![IsrMember { id: NODE, epoch: Some(EPOCH) }],
    };
    AlterPartitions { broker: NODE, epoch: EPOCH, partitions: vec![change] }
}

fn partition_state() -> PartitionState {
    PartitionState {
        leader: Some(NODE),
        leader_epoch: LeaderEpoch(4),
        isr: vec![NodeId(2)],
        partition_epoch: PartitionEpoch(6),
    }
}

fn reassignment() -> Reassignment {
    Reassignment { partition: partition(), replicas: Some(vec![NODE]) }
}

#[test]
fn parts_of_requests() {
    each_variant!(check, TopicRef {
        Name(text("name")) = b"\x00\x04name",
        Id(TOPIC) = b"\x01\x10tttttttttttttttt",
    });
    each_variant!(check, AlterOp {
        Set {} = b"\x00",
        Delete {} = b"\x01",
        Append {} = b"\x02",
        Subtract {} = b"\x03",
    });
    let resource = || ConfigResource { kind: ResourceKind::Topic, name: text("name") };
    each_variant!(check, ConfigAlteration {
        Incremental {
            resource: resource(),
            changes: vec![(text("key"), AlterOp::Delete, Some(text("value")))],
        } = b"\x00\x00\x04name\x01\x03key\x01\x01\x05value",
        Replace { resource: resource(), configs: vec![(text("key"), None)] }
            = b"\x01\x00\x04name\x01\x03key\x00",
    });
    each_variant!(check, ResourceKind {
        Topic {} = b"\x00",
        Broker {} = b"\x01",
        BrokerLogger {} = b"\x02",
        ClientMetrics {} = b"\x03",
        Group {} = b"\x04",
    });
    each_variant!(check, ElectionKind { Preferred {} = b"\x00", Unclean {} = b"\x01" });
}

#[test]
fn parts_of_acls() {
    each_variant!(check, Operation {
        All {} = b"\x00",
        Read {} = b"\x01",
        Write {} = b"\x02",
        Create {} = b"\x03",
        Delete {} = b"\x04",
        Alter {} = b"\x05",
        Describe {} = b"\x06",
        ClusterAction {} = b"\x07",
        DescribeConfigs {} = b"\x08",
        AlterConfigs {} = b"\t",
        IdempotentWrite {} = b"\n",
        CreateTokens {} = b"\x0b",
        DescribeTokens {} = b"\x0c",
        TwoPhaseCommit {} = b"\r",
    });
    each_variant!(check, ResourceType {
        Topic {} = b"\x00",
        Group {} = b"\x01",
        Cluster {} = b"\x02",
        TransactionalId {} = b"\x03",
        DelegationToken {} = b"\x04",
        User {} = b"\x05",
    });
    each_variant!(check, PatternFilter {
        Any {} = b"\x00",
        Match {} = b"\x01",
        Is(PatternType::Literal) = b"\x02\x00",
    });
    each_variant!(check, PatternType { Literal {} = b"\x00", Prefixed {} = b"\x01" });
    each_variant!(check, Permission { Deny {} = b"\x00", Allow {} = b"\x01" });
}

#[test]
fn changes_of_tokens() {
    let [id, by] = ["id", "by"].map(text);
    let [issued, now, until] = [1, 2, 3].map(TimestampMs);
    let (owner, requester, renewers) = (text("ann"), text("root"), vec![text("bob")]);
    let token = DelegationToken {
        id: id.clone(),
        owner,
        requester,
        renewers,
        issued,
        expiry: now,
        max: until,
    };
    each_variant!(check, TokenChange {
        Create { token, needs_user: true, forget_before: now }
            = b"\x00\x02id\x03ann\x04root\x01\x03bob\x02\x04\x06\x01\x04",
        Limit { id: id.clone(), by: by.clone(), now, until } = b"\x01\x02id\x02by\x04\x06",
        Remove { id, by, now } = b"\x02\x02id\x02by\x04",
    });
}

#[test]
fn refusals() {
    each_variant!(check, Refusal {
        OtherDirectory {} = b"\x00",
        NotReady {} = b"\x01",
        Unreadable {} = b"\x02",
        Raft(text("why")) = b"\x03\x03why",
    });
    each_variant!(check, NotDecided {
        NotLeader {} = b"\x00",
        Unknown {} = b"\x01",
        Refused(refused()) = b"\x02T\x01\x03why",
    });
    each_variant!(check, NotAdmitted {
        NotYet(text("why")) = b"\x00\x03why",
        Never(text("why")) = b"\x01\x03why",
        Unfit(text("why")) = b"\x02\x03why",
        Uncertified {} = b"\x03",
    });
}

#[test]
fn keys_of_the_internal_listener() {
    let check = |api: &PeerApi, key: i16| assert_eq!(*api as i16, key, "{api:?}");
    each_variant!(check, PeerApi {
        Append {} = 20_000,
        Vote {} = 20_001,
        Snapshot {} = 20_002,
        PreVote {} = 20_003,
        Request {} = 20_004,
        Join {} = 20_005,
        Greet {} = 20_006,
        Quorum {} = 20_007,
        Time {} = 20_008,
        CanLead {} = 20_009,
        Digest {} = 20_010,
        Metadata {} = 20_011,
        Symptoms {} = 20_012,
        ReturnLeaders {} = 20_013,
        Drain {} = 20_014,
    });
}

fn member() -> Member {
    let (address, directory) = (text("host:1"), id(b'd'));
    Member { address, directory, role: MemberRole::Broker, abstains: true }
}

#[test]
fn membership_messages_keep_their_bytes() {
    check(&Envelope { from: 1, directory: id(b'd') }, b"\x01\x10dddddddddddddddd");
    each_variant!(check, MemberRole {
        Combined {} = b"\x00",
        Controller {} = b"\x01",
        Broker {} = b"\x02",
    });
    each_variant!(check, RequestedNodeId {
        Any {} = b"\x00",
        Number(NODE) = b"\x01\x02",
        Word(text("name")) = b"\x02\x04name",
    });
    let join = JoinRequest {
        cluster_id: Some(text("cluster")),
        node: RequestedNodeId::Any,
        member: member(),
        clock: TimestampMs(2),
        process: id(b'p'),
    };
    check(
        &join,
        b"\x01\x07cluster\x00\x06host:1\x10dddddddddddddddd\x02\x01\x04\x10pppppppppppppppp",
    );
    let place = Admission { cluster_id: text("cluster"), node: NODE };
    check(&place, b"\x07cluster\x02");
    let greeting = Handshake {
        directory: id(b'd'),
        process: id(b'p'),
        place: Some(place),
        version: Some(text("1.2")),
        is_open: true,
        testimony: RollbackReport::NotReady,
        is_founding: false,
        address: None,
        stall: None,
        relocated: Vec::new(),
    };
    let bytes =
        b"\x10dddddddddddddddd\x10pppppppppppppppp\x01\x07cluster\x02\x01\x031.2\x01\x01\0\0\0\0";
    check(&greeting, bytes);
    // Commit 9071e25 ends before the version, and reads no further.
    let earlier: Handshake = postcard::from_bytes(&bytes[..bytes.len() - 11]).unwrap();
    let testimony = RollbackReport::Unsupported;
    assert_eq!(earlier, Handshake { version: None, is_open: false, testimony, ..greeting });
    check(&TimestampMs(2), b"\x04");
}

#[test]
fn questions_about_the_quorum() {
    each_variant!(check, QuorumRequest {
        Describe {} = b"\x00",
        Change(VoterChange { node: NODE, directory: id(b'd'), votes: true })
            = b"\x01\x02\x10dddddddddddddddd\x01",
        Forget(NODE) = b"\x02\x02",
    });
    let member = MemberView {
        node: NODE,
        directory: id(b'd'),
        address: text("host:1"),
        votes: true,
        log_end: Some(Offset(2)),
        silent_ms: Some(3),
    };
    let view =
        QuorumView { leader: NODE, term: 2, high_watermark: Offset(3), members: vec![member] };
    check(&view, b"\x02\x02\x06\x01\x02\x10dddddddddddddddd\x06host:1\x01\x01\x04\x01\x03");
}

#[test]
fn entries_and_votes() {
    type Payload = EntryPayload<Types>;
    type Appended = AppendEntriesResponse<u64>;
    let (vote, last) = (Vote::new_committed(1, 2), Some(log_id(3, 4)));
    each_variant!(check, Payload {
        Blank {} = b"\x00",
        Normal(Command { records: vec![b"record".to_vec()], decided_at: Some(Offset(2)) })
            = b"\x01\x01\x06record\x01\x04",
        Membership(membership())
            = b"\x02\x01\x01\x01\x01\x01\x06host:1\x10dddddddddddddddd\x02\x01",
    });
    let append = AppendEntriesRequest::<Types> {
        vote,
        prev_log_id: last,
        entries: vec![Entry { log_id: log_id(5, 6), payload: EntryPayload::Blank }],
        leader_commit: Some(log_id(7, 8)),
    };
    check(&append, b"\x01\x01\x02\x01\x01\x03\x04\x01\x05\x06\x00\x01\x07\x08");
    each_variant!(check, Appended {
        Success {} = b"\x00",
        PartialSuccess(last) = b"\x01\x01\x03\x04",
        Conflict {} = b"\x02",
        HigherVote(vote) = b"\x03\x01\x01\x02\x01",
    });
    check(&VoteRequest { vote, last_log_id: last }, b"\x01\x01\x02\x01\x01\x03\x04");
    check(
        &VoteResponse { vote, vote_granted: true, last_log_id: last },
        b"\x01\x01\x02\x01\x01\x01\x03\x04",
    );
}

fn membership() -> Membership<u64, Member> {
    Membership::new(vec![[1].into()], BTreeMap::from([(1, member())]))
}

#[test]
fn parts_of_a_snapshot() {
    let vote = Vote::new(1, 2);
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(3, 4)),
        last_membership: StoredMembership::new(Some(log_id(5, 6)), membership()),
        snapshot_id: text("snapshot"),
    };
    let data = b"data".to_vec();
    check(
        &InstallSnapshotRequest::<Types> { vote, meta, offset: 7, data, done: true },
        b"\x01\x01\x02\x00\x01\x03\x04\x01\x05\x06\x01\x01\x01\x01\x01\x06host:1\x10\
        dddddddddddddddd\x02\x01\x08snapshot\x07\x04data\x01",
    );
    check(&InstallSnapshotResponse { vote }, b"\x01\x01\x02\x00");
    let part = |offset| SnapshotSegmentId { id: text("snapshot"), offset };
    each_variant!(check, InstallSnapshotError {
        SnapshotMismatch(SnapshotMismatch { expect: part(1), got: part(2) })
            = b"\x00\x08snapshot\x01\x08snapshot\x02",
    });
}
