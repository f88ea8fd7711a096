//! Finds the source's open transactions, and names them as far as the source allows.

use std::collections::{BTreeMap, HashMap};

use gofka_client::{Client, PartitionName, name_of, topic};
use gofka_core::ids::Offset;
use gofka_mirror::cut_over::Ends;
use gofka_mirror::source_state::OpenTransaction;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{DescribeProducersRequest, ListTransactionsRequest};

use crate::mirror::problem::Problem;
use crate::mirror::run::Run;

/// By topic, for the partitions whose last `stable` offsets are below their `ends`.
pub(super) async fn read(
    run: &Run,
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    stable: &Ends,
    ends: &Ends,
) -> Result<BTreeMap<String, Vec<OpenTransaction>>, Problem> {
    let mut unstable = Vec::new();
    let mut requests: BTreeMap<i32, DescribeProducersRequest> = BTreeMap::new();
    for found in topics {
        let name = name_of(found);
        let Some((stable, ends)) = stable.get(name).zip(ends.get(name)) else { continue };
        for (partition, (stable, end)) in found.partitions.iter().zip(stable.iter().zip(ends)) {
            if stable < end {
                let index = partition.partition_index;
                unstable.push(((name.to_owned(), index), *stable));
                let asked = TopicRequest::default()
                    .with_name(topic(name))
                    .with_partition_indexes(vec![index]);
                requests.entry(partition.leader_id.0).or_default().topics.push(asked);
            }
        }
    }
    let named = describe(client, requests).await;
    let mut named = run.recover(client, named).await?.unwrap_or_default();
    let mut all: BTreeMap<String, Vec<OpenTransaction>> = BTreeMap::new();
    for (key, first_offset) in unstable {
        let unnamed =
            OpenTransaction { name: "unknown".to_owned(), partition: key.1, first_offset };
        let open = named.remove(&key).unwrap_or_else(|| vec![unnamed]);
        all.entry(key.0).or_default().extend(open);
    }
    Ok(all)
}

/// Kafka reveals producer IDs since 2.8, and transactional IDs since 3.0.
async fn describe(
    client: &mut Client,
    requests: BTreeMap<i32, DescribeProducersRequest>,
) -> Result<HashMap<PartitionName, Vec<OpenTransaction>>, Problem> {
    let mut named: HashMap<_, Vec<_>> = HashMap::new();
    if !client.any().supports::<DescribeProducersRequest>(0) {
        return Ok(named);
    }
    let mut open = Vec::new();
    for (leader, request) in requests {
        for topic in client.node(leader).await?.send(0, &request).await?.topics {
            for partition in topic.partitions {
                for producer in partition.active_producers {
                    if producer.current_txn_start_offset >= 0 {
                        open.push(((topic.name.to_string(), partition.partition_index), producer));
                    }
                }
            }
        }
    }
    let mut names = HashMap::new();
    if !open.is_empty() && client.any().supports::<ListTransactionsRequest>(0) {
        let ids = open.iter().map(|(_, producer)| producer.producer_id).collect();
        let request = ListTransactionsRequest::default().with_producer_id_filters(ids);
        for broker in client.ids().await? {
            for state in client.node(broker).await?.send(0, &request).await?.transaction_states {
                names.insert(state.producer_id.0, state.transactional_id.to_string());
            }
        }
    }
    for (key, producer) in open {
        let id = producer.producer_id.0;
        let transaction = OpenTransaction {
            name: names.get(&id).cloned().unwrap_or_else(|| format!("producer-{id}")),
            partition: key.1,
            first_offset: Offset(producer.current_txn_start_offset),
        };
        named.entry(key).or_default().push(transaction);
    }
    Ok(named)
}
