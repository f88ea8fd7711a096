//! Encodes and decodes metadata records. The larger ones have their own files.

mod acls;
mod broker;
mod partition;
mod quotas;
#[cfg(test)]
mod tests;
mod tokens;
mod users;

use acls::{read_acl, write_acl};
use broker::{read_broker, read_registration_change, registration_change_fields, write_broker};
use gofka_core::ids::{NodeId, ProducerId, TopicId, TopicName};
use partition::{change_fields, read_partition, read_partition_change, write_partition};
use quotas::{read_quota, write_quota};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokens::{read_token, write_token, write_token_id};
use users::{read_credential, read_removal, write_credential, write_removal};

use super::MetadataRecord;
use super::wire::{DecodeError, Reader, Result, Writer};
use crate::image::{ConfigResource, ResourceKind};

const FRAME_VERSION: u32 = 1;

/// Type and version that a record is written with.
fn header_of(record: &MetadataRecord) -> (u32, u32) {
    match record {
        MetadataRecord::RegisterBroker(_) => (0, 3),
        MetadataRecord::UnregisterBroker { .. } => (1, 0),
        MetadataRecord::Topic { .. } => (2, 0),
        MetadataRecord::Partition { .. } => (3, 2),
        MetadataRecord::Config { .. } => (4, 0),
        MetadataRecord::PartitionChange { .. } => (5, 2),
        MetadataRecord::RemoveTopic { .. } => (9, 0),
        MetadataRecord::DelegationToken(_) => (10, 0),
        MetadataRecord::RemoveDelegationToken { .. } => (26, 0),
        MetadataRecord::UserCredential { .. } => (11, 0),
        MetadataRecord::FeatureLevel { .. } => (12, 0),
        MetadataRecord::ClientQuota(_) => (14, 0),
        MetadataRecord::ProducerIds { .. } => (15, 0),
        MetadataRecord::BrokerRegistrationChange { .. } => (17, 2),
        MetadataRecord::Acl { .. } => (18, 0),
        MetadataRecord::RemoveAcl { .. } => (19, 0),
        MetadataRecord::NoOp => (20, 0),
        MetadataRecord::RemoveUserCredential { .. } => (22, 0),
        MetadataRecord::TrustPolicy(_) => (7000, 0),
        MetadataRecord::NodeTrust { .. } => (7001, 0),
        MetadataRecord::StoredLog(..) => (7002, 0),
        MetadataRecord::Bucket(_) => (7003, 0),
        MetadataRecord::Mirror(..) => (7004, 0),
        MetadataRecord::MirrorTopic(..) => (7005, 0),
    }
}

pub(super) fn encode(record: &MetadataRecord) -> Vec<u8> {
    let (kind, version) = header_of(record);
    let mut out = Writer::default();
    out.uvarint(FRAME_VERSION);
    out.uvarint(kind);
    out.uvarint(version);
    write_body(&mut out, record);
    out.bytes
}

fn write_body(out: &mut Writer, record: &MetadataRecord) {
    use MetadataRecord::RemoveUserCredential;
    match record {
        MetadataRecord::RegisterBroker(broker) => write_broker(out, broker),
        MetadataRecord::UnregisterBroker { id, epoch } => {
            out.i32(id.0);
            out.i64(*epoch);
            out.no_tags();
        }
        MetadataRecord::Topic { name, id } => {
            out.string(name.as_str());
            out.uuid(id.0);
            out.no_tags();
        }
        MetadataRecord::Partition { topic, index, partition } => {
            write_partition(out, *topic, *index, partition);
        }
        MetadataRecord::Config { resource, name, value } => {
            out.i8(resource.kind as i8);
            out.string(&resource.name);
            out.string(name);
            out.nullable_string(value.as_deref());
            out.no_tags();
        }
        MetadataRecord::PartitionChange { topic, index, change } => {
            out.i32(index.0);
            out.uuid(topic.0);
            out.tags(&change_fields(change));
        }
        MetadataRecord::RemoveTopic { id: TopicId(id) } | MetadataRecord::RemoveAcl { id } => {
            out.uuid(*id);
            out.no_tags();
        }
        MetadataRecord::FeatureLevel { name, level } => {
            out.string(name);
            out.i16(*level);
            out.no_tags();
        }
        MetadataRecord::ClientQuota(change) => write_quota(out, change),
        MetadataRecord::ProducerIds { broker, broker_epoch, next } => {
            out.i32(broker.0);
            out.i64(*broker_epoch);
            out.i64(next.0);
            out.no_tags();
        }
        MetadataRecord::BrokerRegistrationChange {
            id,
            epoch,
            fenced,
            in_controlled_shutdown,
            log_dirs,
        } => {
            out.i32(id.0);
            out.i64(*epoch);
            out.tags(&registration_change_fields(*fenced, *in_controlled_shutdown, log_dirs));
        }
        MetadataRecord::DelegationToken(token) => write_token(out, token),
        MetadataRecord::RemoveDelegationToken { id } => write_token_id(out, id),
        MetadataRecord::Acl { id, acl } => write_acl(out, *id, acl),
        MetadataRecord::UserCredential { user, mechanism, credential } => {
            write_credential(out, user, *mechanism, credential);
        }
        RemoveUserCredential { user, mechanism } => write_removal(out, user, *mechanism),
        MetadataRecord::TrustPolicy(policy) => write_json(out, policy),
        MetadataRecord::NodeTrust { key, node } => write_json(out, &(key, node)),
        MetadataRecord::StoredLog(partition, log) => write_compact(out, &(partition, log)),
        MetadataRecord::Bucket(state) => write_json(out, state),
        MetadataRecord::Mirror(name, mirror) => write_json(out, &(name, mirror)),
        MetadataRecord::MirrorTopic(of, name, topic) => write_json(out, &(of, name, topic)),
        MetadataRecord::NoOp => out.no_tags(),
    }
}

