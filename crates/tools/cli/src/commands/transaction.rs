//! `gofka transaction`: shows the state of transactions, and aborts hanging ones.
//!
//! A transaction hangs if it is open in a partition but no coordinator knows it any more (KIP-664).
//! It blocks `read_committed` consumers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Subcommand;
use clap::builder::PossibleValuesParser;
use gofka_admin::list::time;
use gofka_admin::{List, Result, check, clock, fail, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Target, name_of, topic};
use gofka_core::topic_name::TRANSACTION_STATE;
use gofka_core::txn::State;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::describe_producers_response::ProducerState;
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, DescribeTransactionsRequest,
    ListTransactionsRequest, TransactionalId, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
    describe_transactions_response, list_transactions_response,
};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;

use crate::{Stop, Subcommands, progress};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List transactional ids and the state of their latest transactions
    ///
    /// Example: gofka transaction list --state Ongoing --older-than 10m
    List {
        /// List only transactions in this state; can be repeated
        #[arg(long = "state", value_name = "STATE", value_parser = states())]
        states: Vec<String>,
        /// List only transactions of this producer id; can be repeated
        #[arg(long = "producer-id", value_name = "ID")]
        producers: Vec<i64>,
        /// List only transactions that started more than this long ago, for example 10m
        #[arg(long, value_name = "DURATION", value_parser = gofka_core::time::parse_duration)]
        older_than: Option<Duration>,
    },
    /// Show the producer, start time and partitions of transactions
    ///
    /// Example: gofka transaction describe billing
    Describe {
        /// The transactional ids to describe
        #[arg(value_name = "TRANSACTIONAL_ID", required = true)]
        ids: Vec<String>,
    },
    /// Show the active producers of partitions and the start offsets of their open transactions
    ///
    /// Example: gofka transaction describe-producers orders -p 0
    DescribeProducers {
        /// The topic name
        topic: String,
        /// Show only this partition; can be repeated
        #[arg(short, long = "partition", value_name = "N")]
        partitions: Vec<i32>,
    },
    /// Find hanging transactions
    ///
    /// A hanging transaction is open in a partition but unknown to every transaction coordinator,
    /// so it never ends by itself.
    ///
    /// Example: gofka transaction find-hanging
    FindHanging {
        /// The topics to search [default: all topics]
        #[arg(value_name = "TOPIC")]
        topics: Vec<String>,
        /// Show only transactions whose latest record is older than this
        #[arg(long, value_name = "DURATION", value_parser = gofka_core::time::parse_duration)]
        #[arg(default_value = "15m")]
        max_transaction_timeout: Duration,
    },
    /// Abort a hanging transaction in one partition
    ///
    /// Example: gofka transaction abort orders -p 0 --start-offset 1234
    Abort {
        /// The topic name
        topic: String,
        /// The partition number
        #[arg(short, long, value_name = "N")]
        partition: i32,
        /// The start offset of the transaction, as shown by find-hanging
        #[arg(long, value_name = "OFFSET")]
        start_offset: i64,
    },
}

fn states() -> PossibleValuesParser {
    PossibleValuesParser::new(State::ALL.map(State::name))
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let list = match self.action {
            Action::List { mut states, producers, older_than } => {
                if older_than.is_some() && states.is_empty() {
                    // Completed transactions have a start time too.
                    let open = |state: &State| *state == State::Ongoing || state.is_ending();
                    let open = State::ALL.into_iter().filter(open);
                    states = open.map(|state| state.name().to_owned()).collect();
                }
                let request = ListTransactionsRequest::default()
                    .with_state_filters(states.into_iter().map(StrBytes::from_string).collect())
                    .with_producer_id_filters(producers.into_iter().map(Into::into).collect())
                    .with_duration_filter(older_than.map_or(-1, millis));
                list(&mut client, &request)?
            }
            Action::Describe { ids } => describe(&mut client, &ids)?,
            Action::DescribeProducers { topic, partitions } => {
                let mut topics = client.topics(Some(&[topic]))?;
                offsets::choose(&mut topics, &partitions)?;
                table(&producers(&mut client, &topics)?)
            }
            Action::FindHanging { topics, max_transaction_timeout } => {
                let named = (!topics.is_empty()).then_some(topics.as_slice());
                let topics = offsets::led(&client.topics(named)?);
                let until = clock::now().0 - millis(max_transaction_timeout);
                table(&hanging(&mut client, &topics, until)?)
            }
            Action::Abort { topic, partition, start_offset } => {
                return Ok(abort(&mut client, &topic, partition, start_offset)?);
            }
        };
        self.output.print_found(&list)
    }
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// The transactions that each broker coordinates, with the broker's ID.
pub(crate) fn listed(
    client: &mut Client,
    request: &ListTransactionsRequest,
) -> Result<Vec<(i32, list_transactions_response::TransactionState)>> {
    let mut found = Vec::new();
    for id in progress::over("nodes", client.ids()?) {
        let node = client.node(id)?;
        if request.duration_filter >= 0 && !node.supports::<ListTransactionsRequest>(1) {
            return fail!(
                "node {id} cannot filter transactions by age; this needs Kafka 3.8 or later"
            );
        }
        let response =
            client.send(Target::Node(id), 2, request, |response| vec![response.error_code])?;
        check(&format!("transactions of node {id}"), response.error_code, None)?;
        found.extend(response.transaction_states.into_iter().map(|state| (id, state)));
    }
    found.sort_by(|(_, a), (_, b)| a.transactional_id.cmp(&b.transactional_id));
    Ok(found)
}

