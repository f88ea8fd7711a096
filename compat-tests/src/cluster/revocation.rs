//! Unregisters a node of a cluster whose nodes use TLS, which revokes the node's certificate.

use std::fs;

use crate::broker::{Broker, kafka_command};
use crate::process::{eventually, passes};
use crate::setup::Tool;
use crate::time_limits::HANG;

/// A node logs this only if it has understood the refusal. Otherwise it logs the bytes that it has
/// received, which may begin with the same words.
const REVOKED: &str = "this node has been unregistered, so the other nodes refuse its certificate";

/// Stops `node`, unregisters it at `member`, and starts it again. It must report why it is refused.
pub fn assert_unregistered_node_is_refused(member: &Broker, node: &mut Broker) {
    Tool::Kafka.ensure();
    node.stop();
    let mut unregister = kafka_command("org.apache.kafka.tools.ClusterTool");
    unregister.args(["unregister", "--id", &node.id().to_string()]);
    passes(unregister.args(["--bootstrap-server", &member.bootstrap()]));
    let is_revoked = eventually(HANG, || {
        let credentials = fs::read_to_string(member.data_dir().join("tls/credentials.json"));
        credentials.is_ok_and(|credentials| !credentials.contains("\"revoked\": []"))
    });
    assert!(is_revoked, "{}", member.output());
    node.launch();
    assert!(eventually(HANG, || node.output().contains(REVOKED)), "{}", node.output());
}
