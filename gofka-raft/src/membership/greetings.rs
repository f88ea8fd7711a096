//! Which release each member runs, and whether any node can join there, from its handshake.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use gofka_core::ids::NodeId;

use crate::controller::Controller;
use crate::network::messages::Handshake;

/// For all members together.
const LIMIT: Duration = Duration::from_secs(1);

impl Controller {
    /// The version of each member that responds; `None` if its release does not report it.
    pub fn versions(&self) -> BoxFuture<'_, BTreeMap<NodeId, Option<String>>> {
        Box::pin(async move {
            self.greetings()
                .await
                .into_iter()
                .map(|(id, greeting)| (id, greeting.version))
                .collect()
        })
    }

    /// The members that respond, and that other machines reach without a secret.
    pub fn open_members(&self) -> BoxFuture<'_, Vec<NodeId>> {
        Box::pin(async move {
            self.greetings()
                .await
                .into_iter()
                .filter(|(_, it)| it.is_open)
                .map(|(id, _)| id)
                .collect()
        })
    }

    /// The stalled metadata directories of the other members that respond.
    pub fn stalls_elsewhere(&self) -> BoxFuture<'_, Vec<(NodeId, String)>> {
        Box::pin(async move {
            let others = self.greetings().await.into_iter().filter(|(id, _)| *id != self.node());
            others.filter_map(|(id, greeting)| Some((id, greeting.stall?))).collect()
        })
    }

    async fn greetings(&self) -> BTreeMap<NodeId, Handshake> {
        let node = &self.inner.node;
        let others = node.members().into_iter().filter(|(id, _)| *id != node.id);
        let greeted = others.map(|(id, member)| async move {
            let greeting = tokio::time::timeout(LIMIT, node.peers.greet(id, &member)).await;
            let greeting = greeting.ok()?.ok()?;
            // Another node may be at its address by now.
            (greeting.directory == member.directory).then_some((id, greeting))
        });
        let others = join_all(greeted).await.into_iter().flatten();
        others.chain([(node.id, node.greeting())]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberRole;
    use crate::tests::net::Net;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn members_that_respond_report_their_version() {
        let net = Net::default();
        let mut nodes = net.of_three(MemberRole::Combined).await;
        let of_first = |count| -> BTreeMap<NodeId, Option<String>> {
            let own = || Some(env!("CARGO_PKG_VERSION").to_owned());
            (0..count).map(|id| (NodeId(id), own())).collect()
        };
        assert_eq!(nodes[1].controller.versions().await, of_first(3));
        net.take_down(&mut nodes, 2).await;
        assert_eq!(nodes[1].controller.versions().await, of_first(2));
    }
}
