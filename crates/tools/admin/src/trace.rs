//! Gets the slowest requests and the last hour of samples from a cluster's nodes (Gofka only).
//!
//! Used by `gofka doctor --slow` and the web console.

use std::cmp::Reverse;

use bytes::Bytes;
use gofka_client::Connection;
use gofka_client::blocking::Client;
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::SLOW_REQUESTS;
use gofka_core::trace::SlowRequest;
use kafka_protocol::messages::DescribeClusterRequest;
use serde::de::DeserializeOwned;

use crate::{Error, Result, check, fail};

/// The results from several nodes.
pub struct NodeResults<T> {
    /// Each result with its node ID.
    pub all: Vec<(i32, T)>,
    /// An error message for each node that returned no result.
    pub problems: Vec<String>,
}

/// The list that each of the nodes `ids` returns under `tag`. Fails if no node returns it.
pub fn query<T: DeserializeOwned>(
    client: &mut Client,
    ids: &[i32],
    tag: i32,
) -> Result<NodeResults<Vec<T>>> {
    let (mut all, mut problems) = (Vec::new(), Vec::new());
    for &id in ids {
        match client
            .node(id)
            .map_err(Error::from)
            .and_then(|connection| query_node(connection, id, tag))
        {
            Ok(list) => all.push((id, list)),
            Err(why) => problems.push(why),
        }
    }
    if all.is_empty() && !problems.is_empty() {
        return Err(problems.swap_remove(0));
    }
    Ok(NodeResults { all, problems: problems.into_iter().map(|it| it.message).collect() })
}

/// The slowest requests of these nodes, the slowest first.
pub fn slowest(client: &mut Client, ids: &[i32]) -> Result<NodeResults<SlowRequest>> {
    let NodeResults { all, problems } = query::<SlowRequest>(client, ids, SLOW_REQUESTS)?;
    let of_node = |(id, list): (i32, Vec<_>)| list.into_iter().map(move |request| (id, request));
    let mut all: Vec<(i32, SlowRequest)> = all.into_iter().flat_map(of_node).collect();
    all.sort_by_key(|(_, request)| Reverse(request.total_us));
    Ok(NodeResults { all, problems })
}

fn query_node<T: DeserializeOwned>(
    connection: &mut Connection,
    id: i32,
    tag: i32,
) -> Result<Vec<T>> {
    let node = format!("node {id} at {}", connection.address());
    let keeps_none = || {
        format!("{node} does not trace requests: it runs Apache Kafka or an older version of Gofka")
    };
    if !connection.supports::<DescribeClusterRequest>(0) {
        return Err(keeps_none().into());
    }
    let request = DescribeClusterRequest::default().with_unknown_tagged_field(tag, Bytes::new());
    let response = connection.call(0, &request)?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        return Err(Error::new(
            ErrorCode::ClusterAuthorizationFailed,
            format!(
                "{node} shows request traces only to users with Describe permission on the \
                 cluster; grant it with gofka acl add NAME --allow describe --cluster"
            ),
        ));
    }
    check(&node, response.error_code, response.error_message.as_ref())?;
    let json = response.unknown_tagged_fields.get(&tag).ok_or_else(keeps_none)?;
    // Gofka names itself as the controller.
    if response.controller_id.0 != id {
        return fail!(
            "cannot reach {node}: node {} responds at that address",
            response.controller_id.0
        );
    }
    Ok(serde_json::from_slice(json)
        .map_err(|_| format!("cannot parse the response from {node}"))?)
}
