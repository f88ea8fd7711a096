//! Tests of the transaction state machine through its commands, with a runtime that appends at
//! once and loads the shard again whenever that is asked for.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::{
    Add, Command, End, Event, Init, ListFilter, Marker, Reply, Shard, State, Step, Transaction,
    TransactionRecord, TransactionSettings,
};
use crate::coordinator::{Decoded, GrowthKind, LogRecord, ReplyTo, StateMachine, Wait};
use crate::error::ErrorCode;
use crate::ids::{
    Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicPartition, TransactionalId,
};
use crate::time::{MonotonicMs, Now, TimestampMs};

const ID: &str = "t";
const TIMEOUT_MS: i32 = 60_000;

struct World {
    shard: Shard,
    now: Now,
    log: Vec<(Bytes, Option<Bytes>)>,
    replies: BTreeMap<ReplyTo, Reply>,
    events: Vec<Event>,
    next_id: i64,
    asked: u64,
}

impl World {
    fn new() -> Self {
        Self {
            shard: Shard::new(Arc::default()),
            now: Now { monotonic: MonotonicMs(1_000), wall: TimestampMs(1_000_000) },
            log: Vec::new(),
            replies: BTreeMap::new(),
            events: Vec::new(),
            next_id: 10,
            asked: 0,
        }
    }

    fn settle(&mut self, step: Step) {
        for record in step.records {
            let at = Offset(self.log.len() as i64);
            self.log.push(record.encode());
            self.shard.replay(at, None, record);
        }
        for answer in step.answers {
            assert_eq!(self.replies.insert(answer.to, answer.reply), None, "answered twice");
        }
        self.events.extend(step.events);
    }

    fn send(&mut self, command: Command) -> ReplyTo {
        self.asked += 1;
        let to = ReplyTo(self.asked);
        let step = self.shard.handle(self.now, to, command);
        self.settle(step);
        to
    }

    fn ask(&mut self, command: Command) -> Reply {
        let to = self.send(command);
        self.replies.remove(&to).expect("answered at once")
    }

    fn pass(&mut self, milliseconds: u64) {
        self.now.monotonic.0 += milliseconds;
        self.now.wall.0 += milliseconds as i64;
        let step = self.shard.on_timer(self.now);
        self.settle(step);
    }

    /// Throws the shard away and loads it from its log.
    fn restart(&mut self) {
        self.shard = Shard::new(Arc::new(TransactionSettings::default()));
        for (at, (key, value)) in self.log.iter().enumerate() {
            let decoded = TransactionRecord::decode(Some(key), value.as_deref());
            let Ok(Decoded::Known(record)) = decoded else {
                panic!("the log holds what was encoded")
            };
            self.shard.replay(Offset(at as i64), None, record);
        }
        let step = self.shard.loaded(self.now);
        self.settle(step);
    }

    /// Asks again with a producer id where one is needed.
    fn producer(&mut self, command: impl Fn(Option<ProducerId>) -> Command) -> Produced {
        let reply = match self.ask(command(None)) {
            Reply::NeedsProducerId => {
                self.next_id += 1;
                self.ask(command(Some(ProducerId(self.next_id))))
            }
            reply => reply,
        };
        let Reply::Producer(produced) = reply else { panic!("no producer but {reply:?}") };
        produced.map(|producer| (producer.id.0, producer.epoch.0))
    }

    fn init(&mut self, current: Option<(i64, i16)>) -> Produced {
        self.producer(|fresh| {
            let (id, current) = (TransactionalId::new(ID), current.map(identity));
            Command::Init(Init { id, timeout_ms: TIMEOUT_MS, current, fresh })
        })
    }

    fn add(&mut self, producer: (i64, i16), partition: i32) -> ErrorCode {
        let to = self.send(add(producer, partition, false));
        if !self.replies.contains_key(&to) {
            assert_eq!(self.shard.next_deadline(), Some(MonotonicMs(self.now.monotonic.0 + 20)));
            self.pass(20);
        }
        match self.replies.remove(&to).expect("answered at its deadline") {
            Reply::Missing(Ok(missing)) if missing.is_empty() => ErrorCode::None,
            Reply::Missing(Err(error)) => error,
            other => panic!("not added but {other:?}"),
        }
    }

