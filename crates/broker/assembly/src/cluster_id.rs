//! Stores a node's `advertised.cluster.id` in the metadata, so that all nodes report the same ID.
//!
//! Called by `open.rs` after the broker has registered, and before it serves clients.

use gofka_config::ServerConfig;
use gofka_core::config::broker_setting::ADVERTISED_CLUSTER_ID;
use gofka_node::log;
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, Controller};

pub(super) async fn store(config: &ServerConfig, controller: &Controller) {
    let (wanted, image) = (config.text(ADVERTISED_CLUSTER_ID), controller.image());
    let current = image.advertised_cluster_id();
    if wanted.is_empty() || wanted == current {
        return;
    }
    let advice = format!("run gofka config set --brokers {ADVERTISED_CLUSTER_ID}=ID");
    if current != &*image.cluster_id {
        log::warn!(
            "this node's cluster ID {wanted} is ignored, because the cluster already reports \
             {current}. To change that, {advice}"
        );
        return;
    }
    let changes = vec![(ADVERTISED_CLUSTER_ID.name().to_owned(), AlterOp::Set, Some(wanted))];
    let change = ConfigAlteration::Incremental { resource: ConfigResource::all_brokers(), changes };
    if let Some(Err(error)) = controller.alter_configs(vec![change], false).await.pop() {
        log::warn!("cannot store the cluster ID for clients: {error}. To set it, {advice}");
    }
}
