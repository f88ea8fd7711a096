//! A leader drains a partition before the controller replaces it.

use std::pin::pin;

use futures_util::FutureExt;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, PartitionIndex, TopicPartition};

use crate::decisions::testing::registration;
use crate::request_types::FeatureRange;
use crate::tests::net::{Net, Node};
use crate::{
    BrokerRegistration, ElectionKind, MemberRole, NewTopic, RECOVERY_FEATURE, RECOVERY_LEVEL_MAX,
    Reassignment,
};

async fn cluster_with_topic(net: &Net, partitions: i32) -> Vec<Node> {
    let nodes = net.of_three(MemberRole::Combined).await;
    for node in &nodes {
        let id = node.controller.node().0;
        let mut broker = BrokerRegistration { unfenced: true, ..registration(id, 1) };
        broker
            .features
            .insert(RECOVERY_FEATURE.to_owned(), FeatureRange { min: 0, max: RECOVERY_LEVEL_MAX });
        node.controller.register_broker(broker).await.unwrap();
    }
    let controller = &nodes[0].controller;
    let topic = NewTopic {
        name: "t".to_owned(),
        partitions: Some(partitions),
        replication_factor: Some(3),
        ..NewTopic::default()
    };
    controller.create_topics(vec![topic], false).await.remove(0).unwrap();
    nodes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_election_and_a_reassignment_wait_for_the_leader() {
    let net = Net::default();
    let nodes = cluster_with_topic(&net, 1).await;
    let controller = &nodes[0].controller;

    let partition = TopicPartition::new("t", 0);
    let state = || controller.image().partition("t", partition.partition).unwrap().clone();
    let reassign = |replicas: Vec<NodeId>| {
        let wanted = Reassignment { partition: partition.clone(), replicas: Some(replicas) };
        controller.alter_reassignments(vec![wanted], true).map(|result| drop(result.unwrap()))
    };
    let [first, second, third] = state().replicas[..] else { panic!("three replicas") };
    reassign(vec![second, third, first]).await;

    let leader = nodes.iter().find(|node| node.controller.node() == first).unwrap();
    let mut requests = leader.controller.handovers().drain_requests();
    let refuse = async {
        let request = requests.recv().await.unwrap();
        request.done.send(request.partitions).unwrap();
    };
    let both = vec![partition.clone(), TopicPartition::new("t", 1)];
    let (results, ()) =
        tokio::join!(controller.elect_leaders(ElectionKind::Preferred, Some(both)), refuse);
    let codes = results.unwrap().into_iter().map(|(_, result)| result.unwrap_err().code);
    assert!(codes.eq([ErrorCode::OperationNotAttempted, ErrorCode::UnknownTopicOrPartition]));
    assert_eq!(state().leader, Some(first));

    let elect = controller.elect_leaders(ElectionKind::Preferred, None);
    let elect = elect.map(|result| drop(result.unwrap())).boxed();
    for (old, new, change) in
        [(first, second, elect), (second, third, reassign(vec![third]).boxed())]
    {
        let leader = nodes.iter().find(|node| node.controller.node() == old).unwrap();
        let mut requests = leader.controller.handovers().drain_requests();

        let mut change = pin!(change);
        let request = tokio::select! {
            request = requests.recv() => request.unwrap(),
            () = &mut change => panic!("the leader was not asked"),
        };
        assert_eq!((request.partitions.len(), state().leader), (1, Some(old)));

        request.done.send(Vec::new()).unwrap();
        change.await;
        assert_eq!(state().leader, Some(new));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_move_does_not_stop_the_others_of_its_request() {
    let net = Net::default();
    let nodes = cluster_with_topic(&net, 2).await;
    let controller = &nodes[0].controller;
    let state = |index| controller.image().partition("t", PartitionIndex(index)).unwrap().clone();
    let leaders = [0, 1].map(|index| state(index).leader.unwrap());

    // One replica syncs its records, which begins a new leader epoch in each partition.
    let wanted = [(0, state(0).replicas[1]), (1, leaders[1])].map(|(index, node)| Reassignment {
        partition: TopicPartition::new("t", index),
        replicas: Some(vec![node]),
    });
    let leader = nodes.iter().find(|node| node.controller.node() == leaders[0]).unwrap();
    let mut requests = leader.controller.handovers().drain_requests();
    let refuse = async {
        let request = requests.recv().await.unwrap();
        request.done.send(request.partitions).unwrap();
    };

    let (results, ()) = tokio::join!(controller.alter_reassignments(wanted.into(), true), refuse);
    let codes = results.unwrap().into_iter().map(|result| result.map_err(|error| error.code));
    assert!(codes.eq([Err(ErrorCode::OperationNotAttempted), Ok(())]));
    assert_eq!((state(0).leader, state(0).replicas.len()), (Some(leaders[0]), 3));
    assert_eq!(state(1).replicas, [leaders[1]]);
}
