//! Works through a plan, and decides when a new one is needed.
//!
//! The plan is only in memory. A broker that takes over plans again from what has moved so far.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use gofka_core::ids::NodeId;
use gofka_core::time::MonotonicMs;

use super::settings::{Mode, Settings};
use super::survey::{DiskReport, Situation, Survey};
use crate::decisions::{copying, is_over};
use crate::image::{BrokerImage, PartitionId};
use crate::request_types::{BalancerChange, BalancerMove};

/// After this time, a plan is recomputed with new sizes and disk space.
const PLAN_LIFETIME: Duration = Duration::from_secs(60);
/// The time before a run that cannot proceed is planned again. It doubles up to [`PLAN_LIFETIME`].
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// How often continuous balancing checks whether a node that is down has timed out.
const TIMEOUT_CHECK: Duration = Duration::from_secs(1);
/// The most moves in one request. Only changes of leaders and small copies come in such numbers.
const MOVES_PER_STEP: usize = 256;
/// A copy of at least this size takes one of `replica.balancing.concurrent.moves`. A smaller one
/// takes its share, because it ends in less time than a step takes.
const FULL_COPY_BYTES: u64 = 1 << 20;
/// The least that a copy counts for, which limits their number.
const COPY_BYTES_MIN: u64 = FULL_COPY_BYTES / 64;

/// What the caller does next.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing, until the metadata changes.
    Idle,
    /// Nothing, until the metadata changes or this time has passed.
    Wait(Duration),
    /// Make a survey for the current goal, and pass it to [`Driver::take_plan`].
    Survey,
    /// Send this to the controller, and pass the result to [`Driver::note_result`].
    Change(BalancerChange),
}

/// What a plan relies on, besides the replicas that the controller checks for each move.
#[derive(Debug, PartialEq, Eq)]
struct Assumptions {
    generation: u64,
    settings: Settings,
    live: Vec<NodeId>,
    lost: BTreeSet<NodeId>,
    has_other_moves: bool,
}

impl Assumptions {
    fn of(situation: &Situation<'_>) -> Self {
        Self {
            generation: situation.state.generation,
            settings: situation.settings,
            live: situation.image.live_brokers().map(|broker| broker.id).collect(),
            lost: situation.lost.clone(),
            has_other_moves: situation.has_other_moves(),
        }
    }
}

#[derive(Debug)]
struct Schedule {
    assumptions: Assumptions,
    /// The moves that have not been sent to the controller.
    moves: VecDeque<BalancerMove>,
    /// What the copy of each planned partition counts for.
    copy_bytes: BTreeMap<PartitionId, u64>,
    /// The cluster will have changed when all moves have finished, so a new plan is due then.
    has_work: bool,
    expires: MonotonicMs,
}

/// The state of the broker that runs the balancer.
#[derive(Debug, Default)]
pub struct Driver {
    schedule: Option<Schedule>,
    /// When the last plan was made, and which nodes were lost then.
    last_check: Option<(MonotonicMs, BTreeSet<NodeId>)>,
    /// The last pause of a run that could not proceed.
    pause: Duration,
}

impl Driver {
    /// The next step.
    pub fn next(&mut self, situation: &Situation<'_>, now: MonotonicMs) -> Step {
        let Situation { image, state, settings, .. } = situation;
        let generation = state.generation;
        let has_completed = state.moving.iter().any(|id| is_over(image, *id));
        let moves = if state.is_paused { Vec::new() } else { self.next_moves(situation, now) };
        if has_completed || !moves.is_empty() {
            // The controller starts fewer if others have started since this image.
            let copies = moves.iter().filter(|one| one.added().next().is_some()).count();
            let limit = copying(image, state).count() + copies;
            return Step::Change(BalancerChange::Advance { generation, moves, limit });
        }
        let is_continuous = settings.mode == Mode::Continuous;
        if state.is_paused || !(state.is_running || is_continuous) {
            return Step::Idle;
        }
        let pause = match (&self.schedule, &self.last_check) {
            (Some(schedule), _) => schedule.expires.since(now),
            (None, Some((at, lost))) if !state.is_running && *lost == situation.lost => {
                settings.interval.saturating_sub(now.since(*at))
            }
            (None, _) => Duration::ZERO,
        };
        let may_time_out = |it: &BrokerImage| it.fenced && !situation.lost.contains(&it.id);
        if pause.is_zero() {
            Step::Survey
        } else if is_continuous && image.brokers.values().any(|broker| may_time_out(broker)) {
            Step::Wait(pause.min(TIMEOUT_CHECK))
        } else {
            Step::Wait(pause)
        }
    }

