//! The transactions of one partition of `__transaction_state`, and the decision of each command.
//!
//! Owned and locked by the server's coordinator, one shard a partition. Errors follow Kafka 4.4.0
//! (`TransactionCoordinator`) with KAFKA-20785.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::command::{Add, Command, End, Event, Init, ListFilter, Listed, Marker, Reply};
use super::early_adds::EarlyAdds;
use super::record::TransactionRecord;
use super::settings::TransactionSettings;
use super::transaction::{State, Transaction};
use super::{PendingReply, Step, memory};
use crate::coordinator::{Growth, GrowthKind, LogRecord, ReplyTo, StateMachine, Timers, Wait};
use crate::error::ErrorCode;
use crate::ids::{Offset, ProducerId, ProducerIdAndEpoch, TransactionalId};
use crate::time::{MonotonicMs, Now, TimestampMs};
use crate::topic_name::TRANSACTION_STATE;

/// The least time that a producer gets to end its transaction after its coordinator is back. Kafka
/// checks for timeouts that often (`transaction.abort.timed.out.transaction.cleanup.interval.ms`).
const RETURN_TIME: Duration = Duration::from_secs(10);

/// Longest id that a record can hold.
const ID_BYTES_MAX: usize = 32_000;

/// The transactions of one partition.
#[derive(Debug)]
pub struct Shard {
    settings: Arc<TransactionSettings>,
    transactions: BTreeMap<TransactionalId, Stored>,
    /// An estimate of the memory of `transactions`.
    memory_bytes: usize,
    last_record: Option<Offset>,
    /// When each transaction has to have ended.
    timers: Timers<TransactionalId>,
    early_adds: EarlyAdds,
}

/// The state of an id, and its position in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Stored {
    transaction: Transaction,
    /// Its next transaction was refused its first partitions. That is not in the log.
    is_next_refused: bool,
    at: Offset,
}

/// The outcome of a command.
enum Decided {
    /// This is known from now on, and that is the reply.
    Store(Transaction, Reply),
    /// Nothing changes.
    Respond(Reply),
}

impl Decided {
    /// Refuses a producer that begins or ends a transaction.
    fn refuse(error: ErrorCode) -> Self {
        Self::Respond(Reply::Producer(Err(error)))
    }
}

impl StateMachine for Shard {
    const TOPIC: &'static str = TRANSACTION_STATE;

    type Settings = TransactionSettings;
    type Command = Command;
    type Reply = Reply;
    type Record = TransactionRecord;
    type Event = Event;

    fn new(settings: Arc<TransactionSettings>) -> Self {
        Self {
            settings,
            transactions: BTreeMap::new(),
            memory_bytes: 0,
            last_record: None,
            timers: Timers::default(),
            early_adds: EarlyAdds::default(),
        }
    }

    fn unavailable(error: ErrorCode) -> Reply {
        Reply::Unavailable(error)
    }

    fn expire_command() -> Command {
        Command::Expire
    }

    fn replay(&mut self, at: Offset, _producer: Option<ProducerId>, record: TransactionRecord) {
        self.last_record = Some(at);

        let id_bytes = record.id.as_str().len();
        let replaced = match record.value {
            Some(transaction) => {
                let is_next_refused = self.transactions.get(&record.id).is_some_and(|known| {
                    known.is_next_refused && known.transaction.state.is_ending()
                });
                let stored = Stored { transaction, is_next_refused, at };
                self.memory_bytes += id_bytes + memory::bytes_of(&stored.transaction);
                self.transactions.insert(record.id, stored)
            }
            None => self.transactions.remove(&record.id),
        };
        self.memory_bytes -=
            replaced.map_or(0, |replaced| id_bytes + memory::bytes_of(&replaced.transaction));
    }

    /// No transaction writes to this topic.
    fn replay_marker(&mut self, _at: Offset, _producer: ProducerId, _committed: bool) {}

