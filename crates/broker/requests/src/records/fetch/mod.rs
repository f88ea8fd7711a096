//! Fetch (1), versions 4-18: reads records, waiting for more where the client asks for it.
//!
//! Behaviour: a fetch builds a plan from the request and its session (KIP-227), and reads each
//! partition in turn within the byte limits (the first batch is returned whatever its size,
//! KIP-74). If that gives less than `min_bytes`, it waits for the high watermarks to move or for
//! `max_wait_ms`. Records are sent as they are stored. Partitions without records have an empty
//! field, never null, which librdkafka refuses. A follower reads up to the log end, reports its
//! position (`follower.rs`), and is notified of appends and of the high watermark. Follower fetches
//! are refused on client listeners, where they could be forged. Consumers may fetch from followers
//! too, and are redirected to one in their rack (`replica_selector.rs`). A consumer over its quota
//! gets no records, and repeats the fetch after the throttle time (KIP-219). Records in tiered
//! storage come from a cache; while they are downloaded, the fetch waits as it does for new
//! records.
//!
//! ACLs: Read on each topic. Followers are members of the cluster, which may do everything.
//!
//! Version notes: 5 log start offsets, 7 sessions (KIP-227), 9 leader epochs (KIP-320), 10 zstd,
//! 11 racks (KIP-392), 12 flexible and diverging epochs (KIP-595), 13 topic ids (KIP-516),
//! 15 replica state (KIP-903), 16 leader endpoints (KIP-951), 17 directory ids, 18 high watermarks
//! of followers (KIP-1166).

mod follower;
mod parking;
mod plan;
mod read;
mod reads;
mod replica_selector;
mod response;

use std::sync::Arc;
use std::time::Duration;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::fetch_session::{
    FetchKind, FetchPlan, FetchTarget, NO_SESSION, PartitionKey, SessionPartitionState,
};
use gofka_core::ids::NodeId;
use gofka_core::tagged_fields::STRICT_MAX_BYTES;
use gofka_core::trace::Stage;
use gofka_node::clock::timer_now;
use gofka_node::trace::Waits;
use gofka_node::transport::MemoryBudget;
use gofka_replicas::partition::{
    Delayed, DelayedGuard, FetchSessionTable, FollowerSession, Isolation,
};
use gofka_replicas::replication::COMMIT_NEWS_WAIT;
use kafka_protocol::messages::FetchRequest;
use tokio::time::Instant;

use self::plan::{Limits, Source, resolve};
use self::read::Outcome as Read;
use self::reads::Reads;
use self::replica_selector::ReplicaSelector;
use self::response::{Included, encode, encode_error};
use crate::leader_hint::{self, LeaderHint};
use crate::{Api, ListenerKind, Outcome, Reply, RequestContext, States, failover};

/// The row of the API table.
pub const API: Api =
    Api::new::<FetchRequest>(4, 18).sees(States::RECORDS.and(States::TRANSACTIONS));

const LEADER_HINT_SINCE: i16 = 16;

/// Reads, and waits if that was too little.
#[allow(clippy::unused_async, reason = "every handler has this signature")]
pub async fn handle(context: &RequestContext, request: FetchRequest) -> Outcome {
    let partitions = &context.broker.partitions;
    let most = context.fetch_bytes_max(partitions.settings().fetch_max_bytes);
    let mut limits = Limits::of(&request, most, context.broker.tiering.fetch_wait());
    if context.listener().kind == ListenerKind::Internal {
        limits.repair = plan::Repair::from_request(&request, context.now.wall);
        limits.at_least_one_batch = !request.unknown_tagged_fields.contains_key(&STRICT_MAX_BYTES);
    }
    let follower = plan::follower(&request, context.api_version);
    let selector = ReplicaSelector::of(context, &request.rack_id).filter(|_| follower.is_none());
    let session = plan::session_request(request, context.api_version);
    let member = follower.filter(|(id, _)| context.may_speak_for(*id));
    let now = context.now.monotonic;
    let begun = match member {
        Some((id, _)) => sessions(context).begin_following(now, session, id, limits.max_wait),
        None => sessions(context).begin(now, session).map(|plan| (plan, None)),
    };
    let (plan, session) = match begun {
        Ok(begun) => begun,
        Err(code) => {
            let reply = Reply::parts(encode_error(context.api_version, code));
            return Outcome::Now(reply.with_error(code));
        }
    };
    let mut held_back = Vec::new();
    let sources = match (follower, member) {
        (_, Some(member)) => {
            limits = limits.for_follower();
            let mut sources = sources_of(context, &plan.targets);
            follower::note(now, member, &plan.targets, &mut sources);
            held_back = follower::held_back(partitions, member.0, &sources);
            sources
        }
        (Some((id, _)), None) => {
            let problem = format_args!(
                "rejected a fetch from a client that claims to be replica {id}: replicas \
                 fetch only through raft.addr"
            );
            context.broker.hints.warn(now, context.peer(), problem);
            vec![Source::Refused(ErrorCode::TopicAuthorizationFailed); plan.targets.len()]
        }
        (None, None) => {
            limits = limits.for_consumer(context.api_version);
            sources_of(context, &plan.targets)
        }
    };
    let memory = context.reply_memory.clone();
    let follower = follower.map(|(id, _)| id);
    let session = session.map(Box::new);
    let fetch = Fetch { plan, sources, held_back, limits, follower, session, selector, memory };
    let reads = fetch.read_at_once();
    let reads = match reads {
        Some(reads) if fetch.is_the_answer(&reads) => {
            return failover::outcome(context, fetch.reply(context, reads));
        }
        other => other,
    };
    let context = context.clone();
    let fetch = Arc::new(fetch);
    Outcome::later(async move {
        let reply = stage_two(&context, fetch, reads).await;
        failover::in_time(context, reply).await
    })
}