    fn is_part(&mut self, producer: (i64, i16), partition: i32) -> Result<bool, ErrorCode> {
        match self.ask(add(producer, partition, true)) {
            Reply::Missing(missing) => missing.map(|missing| missing.is_empty()),
            other => panic!("not answered but {other:?}"),
        }
    }

    fn end(&mut self, producer: (i64, i16), commits: bool, raises_epoch: bool) -> Produced {
        self.producer(|fresh| {
            let (id, producer) = (TransactionalId::new(ID), identity(producer));
            Command::End(End { id, producer, commits, raises_epoch, fresh })
        })
    }

    /// The marker that was asked for last.
    fn marker(&self) -> (Marker, usize) {
        let last = self.events.iter().rev().find_map(|event| match event {
            Event::Ending { marker, partitions } => Some((marker.clone(), partitions.len())),
            _ => None,
        });
        last.expect("a transaction is to be ended")
    }

    /// The markers are written.
    fn complete(&mut self) {
        let marker = self.marker().0;
        assert_eq!(self.ask(Command::Ended(marker)), Reply::Done);
    }

    fn described(&mut self) -> Transaction {
        match self.ask(Command::Describe(TransactionalId::new(ID))) {
            Reply::Described(Some(transaction)) => *transaction,
            other => panic!("not described but {other:?}"),
        }
    }
}

type Produced = Result<(i64, i16), ErrorCode>;

fn identity((id, epoch): (i64, i16)) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

fn add(producer: (i64, i16), partition: i32, only_asks: bool) -> Command {
    let partitions = vec![TopicPartition::new("a", partition)];
    let (id, producer) = (TransactionalId::new(ID), identity(producer));
    Command::Add(Add { id, producer, partitions, only_asks })
}

#[test]
fn the_next_transaction_begins_in_the_step_that_completes_the_previous_one() {
    for raises_epoch in [false, true] {
        let mut world = World::new();
        let first = world.init(None).unwrap();
        world.add(first, 0);
        let next = world.end(first, true, raises_epoch).unwrap();
        let early = [1, 2, 1].map(|partition| world.send(add(next, partition, false)));
        assert_eq!(world.is_part(next, 1), Err(ErrorCode::ConcurrentTransactions));
        assert_eq!(world.add((next.0, next.1 + 1), 3), ErrorCode::ProducerFenced);
        let marker = world.marker().0;
        assert_eq!(marker.raises_epoch, raises_epoch);
        world.ask(Command::Ended(Marker { commits: false, ..marker.clone() }));
        assert!(world.replies.is_empty(), "that was not the marker of this transaction");

        let step = world.shard.handle(world.now, ReplyTo(0), Command::Ended(marker));
        assert!(step.answers.iter().all(|answer| answer.wait == Wait::Records));
        assert_eq!(step.records[0].value.as_ref().unwrap().state, State::CompleteCommit);
        world.settle(step);
        assert!(early.iter().all(|to| world.replies[to] == Reply::Missing(Ok(Vec::new()))));
        assert_eq!([0, 1, 2].map(|index| world.is_part(next, index)), [false, true, true].map(Ok));
        world.pass(TIMEOUT_MS as u64);
        assert_eq!(world.described().state, State::PrepareAbort);
    }
}

#[test]
fn a_transaction_goes_from_its_first_partition_to_its_markers() {
    for (commits, ending, ended) in [
        (true, State::PrepareCommit, State::CompleteCommit),
        (false, State::PrepareAbort, State::CompleteAbort),
    ] {
        let mut world = World::new();
        let producer = world.init(None).unwrap();
        assert_eq!(producer, (11, 0));
        assert_eq!(world.described().state, State::Empty);
        assert_eq!(world.is_part(producer, 0), Ok(false));
        assert_eq!(world.add(producer, 0), ErrorCode::None);
        assert_eq!(world.add(producer, 1), ErrorCode::None);
        assert_eq!(world.is_part(producer, 1), Ok(true));
        let records = world.log.len();
        assert_eq!(world.add(producer, 1), ErrorCode::None);
        assert_eq!(world.log.len(), records, "nothing new is not written");
        assert_eq!(world.end(producer, commits, false), Ok(producer));
        assert_eq!(world.described().state, ending);
        assert_eq!(world.add(producer, 0), ErrorCode::ConcurrentTransactions);
        assert_eq!(world.end(producer, commits, false), Err(ErrorCode::ConcurrentTransactions));
        assert_eq!(world.end(producer, !commits, false), Err(ErrorCode::InvalidTxnState));
        let (marker, partitions) = world.marker();
        assert_eq!((marker.producer, marker.commits), (identity(producer), commits));
        assert_eq!(partitions, 2);
        world.complete();
        assert_eq!(world.described().state, ended);
        assert_eq!(world.end(producer, commits, false), Ok(producer));
        assert_eq!(world.end(producer, !commits, false), Err(ErrorCode::InvalidTxnState));
        assert_eq!(world.add(producer, 0), ErrorCode::None, "the next one begins");
    }
}

