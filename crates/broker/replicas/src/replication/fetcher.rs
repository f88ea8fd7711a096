//! The fetch loop for the partitions that this broker follows at one leader.
//!
//! Each fetcher is a task that `assign` starts, updates and stops. A fetch waits at the leader for
//! records. It is abandoned when partitions change, because a new leader commits nothing until its
//! followers have fetched, but not while its response is arriving.
//!
//! Either all or none of a fetcher's partitions are in sync, so no commit waits for a copy. An
//! in-sync partition moves to the stream after a response without an error, and returns if it
//! leaves the stream. That response is small, so that no partition waits behind a large batch.

use std::collections::{HashMap, HashSet};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::config::Durability;
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_raft::PeerError;
use tokio::sync::watch;
use tokio::time::Instant;

use super::apply::{Work, apply};
use super::assigned::{Assigned, Follower};
use super::catch_up::Round;
use super::copy_steps::{Copied, CopySteps};
use super::options::ANSWER_LIMIT;
use super::session::{Key, Session};
use super::stream::Handover;
use super::wire::{self, FetchedPartition, ResponseSize};
use super::{Arrivals, ReplicationOptions};
use crate::partition::{Followed, Following, ReplicationLimit};

/// The first pause after something has failed; it doubles up to `replica.fetch.backoff.ms`.
const FAILURE_PAUSE: Duration = Duration::from_millis(20);
/// How long a change waits for the first fetch after the change before it.
const FIRST_FETCH_WAIT: Duration = Duration::from_millis(250);
/// How long a change waits for more bytes of a response that has begun to arrive.
const ARRIVAL_WAIT: Duration = Duration::from_secs(3);
/// Before a log directory that is full or stalled is checked again.
const CROWDED_PAUSE: Duration = Duration::from_secs(1);
/// Before it is checked again whether a replica has been repaired.
const REPAIR_PAUSE: Duration = Duration::from_millis(100);
/// Before it is asked again how long copying has to wait: the limit may have been raised.
const LIMITED_PAUSE: Duration = Duration::from_secs(1);
/// The most that a fetch brings for partitions that the stream takes next.
const BYTES_BEFORE_STREAM: i32 = 64 << 10;

/// One leader's fetcher.
pub(super) struct Fetcher {
    pub(super) options: Arc<ReplicationOptions>,
    pub(super) leader: NodeId,
    /// Whether what was fetched has to be synced before more is: the offset that is asked for next
    /// says that everything before it is safe.
    pub(super) syncs: bool,
    pub(super) assigned: watch::Receiver<Assigned>,
    pub(super) handover: Arc<Handover>,
}

/// Its state between two fetches.
struct FetcherState {
    followers: HashMap<Key, Follower>,
    session: Session,
    /// `None` if all `followers` are in sync.
    steps: Option<CopySteps>,
    /// Partitions that may have moved since the last fetch.
    moved: Vec<Key>,
    /// In-sync partitions whose last response had no error: the stream can take them over.
    caught_up: HashSet<Key>,
    /// How far the copies are that partitions get besides those that they have.
    rounds: HashMap<Key, Round>,
    /// Partitions that rest, until when, and how often they have failed in a row.
    resting: HashMap<Key, (Instant, u32)>,
    /// How often the leader was not reached in a row.
    failures: u32,
    /// Whether the last fetch has waited for nothing.
    is_idle: bool,
    /// Nothing was fetched since the partitions were assigned.
    is_new: bool,
}

impl Fetcher {
    /// Fetches until nobody assigns anything any more.
    pub(super) async fn run(mut self) {
        let mut state = FetcherState::new(&self.not_streamed(), &HashMap::new());
        loop {
            let changed = self.fetch_until_change(&mut state).await;
            match changed {
                None => {}
                Some(true) => {
                    let next = FetcherState::new(&self.not_streamed(), &state.rounds);
                    let mut session = state.session;
                    session.restart();
                    state = FetcherState { session, steps: state.steps, ..next };
                }
                Some(false) => return,
            }
        }
    }

