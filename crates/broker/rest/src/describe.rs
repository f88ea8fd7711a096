//! Topics, partitions and brokers, in the form of Confluent's v2.

use axum::response::Response;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::topic_name;
use gofka_raft::{ConfigResource, TopicImage};
use gofka_rest_format::Result;
use gofka_rest_format::routes::{Action, Target, check_partition};
use serde_json::{Value, json};

use crate::client::Client;
use crate::responses;

pub(crate) async fn serve(
    client: &Client,
    action: Action,
    target: &Target<'_>,
) -> Result<Response> {
    let image = client.image();
    let context = client.context();
    let description = match action {
        Action::Brokers => {
            json!({"brokers": image.live_brokers().map(|broker| broker.id.0).collect::<Value>()})
        }
        Action::Topics => {
            let names = image.topics.values().map(|topic| topic.name.as_str());
            names
                .filter(|name| !topic_name::is_internal(name))
                .filter(|name| context.is_allowed(Operation::Describe, ResourceType::Topic, name))
                .collect()
        }
        _ => one_topic(client, action, target).await?,
    };
    Ok(responses::json(client.count_response(description.to_string(), None)?))
}

async fn one_topic(client: &Client, action: Action, target: &Target<'_>) -> Result<Value> {
    let name = &*target.name;
    client.check(Operation::Describe, ResourceType::Topic, name)?;
    let topic = client.topic(name, target.partition).await?;
    if let Some(index) = target.partition {
        check_partition(index, topic.partitions.len())?;
        return Ok(partition(&topic, index as usize));
    }
    let partitions: Value =
        (0..topic.partitions.len()).map(|index| partition(&topic, index)).collect();
    if action == Action::Partitions {
        return Ok(partitions);
    }
    let mut description = json!({"name": name, "configs": {}, "partitions": partitions});
    if client.context().is_allowed(Operation::DescribeConfigs, ResourceType::Topic, name) {
        description["configs"] = json!(client.image().configs_of(&ConfigResource::topic(name)));
    }
    Ok(description)
}

fn partition(topic: &TopicImage, index: usize) -> Value {
    let partition = &topic.partitions[index];
    let leader = partition.leader.map_or(-1, |leader| leader.0);
    let replicas = partition.replicas.iter().map(|node| {
        let in_sync = partition.isr.contains(node);
        json!({"broker": node.0, "leader": node.0 == leader, "in_sync": in_sync})
    });
    json!({"partition": index, "leader": leader, "replicas": replicas.collect::<Value>()})
}
