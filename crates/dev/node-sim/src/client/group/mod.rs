//! Members of a group that join, commit offsets and leave, with one of the three protocols.
//!
//! **Invariant:** no partition has two owners within their sessions, no confirmed commit is lost,
//! and after the faults a new member gets all partitions.

mod classic;
mod consumer;
mod streams;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use gofka_client::{Client, Target, group_id, text, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::OffsetCommitRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::protocol::Request;
use tokio::time::Instant;

use super::cluster::{
    Cluster, check, code_of, committed_offset, connect, create_topic, describe, fetch_offset,
    settle, with_client,
};
use super::waiting::{LoadTime, attempt, now, pause_up_to, retry};
use crate::scenario::Protocol;

const CLICKS: &str = "clicks";
const GROUP: &str = "counters";
const PARTITIONS: i32 = 4;
const MEMBERS: usize = 3;
/// As the world sets it on the nodes.
const SESSION: Duration = Duration::from_secs(10);
const REBALANCE_TIMEOUT_MS: i32 = 60_000;
const JOINING_EPOCH: i32 = 0;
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

impl History {
    fn check(&self, index: i32, found: i64) -> Result<()> {
        let confirmed = self.confirmed.get(&index).copied().unwrap_or(-1);

        let is_right = found == confirmed || self.unconfirmed.contains(&(index, found));
        ensure!(
            is_right,
            "partition {index} has the offset {found}, and {confirmed} was confirmed"
        );
        Ok(())
    }
}

struct Member<'a> {
    history: &'a RefCell<History>,
    topic: &'a MetadataResponseTopic,
    protocol: Protocol,
    id: String,
    epoch: i32,
    assigned: BTreeSet<i32>,
    /// It keeps a revoked partition for a while.
    owned: BTreeSet<i32>,
    client: Option<Client>,
}

pub(super) async fn run(protocol: Protocol, time: LoadTime) -> Result<usize> {
    create_topic(CLICKS, PARTITIONS, &[]).await;
    let topic =
        retry("find the topic", async || describe(&mut connect().await?, CLICKS).await).await;
    let history = RefCell::default();
    let new_member = || Member::new(&history, &topic, protocol);

    try_join_all((0..MEMBERS).map(async |_| {
        while !time.is_over() {
            new_member().run(|_| time.is_over() || fastrand::u8(..30) == 0).await?;
            pause_up_to(3_000).await;
        }
        anyhow::Ok(())
    }))
    .await?;
    settle(time).await;
    while !new_member().run(|member| member.owned.len() == PARTITIONS as usize).await? {}

    let history: History = history.into_inner();
    for index in 0..PARTITIONS {
        history.check(index, committed_offset(Cluster::Original, GROUP, CLICKS, index).await)?;
    }
    Ok(history.commits as usize - history.unconfirmed.len())
}

impl<'a> Member<'a> {
    fn new(
        history: &'a RefCell<History>,
        topic: &'a MetadataResponseTopic,
        protocol: Protocol,
    ) -> Self {
        let is_classic = protocol == Protocol::Classic;
        Self {
            history,
            topic,
            protocol,
            id: if is_classic { String::new() } else { format!("{:016x}", fastrand::u64(..)) },
            epoch: JOINING_EPOCH,
            assigned: BTreeSet::new(),
            owned: BTreeSet::new(),
            client: None,
        }
    }

    /// Runs until it `is_done`. Returns false if it is fenced before.
    async fn run(mut self, is_done: impl Fn(&Self) -> bool) -> Result<bool> {
        let lost = [ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId];
        let mut is_fenced = false;

        while !is_fenced && !is_done(&self) {
            let sent_at = now();
            match attempt(self.heartbeat()).await {
                Ok(()) => self.take_assignment(sent_at + SESSION)?,
                Err(error) => is_fenced = code_of(&error).is_some_and(|code| lost.contains(&code)),
            }

            if let Some(index) = fastrand::choice(&self.owned) {
                self.read_and_commit(*index).await?;
            }
            pause_up_to(800).await;
        }

        self.release();
        self.epoch = LEAVING_EPOCH;
        // Otherwise its session expires.
        drop(attempt(self.heartbeat()).await);
        Ok(!is_fenced)
    }

    fn take_assignment(&mut self, until: Instant) -> Result<()> {
        if fastrand::u8(..3) == 0 {
            self.owned.clear();
        }
        self.owned.extend(&self.assigned);

        let owners = &mut self.history.borrow_mut().owners;
        owners.retain(|_, (owner, session_end)| *owner != self.id && *session_end > now());
        for index in &self.owned {
            let other = owners.insert(*index, (self.id.clone(), until));
            ensure!(other.is_none(), "{} gets partition {index}, which {other:?} owns", self.id);
        }
        Ok(())
    }

    fn release(&mut self) {
        self.assigned.clear();
        self.owned.clear();
        self.history.borrow_mut().owners.retain(|_, (owner, _)| *owner != self.id);
    }

    async fn heartbeat(&mut self) -> Result<()> {
        match self.protocol {
            Protocol::Classic => classic::heartbeat(self).await,
            Protocol::Consumer => consumer::heartbeat(self).await,
            Protocol::Streams => streams::heartbeat(self).await,
        }
    }

    /// Sends `request` to the coordinator once. It looks that up again if `check` fails.
    async fn send<R: Request>(
        &mut self,
        version: i16,
        request: &R,
        check: impl Fn(&R::Response) -> Result<()>,
    ) -> Result<R::Response> {
        with_client(&mut self.client, async |client| {
            let response =
                client.send_once(Target::Group(GROUP), version, request, |_| Vec::new()).await?;
            check(&response)?;
            Ok(response)
        })
        .await
    }

    /// Looks before it commits, because a later commit would hide a lost one.
    async fn read_and_commit(&mut self, index: i32) -> Result<()> {
        let fetch = async |client: &mut Client| fetch_offset(client, GROUP, CLICKS, index).await;
        let Ok(found) = attempt(with_client(&mut self.client, fetch)).await else { return Ok(()) };
        let verdict = self.history.borrow().check(index, found);

        // A coordinator that was replaced can still respond, but not commit.
        if self.commit(index).await { verdict } else { Ok(()) }
    }

    /// Returns whether the commit was confirmed.
    async fn commit(&mut self, index: i32) -> bool {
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

        let result = attempt(self.send(9, &request, |response| {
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
        result.is_ok()
    }
}