    /// `None` after a fetch, or else whether anything is still assigned.
    async fn fetch_until_change(&self, state: &mut FetcherState) -> Option<bool> {
        let (mut assigned, ends_soon) = (self.assigned.clone(), AtomicBool::new(false));
        let arrivals = Arrivals::default();
        let mut fetched = pin!(self.fetch(state, &ends_soon, &arrivals));
        let is_assigned = tokio::select! {
            () = &mut fetched => return None,
            changed = assigned.changed() => changed.is_ok(),
            () = self.handover.returned() => true,
        };
        if !is_assigned {
            return Some(false);
        }

        // Otherwise no partition would reach the stream while the metadata keeps changing, and each
        // change would cost as much as all before it.
        let has_ended = ends_soon.load(Ordering::Relaxed)
            && tokio::time::timeout(FIRST_FETCH_WAIT, &mut fetched).await.is_ok();
        // On a slow link, the ISR changes more often than a response arrives.
        if !has_ended && arrivals.bytes() > 0 {
            arrivals.while_arriving(ARRIVAL_WAIT, fetched).await;
        }
        Some(true)
    }

    fn not_streamed(&mut self) -> Vec<Follower> {
        let assigned = self.assigned.borrow_and_update().clone();
        self.handover.reassign(assigned)
    }

    /// One fetch, or a pause where there is nothing to fetch. Sets `ends_soon` while it waits for
    /// a response that the leader sends at once.
    async fn fetch(&self, state: &mut FetcherState, ends_soon: &AtomicBool, arrivals: &Arrivals) {
        if let Some(steps) = state.steps.as_mut().filter(|steps| steps.is_step_full()) {
            steps.end_step().await;
        }

        if state.followers.is_empty() && !state.session.is_empty() {
            // This fetch only empties the session, so the stream gets the open connection first.
            tokio::time::sleep(FAILURE_PAUSE).await;
        }

        let now = timer_now();
        state.wake(now);
        if self.syncs {
            state.synced().await;
        }

        let size = self.response_size(state);
        if matches!(size, ResponseSize::AtMost(_)) && !state.followers.is_empty() {
            // Within a session, the leader would leave out a partition whose batch does not fit.
            state.session.restart();
        }
        let looked_at = self.look(state, now);
        let request = state.session.next(looked_at);
        let rests = state.resting.values().map(|(until, _)| *until).filter(|until| *until > now);
        let rest_over = rests.min();
        if state.session.is_empty() && request.forgotten.is_empty() {
            state.session.restart();
            if state.followers.is_empty() {
                return std::future::pending().await;
            }
            let until = rest_over.unwrap_or(now + self.options.settings.wait_max);
            return tokio::time::sleep_until(until.max(now + FAILURE_PAUSE)).await;
        }
        // What is written is answered at once, so that an idle cluster may sleep longer.
        let wait_max = self.options.settings.wait_max * if state.is_idle { 2 } else { 1 };
        let wait = rest_over.map_or(wait_max, |until| until.duration_since(now).min(wait_max));
        let is_first = std::mem::take(&mut state.is_new);
        let is_immediate = is_first || matches!(size, ResponseSize::AtMost(_));
        let wait = if is_immediate { Duration::ZERO } else { wait };
        ends_soon.store(is_immediate, Ordering::Relaxed);
        let body = wire::encode(&self.options, &request, wait, size);
        let limit = wait + ANSWER_LIMIT;
        let answer =
            self.options.links.transfer(self.leader, wire::FETCH, body, limit, arrivals).await;
        match answer {
            Ok(body) => {
                let bytes = body.len() as u64;
                let copied = self.take(state, body).await;
                if let Some(steps) = &mut state.steps {
                    steps.note(copied, bytes, now.elapsed());
                }
                // Those that were tried again, and have not failed again.
                state.resting.retain(|_, (until, _)| *until > now);
                self.hand_over(state);
            }
            Err(error) => {
                ends_soon.store(false, Ordering::Relaxed);
                self.pause(state, &error).await;
            }
        }
    }

    fn response_size(&self, state: &FetcherState) -> ResponseSize {
        match &state.steps {
            Some(steps) => steps.response_size(),
            None if self.may_stream() => ResponseSize::AtMost(BYTES_BEFORE_STREAM),
            None => ResponseSize::About(i32::MAX),
        }
    }

    fn may_stream(&self) -> bool {
        // Who sets a minimum wants the leader to wait for more records.
        self.options.settings.min_bytes <= 1
            && self.options.partitions.applied().borrow().compares_logs()
            && self.handover.is_open(timer_now())
    }

    /// Gives the partitions that have caught up to the stream, if the cluster has streams.
    fn hand_over(&self, state: &mut FetcherState) {
        if !state.caught_up.is_empty() && self.may_stream() {
            let FetcherState { caught_up, followers, moved, .. } = state;
            moved.extend(&*caught_up);
            self.handover.offer(caught_up.drain().filter_map(|key| followers.remove(&key)));
        }
    }