    /// Completes the transactions that were ending. Open ones keep their remaining time.
    fn loaded(&mut self, now: Now) -> Step {
        let mut step = Step::default();
        for (id, Stored { transaction, .. }) in &self.transactions {
            if transaction.state.is_ending() {
                step.events.push(ending(id, transaction));
            }
        }
        self.stood_still(now);
        step
    }

    /// Time has passed for transactions, too.
    fn stood_still(&mut self, now: Now) -> Step {
        let Self { transactions, timers, .. } = self;
        for (id, Stored { transaction, .. }) in transactions {
            if transaction.state == State::Ongoing {
                timers.schedule(id.clone(), now.monotonic, time_left(transaction, now.wall));
            }
        }
        Step::default()
    }

    fn handle(&mut self, now: Now, to: ReplyTo, command: Command) -> Step {
        let mut step = Step::default();
        match command {
            Command::Init(init) => {
                let decided = self.init(now.wall, &init);
                self.settle(now, init.id, decided, to, &mut step);
            }
            Command::Add(add) if self.is_early(&add) => {
                self.early_adds.push(to, add, now.monotonic, self.settings.add_wait);
            }
            Command::Add(add) => {
                let id = add.id.clone();
                let decided = self.add(now.wall, self.known(&id), add);
                self.settle(now, id, decided, to, &mut step);
            }
            Command::Refused(add) => {
                if let Some(known) = self.transactions.get_mut(&add.id) {
                    known.is_next_refused |= known.transaction.state != State::Ongoing
                        && known.transaction.after_end() == add.producer;
                }
                step.answers.push(PendingReply { to, reply: Reply::Done, wait: Wait::No });
            }
            Command::End(end) => {
                let decided = self.end(now.wall, &end);
                self.settle(now, end.id, decided, to, &mut step);
            }
            Command::Ended(marker) => {
                let decided = self.ended(now.wall, &marker);
                self.settle(now, marker.id.clone(), decided, to, &mut step);
                if !step.records.is_empty() {
                    self.begin_next(now, &marker.id, &mut step);
                }
            }
            Command::Describe(id) => {
                let known = self.transactions.get(&id).map(|known| known.transaction.clone());
                let reply = Reply::Described(known.map(Box::new));
                step.answers.push(PendingReply { to, reply, wait: Wait::No });
            }
            Command::List(filter) => {
                let reply = self.list(now.wall, &filter);
                step.answers.push(PendingReply { to, reply, wait: Wait::No });
            }
            Command::Expire => {
                self.expire(now.wall, &mut step);
                step.answers.push(PendingReply { to, reply: Reply::Done, wait: Wait::Records });
            }
        }
        step
    }

    fn next_deadline(&self) -> Option<MonotonicMs> {
        self.timers.next().into_iter().chain(self.early_adds.next_deadline()).min()
    }

    /// Aborts what has taken too long.
    fn on_timer(&mut self, now: Now) -> Step {
        let mut step = Step::default();
        for (to, add) in self.early_adds.take_overdue(now.monotonic) {
            let refusal = Decided::Respond(Reply::Missing(Err(ErrorCode::ConcurrentTransactions)));
            self.settle(now, add.id, refusal, to, &mut step);
        }
        while let Some(id) = self.timers.pop_due(now.monotonic) {
            let known = self.transactions.get(&id);
            let open = known.filter(|known| known.transaction.state == State::Ongoing);
            let Some(fenced) = open.map(|known| known.transaction.fenced(true, now.wall)) else {
                continue;
            };
            step.events.extend([Event::TimedOut(id.clone()), ending(&id, &fenced)]);
            step.records.push(TransactionRecord { id, value: Some(fenced) });
        }
        step
    }
}

impl Shard {
    /// An estimate of the memory of the transactional IDs.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// What `command` would add to that.
    pub fn growth_by(&self, command: &Command) -> Option<Growth> {
        match command {
            Command::Init(init) if !self.transactions.contains_key(&init.id) => {
                Some(Growth::new("transactional ID", init.id.as_str(), GrowthKind::NewOwner))
            }
            Command::Add(add) if !add.only_asks => memory::growth_by(self.known(&add.id)?, add),
            _ => None,
        }
    }

