//! Members that restart while their names lead to each other.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use crate::tests::net::{Net, Port};
use crate::{ControllerOptions, MemberRole, RpcServer};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_keep_their_names_and_find_each_other_once_the_names_are_right() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let names: Vec<String> = nodes.iter().map(|node| node.address.clone()).collect();
    let mut starts = Vec::new();
    while !nodes.is_empty() {
        let node = net.take_down(&mut nodes, 0).await;
        let options = ControllerOptions {
            peers: Arc::new(Port::new(net.clone(), &node.address)),
            rpc_server: RpcServer::new(node.options.rpc_server.directory()),
            seeds: names.clone(),
            joined: false,
            ..node.options
        };
        starts.push(net.open(options, node.dir));
    }
    let rotated = names.iter().cycle().skip(1).cloned();
    *net.stale_names.lock() = names.iter().cloned().zip(rotated).collect();

    let mut started = Box::pin(join_all(starts));
    let early = tokio::time::timeout(Duration::from_secs(2), &mut started).await;
    assert!(early.is_err(), "the members have accepted each other's names");
    net.stale_names.lock().clear();
    let nodes = tokio::time::timeout(Duration::from_secs(60), started).await.expect("a quorum");
    for node in &nodes {
        let recorded = nodes[0].controller.address_of(node.controller.node());
        assert_eq!(recorded.as_ref(), Some(&node.address));
    }
}
