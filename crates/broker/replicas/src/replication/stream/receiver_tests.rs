//! The follower's end of a stream, with a leader that the tests play over loopback.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ApiError;
use gofka_core::ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset};
use gofka_core::leader_lease::QuorumContact;
use gofka_core::replica::Append;
use gofka_node::clock::Clock;
use gofka_node::transport::Duplex;
use gofka_raft::{IsrChange, PartitionImage, PartitionState, PeerError};
use prometheus_client::metrics::counter::Counter;
use tokio::net::{TcpListener, TcpStream};

use super::Handover;
use super::messages::{self, FromFollower, FromLeader, Id};
use crate::partition::Partition;
use crate::partition::testing::{EPOCH, Fixture, NODE, batch};
use crate::replication::Arrivals;
use crate::replication::assigned::Follower;
use crate::replication::links::{Links, Reply};
use crate::replication::options::{ReplicationOptions, ReplicationSettings};

const LEADER: NodeId = NodeId(2);
const HANG: Duration = Duration::from_secs(60);

/// Opens streams to this address. A receiver needs nothing else.
#[derive(Debug)]
struct StreamsTo(SocketAddr);

impl Links for StreamsTo {
    fn open_stream(&self, _: NodeId, _: Vec<u8>) -> Reply<'_, Duplex, PeerError> {
        Box::pin(async {
            Ok(Duplex::new(Arc::new(TcpStream::connect(self.0).await.unwrap()), || true))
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
        _: Vec<u8>,
        _: Duration,
        _: &'a Arrivals,
    ) -> Reply<'a, Bytes, PeerError> {
        unreachable!()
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

/// A follower of one partition, and the leader's end of its stream.
struct Stream {
    follower: Fixture,
    partition: Arc<Partition>,
    connection: Duplex,
    id: Id,
    end: Offset,
}

impl Stream {
    async fn open(durability: &'static str) -> Self {
        Self::with_wait(durability, HANG).await
    }

    async fn with_wait(durability: &'static str, wait_max: Duration) -> Self {
        let mut follower = Fixture::start(durability).await;
        let nodes = vec![LEADER, NODE];
        follower.register(&nodes).await;
        follower.create("t", 1, 1).await;
        let epoch = LeaderEpoch(EPOCH.0 + 1);
        let follow = |it: &mut PartitionImage| {
            (it.replicas, it.isr) = (nodes.clone(), nodes.clone());
            (it.leader, it.leader_epoch) = (Some(LEADER), epoch);
        };
        follower.change(0, follow).await;

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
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
            links: Arc::new(StreamsTo(listener.local_addr().unwrap())),
            handovers: Arc::new(gofka_raft::Handovers::new(NODE, Arc::new(Default::default))),
            streamed_bytes: Counter::default(),
            clock: Clock::start(),
        };
        let (partition, handover) = (follower.partition(0), Arc::new(Handover::default()));
        let offered =
            Follower { partition: partition.clone(), epoch, is_in_sync: true, limit: None };
        handover.offer([offered].into_iter());
        tokio::spawn(super::follow(Arc::new(options), LEADER, handover));

        let connection = Duplex::new(Arc::new(listener.accept().await.unwrap().0), || true);
        let mut stream = Self { follower, partition, connection, id: Id(0), end: Offset::ZERO };
        stream.id = stream.receive().await.subscribed[0].0;
        stream
    }

    async fn receive(&mut self) -> FromFollower {
        let frame = tokio::time::timeout(HANG, poll_fn(|cx| self.connection.poll_receive(cx)));
        messages::decode(&frame.await.unwrap().unwrap()).unwrap().0
    }

    /// Sends one record, and returns how far the log was synced when its acknowledgement arrived.
    async fn replicate(&mut self) -> Offset {
        let (from, next) = (self.end, self.end.plus(1));
        // The checksum covers neither the base offset nor the leader epoch.
        let mut records = batch(1).to_vec();
        records[..8].copy_from_slice(&from.0.to_be_bytes());
        records[12..16].copy_from_slice(&EPOCH.0.to_be_bytes());
        let append = Append { from, next, high_watermark: from, log_start: Offset::ZERO };
        let message = FromLeader { appends: vec![(self.id, append, records.len())], ended: vec![] };
        let frame = [messages::encode(&message), records].concat();
        self.connection.push(&frame, Vec::new()).unwrap();
        poll_fn(|cx| self.connection.poll_flush(cx)).await.unwrap();
        self.end = next;
        loop {
            let FromFollower { acknowledged, unsubscribed, .. } = self.receive().await;
            assert_eq!(unsubscribed, []);
            if acknowledged.iter().any(|(_, acknowledgement)| acknowledgement.offset == next) {
                return self.partition.log().synced_offset();
            }
        }
    }
}

#[tokio::test]
async fn in_fsync_mode_a_record_is_synced_before_it_is_acknowledged() {
    let mut stream = Stream::open("fsync").await;
    for end in 1..=20 {
        assert_eq!(stream.replicate().await, Offset(end));
    }
}

#[tokio::test]
async fn a_topic_that_changes_to_fsync_is_synced_on_the_same_stream() {
    let mut stream = Stream::open("page-cache").await;
    stream.replicate().await;
    stream.follower.configure("t", "durability", "fsync").await;
    for end in 2..=20 {
        assert_eq!(stream.replicate().await, Offset(end));
    }
}

#[tokio::test]
async fn a_silent_stream_is_given_up_before_the_follower_leaves_the_isr() {
    // By default a leader removes a follower after an eighth of `replica.lag.time.max.ms`.
    let silence_max = super::receiver::silence_max(Duration::from_millis(500));
    assert!(silence_max < Duration::from_secs(30) / 8);
    let mut stream = Stream::with_wait("page-cache", Duration::from_millis(1)).await;
    let closed = tokio::time::timeout(HANG, poll_fn(|cx| stream.connection.poll_receive(cx))).await;
    assert!(matches!(closed, Ok(Err(_))), "{closed:?}");
}