fn list(client: &mut Client, request: &ListTransactionsRequest) -> Result<List> {
    let mut list = List::new(&["transactional_id", "state", "producer_id", "coordinator"]);
    for (coordinator, found) in listed(client, request)? {
        list.push([
            found.transactional_id.as_str().into(),
            found.transaction_state.as_str().into(),
            found.producer_id.0.into(),
            coordinator.into(),
        ]);
    }
    Ok(list)
}

pub(crate) fn described(
    client: &mut Client,
    id: &str,
) -> Result<describe_transactions_response::TransactionState> {
    let asked = TransactionalId(StrBytes::from_string(id.to_owned()));
    let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![asked]);
    let response = client.send(Target::Transaction(id), 0, &request, |response| {
        response.transaction_states.iter().map(|it| it.error_code).collect()
    });
    let found = response?.transaction_states.pop();
    let found =
        found.ok_or_else(|| format!("the response has no result for transactional id {id}"))?;
    check(&format!("transactional id {id}"), found.error_code, None)?;
    Ok(found)
}

/// The names of the partitions in a transaction.
pub(crate) fn partitions(
    transaction: &describe_transactions_response::TransactionState,
) -> impl Iterator<Item = String> {
    transaction.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|index| format!("{}-{index}", topic.topic.as_str()))
    })
}

fn describe(client: &mut Client, ids: &[String]) -> Result<List> {
    let mut list = List::new(&[
        "transactional_id",
        "state",
        "producer_id",
        "producer_epoch",
        "timeout_ms",
        "started",
        "partitions",
    ]);
    for id in progress::over("transactional ids", ids) {
        let found = described(client, id)?;
        list.push([
            id.as_str().into(),
            found.transaction_state.as_str().into(),
            found.producer_id.0.into(),
            found.producer_epoch.into(),
            found.transaction_timeout_ms.into(),
            time(found.transaction_start_time_ms),
            partitions(&found).collect(),
        ]);
    }
    Ok(list)
}

/// A producer as the leader of a partition knows it.
#[derive(Debug, PartialEq)]
pub(crate) struct Producer {
    topic: String,
    partition: i32,
    pub(crate) state: ProducerState,
}

