//! The broker's incremental fetch sessions: the state machine behind a lock, with random ids.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::fetch_session::{
    FetchKind, FetchPlan, FetchSessions, FetchTarget, PartitionKey, SessionLimits,
    SessionPartitionState, SessionRequest, SessionResponse, TargetState,
};
use gofka_core::ids::NodeId;
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use uuid::Uuid;

use super::kept_timer::KeptTimer;
use super::parked::ParkedPartitions;
use super::replica::Partition;

/// What lasts from one fetch of a follower to its next.
#[derive(Debug, Default)]
pub struct SessionState {
    /// What is not in the plans.
    pub parked: ParkedPartitions,
    /// For how long news of a commit waits for records.
    pub news_timer: KeptTimer,
}

/// A follower's session, as one of its fetches has it.
#[derive(Clone, Debug)]
pub struct FollowerSession {
    id: i32,
    /// What its fetches share.
    pub kept: Arc<SessionState>,
    /// Whose it is.
    pub follower: NodeId,
    /// Until when the fetch may wait for records.
    pub deadline: MonotonicMs,
}

/// All sessions.
#[derive(Debug)]
pub struct FetchSessionTable {
    sessions: Mutex<FetchSessions>,
    /// By session, for followers. Locked first.
    kept: Mutex<HashMap<i32, Arc<SessionState>>>,
}

impl FetchSessionTable {
    /// No sessions yet, and never more than `slots`.
    pub fn new(slots: usize) -> Self {
        let limits = SessionLimits { slots, ..SessionLimits::default() };
        Self { sessions: Mutex::new(FetchSessions::new(limits)), kept: Mutex::default() }
    }

    /// Takes a request in.
    pub fn begin(&self, now: MonotonicMs, request: SessionRequest) -> Result<FetchPlan, ErrorCode> {
        self.sessions.lock().begin(now, request)
    }

    /// The same for a follower. The plan lacks what is parked.
    pub fn begin_following(
        &self,
        now: MonotonicMs,
        session: SessionRequest,
        follower: NodeId,
        max_wait: Duration,
    ) -> Result<(FetchPlan, Option<FollowerSession>), ErrorCode> {
        let known = self.kept.lock().get(&session.id).cloned();
        if let Some(kept) = &known {
            let named = session.targets.iter().map(|(key, _)| key).chain(&session.forgotten);
            self.put_back(session.id, kept.parked.take(named));
        }
        let plan = self.begin(now, session)?;
        let FetchKind::Incremental { id } = plan.kind else {
            self.kept.lock().retain(|id, _| self.sessions.lock().contains(*id));
            return Ok((plan, None));
        };
        let kept = known.unwrap_or_else(|| self.kept.lock().entry(id).or_default().clone());
        kept.parked.fetched(now);
        Ok((plan, Some(FollowerSession { id, kept, follower, deadline: now.after(max_wait) })))
    }

    /// What has to be added to the plan of a fetch, since it is parked no more.
    pub fn unpark(&self, session: &FollowerSession) -> Vec<(PartitionKey, FetchTarget)> {
        self.put_back(session.id, session.kept.parked.take(std::iter::empty()))
    }

    /// Parks those of `silent` that have been so for several answers.
    pub fn park<'a>(
        &self,
        session: &FollowerSession,
        silent: impl Iterator<Item = (&'a PartitionKey, &'a Arc<Partition>)>,
    ) {
        for (key, partition) in silent {
            let quiet = self.sessions.lock().take_quiet(session.id, key);
            if let Some(state) = quiet {
                session.kept.parked.park(session.follower, state, partition);
            }
        }
    }

    fn put_back(&self, id: i32, states: Vec<TargetState>) -> Vec<(PartitionKey, FetchTarget)> {
        let targets = states.iter().map(|state| (state.key.clone(), state.target)).collect();
        if !states.is_empty() {
            self.sessions.lock().put_back(id, states);
        }
        targets
    }

    /// Decides what goes into the answer.
    pub fn finish(
        &self,
        now: MonotonicMs,
        plan: &FetchPlan,
        news: &[SessionPartitionState],
    ) -> SessionResponse {
        self.sessions.lock().finish(now, plan, news, random_id)
    }
}

fn random_id() -> i32 {
    Uuid::new_v4().as_u128() as i32
}
