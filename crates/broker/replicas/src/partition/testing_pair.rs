//! What tests of two brokers that hold a partition share. Fetches are calls here.

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::replica::{FollowerFetch, LeaderResponse, Position, diverging};
use gofka_core::time::MonotonicMs;
use gofka_node::tasks::blocking;
use gofka_raft::PartitionImage;

use super::testing::{Fixture, NODE, NOW};
use super::{Followed, Isolation, ReadRequest};

pub const OTHER: NodeId = NodeId(2);
pub const BOTH: [NodeId; 2] = [NODE, OTHER];
const START: MonotonicMs = MonotonicMs(0);

fn held_by(isr: &'static [NodeId]) -> impl FnOnce(&mut PartitionImage) {
    move |partition| {
        partition.replicas = BOTH.to_vec();
        partition.isr = isr.to_vec();
    }
}

/// The leader and its follower, which hold partition 0 of topic `t`.
pub async fn pair(durability: &'static str, isr: &'static [NodeId]) -> (Fixture, Fixture) {
    let mut leader = Fixture::start(durability).await;
    leader.register(&BOTH).await;
    leader.create("t", 1, 1).await;
    leader.change(0, held_by(isr)).await;
    let follower = leader.join(OTHER).await;
    (leader, follower)
}

/// One fetch of the follower, and what it does with the answer.
pub async fn fetch(from: &Fixture, to: &Fixture) -> Followed {
    let (leader, follower) = (from.partition(0), to.partition(0));
    let asked = follower.following().expect("it follows");
    let Position { offset, last_epoch } = asked.position;
    let log = leader.log();
    let ends = leader.end_offset_for_epoch(last_epoch);
    let mut answer = LeaderResponse {
        error: ErrorCode::None,
        diverging: None,
        high_watermark: Offset::NONE,
        log_start: log.log_start_offset(),
    };
    let mut records = Bytes::new();
    match diverging(asked.position, answer.log_start, ends) {
        Ok(None) => {
            let fetch = FollowerFetch {
                replica: to.partitions.node(),
                broker_epoch: (i64::from(to.partitions.node().0) * 100).into(),
                offset,
                log_start: asked.log_start,
                is_streamed: false,
            };
            leader.fetched(START, leader.leader_epoch(), fetch).unwrap();
            let read = leader.read(&ReadRequest {
                from: offset,
                max_bytes: 1 << 20,
                isolation: Isolation::Everything,
                at_least_one_batch: true,
            });
            match read {
                Ok(read) => records = read.records.load().unwrap(),
                Err(code) => answer.error = code,
            }
        }
        Ok(parted) => answer.diverging = parted,
        Err(code) => answer.error = code,
    }
    answer.high_watermark = leader.high_watermark();
    let dirs = to.partitions.dirs().clone();
    blocking(move || follower.follow(&asked, &answer, records, &dirs, NOW)).await
}