/// Continues after `reads`, or performs the reads if they would have had to wait for the disk.
async fn stage_two(context: &RequestContext, mut fetch: Arc<Fetch>, reads: Option<Reads>) -> Reply {
    let mut reads = match reads {
        Some(reads) => reads,
        None => Box::pin(fetch.read_from_disk()).await,
    };
    while !fetch.is_the_answer(&reads) {
        tokio::select! {
            reads = fetch.wait(reads) => return fetch.reply(context, reads),
            () = fetch.parked_one_rings() => fetch = Arc::new(fetch.with_unparked(context)),
            () = context.broker.stopping.cancelled() => {
                return fetch.reply(context, fetch.read().await).after(Waits::INTENDED);
            }
        }
        reads = fetch.read().await;
    }
    fetch.reply(context, reads)
}

fn sources_of(context: &RequestContext, targets: &[(PartitionKey, FetchTarget)]) -> Vec<Source> {
    let may_read = |topic: &str| context.may(Operation::Read, ResourceType::Topic, topic);
    resolve(&context.broker.partitions.snapshot(), targets, may_read)
}

/// One fetch, from its plan to its response.
struct Fetch {
    plan: FetchPlan,
    sources: Vec<Source>,
    /// The partitions that return no records for now.
    held_back: Vec<usize>,
    limits: Limits,
    /// The follower that fetches; `None` for a client.
    follower: Option<NodeId>,
    /// The follower's fetch session, once it has one.
    session: Option<Box<FollowerSession>>,
    /// Selects a preferred read replica for the client.
    selector: Option<ReplicaSelector>,
    memory: MemoryBudget,
}

impl Fetch {
    /// Whether to respond now: there are enough bytes, a partition has reached its limit, the
    /// client must learn something immediately, or no partition can return more.
    fn is_enough(&self, reads: &Reads) -> bool {
        let bytes = reads.bytes();
        let readable = self.sources.iter().any(|source| matches!(source, Source::Here(_)))
            || self.session.as_ref().is_some_and(|session| !session.kept.parked.is_empty());
        // As in Kafka, a fetch waits for a download even if it asks for no bytes at all.
        bytes >= self.limits.min_bytes.max(reads.is_downloading().into())
            || (reads.is_short && bytes > 0)
            || !readable
            || reads.all.iter().any(|read| read.is_urgent || read.has_more)
    }

    fn is_the_answer(&self, reads: &Reads) -> bool {
        self.max_wait(reads).is_zero() || self.is_enough(reads)
    }

    /// The client's limit, or `remote.fetch.max.wait.ms` while records are being downloaded.
    fn max_wait(&self, reads: &Reads) -> Duration {
        if reads.is_downloading() { self.limits.remote_wait } else { self.limits.max_wait }
    }

    /// Reads again whenever there may be enough, until there is or time is up.
    async fn wait(self: &Arc<Self>, mut reads: Reads) -> Reads {
        let (mut since, mut waited) = (timer_now(), Duration::ZERO);
        let deadline = tokio::time::sleep_until(since + self.max_wait(&reads));
        tokio::pin!(deadline);
        let mut news_due = None;
        loop {
            if news_due.is_none() && reads.all.iter().any(|read| read.is_committed_further) {
                news_due = Some(since + COMMIT_NEWS_WAIT);
            }
            let bytes = reads.bytes();
            let operation = DelayedGuard(Delayed::new(self.limits.min_bytes.saturating_sub(bytes)));
            // The records may be stale by the time of the response, so they are not kept meanwhile.
            let unchanged = self.watch(&operation.0, &reads.all);
            drop(reads);
            let expired = unchanged
                && tokio::select! {
                    () = operation.0.completed() => false,
                    () = &mut deadline => true,
                    () = self.until_news(news_due) => true,
                };
            waited += timer_now() - since;
            reads = self.read().await;
            if expired || self.is_enough(&reads) {
                return Reads { waits: Waits::long_poll(waited, Stage::Local), ..reads };
            }
            since = timer_now();
        }
    }

