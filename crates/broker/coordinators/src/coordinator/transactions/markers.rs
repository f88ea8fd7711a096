//! Writes the commit or abort marker of a transaction to each of its partitions.
//!
//! The coordinator runs [`tell`] in a task for each transaction whose outcome is committed. A
//! partition's leader runs [`TransactionReporter::write`], also for WriteTxnMarkers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset, TopicPartition};
use gofka_core::record::EndTransactionMarker;
use gofka_core::time::Now;
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_core::txn::{Command, Marker, Shard};
use gofka_node::log;
use gofka_replicas::partition::{Appended, Ended, Partition, with_shared_sync};

use super::commit_gate::CommitPermit;
use super::{TransactionReporter, wire};
use crate::coordinator::shard::ShardRuntime;

/// How long the replicas of a partition may take to have its marker.
const COMMIT_LIMIT: Duration = Duration::from_secs(10);
/// For an answer of another broker, which waits for that.
const ANSWER_LIMIT: Duration = Duration::from_secs(12);
/// Before partitions are told again that could not be.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

impl TransactionReporter {
    /// Writes a marker to partitions that are led here; returns when they are committed, with an
    /// outcome for each.
    pub(super) async fn write(
        &self,
        ended: &Ended,
        partitions: &[TopicPartition],
    ) -> Vec<ErrorCode> {
        let now = self.options.clock.now();
        let append = |name| self.append(ended, name, now);
        let appended: Vec<_> = with_shared_sync(|| partitions.iter().map(append).collect());
        let outcomes = appended.into_iter().map(|appended| async {
            match appended {
                Ok((partition, appended)) => committed(&partition, &appended).await,
                Err(error) => error,
            }
        });
        futures_util::future::join_all(outcomes).await
    }

    fn append(
        &self,
        ended: &Ended,
        name: &TopicPartition,
        now: Now,
    ) -> Result<(Arc<Partition>, Appended), ErrorCode> {
        let partition = self.options.partitions.get(name)?;
        let appended = if name.topic.as_str() == CONSUMER_OFFSETS {
            // The offsets of the transaction count from here on, or never will.
            self.groups.end_transaction(name.partition, ended, now)?
        } else {
            partition.append_marker(ended, None, now.wall)?
        };
        Ok((partition, appended))
    }

    /// Has the leaders of `partitions` write a marker; those that could not be told are left.
    async fn tell_leaders(&self, ended: &Ended, partitions: &mut Vec<TopicPartition>) {
        let image = self.options.controller.image();
        let mut by_leader: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
        partitions.retain(|name| {
            let partition = image.partition(name.topic.as_str(), name.partition);
            if let Some(leader) = partition.and_then(|partition| partition.leader) {
                by_leader.entry(leader).or_default().push(name.clone());
            }
            // One that is gone has nobody left who reads it.
            partition.is_some()
        });
        let told = by_leader.into_iter().map(|(leader, its)| self.tell_leader(ended, leader, its));
        for done in futures_util::future::join_all(told).await {
            partitions.retain(|name| !done.contains(name));
        }
    }

    /// The partitions of one leader that are done.
    async fn tell_leader(
        &self,
        ended: &Ended,
        leader: NodeId,
        mut partitions: Vec<TopicPartition>,
    ) -> Vec<TopicPartition> {
        let outcomes: BTreeMap<TopicPartition, ErrorCode> = if leader == self.options.node {
            let outcomes = self.write(ended, &partitions).await;
            partitions.iter().cloned().zip(outcomes).collect()
        } else {
            let body = wire::encode_marker(ended, &partitions);
            let answer = self.links.call(leader, wire::MARKERS, body, ANSWER_LIMIT).await;
            answer.ok().and_then(wire::decode_marked).unwrap_or_default()
        };
        partitions.retain(|name| match outcomes.get(name) {
            Some(ErrorCode::None) => true,
            Some(code) if Marker::is_late(*code) => {
                log::info!(
                    partition = %name, %code,
                    "a transaction marker was rejected because its epoch is outdated"
                );
                true
            }
            code => {
                log::debug!(
                    partition = %name, ?code,
                    "could not write a transaction marker; retrying"
                );
                false
            }
        });
        partitions
    }
}

async fn committed(partition: &Partition, appended: &Appended) -> ErrorCode {
    let committed = partition.committed(appended.commit_offset(), appended.epoch);
    match tokio::time::timeout(COMMIT_LIMIT, committed).await {
        Ok(Ok(())) => ErrorCode::None,
        Ok(Err(error)) => error,
        Err(_) => ErrorCode::RequestTimedOut,
    }
}

/// Tells the partitions of a transaction that it has ended, once that is committed up to `decided`,
/// and then its coordinator that all know. A commit that has no `pass` yet waits for one.
pub(super) async fn tell(
    shard: Arc<ShardRuntime<Shard>>,
    (marker, mut pass): (Marker, Option<CommitPermit>),
    mut partitions: Vec<TopicPartition>,
    decided: Offset,
) {
    if let Err(error) = shard.partition().committed(decided, shard.epoch()).await {
        // Whoever coordinates it next finds out what is so.
        return shard.fail(error);
    }
    let reporter = shard.reporter();
    let (commits, coordinator_epoch) = (marker.commits, shard.epoch().0);
    let ended = Ended {
        producer: marker.producer,
        marker: EndTransactionMarker { commits, coordinator_epoch },
        number: decided.0,
        raises_epoch: false,
    };
    if commits && pass.is_none() {
        pass = Some(reporter.gate.enter().await);
    }
    let mut pause = PAUSE_MIN;
    loop {
        reporter.tell_leaders(&ended, &mut partitions).await;
        if partitions.is_empty() {
            break;
        }
        pass.iter_mut().for_each(CommitPermit::note_retry);
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
        if shard.is_stopped() {
            return;
        }
    }
    shard.command(reporter.options.clock.now(), Command::Ended(marker));
}