    /// The change that reverts the moves whose target has a full disk, by the `reports` of
    /// [`Situation::targets`]. The next plan chooses other targets.
    pub fn avoid_full_disks(
        &mut self,
        situation: &Situation<'_>,
        reports: &BTreeMap<NodeId, DiskReport>,
    ) -> Option<BalancerChange> {
        let moves = Some(situation.reversals(reports)).filter(|moves| !moves.is_empty())?;
        *self = Self::default();
        let (generation, limit) = (situation.state.generation, situation.settings.concurrent_moves);
        Some(BalancerChange::Advance { generation, moves, limit })
    }

    fn longer_pause(&mut self) -> Duration {
        self.pause = (self.pause * 2).clamp(RETRY_PAUSE, PLAN_LIFETIME);
        self.pause
    }

    /// Takes as many moves from the plan as may start now. Drops a plan that is out of date.
    fn next_moves(&mut self, situation: &Situation<'_>, now: MonotonicMs) -> Vec<BalancerMove> {
        let Situation { image, state, settings, .. } = situation;
        self.schedule.take_if(|it| {
            let is_done = it.has_work && it.moves.is_empty() && state.moving.is_empty();
            let has_changed = it.assumptions != Assumptions::of(situation);
            if has_changed {
                self.pause = Duration::ZERO;
            }
            is_done || has_changed || now >= it.expires
        });
        let Some(schedule) = &mut self.schedule else { return Vec::new() };
        let bytes_of = |id| schedule.copy_bytes.get(&id).copied().unwrap_or(FULL_COPY_BYTES);
        let used = copying(image, state).map(bytes_of).sum();
        let mut free = (settings.concurrent_moves as u64 * FULL_COPY_BYTES).saturating_sub(used);
        let fits = |one: &&BalancerMove| {
            let needed = one.added().next().map_or(0, |_| bytes_of(one.partition));
            free.checked_sub(needed).inspect(|left| free = *left).is_some()
        };
        let count = schedule.moves.iter().take(MOVES_PER_STEP).take_while(fits).count();
        schedule.moves.drain(..count).collect()
    }

    /// Takes the plan of `survey`. Returns the change that ends the run, if nothing is left to do.
    pub fn take_plan(
        &mut self,
        situation: &Situation<'_>,
        survey: &Survey,
        now: MonotonicMs,
    ) -> Option<BalancerChange> {
        let Situation { image, state, settings, .. } = situation;
        let counted = |(one, bytes): (BalancerMove, Option<u64>)| {
            let bytes = bytes.unwrap_or(FULL_COPY_BYTES);
            let counted = (one.partition, bytes.clamp(COPY_BYTES_MIN, FULL_COPY_BYTES));
            (one, counted)
        };
        let (moves, copy_bytes): (VecDeque<_>, _) = survey.moves().map(counted).unzip();
        let has_work = !moves.is_empty() || !state.moving.is_empty();
        let expires = now.after(if has_work { PLAN_LIFETIME } else { self.longer_pause() });
        let assumptions = Assumptions::of(situation);
        self.schedule = Some(Schedule { assumptions, moves, copy_bytes, has_work, expires });
        self.last_check = Some((now, situation.lost.clone()));
        let is_drained = || state.draining.iter().all(|node| !image.has_replicas_on(*node));
        let is_done = state.is_running && !has_work && survey.waits.is_empty() && is_drained();
        let elects = state.is_requested || (settings.mode != Mode::Off && settings.elects_leaders);
        if !state.is_running {
            self.pause = Duration::ZERO;
        }
        is_done.then_some(BalancerChange::Finish { generation: state.generation, elects })
    }

    /// Notes how many moves of `change` have started. If none has, the plan no longer fits the
    /// cluster. The pause before the next plan keeps a refused move from being sent again at once.
    pub fn note_result(&mut self, change: &BalancerChange, started: usize, now: MonotonicMs) {
        let has_moves =
            matches!(change, BalancerChange::Advance { moves, .. } if !moves.is_empty());
        if started > 0 {
            self.pause = Duration::ZERO;
        } else if has_moves {
            let expires = now.after(self.longer_pause());
            if let Some(schedule) = &mut self.schedule {
                schedule.moves.clear();
                (schedule.has_work, schedule.expires) = (false, expires);
            }
            self.last_check = None;
        }
    }
}
