//! The check of `gofka doctor` for nodes that have too few or too many replicas.

use gofka_admin::balancer::try_request;
use gofka_admin::{Result, fail};
use gofka_balance::{Preview, Request, RunState};
use gofka_client::Connection;

/// The detail of the check, as an error if it is a warning. `None` if the cluster has one node or
/// no balancer, or if this user may not ask.
pub(crate) fn check(connection: &mut Connection) -> Option<Result<String>> {
    let request = Request::Balance { include_manual: false, dry_run: true };
    let response = try_request(connection, request).ok()??;
    let preview = response.preview.filter(|preview| preview.nodes.len() > 1)?;
    let status = response.status;
    Some(match status.state {
        RunState::Paused => {
            Err("the balancer is paused; run gofka cluster balance --resume".into())
        }
        RunState::Running if !status.blocked.is_empty() => Err(status.blocked.join("; ").into()),
        RunState::Running => {
            Ok(format!("moves left to make: {}", status.ongoing_moves + status.planned_moves))
        }
        // The other checks report the nodes that are down.
        RunState::Idle if !preview.blocked.is_empty() => return None,
        RunState::Idle => match imbalance(&preview) {
            Some(found) => fail!("{found}; run gofka cluster balance"),
            None => Ok("balancing would change the nodes little or not at all".to_owned()),
        },
    })
}

/// Describes a node whose replicas or bytes would change by more than a fifth.
fn imbalance(preview: &Preview) -> Option<String> {
    const BYTES_MIN: u64 = 1 << 30;
    let is_far = |[now, even]: [u64; 2], least: u64| now.abs_diff(even) > least.max(even / 5);
    let by_gain =
        preview.nodes.iter().max_by_key(|it| it.replicas[1].saturating_sub(it.replicas[0]));
    if let Some(node) = by_gain.filter(|it| is_far(it.replicas, it.replicas[0].min(2))) {
        let [now, even] = node.replicas;
        return Some(format!("node {} has {now} replicas, and its share is {even}", node.node));
    }
    let node = preview.nodes.iter().find(|node| is_far(node.bytes, BYTES_MIN))?;
    let [now, even] = node.bytes.map(indicatif::HumanBytes);
    Some(format!("node {} stores {now}, and its share is {even}", node.node))
}
