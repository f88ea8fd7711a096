//! Every record round-trips, keeps its released bytes, and is truncated at each byte.

use super::*;
use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
use gofka_auth::sasl::{DelegationToken, ScramCredential, ScramMechanism};
use gofka_core::ids::{LeaderEpoch, PartitionEpoch, PartitionIndex};
use gofka_core::quota::{QuotaEntity, QuotaKey};
use gofka_core::security::PlainAccess;
use gofka_core::time::TimestampMs;

use super::super::{PartitionChange, QuotaChange};
use crate::image::{BrokerImage, BucketState, Endpoint, PartitionImage, trust};
use crate::tests::golden::{assert_golden, each_variant, id, stored_log};

fn check(record: &MetadataRecord, golden: &[u8]) {
    let bytes = record.encode();
    assert_golden(record, &bytes, golden);
    assert_eq!(MetadataRecord::decode(&bytes).as_ref(), Ok(record));
    for end in 0..bytes.len() {
        assert!(MetadataRecord::decode(&bytes[..end]).is_err(), "{record:?} cut at {end}");
    }
}

const TOPIC: TopicId = TopicId(id(b't'));
const INDEX: PartitionIndex = PartitionIndex(5);

fn partition() -> PartitionImage {
    PartitionImage {
        replicas: vec![NodeId(1), NodeId(2)],
        isr: vec![NodeId(1)],
        elr: vec![NodeId(2)],
        last_known_elr: vec![NodeId(1)],
        unclean_epoch: None,
        adding: vec![],
        removing: vec![NodeId(2)],
        directories: vec![id(b'd'), id(b'e')],
        leader: Some(NodeId(1)),
        leader_epoch: LeaderEpoch(3),
        partition_epoch: PartitionEpoch(4),
    }
}

fn change() -> PartitionChange {
    PartitionChange {
        isr: Some(vec![NodeId(2)]),
        leader: Some(None),
        replicas: Some(vec![NodeId(3)]),
        removing: Some(vec![NodeId(4)]),
        adding: Some(vec![NodeId(5)]),
        elr: Some(vec![NodeId(6)]),
        last_known_elr: Some(vec![NodeId(7)]),
        unclean_epoch: None,
        directories: Some(vec![id(b'd')]),
    }
}

fn broker() -> BrokerImage {
    BrokerImage {
        id: NodeId(1),
        epoch: 12,
        incarnation: id(b'i'),
        endpoints: vec![Endpoint {
            listener: "PLAINTEXT".to_owned(),
            host: "localhost".to_owned(),
            port: 9092,
            security_protocol: 0,
        }],
        rack: Some("r1".to_owned()),
        features: [("metadata.version".to_owned(), (1, 29))].into(),
        log_dirs: vec![id(b'd')],
        fenced: true,
        in_controlled_shutdown: false,
    }
}

fn acl() -> Acl {
    Acl {
        resource_type: ResourceType::Group,
        pattern_type: PatternType::Prefixed,
        resource_name: "tea".to_owned(),
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Describe,
        permission: Permission::Deny,
    }
}

fn credential() -> ScramCredential {
    let [salt, stored_key, server_key] =
        ["salt", "stored", "server"].map(|text| text.as_bytes().to_vec());
    ScramCredential { salt, stored_key, server_key, iterations: 4096 }
}

fn token() -> DelegationToken {
    let [id, owner, requester, renewer] = ["id", "ann", "root", "bob"].map(str::to_owned);
    let [issued, expiry, max] = [1, 2, 3].map(TimestampMs);
    DelegationToken { id, owner, requester, renewers: vec![renewer], issued, expiry, max }
}

fn quota() -> QuotaChange {
    let entity = QuotaEntity::UserAndClientId(Some("ann".to_owned()), None);
    QuotaChange { entity, key: QuotaKey::ProducerByteRate, value: Some(1.5) }
}

