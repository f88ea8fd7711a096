//! Applies a client's controller mutation quota to topic changes (KIP-599). Changes that exceed it
//! are refused individually, as in Kafka.
//!
//! Called by the handlers that change topics, and by Metadata for auto-created topics.

use gofka_core::config::broker_setting;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_raft::NewTopic;
use gofka_requests::RequestContext;

/// For each requested change: how many partitions it creates or deletes, if the quota admitted it.
#[must_use]
pub(crate) struct Admitted(Vec<Option<usize>>);

/// Selects the `changes` that are allowed now; each comes with the number of partitions that it
/// creates or deletes. Unless `strict`, all are allowed and the client is throttled afterwards.
pub(crate) fn admit<T>(
    context: &RequestContext,
    strict: bool,
    changes: Vec<(T, usize)>,
) -> (Vec<T>, Admitted) {
    let mut allowed = Vec::with_capacity(changes.len());
    let mut admitted = Vec::with_capacity(changes.len());
    for (change, partitions) in changes {
        let may = context.may_change(partitions, strict);
        admitted.push(may.then_some(partitions));
        if may {
            allowed.push(change);
        }
    }
    (allowed, Admitted(admitted))
}

impl Admitted {
    /// One result for each requested change; `made` has the results of the admitted ones.
    pub(crate) fn answers<A>(
        self,
        context: &RequestContext,
        made: Vec<Result<A, ApiError>>,
    ) -> Vec<Result<A, ApiError>> {
        let mut made = made.into_iter();
        let answers = self.0.into_iter().map(|admitted| {
            let Some(partitions) = admitted else {
                let text = "The throttling quota has been exceeded.";
                return Err(ApiError::new(ErrorCode::ThrottlingQuotaExceeded, text));
            };
            let answer = made.next().expect("each change is answered");
            if answer.is_err() {
                context.not_changed(partitions);
            }
            answer
        });
        answers.collect()
    }
}

/// New topics, each with its partition count.
pub(crate) fn new_topics(
    context: &RequestContext,
    topics: Vec<NewTopic>,
) -> Vec<(NewTopic, usize)> {
    let image = context.broker.controller.image();
    let layers = image.broker_layers(context.broker.node, &context.broker.config.fixed);
    let default: usize = layers.number(broker_setting::NUM_PARTITIONS).unwrap_or(1);
    let counted = topics.into_iter().map(|topic| {
        let partitions = match topic.partitions {
            Some(count) => usize::try_from(count).unwrap_or(0),
            None if topic.assignments.is_empty() => default,
            None => topic.assignments.len(),
        };
        (topic, partitions)
    });
    counted.collect()
}
