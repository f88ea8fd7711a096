//! The checks for a node that runs, but is cut off or has a stalled disk.

use std::time::Duration;

use gofka_admin::node_facts;
use gofka_client::blocking::{Client, wait};
use gofka_core::tagged_fields::NodeFacts;

use super::findings::Findings;

/// Most fenced nodes are down, so they get little time.
const FENCED_TIMEOUT: Duration = Duration::from_secs(2);

/// Reports a fenced node, with the reason if the node can tell it.
pub(super) fn check_fenced(client: &mut Client, id: i32, findings: &mut Findings) {
    let response = wait(client.ask_registered(id, 4, &node_facts::request(), FENCED_TIMEOUT));
    let facts = response.as_ref().and_then(node_facts::parse);
    let check = format!("node {id}: address");
    if let Some(facts) = facts.filter(|facts| facts.node == id) {
        findings.wrong(check, "the node is running, but the controller has fenced it");
        check_facts(id, &facts, findings);
    } else {
        let advice =
            format!("the node is down; restart it, or run gofka cluster decommission {id}");
        findings.wrong(check, advice);
    }
}

pub(super) fn check_facts(id: i32, facts: &NodeFacts, findings: &mut Findings) {
    for stall in &facts.stalls {
        findings.wrong(format!("node {id}: disk"), format!("{stall}; check the drive and dmesg"));
    }
    // A stalled metadata disk also ends the contact.
    if facts.is_cut_off && facts.stalls.is_empty() {
        let detail = "the node has no contact with the controller quorum, so its metadata may be \
                      outdated; check the other nodes, and the network to their raft.addr";
        findings.wrong(format!("node {id}: quorum"), detail);
    }
}