    /// Turns a decision about `id` into a step.
    fn settle(
        &mut self,
        now: Now,
        id: TransactionalId,
        decided: Decided,
        to: ReplyTo,
        step: &mut Step,
    ) {
        let (reply, wait) = match decided {
            // An error may result from a record that is not committed yet.
            Decided::Respond(reply) => {
                let known = self.transactions.get(&id).map(|known| known.at);
                (reply, Wait::through(known.or(self.last_record)))
            }
            Decided::Store(transaction, reply) => {
                let was_open = self.is_open(&id);
                if transaction.state != State::Ongoing {
                    self.timers.cancel(&id);
                } else if !was_open {
                    let timeout = timeout(&transaction);
                    self.timers.schedule(id.clone(), now.monotonic, timeout);
                }
                if transaction.state.is_ending() {
                    if was_open {
                        step.events.push(Event::Decided { commits: transaction.state.commits() });
                    }
                    step.events.push(ending(&id, &transaction));
                }
                step.records.push(TransactionRecord { id, value: Some(transaction) });
                (reply, Wait::Records)
            }
        };
        step.answers.push(PendingReply { to, reply, wait });
    }

    /// Decides the waiting requests of `id`, whose transaction `step` completes. The records of a
    /// step are replayed only after it, so each request sees the last of them.
    fn begin_next(&mut self, now: Now, id: &TransactionalId, step: &mut Step) {
        for (to, add) in self.early_adds.take(id) {
            let latest = step.records.last().and_then(|record| record.value.as_ref());
            match self.add(now.wall, latest, add) {
                Decided::Respond(reply) => {
                    step.answers.push(PendingReply { to, reply, wait: Wait::Records });
                }
                decided @ Decided::Store(..) => self.settle(now, id.clone(), decided, to, step),
            }
        }
    }

    /// Whether `add` begins the next transaction of a producer whose markers are being written.
    fn is_early(&self, add: &Add) -> bool {
        let ending = self.known(&add.id).filter(|transaction| transaction.state.is_ending());
        !add.only_asks && ending.is_some_and(|transaction| transaction.after_end() == add.producer)
    }

    fn known(&self, id: &TransactionalId) -> Option<&Transaction> {
        self.transactions.get(id).map(|stored| &stored.transaction)
    }

    fn is_open(&self, id: &TransactionalId) -> bool {
        self.transactions.get(id).is_some_and(|known| known.transaction.state == State::Ongoing)
    }

    fn init(&self, now: TimestampMs, init: &Init) -> Decided {
        if init.id.is_empty() || init.id.as_str().len() > ID_BYTES_MAX {
            return Decided::refuse(ErrorCode::InvalidRequest);
        }
        let timeout_ms = init.timeout_ms;
        if !(1..=self.settings.timeout_max_ms).contains(&timeout_ms) {
            return Decided::refuse(ErrorCode::InvalidTransactionTimeout);
        }
        let Some(known) = self.transactions.get(&init.id) else {
            let Some(fresh) = init.fresh else { return Decided::Respond(Reply::NeedsProducerId) };
            return begins(Transaction::new(fresh, timeout_ms, now));
        };
        let transaction = &known.transaction;
        if init.current.is_some_and(|current| transaction.is_to_be(current)) {
            return Decided::refuse(ErrorCode::ConcurrentTransactions);
        }
        if init.current.is_some_and(|current| !transaction.may_be(current)) {
            return Decided::refuse(ErrorCode::ProducerFenced);
        }
        if transaction.state.is_ending() {
            return Decided::refuse(ErrorCode::ConcurrentTransactions);
        }
        if transaction.state == State::Ongoing {
            // If an earlier process is fenced, no producer gets its epoch. A producer that resumes
            // after an error gets the next epoch when it retries.
            let reply = Reply::Producer(Err(ErrorCode::ConcurrentTransactions));
            return Decided::Store(transaction.fenced(init.current.is_some(), now), reply);
        }
        if init.current.is_some_and(|current| transaction.has_not_heard(current.epoch)) {
            return begins(transaction.begun_again(timeout_ms, now));
        }
        if transaction.needs_producer_id() && init.fresh.is_none() {
            return Decided::Respond(Reply::NeedsProducerId);
        }
        let fresh = init.fresh.filter(|_| transaction.needs_producer_id());
        begins(transaction.begun(fresh, init.current.is_some(), timeout_ms, now))
    }

