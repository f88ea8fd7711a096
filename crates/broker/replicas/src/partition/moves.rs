//! Moves logs from one log directory of this broker to another, at the pace that is set.
//!
//! One task, owned by `Partitions`; its steps run on a blocking thread. A partition does not notice
//! that its log moves: `gofka_storage` does all of it.

use std::time::Duration;

use gofka_core::config::{Setting, broker_setting};
use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicPartition;
use gofka_node::clock::timer_now;
use gofka_node::tasks::blocking;
use kafka_protocol::protocol::StrBytes;

use super::partitions::Partitions;

const RATE: Setting<i64> = broker_setting::REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND;
/// A stop and a new wish wait for a step.
const STEP_BYTES_MAX: u64 = 8 << 20;

impl Partitions {
    /// Has each partition move to the log directory with that path; what became of each wish.
    pub async fn move_logs(&self, wishes: Vec<(TopicPartition, StrBytes)>) -> Vec<ErrorCode> {
        let partitions = self.clone();
        blocking(move || {
            let wishes: Vec<_> = wishes.iter().map(|(it, to)| (it.clone(), to.as_str())).collect();
            let answers = partitions.dirs().request_moves(&wishes).into_iter().zip(wishes);
            partitions.moves().notify_one();
            let told = answers.map(|(answer, (name, _))| match (answer, partitions.get(&name)) {
                (Ok(()), _) => ErrorCode::None,
                // It is nowhere, or was in a directory that has failed.
                (Err(ErrorCode::ReplicaNotAvailable), Err(code))
                    if code != ErrorCode::NotLeaderOrFollower =>
                {
                    code
                }
                (Err(code), _) => code,
            });
            told.collect()
        })
        .await
    }

    pub(super) fn spawn_mover(&self) {
        let (tasks, stop) = self.tasks();
        let (partitions, stop) = (self.clone(), stop.clone());
        tasks.spawn(async move {
            while !stop.is_cancelled() {
                let rate = partitions.number_now::<u64>(RATE).unwrap_or(u64::MAX).max(1);
                let (dirs, now, begun) = (partitions.dirs().clone(), partitions.now(), timer_now());
                // Only waits are given up, never a step.
                match blocking(move || dirs.move_on(rate.min(STEP_BYTES_MAX), now.wall)).await {
                    Some(bytes) => {
                        let due = begun + Duration::from_secs_f64(bytes as f64 / rate as f64);
                        stop.run_until_cancelled(tokio::time::sleep_until(due)).await
                    }
                    None => stop.run_until_cancelled(partitions.moves().notified()).await,
                };
            }
        });
    }
}
