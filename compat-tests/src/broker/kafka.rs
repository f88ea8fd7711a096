//! Apache Kafka's settings for a node that is both broker and controller, and its format step.

use std::fmt::Write;
use std::path::Path;

use super::kafka_command_of;
use super::node_address::NodeAddress;
use crate::setup::Release;

/// Kafka requires a base64 id for its format step; any will do for a cluster of its own.
const CLUSTER_ID: &str = "4L6g3nShT-eMCtK--X86sw";

/// The properties of one node of `members`, with the data below `data_dir`.
pub(super) fn properties(node: &NodeAddress, members: &[NodeAddress], data_dir: &Path) -> String {
    let NodeAddress { id, host, port, side_port, .. } = node;
    let quorum = if let [_] = members {
        // The voters stand in the log, and can change.
        format!("bootstrap.servers={host}:{side_port}")
    } else {
        let voter = |node: &NodeAddress| format!("{}@{}:{}", node.id, node.host, node.side_port);
        format!("voters={}", members.iter().map(voter).collect::<Vec<_>>().join(","))
    };
    let mut text = format!(
        "process.roles=broker,controller\nnode.id={id}\n\
         listeners=PLAINTEXT://{host}:{port},CONTROLLER://{host}:{side_port}\n\
         advertised.listeners=PLAINTEXT://{host}:{port}\n\
         controller.listener.names=CONTROLLER\n\
         controller.quorum.{quorum}\n\
         log.dirs={}\n\
         group.initial.rebalance.delay.ms=0\n",
        data_dir.display()
    );
    let replicas = members.len().min(3);
    let _ = write!(
        text,
        "offsets.topic.replication.factor={replicas}\n\
         transaction.state.log.replication.factor={replicas}\n\
         transaction.state.log.min.isr={in_sync}\n\
         share.coordinator.state.topic.replication.factor={replicas}\n\
         share.coordinator.state.topic.min.isr={in_sync}\n",
        in_sync = replicas.min(2)
    );
    text
}

/// Prepares the data directory that `properties` names.
pub(super) fn format(release: Release, properties: &Path, members: &[NodeAddress]) {
    let mut command = kafka_command_of(release, "kafka.tools.StorageTool");
    command.args(["format", "-t", CLUSTER_ID, "-c"]).arg(properties);
    // Relative paths must mean the same as for the broker.
    command.current_dir(properties.parent().expect("the broker's directory"));
    if members.len() == 1 && release != Release::Newest {
        command.arg("--standalone");
    } else if members.len() == 1 {
        // There the feature only changes where min.insync.replicas is said to come from.
        command.args(["--standalone", "--feature", "eligible.leader.replicas.version=0"]);
    }
    let output = command.output().expect("java runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