    fn add(&self, now: TimestampMs, known: Option<&Transaction>, add: Add) -> Decided {
        let refuse = |error| Decided::Respond(Reply::Missing(Err(error)));
        let transaction = match owned(&add.id, known, add.producer) {
            Ok(transaction) if transaction.state.is_ending() => {
                return refuse(ErrorCode::ConcurrentTransactions);
            }
            Ok(transaction) => transaction,
            Err(error) => return refuse(error),
        };
        let mut missing = add.partitions;
        missing.retain(|partition| !transaction.partitions.contains(partition));
        if add.only_asks || missing.is_empty() {
            return Decided::Respond(Reply::Missing(Ok(missing)));
        }
        let next = transaction.with_partitions(missing, now);
        let record = TransactionRecord { id: add.id, value: Some(next) };
        let size = record.encode().1.map_or(0, |value| value.len());
        if size > self.settings.record_bytes_max {
            return refuse(ErrorCode::UnknownServerError);
        }
        let next = record.value.expect("it was just put there");
        Decided::Store(next, Reply::Missing(Ok(Vec::new())))
    }

    fn end(&self, now: TimestampMs, end: &End) -> Decided {
        let known = self.known(&end.id);
        let is_again = |it: &&Transaction| end.raises_epoch && it.has_ended_for(end.producer);
        if let Some(transaction) = known.filter(is_again) {
            if end.commits && !transaction.state.commits() {
                // No retry changes its outcome, so the coordinator has aborted the transaction.
                // Kafka Streams recovers from this error, but not from `InvalidTxnState`.
                return Decided::refuse(ErrorCode::ProducerFenced);
            }
            return ends_again(transaction, end.commits);
        }
        let transaction = match owned(&end.id, known, end.producer) {
            Ok(transaction) => transaction,
            Err(error) => return Decided::refuse(error),
        };
        let is_refused = self.transactions.get(&end.id).is_some_and(|known| known.is_next_refused);
        match transaction.state {
            State::Ongoing => {}
            // Its client takes the refused transaction for open, and `InvalidTxnState` for fatal.
            _ if is_refused && !end.commits && !end.raises_epoch => {
                return Decided::Respond(Reply::Producer(Ok(transaction.producer)));
            }
            // The markers of the previous transaction are still being written.
            state if state.is_ending() && end.raises_epoch => {
                return Decided::refuse(ErrorCode::ConcurrentTransactions);
            }
            // There is nothing to abort, but its client wants a new epoch (KIP-890).
            _ if end.raises_epoch && !end.commits => {}
            _ if end.raises_epoch => return Decided::refuse(ErrorCode::InvalidTxnState),
            State::Empty => return Decided::refuse(ErrorCode::InvalidTxnState),
            _ => return ends_again(transaction, end.commits),
        }
        let needs_id = end.raises_epoch && transaction.needs_producer_id();
        if needs_id && end.fresh.is_none() {
            return Decided::Respond(Reply::NeedsProducerId);
        }
        let fresh = end.fresh.filter(|_| needs_id);
        let next = transaction.ending(end.commits, end.raises_epoch, fresh, now);
        let reply = Reply::Producer(Ok(next.after_end()));
        // Without partitions, no markers are needed.
        let next = if next.partitions.is_empty() { next.ended(now) } else { next };
        Decided::Store(next, reply)
    }

