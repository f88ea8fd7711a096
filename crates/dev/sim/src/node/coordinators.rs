//! The coordinators of a node: a shard for each partition of their topic that the node leads. The
//! runner of the broker's `coordinator/` decides, appends and replays; messages, timers and the
//! wait for a commit are the simulator's own.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::coordinator::{DecidedReply, Runner, ShardLog, StateMachine, replay_batch};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{Batch, Compression};
use gofka_core::time::MonotonicMs;
use gofka_core::txn::{self, TransactionSettings};
use gofka_groups::group::{self, GroupSettings};
use gofka_groups::share::{self, CoordinatorSettings};
use gofka_storage::VerificationGuard;

use super::cx::Cx;
use super::replica::Replica;
use crate::Mutation;
use crate::messages::{Address, Call, Message, PartitionId, WriteMarker};

pub(super) type Replicas = BTreeMap<PartitionId, Replica>;

/// A client or a node, and its request.
type Caller = (Address, Call);

/// What the simulator has to know of a state machine to run it.
pub(super) trait Simulated: StateMachine {
    /// Whether unused state expires periodically.
    const EXPIRES: bool;

    fn limits() -> Self::Settings;

    fn answer(call: Call, reply: Self::Reply) -> Message;
}

impl Simulated for group::Shard {
    /// The generations of an expired group restart, which would look like going back.
    const EXPIRES: bool = false;

    fn limits() -> GroupSettings {
        GroupSettings { session_timeout_min_ms: 100, ..GroupSettings::default() }
    }

    fn answer(call: Call, reply: group::Reply) -> Message {
        Message::GroupReply(call, reply)
    }
}

impl Simulated for txn::Shard {
    const EXPIRES: bool = true;

    fn limits() -> TransactionSettings {
        TransactionSettings { id_expiration_ms: 500, ..TransactionSettings::default() }
    }

    fn answer(call: Call, reply: txn::Reply) -> Message {
        Message::TransactionReply(call, reply)
    }
}

impl Simulated for share::Shard {
    /// No log's start moves here.
    const EXPIRES: bool = false;

    fn limits() -> CoordinatorSettings {
        CoordinatorSettings {
            updates_per_snapshot: 10,
            snapshot_age_max_ms: i64::MAX,
            record_bytes_max: 1 << 19,
        }
    }

    fn answer(call: Call, reply: share::Reply) -> Message {
        Message::ShareStateReply(call, reply)
    }
}

/// One load of a shard. After a failed append, a shard is loaded again in the same leader epoch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ShardId {
    pub(super) partition: PartitionId,
    pub(super) epoch: LeaderEpoch,
    load: u64,
}

/// Something that has happened on a shard, true once its log is committed up to `decided`.
pub(super) struct ShardEvent<Event> {
    pub(super) shard: ShardId,
    pub(super) event: Event,
    pub(super) decided: Offset,
}

pub(super) struct Coordinators<M: Simulated> {
    shards: BTreeMap<PartitionId, Shard<M>>,
    loads: u64,
    /// Taken by the node.
    pub(super) events: Vec<ShardEvent<M::Event>>,
}

impl<M: Simulated> Default for Coordinators<M> {
    fn default() -> Self {
        Self { shards: BTreeMap::new(), loads: 0, events: Vec::new() }
    }
}

struct Shard<M: Simulated> {
    id: ShardId,
    created_at: MonotonicMs,
    /// `None` until everything up to `end` is committed and has been replayed.
    runner: Option<Runner<M, Caller>>,
    end: Offset,
    /// Replies that wait until the log is committed up to an offset.
    held: Vec<(Offset, Caller, M::Reply)>,
}