pub(super) fn decode(bytes: &[u8]) -> Result<MetadataRecord> {
    let mut input = Reader::new(bytes);
    if input.uvarint()? != FRAME_VERSION {
        return Err(DecodeError::Truncated);
    }
    let kind = input.uvarint()?;
    let version = input.uvarint()?;
    let highest = match kind {
        0 => 4,
        1 | 2 | 4 | 9 | 10 | 11 | 12 | 14 | 15 | 18 | 19 | 20 | 22 | 26 | 7000..=7005 => 0,
        3 | 5 => 2,
        17 => 3,
        _ => return Err(DecodeError::UnknownType(kind)),
    };
    if version > highest {
        return Err(DecodeError::UnknownVersion { kind, version });
    }
    match kind {
        0 => read_broker(&mut input, version).map(MetadataRecord::RegisterBroker),
        3 => read_partition(&mut input, version),
        5 => read_partition_change(&mut input),
        17 => read_registration_change(&mut input),
        _ => read_small(&mut input, kind),
    }
}

/// Records of a few fixed fields; their tagged fields, if any, are of no use here.
fn read_small(input: &mut Reader<'_>, kind: u32) -> Result<MetadataRecord> {
    let record = match kind {
        1 => MetadataRecord::UnregisterBroker { id: NodeId(input.i32()?), epoch: input.i64()? },
        2 => MetadataRecord::Topic {
            name: TopicName::new(&input.string()?),
            id: TopicId(input.uuid()?),
        },
        4 => MetadataRecord::Config {
            resource: ConfigResource {
                kind: ResourceKind::from_number(input.i8()?).ok_or(DecodeError::BadText)?,
                name: input.string()?,
            },
            name: input.string()?,
            value: input.nullable_string()?,
        },
        9 => MetadataRecord::RemoveTopic { id: TopicId(input.uuid()?) },
        10 => read_token(input)?,
        26 => MetadataRecord::RemoveDelegationToken { id: input.string()? },
        11 => read_credential(input)?,
        12 => MetadataRecord::FeatureLevel { name: input.string()?, level: input.i16()? },
        14 => read_quota(input)?,
        15 => MetadataRecord::ProducerIds {
            broker: NodeId(input.i32()?),
            broker_epoch: input.i64()?,
            next: ProducerId(input.i64()?),
        },
        18 => read_acl(input)?,
        19 => MetadataRecord::RemoveAcl { id: input.uuid()? },
        22 => read_removal(input)?,
        7000 => MetadataRecord::TrustPolicy(read_json(input)?),
        7001 => read_json(input).map(|(key, node)| MetadataRecord::NodeTrust { key, node })?,
        7002 => read_compact(input).map(|(id, log)| MetadataRecord::StoredLog(id, log))?,
        7003 => MetadataRecord::Bucket(read_json(input)?),
        7004 => read_json(input).map(|(name, it)| MetadataRecord::Mirror(name, it))?,
        7005 => read_json(input).map(|(of, name, it)| MetadataRecord::MirrorTopic(of, name, it))?,
        _ => MetadataRecord::NoOp,
    };
    input.skip_tags()?;
    Ok(record)
}

/// Records of Gofka's own have one field, a text of JSON.
fn write_json(out: &mut Writer, value: &impl Serialize) {
    out.string(&serde_json::to_string(value).expect("plain texts and numbers"));
    out.no_tags();
}

/// A record that is written often has one field in the `postcard` format instead.
fn write_compact(out: &mut Writer, value: &impl Serialize) {
    out.byte_string(&postcard::to_stdvec(value).expect("plain numbers"));
    out.no_tags();
}

fn read_compact<T: DeserializeOwned>(input: &mut Reader<'_>) -> Result<T> {
    postcard::from_bytes(&input.byte_string()?).map_err(|_| DecodeError::Truncated)
}

fn read_json<T: DeserializeOwned>(input: &mut Reader<'_>) -> Result<T> {
    serde_json::from_str(&input.string()?).map_err(|_| DecodeError::BadText)
}
