//! Code shared by the five share coordinator APIs. Each takes a group, topics and partitions, and
//! returns a result for each partition.
//!
//! ACLs: ClusterAction on the cluster; only brokers send these requests. As in Kafka, a request
//! without a group, without topics, or with a topic without partitions gets an empty response.

use gofka_auth::authorizer::Operation as Right;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{PartitionIndex, TopicId};
use gofka_groups::group::{GroupId, TopicIdPartition};
use gofka_groups::share::{Operation, Reply, ShareKey};
use gofka_requests::{BoxFuture, RequestContext, permission};
use uuid::Uuid;

/// A value for each partition of each topic.
pub(crate) type ByPartition<T> = Vec<(Uuid, Vec<(i32, T)>)>;

/// Submits the operations in `asked`, in order. The future yields the replies once committed.
pub(crate) fn decide(
    context: &RequestContext,
    group: &str,
    mut asked: ByPartition<Result<Operation, ApiError>>,
) -> BoxFuture<'static, ByPartition<Reply>> {
    let allowed = permission::on_cluster(context, Right::ClusterAction)
        .and_then(|()| ShareKey::check_group(group));
    if allowed.is_ok() && (group.is_empty() || asked.iter().any(|(_, its)| its.is_empty())) {
        asked.clear();
    }
    let (group, coordinator) = (GroupId::new(group), context.broker.shares.coordinator());
    let mut pending = Vec::with_capacity(asked.len());
    for (topic, partitions) in asked {
        let decided = partitions.into_iter().map(|(index, operation)| {
            let partition =
                TopicIdPartition { topic: TopicId(topic), index: PartitionIndex(index) };
            let key = ShareKey { group: group.clone(), partition };
            (index, allowed.clone().and(operation).map(|it| coordinator.decide(key, it)))
        });
        pending.push((topic, decided.collect::<Vec<_>>()));
    }
    Box::pin(async move {
        let mut replies = Vec::with_capacity(pending.len());
        for (topic, partitions) in pending {
            let mut its = Vec::with_capacity(partitions.len());
            for (index, decided) in partitions {
                its.push(match decided {
                    Ok(pending) => (index, pending.reply().await),
                    Err(error) => (index, Err(error)),
                });
            }
            replies.push((topic, its));
        }
        replies
    })
}

/// The error codes among `replies`.
pub(crate) fn codes(replies: &ByPartition<Reply>) -> Vec<ErrorCode> {
    let all = replies.iter().flat_map(|(_, partitions)| partitions);
    all.filter_map(|(_, reply)| Some(reply.as_ref().err()?.code)).collect()
}

/// Appends an element, for the caller to fill.
pub(crate) fn pushed<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    list.last_mut().expect("it was just added")
}

/// The body of a handler. `$operation` is the operation for the request's partition `$asked`;
/// `$fill` copies the resulting `$state` into that partition's `$result`.
macro_rules! serve {
    (
        $context:ident, $request:ident, $response:ty, |$asked:pat_param| $operation:expr
        $(, |$result:ident, $state:ident| $fill:block)?
    ) => {{
        use $crate::shares::share_state_wire::{codes, decide, pushed};
        let asked = $request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let $asked = partition;
                (partition.partition, $operation)
            });
            (topic.topic_id, partitions.collect())
        });
        let replies = decide($context, $request.group_id.as_str(), asked.collect());
        let context = $context.clone();
        gofka_requests::Outcome::later(async move {
            let replies = replies.await;
            let (errors, mut response) = (codes(&replies), <$response>::default());
            for (topic_id, partitions) in replies {
                let topic = pushed(&mut response.results);
                topic.topic_id = topic_id;
                for (index, reply) in partitions {
                    let result = pushed(&mut topic.partitions);
                    result.partition = index;
                    $(if let Ok($state) = &reply {
                        let $result = &mut *result;
                        $fill
                    })?
                    if let Err(error) = reply {
                        (result.error_code, result.error_message) =
                            gofka_node::wire::error_parts(error);
                    }
                }
            }
            context.reply(&response).with_errors(errors)
        })
    }};
}
pub(crate) use serve;
