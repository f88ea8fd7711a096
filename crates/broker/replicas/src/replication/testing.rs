//! A follower of one partition, whose leader a test plays.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ApiError;
use gofka_core::ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset};
use gofka_core::leader_lease::QuorumContact;
use gofka_node::clock::Clock;
use gofka_node::transport::Duplex;
use gofka_raft::{IsrChange, PartitionImage, PartitionState, PeerError};
use prometheus_client::metrics::counter::Counter;
use tokio::net::TcpStream;
use tokio::sync::mpsc;

use super::Arrivals;
use super::assigned::Follower;
use super::links::{Links, Reply};
use super::options::{ReplicationOptions, ReplicationSettings};
use crate::partition::testing::{EPOCH, Fixture, NODE};

pub(super) const LEADER: NodeId = NodeId(2);
pub(super) const HANG: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) enum PlayedLeader {
    StreamsTo(SocketAddr),
    /// Gets the body of each fetch, and responds with the other one.
    Responds(mpsc::Sender<Vec<u8>>, Bytes),
}

impl Links for PlayedLeader {
    fn open_stream(&self, _: NodeId, _: Vec<u8>) -> Reply<'_, Duplex, PeerError> {
        let Self::StreamsTo(address) = self else { unreachable!() };
        Box::pin(async move {
            Ok(Duplex::new(Arc::new(TcpStream::connect(address).await.unwrap()), || true))
        })
    }

    fn call(
        &self,
        _: NodeId,
        _: (i16, i16),
        _: Vec<u8>,
        _: Duration,
    ) -> Reply<'_, Bytes, PeerError> {
        unreachable!()
    }

    fn transfer<'a>(
        &'a self,
        _: NodeId,
        _: (i16, i16),
        body: Vec<u8>,
        _: Duration,
        _: &'a Arrivals,
    ) -> Reply<'a, Bytes, PeerError> {
        let Self::Responds(fetches, response) = self else { unreachable!() };
        Box::pin(async move {
            fetches.send(body).await.map_err(|_| PeerError::Gone)?;
            Ok(response.clone())
        })
    }

    fn quorum_contact(&self) -> QuorumContact {
        unreachable!()
    }

    fn note_slow_transfer(&self, _: NodeId) {}

    fn refresh(&self) -> Reply<'_, Offset, ApiError> {
        unreachable!()
    }

    fn alter_isr(
        &self,
        _: Vec<IsrChange>,
    ) -> Reply<'_, Vec<Result<PartitionState, ApiError>>, ApiError> {
        unreachable!()
    }
}

pub(super) async fn follower_of(
    leader: PlayedLeader,
    durability: &'static str,
    wait_max: Duration,
) -> (Fixture, Arc<ReplicationOptions>, Follower) {
    let mut follower = Fixture::start(durability).await;
    let nodes = vec![LEADER, NODE];
    follower.register(&nodes).await;
    follower.create("t", 1, 1).await;
    let epoch = LeaderEpoch(EPOCH.0 + 1);
    let follow = |partition: &mut PartitionImage| {
        (partition.replicas, partition.isr) = (nodes.clone(), nodes.clone());
        (partition.leader, partition.leader_epoch) = (Some(LEADER), epoch);
    };
    follower.change(0, follow).await;

    let options = ReplicationOptions {
        node: NODE,
        epoch: BrokerEpoch(100),
        settings: ReplicationSettings {
            wait_max,
            min_bytes: 1,
            response_max_bytes: 1 << 20,
            partition_max_bytes: 1 << 20,
            backoff_max: HANG,
        },
        partitions: follower.partitions.clone(),
        links: Arc::new(leader),
        handovers: Arc::new(gofka_raft::Handovers::new(NODE, Arc::new(Default::default))),
        streamed_bytes: Counter::default(),
        clock: Clock::start(),
    };

    let partition = follower.partition(0);
    (follower, Arc::new(options), Follower { partition, epoch, is_in_sync: true, limit: None })
}