    fn ended(&self, now: TimestampMs, marker: &Marker) -> Decided {
        let known = self.known(&marker.id);
        let is_its = |it: &&Transaction| it.state.is_ending() && it.marker(&marker.id) == *marker;
        match known.filter(is_its) {
            Some(transaction) => Decided::Store(transaction.ended(now), Reply::Done),
            None => Decided::Respond(Reply::Done),
        }
    }

    fn list(&self, now: TimestampMs, filter: &ListFilter) -> Reply {
        let is_shown = |it: &Transaction| {
            (filter.states.is_empty() || filter.states.contains(&it.state))
                && (filter.producers.is_empty() || filter.producers.contains(&it.producer.id))
                && filter.open_ms.is_none_or(|open| now.0.saturating_sub(it.started_at.0) > open)
        };
        let shown = self.transactions.iter().filter(|(_, known)| is_shown(&known.transaction));
        let line = |(id, known): (&TransactionalId, &Stored)| Listed {
            id: id.clone(),
            producer: known.transaction.producer.id,
            state: known.transaction.state,
        };
        Reply::Listed(shown.map(line).collect())
    }

    fn expire(&self, now: TimestampMs, step: &mut Step) {
        let limit = now.0.saturating_sub(self.settings.id_expiration_ms);
        for (id, Stored { transaction, .. }) in &self.transactions {
            let is_idle = transaction.state != State::Ongoing && !transaction.state.is_ending();
            if is_idle && transaction.updated_at.0 <= limit {
                step.records.push(TransactionRecord { id: id.clone(), value: None });
            }
        }
        if !step.records.is_empty() {
            step.events.push(Event::Expired(step.records.len()));
        }
    }

    /// The state of each id's transaction.
    pub fn states(&self) -> impl Iterator<Item = State> {
        self.transactions.values().map(|known| known.transaction.state)
    }
}

/// The `known` transaction of `id`, if `producer` may add to it or end it.
fn owned<'a>(
    id: &TransactionalId,
    known: Option<&'a Transaction>,
    producer: ProducerIdAndEpoch,
) -> Result<&'a Transaction, ErrorCode> {
    if id.as_str().is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    if known.is_some_and(|transaction| transaction.is_to_be(producer)) {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let its = known.filter(|transaction| transaction.producer.id == producer.id);
    let its = its.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    if its.producer.epoch == producer.epoch { Ok(its) } else { Err(ErrorCode::ProducerFenced) }
}

fn begins(transaction: Transaction) -> Decided {
    let reply = Reply::Producer(Ok(transaction.producer));
    Decided::Store(transaction, reply)
}

/// A transaction whose end is decided is ended once more.
fn ends_again(transaction: &Transaction, commits: bool) -> Decided {
    if transaction.state.commits() != commits {
        Decided::refuse(ErrorCode::InvalidTxnState)
    } else if transaction.state.is_ending() {
        Decided::refuse(ErrorCode::ConcurrentTransactions)
    } else {
        Decided::Respond(Reply::Producer(Ok(transaction.producer)))
    }
}

fn ending(id: &TransactionalId, transaction: &Transaction) -> Event {
    let partitions = transaction.partitions.iter().cloned().collect();
    Event::Ending { marker: transaction.marker(id), partitions }
}

/// The remaining time of an open transaction. It counts from the stored start, so the transaction
/// ends however often its coordinator moves.
fn time_left(transaction: &Transaction, now: TimestampMs) -> Duration {
    let all = timeout(transaction);
    let open_ms = now.0.saturating_sub(transaction.started_at.0);
    let open = Duration::from_millis(u64::try_from(open_ms).unwrap_or(0));
    all.saturating_sub(open).max(RETURN_TIME.min(all))
}

fn timeout(transaction: &Transaction) -> Duration {
    Duration::from_millis(u64::try_from(transaction.timeout_ms).unwrap_or(0))
}
