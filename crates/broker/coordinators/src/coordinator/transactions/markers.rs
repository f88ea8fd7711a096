//! Writes the commit or abort marker of a transaction to each of its partitions.
//!
//! The coordinator runs [`tell`] in a task for each transaction whose outcome is committed. A
//! partition's leader runs [`TransactionReporter::write`], also for WriteTxnMarkers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset, TopicPartition};
use gofka_core::record::EndTransactionMarker;
use gofka_core::time::Now;
use gofka_core::topic_name::CONSUMER_OFFSETS;
use gofka_core::txn::{Command, Marker, Shard};
use gofka_node::log;
use gofka_replicas::partition::{Appended, Ended, Partition, with_shared_sync};

use super::commit_gate::CommitPermit;
use super::marker_target::{MarkerTarget, Route};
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
    pub(super) async fn write(&self, ended: &Ended, targets: &[MarkerTarget]) -> Vec<ErrorCode> {
        let now = self.options.clock.now();
        let append = |target| self.append(ended, target, now);
        let appended: Vec<_> = with_shared_sync(|| targets.iter().map(append).collect());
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
        target: &MarkerTarget,
        now: Now,
    ) -> Result<(Arc<Partition>, Appended), ErrorCode> {
        let name = &target.name;
        let partition = self.options.partitions.get(name)?;
        let epoch = target.check(&partition)?;

        let appended = if name.topic.as_str() == CONSUMER_OFFSETS {
            // The offsets of the transaction count from here on, or never will.
            self.groups.end_transaction(name.partition, epoch, ended, now)?
        } else {
            partition.append_marker(ended, Some(epoch), now.wall)?
        };
        Ok((partition, appended))
    }

    /// Has the leaders write a marker, and removes the routes that are done. Stops waiting when one
    /// of the others is outdated, because a leader that is cut off never responds.
    async fn tell_leaders(&self, ended: &Ended, routes: &mut Vec<Route>) {
        let mut by_leader: BTreeMap<NodeId, Vec<MarkerTarget>> = BTreeMap::new();
        for route in routes.iter() {
            if let Some(leader) = route.leader {
                by_leader.entry(leader).or_default().push(route.target.clone());
            }
        }

        let mut calls = FuturesUnordered::new();
        for (leader, targets) in by_leader {
            calls.push(self.tell_leader(ended, leader, targets));
        }

        loop {
            let done = tokio::select! {
                biased;
                done = calls.next() => done,
                () = self.any_outdated(routes) => None,
            };
            let Some(mut done) = done else { return };
            done.sort_unstable();
            routes.retain(|route| done.binary_search(&route.target.name).is_err());
        }
    }

    /// Returns when the metadata no longer matches one of `routes`.
    async fn any_outdated(&self, routes: &[Route]) {
        let mut images = self.options.controller.subscribe();
        let changed = images.wait_for(|image| routes.iter().any(|route| route.is_outdated(image)));
        if changed.await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    fn routes(&self, partitions: &[TopicPartition]) -> Vec<Route> {
        let image = self.options.controller.image();
        partitions.iter().filter_map(|name| Route::find(&image, name)).collect()
    }

    /// The partitions of one leader that are done.
    async fn tell_leader(
        &self,
        ended: &Ended,
        leader: NodeId,
        targets: Vec<MarkerTarget>,
    ) -> Vec<TopicPartition> {
        let mut partitions: Vec<_> = targets.iter().map(|target| target.name.clone()).collect();
        let outcomes: BTreeMap<TopicPartition, ErrorCode> = if leader == self.options.node {
            let outcomes = self.write(ended, &targets).await;
            partitions.iter().cloned().zip(outcomes).collect()
        } else {
            let version = wire::markers_version(&self.options.controller.image(), leader);
            let body = wire::encode_marker(ended, &targets, version);
            let answer =
                self.links.call(leader, (wire::MARKERS, version), body, ANSWER_LIMIT).await;
            answer.ok().and_then(|answer| wire::decode_marked(answer, version)).unwrap_or_default()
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
        raises_epoch: marker.raises_epoch,
    };
    if commits && pass.is_none() {
        pass = Some(reporter.gate.enter().await);
    }

    let mut pause = PAUSE_MIN;
    loop {
        let mut routes = reporter.routes(&partitions);
        reporter.tell_leaders(&ended, &mut routes).await;
        if routes.is_empty() {
            break;
        }

        pass.iter_mut().for_each(CommitPermit::note_retry);
        let has_moved = tokio::time::timeout(pause, reporter.any_outdated(&routes)).await.is_ok();
        if shard.is_stopped() {
            return;
        }

        pause = if has_moved { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
        partitions = routes.into_iter().map(|route| route.target.name).collect();
    }
    shard.command(reporter.options.clock.now(), Command::Ended(marker));
}