    /// Where the partitions are that may have moved; `None` for those that rest.
    fn look(&self, state: &mut FetcherState, now: Instant) -> Vec<(Key, Option<Following>)> {
        let mut keys = std::mem::take(&mut state.moved);
        if state.session.is_new() {
            keys = state.followers.keys().copied().collect();
        }
        let FetcherState { followers, resting, .. } = state;
        let mut here = |key: Key| {
            let follower = followers.get(&key)?;
            let following = follower.partition.following();
            let following = following.filter(|following| following.leader == self.leader)?;
            let pause = self.pause_of(follower, &following);
            if !pause.is_zero() {
                resting.insert(key, (now + pause, 0));
            }
            let rests = resting.get(&key).is_some_and(|(until, _)| *until > now);
            (!rests).then_some(following)
        };
        keys.into_iter().map(|key| (key, here(key))).collect()
    }

    /// How long a partition that is at `following` is not fetched.
    fn pause_of(&self, follower: &Follower, following: &Following) -> Duration {
        let is_safe = || follower.partition.log().synced_offset() >= following.position.offset;
        if follower.partition.is_suspended() || follower.has_no_room() {
            CROWDED_PAUSE
        } else if !follower.is_in_sync && follower.partition.awaits_repair() {
            // A fetch would take it into the ISR, and so let it lead.
            REPAIR_PAUSE
        } else if follower.partition.config().durability == Durability::Fsync && !is_safe() {
            // An answer that was given up is still being written, or the setting is new, and the
            // partition is about to move to a fetcher that syncs.
            FAILURE_PAUSE
        } else {
            let owed = |limit| self.options.partitions.take(0, limit);
            follower.limit.map_or(Duration::ZERO, owed).min(LIMITED_PAUSE)
        }
    }

    async fn pause(&self, state: &mut FetcherState, error: &PeerError) {
        let leader = self.leader;
        if state.failures == 0 {
            log::info!(%leader, %error, "cannot fetch from the leader; retrying");
        }
        state.session.restart();
        let pause = pause_after(state.failures, self.options.settings.backoff_max);
        state.failures = state.failures.saturating_add(1);
        tokio::time::sleep(pause).await;
    }

    /// Applies a response, and returns what it had for replicas that are not in sync.
    async fn take(&self, state: &mut FetcherState, body: Bytes) -> Vec<Copied> {
        let response = match wire::decode(body) {
            Some(response) if response.error == ErrorCode::None => response,
            Some(response) => {
                // Mostly, the leader has forgotten the session.
                let error = PeerError::NoAnswer(response.error.to_string());
                log::debug!(leader = %self.leader, %error, "starting a new fetch session");
                state.session.restart();
                if response.error != ErrorCode::FetchSessionIdNotFound {
                    self.pause(state, &error).await;
                }
                return Vec::new();
            }
            None => {
                let error = PeerError::NoAnswer("the response could not be decoded".to_owned());
                self.pause(state, &error).await;
                return Vec::new();
            }
        };
        state.failures = 0;
        state.session.answered(response.session_id);
        state.is_idle = response.partitions.is_empty();
        let (mut work, mut keys) = (Vec::with_capacity(response.partitions.len()), Vec::new());
        let mut copied = Vec::new();
        for answered in response.partitions {
            let asked = state.session.asked(&answered.key);
            let follower = asked.and_then(|asked| state.follower(&answered, &asked));
            if let (Some(follower), Some(asked)) = (follower, asked) {
                let bytes = answered.records.len() as u64;
                if let Some(limit) = follower.limit {
                    // The next look has it rest.
                    self.options.partitions.take(bytes, limit);
                }
                if !follower.is_in_sync {
                    copied.push(Copied { partition: follower.partition.clone(), bytes });
                }
                let may_have_holes = !follower.is_in_sync && follower.partition.log().has_gaps();
                let FetchedPartition { key, answer, records, .. } = answered;
                let is_plain = answer.error == ErrorCode::None && answer.diverging.is_none();
                keys.push((key, follower.is_in_sync && is_plain));
                let partition = follower.partition;
                work.push(Work { partition, asked, answer, records, may_have_holes });
            }
        }
        let outcomes = apply(&self.options, work).await;
        for ((key, is_caught_up), followed) in keys.into_iter().zip(outcomes) {
            state.moved.push(key);
            if is_caught_up && followed == Followed::Onward {
                state.caught_up.insert(key);
            } else {
                state.caught_up.remove(&key);
            }
            if followed == Followed::Later {
                state.fail(key, self.options.settings.backoff_max);
            }
        }
        copied
    }
}