#[test]
fn records_come_back_as_written_and_cut_ones_are_refused() {
    each_variant!(check, MetadataRecord {
        RegisterBroker(broker())
            = b"\x01\x00\x03\x00\x00\x00\x01\x00iiiiiiiiiiiiiiii\x00\x00\x00\x00\x00\x00\x00\x0c\
              \x02\nPLAINTEXT\nlocalhost#\x84\x00\x00\x00\x02\x11metadata.version\x00\x01\x00\x1d\
              \x00\x03r1\x01\x00\x01\x00\x11\x02dddddddddddddddd",
        UnregisterBroker { id: NodeId(1), epoch: 3 }
            = b"\x01\x01\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x03\x00",
        Topic { name: TopicName::new("orders"), id: TOPIC }
            = b"\x01\x02\x00\x07orderstttttttttttttttt\x00",
        Partition { topic: TOPIC, index: INDEX, partition: partition() }
            = b"\x01\x03\x02\x00\x00\x00\x05tttttttttttttttt\x03\x00\x00\x00\x01\x00\x00\x00\x02\
              \x02\x00\x00\x00\x01\x02\x00\x00\x00\x02\x01\x00\x00\x00\x01\x00\x00\x00\x03\x00\x00\
              \x00\x04\x03ddddddddddddddddeeeeeeeeeeeeeeee\x02\x01\x05\x02\x00\x00\x00\x02\x02\x05\
              \x02\x00\x00\x00\x01",
        Config {
            resource: ConfigResource::topic("orders"),
            name: "retention.ms".to_owned(),
            value: None,
        } = b"\x01\x04\x00\x02\x07orders\rretention.ms\x00\x00",
        PartitionChange { topic: TOPIC, index: INDEX, change: change() }
            = b"\x01\x05\x02\x00\x00\x00\x05tttttttttttttttt\x08\x00\x05\x02\x00\x00\x00\x02\x01\
              \x04\xff\xff\xff\xff\x02\x05\x02\x00\x00\x00\x03\x03\x05\x02\x00\x00\x00\x04\x04\x05\
              \x02\x00\x00\x00\x05\x06\x05\x02\x00\x00\x00\x06\x07\x05\x02\x00\x00\x00\x07\x08\x11\
              \x02dddddddddddddddd",
        RemoveTopic { id: TOPIC } = b"\x01\t\x00tttttttttttttttt\x00",
        UserCredential {
            user: "ann".to_owned(),
            mechanism: ScramMechanism::Sha256,
            credential: credential(),
        } = b"\x01\x0b\x00\x04ann\x01\x05salt\x07stored\x07server\x00\x00\x10\x00\x00",
        FeatureLevel { name: "metadata.version".to_owned(), level: 29 }
            = b"\x01\x0c\x00\x11metadata.version\x00\x1d\x00",
        ClientQuota(quota())
            = b"\x01\x0e\x00\x03\x05user\x04ann\x00\nclient-id\x00\x00\x13producer_byte_rate\
              ?\xf8\x00\x00\x00\x00\x00\x00\x00\x00",
        ProducerIds { broker: NodeId(1), broker_epoch: 9, next: ProducerId(2000) }
            = b"\x01\x0f\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\t\x00\x00\x00\x00\x00\x00\
              \x07\xd0\x00",
        BrokerRegistrationChange {
            id: NodeId(1),
            epoch: 3,
            fenced: Some(false),
            in_controlled_shutdown: true,
            log_dirs: vec![id(b'd')],
        } = b"\x01\x11\x02\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x03\x03\x00\x01\xff\x01\
              \x01\x01\x02\x11\x02dddddddddddddddd",
        Acl { id: id(b'a'), acl: acl() }
            = b"\x01\x12\x00aaaaaaaaaaaaaaaa\x03\x04tea\x04\tUser:ann\x02*\x08\x02\x00",
        RemoveAcl { id: id(b'a') } = b"\x01\x13\x00aaaaaaaaaaaaaaaa\x00",
        DelegationToken(token().into())
            = b"\x01\n\x00\tUser:ann\nUser:root\x02\tUser:bob\x00\x00\x00\x00\x00\x00\x00\x01\
              \x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x02\x03id\x00",
        RemoveDelegationToken { id: "id".to_owned() } = b"\x01\x1a\x00\x03id\x00",
        NoOp {} = b"\x01\x14\x00\x00",
        RemoveUserCredential { user: "ann".to_owned(), mechanism: ScramMechanism::Sha256 }
            = b"\x01\x16\x00\x04ann\x01\x00",
        TrustPolicy(Box::new(policy()))
            = b"\x01\xd86\x00\xe2\x01{\"signer\":{\"fingerprint\":\"a\",\
              \"certificate\":\"pem\",\"ends\":1},\"next\":null,\"former\":null,\
              \"encryption\":\"required\",\"revoked\":[\"k\"],\
              \"invitations\":{\"t\":{\"ends\":2,\"used_by\":\"k\"}},\"generation\":3,\
              \"has_tls_listener\":true,\"plain\":\"local\"}\x00",
        NodeTrust { key: print("k"), node: Some(Box::new(node_trust())) }
            = b"\x01\xd96\x00\x97\x02[\"k\",\
              {\"subject\":{\"directory\":\"64646464-6464-6464-6464-646464646464\",\
              \"public_key\":\"key\",\"names\":[\"b1\"]},\"certificate\":{\"pem\":\"pem\",\
              \"authority\":\"a\",\"names\":[\"b1\"],\"ends\":1,\"generation\":3},\
              \"joins_by\":2,\"installed\":{\"encryption\":\"spoken\",\"shows\":[\"a\",3],\
              \"trusts\":[\"a\"],\"keeps\":[]}}]\x00",
        StoredLog((TopicId(id(b't')), PartitionIndex(3)), stored_log().into())
            = b"\x01\xda6\x008\x10tttttttttttttttt\x06\x28\x2a\x01\x02\x04\x01\x02\x04\x00\x03\
              \x08\x0a\x06\x07\x08\x12\x0a\x0b\x01\x02\x04\x00\x03\x08\x0a\x06\x07\x08\x12\x0a\
              \x0b\x07\x00\x0a\x01\x0a\x02\x00",
        Bucket(bucket().into())
            = b"\x01\xdb6\x00\x5c{\"claims\":[\"63636363-6363-6363-6363-636363636363\"],\"origin\
              s\":[\"old\"],\"has_taken_over\":true}\x00",
        Mirror("old".to_owned(), Some(gofka_mirror::Mirror::default().into()))
            = b"\x01\xdc\x36\x00\xb8\x02[\"old\",{\"definition\":{\"source\":{\"servers\":\"\",\
              \"tls\":null,\"login\":null},\"source_id\":\"\",\"topics\":{\"include\":[],\"exc\
              lude\":[]},\"groups\":{\"include\":[],\"exclude\":[]},\"copies_acls\":false,\"co\
              pies_quotas\":false,\"copies_schemas\":false,\"topic_settings\":{},\"rate\":null\
              ,\"memory\":0},\"state\":\"Mirroring\",\"acls\":[],\"quotas\":[]}]\x00",
        MirrorTopic("old".to_owned(), "tea".to_owned(), mirror_topic().into())
            = b"\x01\xdd\x36\x00\xbf\x01[\"old\",\"tea\",{\"id\":\"74747474-7474-7474-7474-74747\
              4747474\",\"source_id\":\"74747474-7474-7474-7474-747474747474\",\"state\":{\"St\
              opped\":[5]},\"settings\":{},\"created_at\":1,\"ignores_tombstones\":false}]\x00",
    });
}