impl<M: Simulated> Coordinators<M> {
    /// Decides a command; one that writes in a transaction only where that has not ended since it
    /// was seen.
    pub(super) fn submit(
        &mut self,
        cx: &mut Cx<'_>,
        replicas: &mut Replicas,
        (from, call): Caller,
        partition: PartitionId,
        (command, within): (M::Command, Option<VerificationGuard>),
    ) {
        let refuse = |error| M::answer(call, M::unavailable(error));
        let (Some(shard), Some(replica)) =
            (self.shards.get_mut(&partition), replicas.get_mut(&partition))
        else {
            return cx.send(from, refuse(ErrorCode::NotCoordinator));
        };
        let Some(runner) = &mut shard.runner else {
            return cx.send(from, refuse(ErrorCode::CoordinatorLoadInProgress));
        };
        if let Some(seen) = within
            && let Err(error) = replica.log.check_transaction(seen)
        {
            return cx.send(from, refuse(error.code()));
        }
        let now = cx.now;
        let decided = runner.submit(&mut ReplicaLog { cx, replica }, now, (from, call), command);
        match decided {
            Ok(events) => shard.follow_up(cx, replica, events, &mut self.events),
            Err(_) => self.stop(cx, partition),
        }
    }

    /// Gives an order of the node's own, if this load of the shard is still in service.
    pub(super) fn command(
        &mut self,
        cx: &mut Cx<'_>,
        replicas: &mut Replicas,
        id @ ShardId { partition, .. }: ShardId,
        command: M::Command,
    ) {
        let shard = self.shards.get_mut(&partition).filter(|shard| shard.id == id);
        let (Some(shard), Some(replica)) = (shard, replicas.get_mut(&partition)) else { return };
        let Some(runner) = &mut shard.runner else { return };
        let now = cx.now;
        match runner.command(&mut ReplicaLog { cx, replica }, now, command) {
            Ok(events) => shard.follow_up(cx, replica, events, &mut self.events),
            Err(_) => self.stop(cx, partition),
        }
    }

    /// The same for the shard that there is now.
    pub(super) fn command_now(
        &mut self,
        cx: &mut Cx<'_>,
        replicas: &mut Replicas,
        partition: PartitionId,
        command: M::Command,
    ) {
        if let Some(id) = self.shards.get(&partition).map(|shard| shard.id) {
            self.command(cx, replicas, id, command);
        }
    }

    /// The state machine of a shard that is in service.
    pub(super) fn machine(&self, partition: PartitionId) -> Option<&M> {
        Some(self.shards.get(&partition)?.runner.as_ref()?.machine())
    }

    /// When this node began to load a shard that it has.
    pub(super) fn created_at(&self, partition: PartitionId) -> MonotonicMs {
        self.shards[&partition].created_at
    }

    /// Whether this load of a shard is in service.
    pub(super) fn is_here(&self, id: ShardId) -> bool {
        let shard = self.shards.get(&id.partition);
        shard.is_some_and(|shard| shard.id == id && shard.runner.is_some())
    }

    /// Writes the end of a transaction to the log of a shard.
    pub(super) fn end_transaction(
        &mut self,
        cx: &mut Cx<'_>,
        replica: &mut Replica,
        asked: &WriteMarker,
    ) -> Result<(Offset, Offset), ErrorCode> {
        let runner = self.shards.get_mut(&replica.id).and_then(|shard| shard.runner.as_mut());
        let runner = runner.ok_or(ErrorCode::NotLeaderOrFollower)?;
        let written = replica.append_marker(cx, asked)?;
        runner.marker_appended(written.0, asked.producer.id, asked.marker.commits);
        Ok(written)
    }

    /// Brings the shards into line with what the node leads and what is committed, and runs timers.
    pub(super) fn follow(&mut self, cx: &mut Cx<'_>, replicas: &mut Replicas) {
        let leads = |id: &PartitionId, epoch| {
            let replica = replicas.get(id);
            replica.is_some_and(|replica| replica.leads() && replica.image.leader_epoch == epoch)
        };
        let over = self.shards.iter().filter(|(id, shard)| !leads(id, shard.id.epoch));
        for id in over.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.stop(cx, id);
        }
        for (id, replica) in replicas {
            if !replica.leads() || replica.name.topic.as_str() != M::TOPIC {
                continue;
            }
            let shard = self.shards.entry(*id).or_insert_with(|| {
                self.loads += 1;
                Shard::new(replica, self.loads, cx.now.monotonic)
            });
            if shard.follow(cx, replica, &mut self.events).is_err() {
                self.stop(cx, *id);
            }
        }
    }

    /// Ends a shard; one that is still led here is loaded again.
    fn stop(&mut self, cx: &mut Cx<'_>, partition: PartitionId) {
        let Some(shard) = self.shards.remove(&partition) else { return };
        let error = ErrorCode::NotCoordinator;
        let waiting = shard.runner.into_iter().flat_map(|runner| runner.stop(error));
        let held = shard.held.into_iter().map(|(_, caller, _)| (caller, M::unavailable(error)));
        for ((to, call), reply) in waiting.chain(held) {
            cx.send(to, M::answer(call, reply));
        }
    }
}

