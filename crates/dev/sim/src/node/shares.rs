//! What a node does for share groups beside coordinating them, as the broker's `share/` does it:
//! it keeps the share partitions that it leads, and sets up those of the groups that it
//! coordinates.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::config::OffsetReset;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex};
use gofka_core::record::split;
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::SHARE_GROUP_STATE;
use gofka_groups::group::{self, GroupId, MemberId, ShareCommand, TopicIdPartition};
use gofka_groups::share::{
    Acknowledgement, Command, DeadLetter, DeadLetterBatch, DeadLetterTopic, Delays, LogBatch,
    Operation, Reply, ShareKey, SharePartition, ShareSettings, ShareState, UNFINISHED_MAX, Verdict,
    Wanted, WriteNumber,
};
use gofka_raft::MetadataImage;

use super::coordinators::{Coordinators, Replicas, ShardEvent, ShardId};
use super::cx::Cx;
use super::replica::Replica;
use super::transactions::{ANSWER_LIMIT, home, partition};
use crate::Mutation;
use crate::fact::{Fact, Term};
use crate::messages::{Address, Call, Delivery, Message, PartitionId, Produce, Read};
use crate::plan::{DEAD_LETTERS_TOPIC, FaultKind, QUEUE};

const LOCK: Duration = Duration::from_millis(600);
/// After a refusal.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct Shares {
    led: BTreeMap<PartitionId, LeaderState>,
    jobs: Vec<Job>,
}

/// A request to another node, which is retried until it has a response.
#[derive(Clone, Copy, Default)]
struct Attempt {
    call: Option<Call>,
    again_at: MonotonicMs,
}

/// A share partition in one term of its leader.
struct LeaderState {
    term: Term,
    /// `None` until the coordinator has given its state.
    machine: Option<SharePartition>,
    /// The coordinator is asked one thing at a time.
    asked: Attempt,
    writing: Option<WriteNumber>,
    receipts: Vec<Receipt>,
    letters: (Attempt, Vec<DeadLetter>),
}

/// The caller that waits for a write, and the records that the write completes.
struct Receipt {
    write: WriteNumber,
    to: (Address, Call),
    done: Vec<Offset>,
}

/// A group coordinator's request to the share coordinators.
struct Job {
    shard: ShardId,
    decided: Offset,
    group: GroupId,
    left: Vec<(TopicIdPartition, Operation)>,
    asked: Attempt,
}

impl Attempt {
    fn is_due(&self, cx: &Cx<'_>) -> bool {
        self.again_at <= cx.now.monotonic
    }

    /// Sends what `message` makes of a new call to the leader of `id`, if there is one.
    fn send(
        &mut self,
        cx: &mut Cx<'_>,
        (image, id): (&MetadataImage, Option<PartitionId>),
        message: impl FnOnce(Call, PartitionId) -> Message,
    ) {
        let Some((id, leader)) = id.and_then(|id| Some((id, partition(image, id)?.leader?))) else {
            return *self = Self { call: None, again_at: cx.now.monotonic.after(PAUSE) };
        };
        let call = cx.call();
        *self = Self { call: Some(call), again_at: cx.now.monotonic.after(ANSWER_LIMIT) };
        cx.send(Address::Node(leader), message(call, id));
    }

    fn ask(&mut self, cx: &mut Cx<'_>, image: &MetadataImage, key: ShareKey, operation: Operation) {
        let home = home(image, SHARE_GROUP_STATE, &"-".repeat(key.partition.index.0 as usize));
        let command = Box::new(Command::Ask { key, exists: true, operation });
        self.send(cx, (image, home), |call, home| Message::ShareState(call, home, command));
    }

    /// Whether `call` is its own, which is over then.
    fn ends(&mut self, cx: &Cx<'_>, call: Call, has_succeeded: bool) -> bool {
        let is_its = self.call == Some(call);
        if is_its {
            let pause = if has_succeeded { Duration::ZERO } else { PAUSE };
            *self = Self { call: None, again_at: cx.now.monotonic.after(pause) };
        }
        is_its
    }
}