#[test]
fn a_later_process_fences_the_earlier_one_and_aborts_what_it_left() {
    let mut world = World::new();
    let first = world.init(None).unwrap();
    world.add(first, 0);
    assert_eq!(world.init(None), Err(ErrorCode::ConcurrentTransactions));
    assert!(!world.marker().0.commits);
    assert_eq!(world.end(first, true, false), Err(ErrorCode::ProducerFenced));
    assert_eq!(world.init(None), Err(ErrorCode::ConcurrentTransactions));
    world.complete();
    let second = world.init(None).unwrap();
    assert!(second.0 == first.0 && second.1 > first.1);
    assert_eq!(world.add(first, 0), ErrorCode::ProducerFenced);
    assert_eq!(world.init(Some(first)), Err(ErrorCode::ProducerFenced));
    world.add(second, 0);
    assert_eq!(world.init(Some(first)), Err(ErrorCode::ProducerFenced), "nor does it disturb");
    assert_eq!(world.end((second.0 + 1, 0), true, false), Err(ErrorCode::InvalidProducerIdMapping));
    assert_eq!(world.end(second, true, false), Ok(second));
}

#[test]
fn a_producer_resumes_after_an_error_even_if_a_response_was_lost() {
    let mut world = World::new();
    let first = world.init(None).unwrap();
    let second = world.init(Some(first)).unwrap();
    assert_eq!(second, (first.0, 1));
    world.restart();
    assert_eq!(world.init(Some(first)), Ok(second), "its answer was lost");
    assert_eq!(world.init(Some(second)), Ok((first.0, 2)));
    assert_eq!(world.init(Some(first)), Err(ErrorCode::ProducerFenced));
}

