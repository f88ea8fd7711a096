//! A shard of a coordinator: the runner of its state machine, with a lock, timers and tasks.
//!
//! Created by `apply_metadata`, used by any thread. The lock is held while a command runs, and
//! never across an await.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use gofka_core::coordinator::{DecidedReply, GrowthKind, Runner};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, PartitionIndex};
use gofka_core::time::{MonotonicMs, Now};
use gofka_node::log;
use gofka_node::metrics::{Metrics, Resource};
use gofka_node::state_budget::{GROWTH_PERCENT_MAX, StateBudget, StateShare};
use gofka_node::tasks::Tasks;
use gofka_replicas::partition::{Appended, Ended, Partition};
use gofka_storage::VerificationGuard;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use super::coordinator_type::CoordinatorType;
use super::partition_log::PartitionLog;
use super::pending::{Pending, coordinator_error};
use super::settings::TopicSettings;
use super::shard_timers::ShardTimers;

/// What shards share with their coordinator.
#[derive(Debug)]
pub(super) struct Shared<C: CoordinatorType> {
    pub(super) settings: TopicSettings,
    pub(super) reporter: C::Reporter,
    pub(super) state_budget: Arc<StateBudget>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) timers: ShardTimers,
    /// A shard failed and has to be loaded again.
    pub(super) reload: Notify,
    pub(super) stop: CancellationToken,
    pub(super) tasks: Tasks,
}

/// A shard: one partition of the coordinator's topic, in one term of its leader.
#[derive(Debug)]
pub struct ShardRuntime<C: CoordinatorType> {
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
    created_at: MonotonicMs,
    /// The `max.message.bytes` that the limits of the shard were made for.
    message_bytes_max: u32,
    shared: Arc<Shared<C>>,
    state: Mutex<State<C>>,
    has_started: AtomicBool,
}

#[derive(Debug)]
enum State<C: CoordinatorType> {
    /// The log is being read. The commands are decided after that.
    Loading(Vec<C::Command>),
    Active(Active<C>),
    /// The end. Where the broker still leads the partition, a new shard takes its place.
    Stopped,
}

#[derive(Debug)]
struct Active<C: CoordinatorType> {
    runner: Runner<C, oneshot::Sender<DecidedReply<C::Reply>>>,
    /// The earliest deadline that the timers know of.
    armed: Option<MonotonicMs>,
    /// It was loaded from a mirror's copy, which refuses the records that follow a load.
    is_read_only: bool,
    memory: StateShare,
}

impl<C: CoordinatorType> ShardRuntime<C> {
    pub(super) fn new(
        partition: Arc<Partition>,
        epoch: LeaderEpoch,
        created_at: MonotonicMs,
        message_bytes_max: u32,
        shared: Arc<Shared<C>>,
    ) -> Arc<Self> {
        let state = Mutex::new(State::Loading(Vec::new()));
        let has_started = AtomicBool::new(false);
        Arc::new(Self {
            partition,
            epoch,
            created_at,
            message_bytes_max,
            shared,
            state,
            has_started,
        })
    }

    pub(super) fn partition(&self) -> &Arc<Partition> {
        &self.partition
    }

    pub(super) fn index(&self) -> PartitionIndex {
        self.partition.name().partition
    }

    pub(super) fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    pub(super) fn created_at(&self) -> MonotonicMs {
        self.created_at
    }

    /// Where events are reported to.
    pub(super) fn reporter(&self) -> &C::Reporter {
        &self.shared.reporter
    }

    pub(super) fn message_bytes_max(&self) -> u32 {
        self.message_bytes_max
    }

    /// False while the events are reported that the loaded log itself has caused.
    pub(super) fn has_started(&self) -> bool {
        self.has_started.load(Relaxed)
    }

    pub(super) fn is_stopped(&self) -> bool {
        matches!(*self.state.lock(), State::Stopped)
    }