impl Shares {
    /// Locks some records for a member; the share partition is loaded first if necessary.
    pub(super) fn acquire(
        &mut self,
        cx: &mut Cx<'_>,
        replica: &Replica,
        member: &MemberId,
    ) -> Result<Delivery, ErrorCode> {
        replica.check_epoch(LeaderEpoch::NONE)?;
        let term = Term { partition: replica.id, epoch: replica.image.leader_epoch };
        let led = self.led.entry(replica.id).or_insert_with(|| LeaderState::new(term));
        let machine = led.machine.as_mut().ok_or(ErrorCode::CoordinatorLoadInProgress)?;
        let (mut ranges, now) = (Vec::new(), cx.now.monotonic);
        if let Some(from) = machine.next_offset().filter(|it| *it < replica.high_watermark()) {
            let (partition, leader_epoch) = (term.partition, term.epoch);
            let read =
                replica.read(cx, Read { partition, from, leader_epoch, committed: false })?;
            let batches = split(read.records).expect("a log consists of batches");
            let batches = batches.iter().map(|it| it.header.base_offset..it.header.next_offset());
            let log_batch = |offsets| LogBatch { offsets, is_hidden: false, waits: Vec::new() };
            let (records, is_strict) = (cx.random.between(20, 100) as i64, cx.random.permille(500));
            let wanted = Wanted { member, records, is_strict, range_size: 10 };
            ranges =
                machine.acquire(now, &wanted, from, &batches.map(log_batch).collect::<Vec<_>>());
        }
        for range in &ranges {
            let (offsets, lasts) = (range.offsets.clone(), now..now.after(LOCK));
            cx.tell(Fact::Locks { term, offsets, lasts });
        }
        let is_at_end = !machine.is_busy() && machine.start() >= replica.log.log_end_offset();
        Ok(Delivery { ranges, is_at_end })
    }

    /// Applies a member's acknowledgements, and responds when they are written.
    pub(super) fn acknowledge(
        &mut self,
        cx: &mut Cx<'_>,
        to: (Address, Call),
        (partition, member): (PartitionId, &MemberId),
        all: &[Acknowledgement],
    ) {
        let answer = |cx: &mut Cx<'_>, outcome| cx.send(to.0, Message::Acknowledged(to.1, outcome));
        let Some(LeaderState { term, machine: Some(machine), receipts, .. }) =
            self.led.get_mut(&partition)
        else {
            return answer(cx, Err(ErrorCode::NotLeaderOrFollower));
        };
        let start = machine.start();
        let write = match machine.acknowledge(cx.now, member, all) {
            Ok(Some(write)) => write,
            other => return answer(cx, other.map(drop).map_err(|error| error.code)),
        };
        let mut done = Vec::new();
        for one in all.iter().filter(|one| one.first >= start) {
            let accepts = one.verdict == Verdict::Accept;
            cx.tell(Fact::Unlocks { term: *term, offset: one.first, accepts });
            done.extend((one.verdict != Verdict::Release).then_some(one.first));
        }
        let receipt = Receipt { write, to, done };
        if cx.has(Mutation::AcknowledgedBeforeWritten) {
            return receipt.give(cx, *term, Ok(()));
        }
        receipts.push(receipt);
    }

    /// Takes the response of a share coordinator.
    pub(super) fn told(&mut self, cx: &mut Cx<'_>, call: Call, reply: &Reply) {
        for job in &mut self.jobs {
            if job.asked.ends(cx, call, reply.is_ok()) && reply.is_ok() {
                job.left.pop();
            }
        }
        for led in self.led.values_mut() {
            if !led.asked.ends(cx, call, reply.is_ok()) {
                continue;
            }
            match (reply, &led.machine) {
                (_, Some(_)) => led.written(cx, reply.is_ok()),
                (Ok(state), None) => {
                    let (leader_epoch, start) = (led.term.epoch, state.start.max(Offset::ZERO));
                    let state = ShareState { leader_epoch, start, ..state.clone() };
                    led.machine = Some(SharePartition::new(&state, settings(cx)));
                }
                (Err(_), None) => {}
            }
        }
    }

    /// Takes the response of the dead-letter topic.
    pub(super) fn produced(&mut self, cx: &mut Cx<'_>, call: Call, has_succeeded: bool) {
        for LeaderState { term, machine, letters: (asked, letters), .. } in self.led.values_mut() {
            if let Some(machine) = machine
                && asked.ends(cx, call, has_succeeded)
                && has_succeeded
            {
                let offsets = letters.iter().map(|letter| letter.offset).collect();
                cx.tell(Fact::DeadLetters { partition: term.partition, offsets });
                machine.dead_letters_written(letters);
            }
        }
    }

