//! Transactions over real logs in a directory of their own.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use gofka_coordinators::coordinator::Excluded;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    Offset, ProducerId, ProducerIdAndEpoch, Sequence, TopicPartition, TransactionalId,
};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::TimestampMs;
use gofka_core::txn::{Add, Command, End, Init, Reply, State};
use gofka_raft::NewTopic;
use gofka_replicas::partition::{AppendOptions, Partition};

use crate::Broker;

const ID: &str = "pays";
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

async fn start(dir: &Path) -> Arc<Broker> {
    let broker = crate::broker_for_tests(dir).await;
    broker.transactions.find(ID).await.expect("the topic is made");
    broker
}

async fn stop(broker: Arc<Broker>) {
    broker.stop_coordinating().await;
    broker.close().await.expect("closes");
}

async fn make_topic(broker: &Broker) -> Arc<Partition> {
    let topic = NewTopic { name: "t".to_owned(), partitions: Some(1), ..NewTopic::default() };
    broker.controller.create_topics(vec![topic], false).await.remove(0).expect("made");
    broker.partitions.apply(broker.controller.image()).await;
    broker.partitions.get(&TopicPartition::new("t", 0)).expect("it is here")
}

/// Asks again while the shard is being loaded.
async fn ask(broker: &Broker, command: Command) -> Reply {
    let asking = async {
        loop {
            let pending = broker.transactions.submit(ID, broker.clock.now(), command.clone());
            match pending.reply().await {
                Reply::Unavailable(_) => tokio::task::yield_now().await,
                reply => return reply,
            }
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, asking).await.expect("the shard is there")
}

async fn begin(broker: &Broker) -> ProducerIdAndEpoch {
    let (id, fresh) = (TransactionalId::new(ID), Some(ProducerId(7)));
    let init = Init { id, timeout_ms: 60_000, current: None, fresh };
    let Reply::Producer(Ok(producer)) = ask(broker, Command::Init(init)).await else {
        panic!("it begins")
    };
    producer
}

fn add(producer: ProducerIdAndEpoch, only_asks: bool) -> Add {
    let partitions = vec![TopicPartition::new("t", 0)];
    Add { id: TransactionalId::new(ID), producer, partitions, only_asks }
}

fn write(partition: &Arc<Partition>, producer: ProducerIdAndEpoch, options: AppendOptions) {
    let builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
    let ProducerIdAndEpoch { id, epoch } = producer;
    let mut builder = builder.producer(id, epoch, Sequence(0)).transactional();
    builder.push(&NewRecord { value: Some(b"x"), ..NewRecord::default() });
    partition.append(builder.build(), options).expect("it is appended");
}

fn end(producer: ProducerIdAndEpoch, commits: bool) -> Command {
    let id = TransactionalId::new(ID);
    Command::End(End { id, producer, commits, raises_epoch: false, fresh: None })
}

async fn until(broker: &Broker, state: State) {
    let reached = async {
        loop {
            let describe = Command::Describe(TransactionalId::new(ID));
            let Reply::Described(Some(found)) = ask(broker, describe).await else {
                panic!("it is known")
            };
            if found.state == state {
                return;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, reached).await.expect("it gets there");
}

#[tokio::test]
async fn the_end_of_a_transaction_reaches_its_partitions() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(dir.path()).await;
    let partition = make_topic(&broker).await;
    let producer = begin(&broker).await;
    let see = || partition.log().verification_guard(producer);
    let (_, excluded) = broker.transactions.include(add(producer, true), see).await;
    assert_eq!(excluded.into_values().next(), Some(ErrorCode::TransactionAbortable));
    let (seen, excluded) = broker.transactions.include(add(producer, false), see).await;
    assert_eq!(excluded, Excluded::new());
    let now = broker.clock.now().wall;
    write(&partition, producer, AppendOptions::client(now, true).in_transaction(seen));
    assert!(see().is_open);
    assert_eq!(ask(&broker, end(producer, true)).await, Reply::Producer(Ok(producer)));
    until(&broker, State::CompleteCommit).await;
    assert_eq!((see().is_open, partition.last_stable_offset()), (false, Offset(2)));
    let late = AppendOptions::client(now, true).in_transaction(seen);
    let marker = partition.log().log_end_offset();
    let builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
    let mut builder = builder.producer(producer.id, producer.epoch, Sequence(1)).transactional();
    builder.push(&NewRecord { value: Some(b"late"), ..NewRecord::default() });
    let refused = partition.append(builder.build(), late).expect_err("its transaction has ended");
    assert_eq!(refused.error, ErrorCode::InvalidTxnState);
    assert_eq!(partition.log().log_end_offset(), marker);
    stop(broker).await;
}

#[tokio::test]
async fn transactions_are_counted_by_state_and_when_late() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(dir.path()).await;
    let partition = make_topic(&broker).await;
    let producer = begin(&broker).await;
    ask(&broker, Command::Add(add(producer, false))).await;
    let metrics = broker.transactions.state_metrics();
    assert_eq!((metrics.by_state["Ongoing"], metrics.by_state["Empty"]), (1, 0));
    let now = broker.clock.now().wall;
    let stranger = |id| ProducerIdAndEpoch { id: ProducerId(id), ..producer };
    write(&partition, stranger(8), AppendOptions::internal(now));
    assert_eq!(broker.transactions.state_metrics().late_partitions, 0);
    // More than a quarter of an hour, and what is left to coordinators beyond that.
    let long_ago = TimestampMs(now.0 - 21 * 60_000);
    write(&partition, stranger(9), AppendOptions::internal(long_ago));
    assert_eq!(broker.transactions.state_metrics().late_partitions, 1);
    ask(&broker, end(producer, true)).await;
    let page = broker.metrics.open_metrics();
    assert!(page.contains("transactions_ended_total{result=\"committed\"} 1"), "{page}");
    stop(broker).await;
}

#[tokio::test]
async fn unfinished_transactions_are_completed_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(dir.path()).await;
    let partition = make_topic(&broker).await;
    let producer = begin(&broker).await;
    ask(&broker, Command::Add(add(producer, false))).await;
    write(&partition, producer, AppendOptions::internal(broker.clock.now().wall));
    // The decision is there, and nobody is left to tell of it.
    let decided = broker.transactions.submit(ID, broker.clock.now(), end(producer, false));
    let (reply, ()) = tokio::join!(decided.reply(), broker.stop_coordinating());
    assert!(matches!(reply, Reply::Producer(Ok(_)) | Reply::Unavailable(_)), "{reply:?}");
    broker.close().await.expect("closes");
    // With all that it holds, its directory above all.
    drop((partition, broker));
    let broker = start(dir.path()).await;
    until(&broker, State::CompleteAbort).await;
    let partition = broker.partitions.get(&TopicPartition::new("t", 0)).expect("it is here");
    assert_eq!(partition.last_stable_offset(), Offset(2));
    let aborted = partition.log().aborted_transactions(Offset(0), Offset(2)).unwrap();
    assert_eq!(aborted.len(), 1);
    stop(broker).await;
}
