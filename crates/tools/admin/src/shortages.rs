//! Asks the nodes which of their resources are short (Gofka only).

use std::time::Duration;

use bytes::Bytes;
use gofka_client::blocking::{Client, wait};
use gofka_core::tagged_fields::{NODE_FACTS, NodeFacts};
use kafka_protocol::messages::DescribeLogDirsRequest;

use crate::{Error, Result};

/// Each shortage with its node's ID. Nodes that do not respond within `timeout` are left out.
pub fn query(client: &mut Client, timeout: Duration) -> Result<Vec<(i32, String)>> {
    let request = DescribeLogDirsRequest::default()
        .with_topics(Some(Vec::new()))
        .with_unknown_tagged_field(NODE_FACTS, Bytes::new());
    let responses =
        client.on_each_node(timeout, async |node| Ok::<_, Error>(node.send(4, &request).await?));

    let mut shortages = Vec::new();
    for (node, response) in wait(responses)? {
        if let Ok(response) = response
            && let Some(json) = response.unknown_tagged_fields.get(&NODE_FACTS)
            && let Ok(facts) = serde_json::from_slice::<NodeFacts>(json)
        {
            shortages.extend(facts.shortages.into_iter().map(|shortage| (node, shortage)));
        }
    }
    Ok(shortages)
}