    /// Runs a task until the coordinator stops, which waits for the task.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.shared.stop.clone();
        self.shared.tasks.spawn(async move {
            stop.run_until_cancelled(task).await;
        });
    }

    /// Goes into service with a state machine that has replayed the log.
    pub(super) fn activate(self: &Arc<Self>, machine: C, now: Now) {
        let mut state = self.state.lock();
        let State::Loading(later) = &mut *state else { return };
        let later = std::mem::take(later);
        let mut runner = Runner::new(machine, self.partition.log().log_end_offset());
        let is_read_only = self.partition.config().read_only.is_some();
        let events =
            if is_read_only { Ok(Vec::new()) } else { runner.start(&mut self.log(now), now) };
        let memory = self.shared.state_budget.share();
        *state = State::Active(Active { runner, armed: None, is_read_only, memory });
        self.follow_up(&mut state, now, events);
        self.has_started.store(true, Relaxed);
        for command in later {
            self.command_locked(&mut state, now, command);
        }
    }

    /// Decides a command of the broker's own, whose reply nobody waits for. A shard that is being
    /// loaded decides the command later.
    pub(super) fn command(self: &Arc<Self>, now: Now, command: C::Command) {
        self.command_locked(&mut self.state.lock(), now, command);
    }

    fn command_locked(self: &Arc<Self>, state: &mut State<C>, now: Now, command: C::Command) {
        match state {
            State::Loading(later) => later.push(command),
            State::Active(active) => {
                let events = active.runner.command(&mut self.log(now), now, command);
                self.follow_up(state, now, events);
            }
            State::Stopped => {}
        }
    }

    /// Decides `command`. When this returns, its records are appended, and the next command sees
    /// its effects.
    pub(super) fn submit(self: &Arc<Self>, now: Now, command: C::Command) -> Pending<C> {
        self.submit_if(now, command, || Ok(()))
    }

    /// The same for a command that writes in a transaction. The command is refused where the
    /// transaction has ended since it was `seen`, or its producer is fenced.
    pub(super) fn submit_in_transaction(
        self: &Arc<Self>,
        now: Now,
        command: C::Command,
        seen: VerificationGuard,
    ) -> Pending<C> {
        // Nobody else writes to the partition: what holds now holds at the append.
        self.submit_if(now, command, || {
            self.partition.log().check_transaction(seen).map_err(|error| error.code())
        })
    }

    fn submit_if(
        self: &Arc<Self>,
        now: Now,
        command: C::Command,
        may: impl FnOnce() -> Result<(), ErrorCode>,
    ) -> Pending<C> {
        if C::only_writes(&command) && self.partition.is_under_min_isr() {
            return Pending::refused(coordinator_error(ErrorCode::NotEnoughReplicas));
        }
        if self.partition.may_be_outdated() {
            // Another broker may coordinate by now.
            return Pending::refused(ErrorCode::NotCoordinator);
        }
        let mut state = self.state.lock();
        let active = match &mut *state {
            State::Loading(_) => return Pending::refused(ErrorCode::CoordinatorLoadInProgress),
            State::Stopped => return Pending::refused(ErrorCode::NotCoordinator),
            State::Active(active) => active,
        };
        if let Err(error) = may() {
            return Pending::refused(error);
        }
        if let Err(error) = self.check_memory(active, &command, now) {
            if let Some(note) = C::after_refusal(command) {
                self.command_locked(&mut state, now, note);
            }
            return Pending::refused(error);
        }

        let (sender, receiver) = oneshot::channel();
        let events = active.runner.submit(&mut self.log(now), now, sender, command);
        self.follow_up(&mut state, now, events);
        Pending::waiting(receiver, self.clone(), self.shared.settings.commit_timeout)
    }

    /// Refuses a command that would add state for which there is no memory (ADR 46).
    fn check_memory(
        &self,
        active: &Active<C>,
        command: &C::Command,
        now: Now,
    ) -> Result<(), ErrorCode> {
        let budget = &self.shared.state_budget;
        let producers = self.partition.producer_state_budget();
        if !budget.may_be_full() && !producers.may_be_full() {
            return Ok(());
        }
        let Some(growth) = active.runner.machine().growth(command) else { return Ok(()) };

        let has_room = match growth.kind {
            GrowthKind::NewOwner => !budget.has_reached(100),
            GrowthKind::Lasting => !budget.has_reached(GROWTH_PERCENT_MAX),
            GrowthKind::Temporary { partitions } => {
                budget.has_room_for_transaction(partitions)
                    && producers.has_room_for_transaction(partitions)
            }
        };
        if !has_room {
            self.shared.metrics.shortages.note(Resource::Memory, growth.owner, 1, now.monotonic);
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }

        // Otherwise each restart would let more state in, until the other shards have loaded.
        if growth.kind == GrowthKind::NewOwner && budget.may_be_full() {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        }
        Ok(())
    }

    /// Ends a transaction that may have written here.
    pub(super) fn end_transaction(&self, ended: &Ended, now: Now) -> Result<Appended, ErrorCode> {
        let mut state = self.state.lock();
        // Transactions look for the leader of a partition, not for a coordinator.
        let State::Active(active) = &mut *state else { return Err(ErrorCode::NotLeaderOrFollower) };
        let appended = self.partition.append_marker(ended, Some(self.epoch), now.wall)?;
        let (at, producer) = (appended.first_offset, ended.producer.id);
        active.runner.marker_appended(at, producer, ended.marker.commits);
        Ok(appended)
    }

    /// The process has stood still.
    pub(super) fn stood_still(self: &Arc<Self>, now: Now) {
        let mut state = self.state.lock();
        let State::Active(active) = &mut *state else { return };
        let events = active.runner.stood_still(&mut self.log(now), now);
        self.follow_up(&mut state, now, events);
    }

    /// Runs the timers that are due.
    pub(super) fn on_timer(self: &Arc<Self>, now: Now) {
        let mut state = self.state.lock();
        let State::Active(active) = &mut *state else { return };
        active.armed = None;
        let events = active.runner.on_timer(&mut self.log(now), now);
        self.follow_up(&mut state, now, events);
    }

    fn log(&self, now: Now) -> PartitionLog<'_> {
        PartitionLog {
            partition: &self.partition,
            epoch: self.epoch,
            compression: self.shared.settings.compression,
            now: now.wall,
        }
    }

    /// Sends the replies that the runner has decided, reports its events, and sets the timer. Where
    /// the runner could not append, the shard stops.
    fn follow_up(
        self: &Arc<Self>,
        state: &mut State<C>,
        now: Now,
        events: Result<Vec<C::Event>, ErrorCode>,
    ) {
        let State::Active(active) = state else { return };
        let events = match events {
            Ok(events) => events,
            Err(error) => return self.fail_locked(state, error),
        };
        for (sender, decided) in active.runner.take_replies() {
            // Where the connection is gone, nobody receives the reply.
            let _ = sender.send(decided);
        }
        if !events.is_empty() {
            C::report(self, now, events, active.runner.end());
        }
        active.memory.set(active.runner.machine().state_bytes());
        self.arm(active);
    }

    fn arm(&self, active: &mut Active<C>) {
        let Some(next) = active.runner.machine().next_deadline() else { return };
        // A later deadline is found when the timer of the earlier one goes off.
        if active.armed.is_none_or(|armed| next < armed) {
            active.armed = Some(next);
            self.shared.timers.set(next, self.index());
        }
    }

    /// Has the shard loaded again if its log has records that the shard has not appended, or
    /// has become writable.
    pub(super) fn reload_if_behind(&self) {
        let mut state = self.state.lock();
        if let State::Active(active) = &*state
            && (active.runner.end() != self.partition.log().log_end_offset()
                || (active.is_read_only && self.partition.config().read_only.is_none()))
        {
            self.fail_locked(&mut state, ErrorCode::CoordinatorLoadInProgress);
        }
    }

    /// Stops the shard because its log failed with `error`, and has it loaded again.
    pub fn fail(&self, error: ErrorCode) {
        let mut state = self.state.lock();
        if matches!(*state, State::Active(_)) {
            self.fail_locked(&mut state, error);
        }
    }

    fn fail_locked(&self, state: &mut State<C>, error: ErrorCode) {
        self.stop_locked(state, coordinator_error(error));
        self.shared.reload.notify_one();
    }

    /// Sends every waiting client to look for the coordinator elsewhere.
    pub(super) fn stop(&self) {
        self.stop_locked(&mut self.state.lock(), ErrorCode::NotCoordinator);
    }

    fn stop_locked(&self, state: &mut State<C>, error: ErrorCode) {
        let State::Active(active) = std::mem::replace(state, State::Stopped) else { return };
        log::debug!(
            partition = %self.partition.name(), %error,
            "stopped coordinating this partition"
        );
        // Members that wait, and the request whose records were not appended.
        for (sender, reply) in active.runner.stop(error) {
            let _ = sender.send(DecidedReply { reply, committed: None });
        }
    }

    /// What `look` finds on the shard, if that is in service.
    pub(super) fn look<T>(&self, look: impl FnOnce(&C) -> T) -> Option<T> {
        match &*self.state.lock() {
            State::Active(active) => Some(look(active.runner.machine())),
            State::Loading(_) | State::Stopped => None,
        }
    }
}
