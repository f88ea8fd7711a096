//! What a node reports about itself, in a tagged field of DescribeLogDirs (Gofka only).

use std::time::Duration;

use bytes::Bytes;
use gofka_client::blocking::{Client, wait};
use gofka_core::tagged_fields::{NODE_FACTS, NodeFacts};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

use crate::{Error, Result};

/// Asks for the facts and the log directories, without their replicas. It needs version 2 or later.
pub fn request() -> DescribeLogDirsRequest {
    DescribeLogDirsRequest::default()
        .with_topics(Some(Vec::new()))
        .with_unknown_tagged_field(NODE_FACTS, Bytes::new())
}

/// `None` if the node has sent no facts.
pub fn parse(response: &DescribeLogDirsResponse) -> Option<NodeFacts> {
    serde_json::from_slice(response.unknown_tagged_fields.get(&NODE_FACTS)?).ok()
}

/// Each shortage with its node's ID. Nodes that do not respond within `timeout` are left out.
pub fn shortages(client: &mut Client, timeout: Duration) -> Result<Vec<(i32, String)>> {
    let request = request();
    let responses =
        client.on_each_node(timeout, async |node| Ok::<_, Error>(node.send(4, &request).await?));

    let mut shortages = Vec::new();
    for (node, response) in wait(responses)? {
        if let Some(facts) = response.ok().as_ref().and_then(parse) {
            shortages.extend(facts.shortages.into_iter().map(|shortage| (node, shortage)));
        }
    }
    Ok(shortages)
}
