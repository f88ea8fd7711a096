//! The leader's end of a stream, with followers that the tests play over loopback.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use gofka_core::ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset};
use gofka_core::replica::{Acknowledgement, Append, Following, Position};
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::transport::Duplex;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::messages::{self, FromFollower, FromLeader, Id, Opening};
use super::pieces::JoinedBatch;
use super::window_size::WINDOW_BYTES_MIN;
use crate::partition::testing::{EPOCH, Fixture, NODE, NOW, batch};
use crate::partition::{AppendOptions, Partition};

const NODES: [NodeId; 3] = [NODE, NodeId(2), NodeId(3)];
const ID: Id = Id(7);
const EMPTY: Following = Following {
    leader: NODE,
    epoch: EPOCH,
    position: Position { offset: Offset::ZERO, last_epoch: LeaderEpoch::NONE },
    log_start: Offset::ZERO,
    high_watermark: Offset::ZERO,
};
const WIDE: u64 = 1 << 30;
const HANG: Duration = Duration::from_secs(60);

/// The leader of one partition with three in-sync replicas.
async fn leader() -> Fixture {
    let mut leader = Fixture::start("page-cache").await;
    leader.register(&NODES).await;
    leader.create("t", 1, 1).await;
    leader.change(0, |it| (it.replicas, it.isr) = (NODES.into(), NODES.into())).await;
    leader
}

fn append(partition: &Arc<Partition>) {
    partition.append(batch(1), AppendOptions::client(NOW, true)).unwrap();
}

struct Peer {
    connection: Duplex,
    received_bytes: u64,
    joined: JoinedBatch,
    is_trusted: Arc<AtomicBool>,
    leader: JoinHandle<std::io::Result<()>>,
}

impl Peer {
    /// Opens a stream as `node`, and subscribes at `here`.
    async fn subscribe(leader: &Fixture, node: i32, window_bytes: u64, here: Following) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        let opening = Opening {
            replica: NodeId(node),
            broker_epoch: BrokerEpoch(i64::from(node) * 100),
            wait_max: Duration::from_millis(20),
            window_bytes,
            partition_bytes: 1 << 20,
        };
        let is_trusted = Arc::new(AtomicBool::new(true));
        let trust = is_trusted.clone();
        let served = Duplex::new(Arc::new(accepted), move || trust.load(Ordering::SeqCst));
        let partitions = leader.partitions.clone();
        let lead = super::lead(served, opening, partitions, Clock::start(), Box::new(|| ()));
        let connection = Duplex::new(Arc::new(socket), || true);
        let mut peer = Self {
            connection,
            received_bytes: 0,
            joined: JoinedBatch::default(),
            is_trusted,
            leader: tokio::spawn(lead),
        };
        let subscribed = vec![(ID, leader.partition(0).id(), here)];
        peer.send(FromFollower { subscribed, ..FromFollower::default() }).await;
        peer
    }

    async fn send(&mut self, message: FromFollower) {
        let message = FromFollower { received_bytes: self.received_bytes, ..message };
        self.connection.push(&messages::encode(&message), Vec::new()).unwrap();
        poll_fn(|cx| self.connection.poll_flush(cx)).await.unwrap();
    }

    async fn acknowledge(&mut self, offset: i64) {
        let acknowledgement = Acknowledgement { offset: Offset(offset), log_start: Offset::ZERO };
        self.send(FromFollower { acknowledged: vec![(ID, acknowledgement)], ..Default::default() })
            .await;
    }

    async fn receive(&mut self) -> FromLeader {
        let frame = tokio::time::timeout(HANG, poll_fn(|cx| self.connection.poll_receive(cx)));
        let frame = frame.await.unwrap().unwrap();
        let (mut message, piece, records) = messages::decode_from_leader(&frame).unwrap();

        if let Some(piece) = piece {
            let batch = self.joined.add(&piece, &records).unwrap();
            message.appends.extend(batch.map(|batch| (piece.id, piece.append, batch.len())));
        }
        self.received_bytes += records.len() as u64;
        message
    }

    /// Confirms each frame until the next append is complete.
    async fn confirm_until_append(&mut self) -> (Id, usize) {
        loop {
            let message = self.receive().await;
            self.send(FromFollower::default()).await;
            if let Some((id, _, bytes)) = message.appends.first() {
                return (*id, *bytes);
            }
        }
    }

    /// The next message that is no heartbeat.
    async fn news(&mut self) -> FromLeader {
        let skip = async {
            loop {
                let message = self.receive().await;
                if !message.is_empty() {
                    return message;
                }
            }
        };
        tokio::time::timeout(HANG, skip).await.unwrap()
    }

    async fn next_append(&mut self) -> Append {
        self.news().await.appends[0].1
    }

    /// Asserts that the leader sends only heartbeats.
    async fn hears_nothing(&mut self) {
        for _ in 0..3 {
            assert!(self.receive().await.is_empty());
        }
    }
}

