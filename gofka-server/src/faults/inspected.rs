//! What fault injection needs to know about a request, whatever its API.

use std::collections::BTreeSet;

use bytes::{Bytes, BytesMut};
use gofka_core::error::ErrorCode;
use gofka_faults::Subject;
use gofka_requests::{Reply, RequestContext, decode};
use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::{Decodable, Encodable};
use uuid::Uuid;

/// A topic or a partition, named as the request names it: by name, or by ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Item {
    pub(super) name: TopicName,
    pub(super) id: Uuid,
    pub(super) partition: Option<i32>,
}

impl Item {
    pub(super) fn partition(name: &TopicName, id: Uuid, partition: i32) -> Self {
        Self { name: name.clone(), id, partition: Some(partition) }
    }

    pub(super) fn topic(name: Option<&TopicName>, id: Uuid) -> Self {
        Self { name: name.cloned().unwrap_or_default(), id, partition: None }
    }

    pub(super) fn index(&self) -> i32 {
        self.partition.unwrap_or(-1)
    }
}

/// An error for a request, or for some of its items.
pub(super) struct Failure {
    pub(super) code: ErrorCode,
    pub(super) items: BTreeSet<Item>,
    /// The body of the handler's response to the other items, or to the whole request.
    pub(super) handled: Option<Bytes>,
}

impl Failure {
    /// The handler's response, or an empty one.
    pub(super) fn response<R: Decodable + Default>(&self, context: &RequestContext) -> R {
        let handled = self.handled.clone().map(|body| decode(context.api_version, body));
        handled.map_or_else(R::default, |it| it.expect("a handler's response can be decoded"))
    }
}

/// A decoded request.
pub(super) trait Inspected: Send + Sync {
    /// Its names, without the partitions.
    fn subject(&self) -> Subject {
        Subject::default()
    }

    fn items(&self) -> Vec<Item> {
        Vec::new()
    }

    /// The body of the same request without `items`. `None` if an error leaves nothing to handle.
    fn without(&self, _items: &BTreeSet<Item>, _version: i16) -> Option<Bytes> {
        None
    }

    /// The response that reports `failure`.
    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply;

    /// The offsets that the request commits.
    fn offsets(&self) -> Vec<(Item, i64)> {
        Vec::new()
    }

    /// The items of [`Inspected::offsets`] that this response accepts.
    fn accepted(&self, _response: Bytes, _version: i16) -> BTreeSet<Item> {
        BTreeSet::new()
    }
}

pub(super) fn encoded(request: &impl Encodable, version: i16) -> Bytes {
    let mut body = BytesMut::new();
    request.encode(&mut body, version).expect("the request was decoded from this version");
    body.freeze()
}

/// The entry of `list` that `is_it` accepts. If there is none, `new` is appended.
pub(super) fn entry<T>(list: &mut Vec<T>, is_it: impl Fn(&T) -> bool, new: T) -> &mut T {
    let position = list.iter().rposition(is_it).unwrap_or_else(|| {
        list.push(new);
        list.len() - 1
    });
    &mut list[position]
}

/// The subject of a request that `member` sends about `group`.
pub(super) fn of_group(group: &str, member: &str) -> Subject {
    let member = (!member.is_empty()).then(|| member.to_owned());
    Subject { groups: vec![group.to_owned()], member, ..Subject::default() }
}

pub(super) fn of_transaction(id: Option<&str>) -> Subject {
    Subject { transactional_ids: id.map(str::to_owned).into_iter().collect(), ..Subject::default() }
}
