//! What a node asks the leader of `_schemas`, and how that crosses the internal listener.
//!
//! A message is one line of JSON, followed by the body of the HTTP request or response.

use std::net::SocketAddr;

use bytes::Bytes;
use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_core::ids::{Offset, TopicId};
use gofka_registry::{Call, Denial, Digest, QualifiedId, Request, Response};
use gofka_schema::framing::SchemaId;
use serde::{Deserialize, Serialize};

/// A client that the node which received its request has admitted. The leader applies the ACLs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Client {
    /// The name that the client has authenticated with, if any.
    pub user: Option<String>,
    /// Whether that name is from a TLS certificate.
    pub has_certificate: bool,
    /// Where the client connects from.
    pub address: SocketAddr,
    /// The system user, if the client is the node's owner. Before release 0.5.0, a leader takes
    /// such a client for an anonymous one.
    pub owner: Option<u32>,
}

impl Client {
    /// The client's name in the audit log.
    pub fn principal(&self) -> Principal {
        if let Some(uid) = self.owner {
            return Principal::owner(uid);
        }
        self.user.clone().map_or_else(|| Principal::anonymous().clone(), Principal::user)
    }
}

#[derive(Clone, Debug)]
pub(super) enum Query {
    /// A request of the REST API.
    Http(Client, Box<Call>),
    /// Whether a schema is registered for a topic.
    Registration(Registration),
    /// What these IDs mean. The body of the reply is [`Digests`].
    Digests(Vec<QualifiedId>),
}

/// Changes whenever the registry does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Revision {
    pub(super) topic: Option<TopicId>,
    pub(super) last_record: Option<Offset>,
}

/// What some IDs mean in this cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Digests {
    pub(crate) revision: Revision,
    /// In the order of the query; `None` for an unknown ID.
    pub(crate) digests: Vec<Option<Digest>>,
}

/// A schema in the keys or in the values of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Registration {
    pub(super) topic: String,
    pub(super) is_key: bool,
    pub(super) id: SchemaId,
}

/// The response to a request of the REST API. For a registration, only its status counts.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The response.
    pub response: Response,
    /// The permission that the client lacked.
    pub denial: Option<Denial>,
}

impl From<Response> for Reply {
    fn from(response: Response) -> Self {
        Self { response, denial: None }
    }
}

/// Why a broker has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum NoReply {
    /// The broker is not the leader, or is still loading. Nothing has changed.
    NotReady,
    /// Too few replicas are in sync to store a change. Nothing has changed.
    TooFewReplicas,
    /// The change may have been stored.
    Uncertain,
}

pub(super) type Answer = Result<Reply, NoReply>;

#[derive(Serialize, Deserialize)]
enum QueryHead {
    Http { client: Client, method: String, target: String, omits_guid: bool },
    Id { topic: String, is_key: bool, id: i32 },
    Guid { topic: String, is_key: bool, guid: [u8; 16] },
    Digests(Vec<QualifiedId>),
}

/// The status, and the operation and the topic of a denial.
type AnswerHead = Result<(u16, Option<(Operation, Option<String>)>), NoReply>;

impl Query {
    /// Whether asking twice can change more than asking once, as with deleting the latest version.
    pub(super) fn must_not_repeat(&self) -> bool {
        matches!(self, Self::Http(_, call) if call.request().method == "DELETE")
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        match self.clone() {
            Self::Http(client, call) => {
                let Request { method, target, body, omits_guid } = call.request().clone();
                join(&QueryHead::Http { client, method, target, omits_guid }, &body)
            }
            Self::Digests(ids) => join(&QueryHead::Digests(ids), &[]),
            Self::Registration(Registration { topic, is_key, id }) => {
                let head = match id {
                    SchemaId::Id(id) => QueryHead::Id { topic, is_key, id },
                    SchemaId::Guid(guid) => QueryHead::Guid { topic, is_key, guid },
                };
                join(&head, &[])
            }
        }
    }

    pub(super) fn decode(message: &Bytes) -> Option<Self> {
        let (head, body) = split(message)?;
        let (topic, is_key, id) = match head {
            QueryHead::Http { client, method, target, omits_guid } => {
                let call = Call::parse(Request { method, target, body, omits_guid });
                return Some(Self::Http(client, call.ok()?.into()));
            }
            QueryHead::Digests(ids) => return Some(Self::Digests(ids)),
            QueryHead::Id { topic, is_key, id } => (topic, is_key, SchemaId::Id(id)),
            QueryHead::Guid { topic, is_key, guid } => (topic, is_key, SchemaId::Guid(guid)),
        };
        Some(Self::Registration(Registration { topic, is_key, id }))
    }
}

pub(super) fn encode_answer(answer: Answer) -> Vec<u8> {
    let body = answer.as_ref().map(|reply| reply.response.body.clone()).unwrap_or_default();
    let head: AnswerHead = answer.map(|Reply { response, denial }| {
        (response.status, denial.map(|denial| (denial.operation, denial.topic)))
    });
    join(&head, &body)
}

pub(super) fn decode_answer(message: &Bytes) -> Answer {
    let (head, body): (AnswerHead, _) = split(message).ok_or(NoReply::Uncertain)?;
    let (status, denial) = head?;
    let denial = denial.map(|(operation, topic)| Denial { operation, topic });
    Ok(Reply { response: Response { status, body }, denial })
}

fn join(head: &impl Serialize, body: &[u8]) -> Vec<u8> {
    let mut message = serde_json::to_vec(head).expect("all keys are strings");
    message.push(b'\n');
    message.extend_from_slice(body);
    message
}

fn split<T: for<'de> Deserialize<'de>>(message: &Bytes) -> Option<(T, Bytes)> {
    let end = message.iter().position(|byte| *byte == b'\n')?;
    Some((serde_json::from_slice(&message[..end]).ok()?, message.slice(end + 1..)))
}
