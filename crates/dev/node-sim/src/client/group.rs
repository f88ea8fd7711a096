//! Members of a consumer group that join, commit offsets and leave.
//!
//! **Invariant:** no partition has two owners within their sessions, and no confirmed commit is
//! lost.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use gofka_client::{Client, Target, group_id, text, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, OffsetCommitRequest};
use tokio::time::Instant;

use super::cluster::{
    Cluster, check, code_of, committed_offset, create_topic, settle, with_client,
};
use super::waiting::{LoadTime, attempt, now, pause_up_to};

const CLICKS: &str = "clicks";
const GROUP: &str = "counters";
const MEMBERS: usize = 3;
/// As the world sets it on the nodes.
const SESSION: Duration = Duration::from_secs(10);
const LEAVING_EPOCH: i32 = -1;

#[derive(Default)]
struct History {
    /// The owner of each partition, and the earliest end of its session.
    owners: BTreeMap<i32, (String, Instant)>,
    /// The offsets that each partition may have: the last confirmed one, and the unconfirmed ones.
    confirmed: BTreeMap<i32, i64>,
    unconfirmed: BTreeSet<(i32, i64)>,
    commits: i64,
}

struct Member<'a> {
    history: &'a RefCell<History>,
    id: String,
    epoch: i32,
    owned: Vec<TopicPartitions>,
    client: Option<Client>,
}

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    create_topic(CLICKS, 4, &[]).await;
    let history = RefCell::default();

    try_join_all((0..MEMBERS).map(async |_| {
        while !time.is_over() {
            let id = format!("{:016x}", fastrand::u64(..));
            Member { history: &history, id, epoch: 0, owned: Vec::new(), client: None }
                .run(time)
                .await?;
            pause_up_to(3_000).await;
        }
        anyhow::Ok(())
    }))
    .await?;
    settle(time).await;

    let history: History = history.into_inner();
    for (index, confirmed) in history.confirmed {
        let found = committed_offset(Cluster::Original, GROUP, CLICKS, index).await;
        let is_right = found == confirmed || history.unconfirmed.contains(&(index, found));
        ensure!(
            is_right,
            "partition {index} has the offset {found}, and {confirmed} was confirmed"
        );
    }
    Ok(history.commits as usize - history.unconfirmed.len())
}

impl Member<'_> {
    /// Runs until it leaves or is fenced.
    async fn run(mut self, time: LoadTime) -> Result<()> {
        while !time.is_over() && fastrand::u8(..30) > 0 {
            let sent_at = now();
            match attempt(self.heartbeat()).await {
                Ok(()) => self.claim(sent_at + SESSION)?,
                Err(error) => {
                    let lost = [ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId];
                    if code_of(&error).is_some_and(|code| lost.contains(&code)) {
                        break;
                    }
                }
            }

            if let Some(index) = fastrand::choice(self.partitions()) {
                self.commit(index).await;
            }
            pause_up_to(800).await;
        }

        self.owned.clear();
        self.claim(now())?;
        self.epoch = LEAVING_EPOCH;
        // Otherwise its session expires.
        drop(attempt(self.heartbeat()).await);
        Ok(())
    }

    fn partitions(&self) -> Vec<i32> {
        self.owned.iter().flat_map(|topic| topic.partitions.clone()).collect()
    }

    fn claim(&self, until: Instant) -> Result<()> {
        let owners = &mut self.history.borrow_mut().owners;
        owners.retain(|_, (owner, session_end)| *owner != self.id && *session_end > now());

        for index in self.partitions() {
            let other = owners.insert(index, (self.id.clone(), until));
            ensure!(other.is_none(), "{} gets partition {index}, which {other:?} owns", self.id);
        }
        Ok(())
    }

    async fn heartbeat(&mut self) -> Result<()> {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(GROUP))
            .with_member_id(text(&self.id))
            .with_member_epoch(self.epoch)
            .with_rebalance_timeout_ms(60_000)
            .with_subscribed_topic_names(Some(vec![topic(CLICKS)]))
            .with_topic_partitions(Some(self.owned.clone()));
        let response = with_client(&mut self.client, async |client| {
            let response =
                client.send_once(Target::Group(GROUP), 1, &request, |_| Vec::new()).await?;
            check(response.error_code)?;
            Ok(response)
        })
        .await?;

        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.into_iter().map(|assigned| {
                TopicPartitions::default()
                    .with_topic_id(assigned.topic_id)
                    .with_partitions(assigned.partitions)
            });
            self.owned = topics.collect();
        }
        Ok(())
    }

    async fn commit(&mut self, index: i32) {
        let offset = {
            let mut history = self.history.borrow_mut();
            history.commits += 1;
            history.commits
        };
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_offset(offset);
        let offsets = OffsetCommitRequestTopic::default()
            .with_name(topic(CLICKS))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(GROUP))
            .with_member_id(text(&self.id))
            .with_generation_id_or_member_epoch(self.epoch)
            .with_topics(vec![offsets]);

        let result = attempt(with_client(&mut self.client, async |client| {
            let response =
                client.send_once(Target::Group(GROUP), 9, &request, |_| Vec::new()).await?;
            let result = response.topics.first().and_then(|topic| topic.partitions.first());
            check(result.context("the response has no partition")?.error_code)
        }))
        .await;

        let mut history = self.history.borrow_mut();
        if result.is_ok() {
            history.confirmed.insert(index, offset);
        } else {
            history.unconfirmed.insert((index, offset));
        }
    }
}