#[tokio::test]
async fn appends_leave_without_acknowledgements_and_carry_the_high_watermark() {
    let leader = leader().await;
    let partition = leader.partition(0);
    let mut one = Peer::subscribe(&leader, 2, WIDE, EMPTY).await;
    let mut other = Peer::subscribe(&leader, 3, WIDE, EMPTY).await;
    for offset in 0..10 {
        append(&partition);
        for peer in [&mut one, &mut other] {
            let Append { from, next, high_watermark, .. } = peer.next_append().await;
            assert_eq!((from.0, next.0, high_watermark.0), (offset, offset + 1, 0));
        }
    }
    one.acknowledge(10).await;
    other.acknowledge(4).await;
    let told = one.next_append().await;
    assert_eq!((told.from.0, told.next.0, told.high_watermark.0), (10, 10, 4));
    assert_eq!(partition.high_watermark(), Offset(4));
}

#[tokio::test]
async fn the_appends_of_ready_tasks_share_a_frame() {
    let leader = leader().await;
    let partition = leader.partition(0);
    let mut peer = Peer::subscribe(&leader, 2, WIDE, EMPTY).await;
    append(&partition);
    peer.next_append().await;

    // The first append wakes the stream before the second task is ready.
    let first = tokio::spawn(async move {
        append(&partition);
        tokio::spawn(async move { append(&partition) }).await.unwrap();
    });
    first.await.unwrap();

    let Append { from, next, .. } = peer.next_append().await;
    assert_eq!((from.0, next.0), (1, 3));
}

#[tokio::test]
async fn a_full_window_holds_up_only_its_own_follower() {
    let leader = leader().await;
    let partition = leader.partition(0);
    let mut slow = Peer::subscribe(&leader, 2, 3 * batch(1).len() as u64, EMPTY).await;
    let mut quick = Peer::subscribe(&leader, 3, WIDE, EMPTY).await;
    for next in 1..=10 {
        append(&partition);
        assert_eq!(quick.next_append().await.next, Offset(next));
    }
    while slow.next_append().await.next < Offset(3) {}
    slow.hears_nothing().await;
    slow.acknowledge(3).await;
    let Append { from, next, .. } = slow.next_append().await;
    assert_eq!((from, next), (Offset(3), Offset(6)));
}

/// A leader of three partitions, and a follower that has had one window of a large batch of the
/// first. The second has such a batch too. Returns the size of each.
async fn with_split_batch() -> (Fixture, Peer, usize) {
    let mut leader = Fixture::start("page-cache").await;
    leader.register(&NODES).await;
    leader.upgrade(NodeId(2)).await;
    leader.create("t", 1, 3).await;
    for index in 0..3 {
        leader.change(index, |one| (one.replicas, one.isr) = (NODES.into(), NODES.into())).await;
    }

    let large = batch(4_000);
    assert!(large.len() as u64 > WINDOW_BYTES_MIN);
    for index in [0, 1] {
        leader.partition(index).append(large.clone(), AppendOptions::client(NOW, true)).unwrap();
    }

    let mut peer = Peer::subscribe(&leader, 2, WINDOW_BYTES_MIN / 2, EMPTY).await;
    let subscribed = [1, 2].map(|index| (Id(index as u64), leader.partition(index).id(), EMPTY));
    peer.send(FromFollower { subscribed: subscribed.into(), ..FromFollower::default() }).await;
    while peer.received_bytes < WINDOW_BYTES_MIN / 2 {
        assert!(peer.receive().await.is_empty());
    }
    peer.hears_nothing().await;
    assert_eq!(peer.received_bytes, WINDOW_BYTES_MIN / 2);

    (leader, peer, large.len())
}

#[tokio::test]
async fn small_batches_pass_large_ones_that_do_not_fit_the_window() {
    let (leader, mut peer, large) = with_split_batch().await;
    append(&leader.partition(0));
    append(&leader.partition(2));

    let small = batch(1).len();
    for expected in [(Id(2), small), (ID, large), (ID, small), (Id(1), large)] {
        assert_eq!(peer.confirm_until_append().await, expected);
    }
}

#[tokio::test]
async fn a_follower_cannot_acknowledge_a_batch_before_its_last_piece() {
    let (_leader, mut peer, _) = with_split_batch().await;
    peer.acknowledge(4_000).await;

    assert_eq!(peer.news().await.ended, [ID]);
}

#[tokio::test]
async fn a_split_batch_ends_with_its_epoch() {
    let (mut leader, mut peer, large) = with_split_batch().await;
    leader.change(0, |partition| partition.leader_epoch.0 += 1).await;

    assert_eq!(peer.news().await.ended, [ID]);
    assert_eq!(peer.confirm_until_append().await, (Id(1), large));
}

#[tokio::test]
async fn a_follower_with_an_earlier_release_gets_whole_batches() {
    let leader = leader().await;
    let large = batch(4_000);
    leader.partition(0).append(large.clone(), AppendOptions::client(NOW, true)).unwrap();

    let mut peer = Peer::subscribe(&leader, 2, WINDOW_BYTES_MIN / 2, EMPTY).await;
    assert_eq!(peer.news().await.appends[0].2, large.len());
}

