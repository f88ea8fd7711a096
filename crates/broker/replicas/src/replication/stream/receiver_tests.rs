//! The follower's end of a stream, with a leader that the tests play over loopback.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::replica::Append;
use gofka_node::transport::Duplex;
use tokio::net::TcpListener;

use super::Handover;
use super::messages::{self, FromFollower, FromLeader, Id};
use crate::partition::Partition;
use crate::partition::testing::{EPOCH, Fixture, batch};
use crate::replication::testing::{HANG, LEADER, PlayedLeader, follower_of};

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
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let leader = PlayedLeader::StreamsTo(listener.local_addr().unwrap());
        let (follower, options, offered) = follower_of(leader, durability, wait_max).await;
        let partition = offered.partition.clone();
        let handover = Arc::new(Handover::default());
        handover.offer([offered].into_iter());
        tokio::spawn(super::follow(options, LEADER, handover));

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