impl Producer {
    /// The partition's name.
    pub(crate) fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

pub(crate) fn producers(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
) -> Result<Vec<Producer>> {
    let request = |topics: BTreeMap<&str, Vec<i32>>| {
        let topics = topics.into_iter().map(|(name, partitions)| {
            TopicRequest::default().with_name(topic(name)).with_partition_indexes(partitions)
        });
        DescribeProducersRequest::default().with_topics(topics.collect())
    };
    let codes = |response: &DescribeProducersResponse| {
        response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
    };
    let responses = client.send_to_leaders(topics, 0, request, codes)?;
    let mut found = Vec::new();
    for response in responses.into_iter().flat_map(|response| response.topics) {
        for of in response.partitions {
            let (topic, partition) = (response.name.as_str(), of.partition_index);
            let what = format!("producers of {topic}-{partition}");
            check(&what, of.error_code, of.error_message.as_ref())?;
            found.extend(of.active_producers.into_iter().map(|state| Producer {
                topic: topic.to_owned(),
                partition,
                state,
            }));
        }
    }
    found.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    Ok(found)
}

fn table(producers: &[Producer]) -> List {
    let mut list = List::new(&[
        "topic",
        "partition",
        "producer_id",
        "producer_epoch",
        "coordinator_epoch",
        "last_sequence",
        "last_timestamp",
        "start_offset",
    ]);
    let known = |number: i64| if number < 0 { Value::Null } else { number.into() };
    for Producer { topic, partition, state } in producers {
        list.push([
            topic.as_str().into(),
            (*partition).into(),
            state.producer_id.0.into(),
            state.producer_epoch.into(),
            known(state.coordinator_epoch.into()),
            known(state.last_sequence.into()),
            time(state.last_timestamp),
            known(state.current_txn_start_offset),
        ]);
    }
    list
}

/// The hanging transactions in these partitions that have no record newer than `until`.
pub(crate) fn hanging(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    until: i64,
) -> Result<Vec<Producer>> {
    let coordinators = coordinators(client)?;
    let mut hanging = producers(client, topics)?;
    hanging.retain(|Producer { state, .. }| {
        state.current_txn_start_offset >= 0 && state.last_timestamp <= until
    });
    if !hanging.is_empty() {
        let known = known(client, &hanging)?;
        hanging.retain(|it| !known.contains(&(it.state.producer_id.0, it.name())));
        // Check again: a transaction that has just ended is also unknown to its coordinator.
        let still = producers(client, topics)?;
        hanging.retain(|producer| still.contains(producer));
        if self::coordinators(client)? != coordinators {
            let why = "a transaction coordinator changed during the search; try again";
            return Err(why.into());
        }
    }
    Ok(hanging)
}

/// The coordinators of transactions, and their epochs. An error while some transactions have no
/// coordinator: these would look as if they hung.
fn coordinators(client: &mut Client) -> Result<Vec<(i32, i32, i32)>> {
    let topics = client.topics(None)?;
    let all = topics.iter().filter(|topic| name_of(topic) == TRANSACTION_STATE);
    let coordinator = |partition: &MetadataResponsePartition| {
        let (index, leader) = (partition.partition_index, partition.leader_id.0);
        if leader < 0 {
            return fail!(
                "cannot find hanging transactions while {TRANSACTION_STATE}-{index} has no \
                 leader; run gofka cluster status to see which nodes are offline"
            );
        }
        Ok((index, leader, partition.leader_epoch))
    };
    all.flat_map(|topic| &topic.partitions).map(coordinator).collect()
}

/// The partitions that the coordinators list in these producers' transactions.
fn known(client: &mut Client, producers: &[Producer]) -> Result<BTreeSet<(i64, String)>> {
    let ids: BTreeSet<i64> = producers.iter().map(|it| it.state.producer_id.0).collect();
    let ids = ids.into_iter().map(Into::into).collect();
    let request = ListTransactionsRequest::default().with_producer_id_filters(ids);
    let mut known = BTreeSet::new();
    for (_, found) in progress::over("transactions", listed(client, &request)?) {
        let described = described(client, found.transactional_id.as_str())?;
        known.extend(partitions(&described).map(|name| (found.producer_id.0, name)));
    }
    Ok(known)
}

fn abort(client: &mut Client, name: &str, partition: i32, start_offset: i64) -> Result<()> {
    let mut topics = client.topics(Some(&[name.to_owned()]))?;
    offsets::choose(&mut topics, &[partition])?;
    let mut hanging = hanging(client, &topics, i64::MAX)?.into_iter().map(|found| found.state);
    let found = hanging.find(|state| state.current_txn_start_offset == start_offset);
    let found = found.ok_or_else(|| {
        format!(
            "no hanging transaction starts at offset {start_offset} of {name}-{partition}; run \
             gofka transaction find-hanging to list hanging transactions. Other open \
             transactions end by themselves"
        )
    })?;
    let its = WritableTxnMarkerTopic::default()
        .with_name(topic(name))
        .with_partition_indexes(vec![partition]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(found.producer_id)
        .with_producer_epoch(found.producer_epoch as i16)
        // There is no epoch if no coordinator has ended a transaction of this producer.
        .with_coordinator_epoch(found.coordinator_epoch.max(0))
        .with_topics(vec![its]);
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let codes = |response: &WriteTxnMarkersResponse| -> Vec<i16> {
        let topics = response.markers.iter().flat_map(|marker| &marker.topics);
        topics.flat_map(|topic| &topic.partitions).map(|it| it.error_code).collect()
    };
    let responses = client.send_to_leaders(&topics, 1, |_| request.clone(), codes)?;
    let mut codes = responses.iter().flat_map(codes);
    codes.try_for_each(|code| check(&format!("{name}-{partition}"), code, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_producer_fields_are_null() {
        let state = ProducerState::default()
            .with_producer_id(7.into())
            .with_last_sequence(-1)
            .with_last_timestamp(-1)
            .with_coordinator_epoch(-1)
            .with_current_txn_start_offset(-1);
        let open = state.clone().with_last_timestamp(0).with_current_txn_start_offset(0);
        let of = |state| Producer { topic: "orders".to_owned(), partition: 2, state };
        let rows = table(&[of(state), of(open)]).to_json();
        let shown = |row: usize| [&rows[row]["last_timestamp"], &rows[row]["start_offset"]];
        assert_eq!(shown(0), [&Value::Null; 2]);
        assert_eq!(shown(1), [&Value::from("1970-01-01T00:00:00Z"), &Value::from(0)]);
    }
}
