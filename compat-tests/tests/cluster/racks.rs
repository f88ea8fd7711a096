//! The voters are in different racks, and the commands show what depends on one rack.

use compat_tests::cluster::outage::Nodes;
use compat_tests::cluster::run;
use compat_tests::faults::load::{Load, Workload};
use compat_tests::faults::verdict;
use compat_tests::setup::Tool;
use serde_json::Value;

const WORKLOAD: Workload = Workload { admin: false, ..run::WORKLOAD };

/// The racks of the voters, in order.
fn racks_of_voters(nodes: &Nodes) -> String {
    let status = nodes.command("cluster status --output json").out;
    let status: Value = serde_json::from_str(&status).unwrap_or_default();
    let all = status["nodes"].as_array().into_iter().flatten();
    let voters =
        all.filter(|node| node["metadata"].as_str().is_some_and(|it| it.contains("votes")));
    voters.filter_map(|node| node["rack"].as_str()).collect()
}

#[test]
fn a_vote_moves_to_a_new_rack_and_the_cluster_survives_the_loss_of_another_one() {
    Tool::Go.ensure();
    let mut nodes = Nodes::prepare(0, 4, &[("offsets.topic.num.partitions", "5")]);
    for (node, rack) in nodes.all.iter_mut().zip(["a", "a", "b", "c"]) {
        node.set("broker.rack", rack);
    }
    for id in 0..3 {
        nodes.all[id].resume();
    }
    nodes.until("three nodes vote", || racks_of_voters(&nodes) == "aab");
    nodes.create("orders");
    let found = nodes.command("doctor").out;
    assert!(found.contains("quorum has no majority without rack a"), "{found}");
    assert!(found.contains("without rack a, these partitions") && found.contains("orders-0"));

    let dir = tempfile::tempdir().expect("a directory");
    let servers = nodes.all[2].bootstrap();
    let mut load = Load::start(&mut WORKLOAD.command(&servers), &dir.path().join("lines"));
    assert!(load.goes_on_in_each(WORKLOAD.partitions, 30));
    nodes.all[3].resume();
    nodes.until("each rack has a voter", || racks_of_voters(&nodes) == "abc");
    nodes.until("the replicas are spread too", || {
        nodes.command("doctor").out.contains("racks\tok\t")
    });
    let brittle = "topic create brittle --replication-factor 3 -c min.insync.replicas=3";
    assert!(nodes.command(brittle).status.success());
    nodes.until("a partition that needs all its replicas is named", || {
        let found = nodes.command("doctor").out;
        found.contains("min.insync.replicas: brittle-0") && !found.contains("racks\tok\t")
    });
    let plan = nodes.command("cluster decommission 3 --dry-run");
    assert!(plan.complaint.contains("no node will be left in rack c"), "{plan:?}");

    nodes.all[0].kill();
    nodes.all[1].kill();
    nodes.until_brokers_are_known();
    nodes.write_to("orders", 0);
    assert!(load.goes_on_in_each(WORKLOAD.partitions, 30));
    assert_eq!(verdict::complaints([load], &servers, dir.path()), Ok(Vec::new()));
}
