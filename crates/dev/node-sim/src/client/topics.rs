//! Creates and deletes topics, and takes producer IDs, through all nodes.
//!
//! **Invariant:** a node shows a change once it has confirmed it, no confirmed change is lost, and
//! no producer ID is assigned twice.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use gofka_client::{Connection, name_of, topic};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{
    CreateTopicsRequest, DeleteTopicsRequest, InitProducerIdRequest, MetadataRequest,
};

use super::cluster::{check, connect, settle};
use super::waiting::{LoadTime, attempt, pause_up_to, retry};

const TIMEOUT_MS: i32 = 2_000;

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    // Whether each topic exists. One with an unconfirmed change is left out.
    let mut known = BTreeMap::<String, bool>::new();
    let mut producer_ids = BTreeSet::new();

    for number in (0..).take_while(|_| !time.is_over()) {
        pause_up_to(1_500).await;
        let Ok(mut client) = attempt(connect()).await else { continue };
        let node = client.any();
        if let Ok(id) = attempt(new_producer_id(node)).await {
            ensure!(producer_ids.insert(id), "the producer ID {id} was assigned twice");
        }

        let existing = known.iter().find(|(_, exists)| **exists).filter(|_| fastrand::bool());
        let (name, creates) = match existing {
            Some((name, _)) => (name.clone(), false),
            None => (format!("draft-{number}"), true),
        };
        known.remove(&name);
        if attempt(change(node, &name, creates)).await.is_ok() {
            known.insert(name.clone(), creates);
            if let Ok(names) = attempt(list(node)).await {
                ensure!(names.contains(&name) == creates, "a node hides its change of {name}");
            }
        }
    }
    settle(time).await;

    retry("see all confirmed changes of topics", async || {
        let names = list(connect().await?.any()).await?;
        for (name, exists) in &known {
            ensure!(names.contains(name) == *exists, "the last change of {name} is lost");
        }
        Ok(())
    })
    .await;
    Ok(known.len() + producer_ids.len())
}

async fn new_producer_id(node: &mut Connection) -> Result<i64> {
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let response = node.send(4, &request).await?;

    check(response.error_code)?;
    Ok(response.producer_id.0)
}

async fn change(node: &mut Connection, name: &str, creates: bool) -> Result<()> {
    let code = if creates {
        let new = CreatableTopic::default()
            .with_name(topic(name))
            .with_num_partitions(1)
            .with_replication_factor(2);
        let request = CreateTopicsRequest::default().with_topics(vec![new]);
        let response = node.send(7, &request.with_timeout_ms(TIMEOUT_MS)).await?;
        response.topics.first().map(|topic| topic.error_code)
    } else {
        let request = DeleteTopicsRequest::default().with_topic_names(vec![topic(name)]);
        let response = node.send(5, &request.with_timeout_ms(TIMEOUT_MS)).await?;
        response.responses.first().map(|topic| topic.error_code)
    };

    check(code.context("the response has no topic")?)
}

async fn list(node: &mut Connection) -> Result<BTreeSet<String>> {
    let response = node.send(12, &MetadataRequest::default().with_topics(None)).await?;
    Ok(response.topics.iter().map(|topic| name_of(topic).to_owned()).collect())
}