#[test]
fn each_end_gives_a_newer_client_a_new_epoch() {
    let mut world = World::new();
    let first = world.init(None).unwrap();
    world.add(first, 0);
    let second = world.end(first, true, true).unwrap();
    assert_eq!(second, (first.0, 1));
    assert_eq!(world.marker().0.producer, identity(second), "it fences what comes late");
    assert_eq!(world.end(first, true, true), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(world.end(second, false, true), Err(ErrorCode::ConcurrentTransactions));
    world.complete();
    for _ in 0..2 {
        assert_eq!(world.end(first, true, true), Ok(second), "the same end again");
        world.restart();
    }
    assert_eq!(world.end(first, false, true), Err(ErrorCode::InvalidTxnState));
    assert_eq!(world.add(first, 0), ErrorCode::ProducerFenced);
    assert_eq!(world.end(second, true, true), Err(ErrorCode::InvalidTxnState));
    let third = world.end(second, false, true).unwrap();
    assert_eq!(third, (first.0, 2), "where nothing was written, too");
    world.add(third, 0);
    assert_eq!(world.end(second, false, true), Err(ErrorCode::ProducerFenced), "it comes too late");
}

#[test]
fn a_producer_gets_a_new_id_when_its_epochs_are_exhausted() {
    for raises_epoch in [false, true] {
        let mut world = World::new();
        let first = world.init(None).unwrap();
        let mut last = first;
        while last.0 == first.0 {
            let before = last;
            last = world.init(Some(last)).unwrap();
            assert!(last == (before.0, before.1 + 1) || last.1 == 0, "{before:?} {last:?}");
            if last.1 == i16::MAX - 1 {
                break;
            }
        }
        world.add(last, 0);
        let next = world.end(last, true, raises_epoch).unwrap();
        assert_eq!(next, if raises_epoch { (12, 0) } else { last });
        let fences = last.1 + i16::from(raises_epoch);
        assert_eq!(world.marker().0.producer, identity((last.0, fences)));
        if raises_epoch {
            let early = ErrorCode::ConcurrentTransactions;
            assert_eq!((world.add(next, 0), world.init(Some(next))), (early, Err(early)));
        }
        world.complete();
        assert_eq!(world.end(last, true, raises_epoch), Ok(next));
        let begun = world.init(Some(last)).unwrap();
        assert_eq!(begun, (12, 0));
        assert_eq!(world.init(Some(last)), Ok(begun), "its answer was lost");
    }
}

#[test]
fn a_late_transaction_is_aborted_and_a_restart_gives_no_more_time() {
    let mut world = World::new();
    let producer = world.init(None).unwrap();
    world.add(producer, 0);
    let half = TIMEOUT_MS as u64 / 2;
    world.pass(half);
    world.add(producer, 1);
    world.restart();
    world.pass(half - 1);
    assert_eq!(world.described().state, State::Ongoing);
    world.pass(1);
    assert_eq!(world.described().state, State::PrepareAbort);
    assert!(world.events.contains(&Event::TimedOut(TransactionalId::new(ID))));
    assert_eq!(world.marker().1, 2);
    assert_eq!(world.end(producer, false, false), Err(ErrorCode::ProducerFenced));
    world.complete();
    // A current producer is told to abort, and continues.
    let next = world.end(producer, false, true).unwrap();
    assert_eq!(next, (producer.0, producer.1 + 1));
    assert_eq!(world.init(Some(producer)).unwrap(), next);
    assert!(world.init(None).unwrap().1 > next.1);
}

#[test]
fn a_commit_after_the_timeout_is_fenced() {
    for epoch in [0, i16::MAX - 1] {
        let mut world = World::new();
        let mut producer = world.init(None).unwrap();
        while producer.1 < epoch {
            producer = world.init(Some(producer)).unwrap();
        }
        world.add(producer, 0);
        world.pass(TIMEOUT_MS as u64);

        for next_step in [|_: &mut World| (), World::complete, World::restart] {
            next_step(&mut world);
            for raises_epoch in [false, true] {
                assert_eq!(world.end(producer, true, raises_epoch), Err(ErrorCode::ProducerFenced));
            }
        }
    }
}

#[test]
fn a_producer_has_a_moment_to_end_what_became_late_without_its_coordinator() {
    let mut world = World::new();
    let producer = world.init(None).unwrap();
    world.add(producer, 0);
    for moment in [9_999, 10_000] {
        // No timer fires meanwhile.
        world.now.monotonic.0 += TIMEOUT_MS as u64;
        world.now.wall.0 += i64::from(TIMEOUT_MS);
        world.restart();
        world.pass(moment);
        let expected = if moment < 10_000 { State::Ongoing } else { State::PrepareAbort };
        assert_eq!(world.described().state, expected);
    }
}

#[test]
fn each_end_of_a_transaction_is_reported_once() {
    let mut world = World::new();
    let mut producer = world.init(None).unwrap();
    for commits in [true, false] {
        world.add(producer, 0);
        world.end(producer, commits, false).unwrap();
        world.restart();
        world.complete();
        // There is none that this could end.
        producer = world.end(producer, false, true).unwrap();
    }
    world.add(producer, 0);
    // The next producer of the id ends what this one has begun.
    world.init(None).unwrap_err();
    let told = world.events.into_iter().filter_map(|event| match event {
        Event::Decided { commits } => Some(commits),
        _ => None,
    });
    assert_eq!(told.collect::<Vec<_>>(), [true, false, false]);
}

#[test]
fn an_end_that_was_decided_is_carried_out_after_a_restart() {
    let mut world = World::new();
    let producer = world.init(None).unwrap();
    world.add(producer, 0);
    world.end(producer, true, false).unwrap();
    world.events.clear();
    world.restart();
    assert_eq!(
        world.marker(),
        (
            Marker {
                id: TransactionalId::new(ID),
                producer: identity(producer),
                commits: true,
                raises_epoch: false
            },
            1,
        )
    );
    world.complete();
    let records = world.log.len();
    world.complete();
    assert_eq!(world.log.len(), records, "told twice, it has ended once");
}

#[test]
fn invalid_requests_are_refused() {
    let mut world = World::new();
    let init = |id: &str, timeout_ms| {
        let (id, fresh) = (TransactionalId::new(id), Some(ProducerId(1)));
        Command::Init(Init { id, timeout_ms, current: None, fresh })
    };
    for (id, timeout_ms, error) in [
        ("", 1, ErrorCode::InvalidRequest),
        (ID, 0, ErrorCode::InvalidTransactionTimeout),
        (ID, 900_001, ErrorCode::InvalidTransactionTimeout),
    ] {
        assert_eq!(world.ask(init(id, timeout_ms)), Reply::Producer(Err(error)));
    }
    assert_eq!(world.add((1, 0), 0), ErrorCode::InvalidProducerIdMapping);
    assert_eq!(world.end((1, 0), true, true), Err(ErrorCode::InvalidProducerIdMapping));
    let producer = world.init(None).unwrap();
    assert_eq!(world.end(producer, true, false), Err(ErrorCode::InvalidTxnState));
    assert_eq!(world.end(producer, false, false), Err(ErrorCode::InvalidTxnState));
}

#[test]
fn ids_are_listed_and_expire_when_they_are_unused() {
    let mut world = World::new();
    let producer = world.init(None).unwrap();
    world.add(producer, 0);
    world.pass(10);
    let mut listed = |filter| match world.ask(Command::List(filter)) {
        Reply::Listed(listed) => listed.len(),
        other => panic!("not listed but {other:?}"),
    };
    assert_eq!(listed(ListFilter::default()), 1);
    assert_eq!(listed(ListFilter { states: vec![State::Empty], ..ListFilter::default() }), 0);
    let other = std::sync::Arc::new([ProducerId(producer.0 + 1)].into());
    assert_eq!(listed(ListFilter { producers: other, ..ListFilter::default() }), 0);
    assert_eq!(listed(ListFilter { open_ms: Some(9), ..ListFilter::default() }), 1);
    assert_eq!(listed(ListFilter { open_ms: Some(10), ..ListFilter::default() }), 0);
    world.now.wall.0 += TransactionSettings::default().id_expiration_ms;
    world.ask(Command::Expire);
    assert_eq!(world.shard.states().collect::<Vec<_>>(), [State::Ongoing]);
    world.end(producer, true, false).unwrap();
    world.complete();
    world.ask(Command::Expire);
    assert_eq!(world.shard.states().count(), 1, "it was just used");
    world.now.wall.0 += TransactionSettings::default().id_expiration_ms;
    world.ask(Command::Expire);
    assert_eq!(world.shard.states().count(), 0);
    world.restart();
    assert_eq!(world.shard.states().count(), 0);
}

#[test]
fn only_a_partition_that_a_transaction_lacks_counts_as_growth() {
    let mut world = World::new();
    let producer = world.init(None).unwrap();
    assert_eq!(world.add(producer, 0), ErrorCode::None);

    let kind = |command| world.shard.growth_by(&command).map(|growth| growth.kind);
    assert_eq!(kind(add(producer, 0, false)), None);
    assert_eq!(kind(add(producer, 1, true)), None);
    assert_eq!(kind(add(producer, 1, false)), Some(GrowthKind::Temporary { partitions: 2 }));
}

#[test]
fn a_transaction_whose_first_partitions_were_refused_can_be_aborted() {
    let mut world = World::new();
    let producer = world.init(None).unwrap();
    let refuse = |world: &mut World| {
        let Command::Add(refused) = add(producer, 0, false) else { unreachable!() };
        world.ask(Command::Refused(refused));
    };

    refuse(&mut world);
    assert_eq!(world.end(producer, false, false), Ok(producer));

    // A refusal inside a transaction does not let its client abort it after the commit.
    world.add(producer, 1);
    refuse(&mut world);
    world.end(producer, true, false).unwrap();
    assert_eq!(world.end(producer, false, false), Err(ErrorCode::InvalidTxnState));

    refuse(&mut world);
    world.complete();
    assert_eq!(world.end(producer, false, false), Ok(producer));
    assert_eq!(world.described().state, State::CompleteCommit);
}