fn mirror_topic() -> gofka_mirror::MirrorTopic {
    gofka_mirror::MirrorTopic {
        id: TopicId(id(b't')),
        source_id: TopicId(id(b't')),
        state: gofka_mirror::State::Stopped(vec![5.into()]),
        settings: [].into(),
        created_at: TimestampMs(1),
        ignores_tombstones: false,
    }
}

fn bucket() -> BucketState {
    let (claims, origins) = (vec![id(b'c')], vec!["old".to_owned()]);
    BucketState { claims, origins, has_taken_over: true, ..BucketState::default() }
}

fn print(name: &str) -> trust::Fingerprint {
    trust::Fingerprint(name.to_owned())
}

fn policy() -> trust::TrustPolicy {
    let (fingerprint, certificate) = (print("a"), "pem".to_owned());
    let invitation = trust::JoinToken { ends: TimestampMs(2), used_by: Some(print("k")) };
    trust::TrustPolicy {
        signer: Some(trust::CertificateAuthority {
            fingerprint,
            certificate,
            ends: TimestampMs(1),
        }),
        next: None,
        former: None,
        encryption: trust::Encryption::Required,
        revoked: [print("k")].into(),
        invitations: [(print("t"), invitation)].into(),
        generation: 3,
        has_tls_listener: true,
        enforces_acls: false,
        plain: PlainAccess::Local,
    }
}

fn node_trust() -> trust::NodeTrust {
    let names = || vec!["b1".to_owned()];
    trust::NodeTrust {
        subject: trust::Subject {
            directory: id(b'd'),
            public_key: "key".to_owned(),
            names: names(),
        },
        certificate: Some(trust::NodeCertificate {
            pem: "pem".to_owned(),
            authority: print("a"),
            names: names(),
            ends: TimestampMs(1),
            generation: 3,
        }),
        joins_by: Some(TimestampMs(2)),
        installed: trust::Installed {
            encryption: trust::Encryption::Spoken,
            shows: Some((print("a"), 3)),
            trusts: [print("a")].into(),
            keeps: [].into(),
        },
    }
}

#[test]
fn the_epoch_of_an_unclean_election_is_a_tagged_field_of_both_partition_records() {
    let (topic, index, unclean_epoch) = (TOPIC, INDEX, Some(LeaderEpoch(9)));
    let partition = PartitionImage { unclean_epoch, ..partition() };
    let change = PartitionChange { unclean_epoch, ..change() };
    for record in [
        MetadataRecord::Partition { topic, index, partition },
        MetadataRecord::PartitionChange { topic, index, change },
    ] {
        let bytes = record.encode();
        assert!(bytes.ends_with(b"\xd8\x36\x04\0\0\0\x09"), "{}", bytes.escape_ascii());
        assert_eq!(MetadataRecord::decode(&bytes), Ok(record));
    }
}
