//! What clients see of three nodes while one is killed: idempotent producers in the middle of
//! their work, and groups that go on where they committed, on two nodes and on all.

use compat_tests::broker::Kind;
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::judge::live;
use compat_tests::phases::{ByClient, RunningClients, all_complaints, ensure_tools};
use compat_tests::scenario::{IDEMPOTENT, RESUME};
use compat_tests::setup::Tool;

fn see(kind: Kind) -> ByClient {
    let mut seen = ByClient::new();
    let mut cluster = Cluster::start(kind, &[], Environment::Loopback);
    let mut clients = RunningClients::start(&cluster.bootstrap(), &[RESUME[0], IDEMPOTENT[0]]);
    clients.wait_until_ready();
    cluster.nodes[1].kill();
    clients.finish(&mut seen);
    RunningClients::start(&cluster.bootstrap(), &[RESUME[1], IDEMPOTENT[1]]).finish(&mut seen);
    cluster.start_again();
    cluster.nodes[0].kill();
    // Else it is named to new clients, and some of them give up on it.
    cluster.wait_until_missed(0);
    RunningClients::start(&cluster.bootstrap(), &RESUME[2..]).finish(&mut seen);
    seen
}

#[test]
fn clients_do_not_notice_that_a_node_is_killed() {
    Tool::Kafka.ensure();
    ensure_tools();
    let kinds = live().into_iter();
    // One after the other: each takes all of a small machine.
    let seen: Vec<(Kind, ByClient)> = kinds.map(|kind| (kind, see(kind))).collect();
    let found = all_complaints(&seen);
    assert!(found.is_empty(), "\n{}\n", found.join("\n"));
}