#[tokio::test]
async fn a_log_that_is_no_prefix_of_the_leaders_gets_no_records() {
    let leader = leader().await;
    append(&leader.partition(0));
    let at = |offset, last_epoch| Following {
        position: Position { offset: Offset(offset), last_epoch },
        ..EMPTY
    };
    let older = LeaderEpoch(EPOCH.0 - 1);
    for here in [at(2, EPOCH), at(1, older), Following { epoch: older, ..EMPTY }] {
        let refused = Peer::subscribe(&leader, 2, WIDE, here).await.news().await;
        assert_eq!((refused.appends, refused.ended), (vec![], vec![ID]), "{here:?}");
    }
}

#[tokio::test]
async fn a_subscription_ends_with_its_epoch_or_with_a_false_acknowledgement() {
    let mut leader = leader().await;
    let mut liar = Peer::subscribe(&leader, 2, WIDE, EMPTY).await;
    let mut stranger = Peer::subscribe(&leader, 9, WIDE, EMPTY).await;
    let mut honest = Peer::subscribe(&leader, 3, WIDE, EMPTY).await;
    liar.acknowledge(1).await;
    stranger.acknowledge(0).await;
    honest.acknowledge(0).await;
    assert_eq!((liar.news().await.ended, stranger.news().await.ended), (vec![ID], vec![ID]));
    honest.hears_nothing().await;
    leader.change(0, |it| it.leader_epoch.0 += 1).await;
    assert_eq!(honest.news().await.ended, [ID]);
}

#[tokio::test]
async fn heartbeats_count_for_an_idle_partition_until_the_follower_unsubscribes() {
    let leader = leader().await;
    let partition = leader.partition(0);
    let parked = || partition.ask_leader(gofka_core::replica::Leader::parked).unwrap();
    let is_followed = |since| partition.ask_leader(|it| it.is_followed(since)).unwrap();
    let mut peers = Vec::new();
    for node in [2, 3] {
        peers.push(Peer::subscribe(&leader, node, WIDE, EMPTY).await);
        peers.last_mut().unwrap().acknowledge(0).await;
    }
    let beat = async {
        while parked() < 2 || !is_followed(MonotonicMs(200)) {
            for peer in &mut peers {
                assert!(peer.receive().await.is_empty());
                peer.send(FromFollower::default()).await;
            }
        }
        peers[0].send(FromFollower { unsubscribed: vec![ID], ..Default::default() }).await;
        while parked() == 2 {
            peers[0].receive().await;
        }
    };
    tokio::time::timeout(HANG, beat).await.unwrap();
    append(&partition);
    assert_eq!(peers[1].next_append().await.next, Offset(1));
    peers[0].hears_nothing().await;
}

#[tokio::test]
async fn a_follower_that_is_no_longer_trusted_gets_nothing_more() {
    let leader = leader().await;
    let mut peer = Peer::subscribe(&leader, 2, WIDE, EMPTY).await;
    peer.hears_nothing().await;
    peer.is_trusted.store(false, Ordering::SeqCst);
    append(&leader.partition(0));
    assert!(peer.leader.await.unwrap().is_err());
    while let Ok(frame) = poll_fn(|cx| peer.connection.poll_receive(cx)).await {
        assert!(messages::decode::<FromLeader>(&frame).unwrap().0.is_empty());
    }
}

#[tokio::test]
async fn a_partition_that_is_woken_without_a_change_comes_to_rest_again() {
    let leader = leader().await;
    let (partition, now) = (leader.partition(0), MonotonicMs(1));
    let mut streams = [2, 3].map(|node| {
        let follower = (NodeId(node), BrokerEpoch(i64::from(node) * 100));
        super::subscribed::Subscribed::new(follower, leader.partitions.clone())
    });
    let acknowledgement = Acknowledgement { offset: Offset::ZERO, log_start: Offset::ZERO };
    let acknowledged =
        || FromFollower { acknowledged: vec![(ID, acknowledgement)], ..Default::default() };
    let heartbeats = |streams: &mut [super::subscribed::Subscribed]| {
        for at in [0, 1, 0, 1] {
            streams[at].handle_changes(&std::task::Context::from_waker(std::task::Waker::noop()));
            streams[at].take(now, FromFollower::default());
        }
    };
    for stream in &mut streams {
        let subscribed = vec![(ID, partition.id(), EMPTY)];
        stream.take(now, FromFollower { subscribed, ..acknowledged() });
    }
    heartbeats(&mut streams);
    // A message that names a parked partition wakes both streams.
    streams[0].take(now, acknowledged());
    heartbeats(&mut streams);
    let watch = partition.wake_at_change(std::task::Waker::noop().clone());
    heartbeats(&mut streams);
    assert!(!watch.0.is_done());
    assert_eq!(partition.ask_leader(gofka_core::replica::Leader::parked), Some(2));
}