impl<M: Simulated> Shard<M> {
    fn new(replica: &Replica, load: u64, created_at: MonotonicMs) -> Self {
        Self {
            id: ShardId { partition: replica.id, epoch: replica.image.leader_epoch, load },
            created_at,
            runner: None,
            end: replica.log.log_end_offset(),
            held: Vec::new(),
        }
    }

    fn follow(
        &mut self,
        cx: &mut Cx<'_>,
        replica: &mut Replica,
        happened: &mut Vec<ShardEvent<M::Event>>,
    ) -> Result<(), ErrorCode> {
        let (committed, now) = (replica.high_watermark(), cx.now);
        let Some(runner) = &mut self.runner else {
            if committed >= self.end {
                let mut runner: Runner<M, Caller> = Runner::new(load(replica, self.end), self.end);
                let events = runner.start(&mut ReplicaLog { cx, replica }, now)?;
                self.runner = Some(runner);
                self.follow_up(cx, replica, events, happened);
            }
            return Ok(());
        };
        if M::EXPIRES && cx.random.permille(10) {
            // No caller waits for the reply.
            let expire = M::expire_command();
            let events = runner.command(&mut ReplicaLog { cx, replica }, now, expire)?;
            self.follow_up(cx, replica, events, happened);
            return Ok(());
        }
        if runner.machine().next_deadline().is_some_and(|deadline| deadline <= now.monotonic) {
            let events = runner.on_timer(&mut ReplicaLog { cx, replica }, now)?;
            self.follow_up(cx, replica, events, happened);
        }
        for (_, (to, call), reply) in self.held.extract_if(.., |(up_to, ..)| *up_to <= committed) {
            cx.send(to, M::answer(call, reply));
        }
        Ok(())
    }

    /// Sends the replies that may be seen, holds the others back, and notes what has happened.
    fn follow_up(
        &mut self,
        cx: &mut Cx<'_>,
        replica: &Replica,
        events: Vec<M::Event>,
        happened: &mut Vec<ShardEvent<M::Event>>,
    ) {
        let Some(runner) = &mut self.runner else { return };
        let answers_early = cx.has(Mutation::CoordinatorsAnswerEarly);
        for ((to, call), DecidedReply { reply, committed }) in runner.take_replies() {
            let is_held = |up_to: &Offset| !answers_early && *up_to > replica.high_watermark();
            match committed.filter(is_held) {
                Some(up_to) => self.held.push((up_to, (to, call), reply)),
                None => cx.send(to, M::answer(call, reply)),
            }
        }
        let (shard, decided) = (self.id, runner.end());
        happened.extend(events.into_iter().map(|event| ShardEvent { shard, event, decided }));
    }
}

/// The log of a shard: the replica's, which makes the effects of an append known in the world.
struct ReplicaLog<'a, 'b> {
    cx: &'a mut Cx<'b>,
    replica: &'a mut Replica,
}

impl ShardLog for ReplicaLog<'_, '_> {
    fn compression(&self) -> Compression {
        Compression::None
    }

    fn batch_bytes_max(&self) -> usize {
        self.replica.log.config().batch_bytes_max()
    }

    fn append(&mut self, batch: Batch) -> Result<Offset, ErrorCode> {
        self.replica.append(self.cx, &[batch]).map(|(first, _)| first)
    }
}

fn load<M: Simulated>(replica: &Replica, end: Offset) -> M {
    let mut machine = M::new(Arc::new(M::limits()));
    for batch in replica.read_all(end) {
        let replayed = replay_batch(&mut machine, &batch, |_, _| {});
        replayed.expect("a coordinator's batches can be read");
    }
    machine
}