    async fn until_news(&self, due: Option<Instant>) {
        match (due, &self.session) {
            (Some(due), Some(session)) => session.kept.news_timer.until(due).await,
            (Some(due), None) => Box::pin(tokio::time::sleep_until(due)).await,
            (None, _) => std::future::pending().await,
        }
    }

    fn watch(&self, operation: &Arc<Delayed>, reads: &[Read]) -> bool {
        let mut unchanged = true;
        for (source, read) in self.sources.iter().zip(reads) {
            if let Source::Here(partition) = source {
                let isolation = self.limits.isolation;
                unchanged &= partition.watch(operation, isolation, read.readable_end);
                unchanged &= isolation != Isolation::Everything
                    || partition.high_watermark() == read.high_watermark;
                unchanged &= read.downloading.is_none_or(|seen| seen == partition.arrivals());
            }
        }
        unchanged
    }

    fn reply(&self, context: &RequestContext, reads: Reads) -> Reply {
        if !context.may_fetch(reads.bytes()) {
            return self.nothing(context).after(reads.waits);
        }
        let Reads { all: mut reads, permit, waits, .. } = reads;
        let (broker, version) = (&context.broker, context.api_version);
        for read in &mut reads {
            read.error = context.known(read.error);
        }
        let news: Vec<SessionPartitionState> = reads.iter().map(Read::news).collect();
        let now = broker.clock.now().monotonic;
        let answer = sessions(context).finish(now, &self.plan, &news);
        self.park_silent(context, &answer.included);
        let leaders = self.add_leader_hints(context, &mut reads);
        let endpoints = leader_hint::endpoints(context, &leaders);
        self.count(context, &reads);
        let codes: Vec<ErrorCode> = reads.iter().map(|read| read.error).collect();
        let partitions = self.plan.targets.iter().map(|(key, _)| key).zip(&reads);
        let included: Included<'_> =
            partitions.zip(answer.included).filter(|(_, is)| *is).map(|(part, _)| part).collect();
        let parts = encode(version, answer.session_id, &included, &endpoints);
        let reply = context.with_throttle_time(Reply::parts(parts)).with_errors(codes).after(waits);
        match permit {
            Some(permit) => reply.with_permit(permit),
            None => reply,
        }
    }

    /// An empty response that does not update the session.
    fn nothing(&self, context: &RequestContext) -> Reply {
        let session_id = match self.plan.kind {
            FetchKind::Incremental { id } => id,
            FetchKind::Sessionless | FetchKind::Full { .. } => NO_SESSION,
        };
        let parts = encode(context.api_version, session_id, &Included::new(), &[]);
        context.with_throttle_time(Reply::parts(parts))
    }

    /// Adds leader hints for partitions that other brokers lead, and returns those leaders.
    fn add_leader_hints(&self, context: &RequestContext, reads: &mut [Read]) -> Vec<i32> {
        let mut leaders = Vec::new();
        if context.api_version < LEADER_HINT_SINCE {
            return leaders;
        }
        for (source, read) in self.sources.iter().zip(reads) {
            let missed =
                matches!(read.error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch);
            let name = match source {
                Source::Here(partition) if missed => partition.name(),
                Source::Elsewhere(name) if missed => name,
                _ => continue,
            };
            let hint = LeaderHint::find(context, name.topic.as_str(), name.partition, read.error);
            if let Some(hint) = hint.filter(|hint| hint.leader.0 >= 0) {
                leaders.push(hint.leader.0);
                read.leader_hint = Some(hint);
            }
        }
        leaders
    }

    fn count(&self, context: &RequestContext, reads: &[Read]) {
        if reads.iter().all(|read| read.records.is_empty()) {
            return;
        }
        if let Some(follower) = self.follower {
            let given = self.sources.iter().zip(reads);
            let slowly = given.filter(|(source, _)| follower::is_throttled(source, follower));
            let bytes: usize = slowly.map(|(_, read)| read.records.len()).sum();
            if bytes > 0 {
                context.broker.partitions.give(bytes as u64);
            }
            return;
        }
        if context.listener().kind == ListenerKind::Internal {
            // Another broker that repairs a log, or asks for the lag of a group.
            return;
        }
        let groups = &context.broker.groups;
        let group = groups.group_of(context.client_id(), context.peer().ip());
        let group = group.as_deref().unwrap_or_default();
        for (source, read) in self.sources.iter().zip(reads) {
            if let Source::Here(partition) = source {
                let bytes = read.records.len() as u64;
                partition.metrics().consumed(group, read.record_count, bytes);
            }
        }
    }
}

/// Followers have a separate session table, so that clients cannot evict their sessions.
fn sessions(context: &RequestContext) -> &FetchSessionTable {
    match context.listener().kind {
        ListenerKind::Client | ListenerKind::Owner => &context.broker.fetch_sessions,
        ListenerKind::Internal => &context.broker.follower_sessions,
    }
}

#[cfg(test)]
mod replicated_tests;
#[cfg(test)]
mod tests;