    /// Does what is due, for share partitions and for groups.
    pub(super) fn follow(
        &mut self,
        cx: &mut Cx<'_>,
        image: &MetadataImage,
        replicas: &mut Replicas,
        groups: &mut Coordinators<group::Shard>,
    ) {
        self.led.retain(|id, led| {
            let is_led = |it: &&Replica| it.leads() && it.image.leader_epoch == led.term.epoch;
            replicas.get(id).filter(is_led).inspect(|it| led.follow(cx, image, it)).is_some()
        });
        for ShardEvent { shard, event, decided } in std::mem::take(&mut groups.events) {
            if let group::Event::ShareState { group, operations: left } = event {
                self.jobs.push(Job { shard, decided, group, left, asked: Attempt::default() });
            }
        }
        self.jobs.retain(|job| groups.is_here(job.shard));
        for job in &mut self.jobs {
            let committed = replicas.get(&job.shard.partition).map(Replica::high_watermark);
            if let Some((partition, operation)) = job.left.last()
                && committed >= Some(job.decided)
                && job.asked.is_due(cx)
            {
                let key = ShareKey { group: job.group.clone(), partition: *partition };
                job.asked.ask(cx, image, key, operation.clone());
            }
        }
        for job in self.jobs.extract_if(.., |job| job.left.is_empty()) {
            let done = ShareCommand::StateChanged(BTreeMap::new());
            groups.command(cx, replicas, job.shard, group::Command::Share(job.group, done));
        }
    }
}

impl LeaderState {
    fn new(term: Term) -> Self {
        let (asked, receipts, letters) = Default::default();
        Self { term, machine: None, asked, writing: None, receipts, letters }
    }

    fn follow(&mut self, cx: &mut Cx<'_>, image: &MetadataImage, replica: &Replica) {
        let PartitionId { topic, index } = self.term.partition;
        let key = || ShareKey {
            group: GroupId::new(QUEUE),
            partition: TopicIdPartition { topic, index },
        };
        if self.asked.is_due(cx) {
            self.written(cx, false);
        }
        let Some(machine) = &mut self.machine else {
            if self.asked.is_due(cx) {
                self.asked.ask(cx, image, key(), Operation::Read(self.term.epoch));
            }
            return;
        };
        let mut now = cx.now;
        if cx.has(Mutation::LocksEndEarly) {
            now.monotonic = now.monotonic.after(LOCK / 2);
        }
        machine.on_timer(now);
        if self.asked.is_due(cx)
            && let Some((number, state)) = machine.take_write()
        {
            self.writing = Some(number);
            self.asked.ask(cx, image, key(), Operation::Write(state));
        }
        let (asked, letters) = &mut self.letters;
        if !asked.is_due(cx) || machine.dead_letters().next().is_none() {
            return;
        }
        let mut batch = DeadLetterBatch::new(QUEUE, replica.name.clone(), cx.now.wall, 2_000);
        *letters = machine.dead_letters().take_while(|it| batch.push(*it, None)).collect();
        let topic = image.topic(DEAD_LETTERS_TOPIC);
        let to = topic.map(|it| PartitionId { topic: it.id, index: PartitionIndex(0) });
        asked.send(cx, (image, to), |call, partition| {
            Message::Produce(call, Produce { partition, records: batch.build(), within: None })
        });
        if cx.has(Mutation::DeadLettersAreNotAwaited) {
            machine.dead_letters_written(letters);
        }
    }

    /// Ends the write that is under way, if there is one.
    fn written(&mut self, cx: &mut Cx<'_>, has_succeeded: bool) {
        let (Some(number), Some(machine)) = (self.writing.take(), &mut self.machine) else {
            return;
        };
        self.asked.call = None;
        machine.written(number, has_succeeded);
        let outcome = if has_succeeded { Ok(()) } else { Err(ErrorCode::CoordinatorNotAvailable) };
        for receipt in self.receipts.extract_if(.., |receipt| receipt.write == number) {
            receipt.give(cx, self.term, outcome);
        }
    }
}

impl Receipt {
    fn give(self, cx: &mut Cx<'_>, term: Term, outcome: Result<(), ErrorCode>) {
        if outcome.is_ok() {
            cx.tell(Fact::DoneWith { term, offsets: self.done });
        }
        cx.send(self.to.0, Message::Acknowledged(self.to.1, outcome));
    }
}

fn settings(cx: &Cx<'_>) -> ShareSettings {
    // A wall clock that goes back makes a wait up to a minute longer: the world would not converge.
    let waits = !cx.plan.faults.contains(&FaultKind::Clock);
    let backoff = Duration::from_millis(if waits { 50 } else { 0 });
    ShareSettings {
        lock_duration: LOCK,
        delivery_limit: 3,
        window: 200,
        unfinished_max: UNFINISHED_MAX,
        may_renew: true,
        reads_committed: false,
        reset: OffsetReset::Earliest,
        delays: Delays { backoff, backoff_max: LOCK, header: None },
        dead_letters: Some(DeadLetterTopic { name: DEAD_LETTERS_TOPIC.into(), copies: false }),
    }
}