impl FetcherState {
    /// `rounds` are those of the course before it.
    fn new(assigned: &[Follower], rounds: &HashMap<Key, Round>) -> Self {
        let grows = |one: &&Follower| one.limit == Some(ReplicationLimit::Growth);
        let round = |key| (key, rounds.get(&key).copied().unwrap_or_else(Round::new));
        let rounds: HashMap<Key, Round> =
            assigned.iter().filter(grows).map(|one| round(one.key())).collect();
        let limit = |one: &Follower| {
            one.limit.filter(|_| !rounds.get(&one.key()).is_some_and(Round::is_last))
        };
        let follower = |one: &Follower| (one.key(), Follower { limit: limit(one), ..one.clone() });
        let followers: HashMap<Key, Follower> = assigned.iter().map(follower).collect();
        Self {
            moved: followers.keys().copied().collect(),
            followers,
            session: Session::new(),
            steps: assigned.iter().any(|follower| !follower.is_in_sync).then(CopySteps::new),
            caught_up: HashSet::new(),
            rounds,
            resting: HashMap::new(),
            failures: 0,
            is_idle: false,
            is_new: true,
        }
    }

    /// Whom an answer is for, with the limit that still holds.
    fn follower(&mut self, answered: &FetchedPartition, asked: &Following) -> Option<Follower> {
        let follower = self.followers.get_mut(&answered.key)?;
        if let Some(round) = self.rounds.get_mut(&answered.key)
            && !round.is_slow(asked.position.offset, answered.answer.high_watermark)
        {
            follower.limit = None;
        }
        Some(follower.clone())
    }

    /// Has those looked at again that have rested.
    fn wake(&mut self, now: Instant) {
        let rested = self.resting.iter().filter(|(_, (until, _))| *until <= now);
        self.moved.extend(rested.map(|(key, _)| *key));
    }

    /// Waits until what the next fetch says is safe is on the disk.
    async fn synced(&self) {
        let moved = self.moved.iter().filter_map(|key| self.followers.get(key));
        for Follower { partition, .. } in moved {
            // One that fails has closed, and is not fetched.
            let _ = partition.synced(partition.log().log_end_offset()).await;
        }
    }

    fn fail(&mut self, key: Key, backoff_max: Duration) {
        let failures = self.resting.get(&key).map_or(0, |(_, failures)| *failures);
        let until = timer_now() + pause_after(failures, backoff_max);
        self.resting.insert(key, (until, failures.saturating_add(1)));
        self.session.forget_told(&key);
    }
}

fn pause_after(failures: u32, longest: Duration) -> Duration {
    FAILURE_PAUSE.saturating_mul(1 << failures.min(10)).min(longest.max(FAILURE_PAUSE))
}

#[cfg(test)]
mod tests {
    use gofka_core::tagged_fields::STRICT_MAX_BYTES;
    use kafka_protocol::messages::{FetchRequest, FetchResponse};
    use kafka_protocol::protocol::Decodable;
    use tokio::sync::mpsc;

    use super::*;
    use crate::replication::call_body;
    use crate::replication::testing::{HANG, LEADER, PlayedLeader, follower_of};

    #[tokio::test]
    async fn each_fetch_before_a_stream_is_small_and_makes_the_leader_name_every_partition() {
        let (sender, mut fetches) = mpsc::channel(1);
        let no_news = call_body(&FetchResponse::default().with_session_id(5), wire::FETCH.1);
        let leader = PlayedLeader::Responds(sender, no_news.into());
        let (mut fixture, options, follower) = follower_of(leader, "page-cache", HANG).await;
        fixture.enable_streams().await;

        let all = Assigned::from([(follower.key().0, [follower].into())]);
        let (_keeps_running, assigned) = watch::channel(all);
        let handover = Arc::default();
        tokio::spawn(Fetcher { options, leader: LEADER, syncs: false, assigned, handover }.run());

        for _ in 0..2 {
            let mut body = Bytes::from(fetches.recv().await.unwrap());
            let request = FetchRequest::decode(&mut body, wire::FETCH.1).unwrap();

            assert!(request.unknown_tagged_fields.contains_key(&STRICT_MAX_BYTES));
            assert_eq!((request.session_epoch, request.topics.len()), (0, 1));
        }
    }
}
