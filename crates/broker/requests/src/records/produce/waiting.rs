//! Stage two of Produce: the wait until appended batches are as safe as `acks` requires.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::trace::Stage;
use gofka_replicas::partition::Partition;
use kafka_protocol::messages::ProduceResponse;
use kafka_protocol::messages::produce_response::PartitionProduceResponse;

/// An appended batch that is not safe yet, and where its outcome goes.
pub(super) struct Waiting {
    pub(super) partition: Arc<Partition>,
    pub(super) up_to: Offset,
    pub(super) epoch: LeaderEpoch,
    pub(super) at: (usize, usize),
}

impl Waiting {
    pub(super) fn is_over(&self) -> bool {
        is_safe(&self.partition, self.up_to, self.epoch)
    }
}

/// Whether the records that were appended in `epoch` are committed up to this offset.
pub(super) fn is_safe(partition: &Partition, up_to: Offset, epoch: LeaderEpoch) -> bool {
    partition.is_committed(up_to, epoch) == Ok(true)
}

/// Waits for each append, all within `time_limit`. Also returns what the last awaited
/// append was waiting for.
pub(super) async fn wait(
    mut response: ProduceResponse,
    waiting: Vec<Waiting>,
    time_limit: Duration,
) -> (ProduceResponse, Stage) {
    let mut outcomes: Vec<Option<ErrorCode>> = vec![None; waiting.len()];
    let mut last = 0;
    let all = async {
        for (at, (waiting, outcome)) in waiting.iter().zip(&mut outcomes).enumerate() {
            if at > 0 {
                if waiting.is_over() {
                    *outcome = Some(ErrorCode::None);
                    continue;
                }
                last = at;
            }
            let Waiting { partition, up_to, epoch, .. } = waiting;
            *outcome = Some(match partition.committed_or_isolated(*up_to, *epoch).await {
                Ok(()) => ErrorCode::None,
                Err(code) => code,
            });
        }
    };
    // A timeout does not fail the whole request: each partition has its own outcome.
    drop(tokio::time::timeout(time_limit, all).await);
    for (waiting, outcome) in waiting.iter().zip(outcomes) {
        let code = match outcome {
            Some(code) => code,
            None if waiting.is_over() => ErrorCode::None,
            None if waiting.partition.is_under_min_isr() => ErrorCode::NotEnoughReplicasAfterAppend,
            None => ErrorCode::RequestTimedOut,
        };
        if code != ErrorCode::None {
            let (topic, partition) = waiting.at;
            let answer = &mut response.responses[topic].partition_responses[partition];
            answer.error_code = code.code();
            answer.base_offset = -1;
            answer.log_append_time_ms = -1;
            answer.log_start_offset = PartitionProduceResponse::default().log_start_offset;
        }
    }
    let is_sync = waiting.get(last).is_some_and(|it| it.partition.has_waited_for_sync(it.up_to));
    (response, if is_sync { Stage::Sync } else { Stage::Replicas })
}
