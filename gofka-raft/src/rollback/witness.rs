//! Exchanges and stores the evidence of [`RollbackGuard`], and reports a voter that has to wait.
//!
//! One task, owned by the controller. Until this member has caught up, the task asks all members
//! what they have seen of it. After that, a voter asks the other voters how far they are each
//! second, and whenever the metadata has changed.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::ids::NodeId;
use gofka_core::rollback_files::{ACCEPTED, WAITING};

use super::guard::GENERATION_INTERVAL;
use super::{Evidence, RollbackGuard, RollbackReport, divergence};
use crate::log::replace_file;
use crate::network::messages::Handshake;
use crate::node::Node;
use crate::raft::Member;

const EVIDENCE: &str = "rollback-evidence";
/// The shortest time between two rounds of handshakes.
const PAUSE: Duration = Duration::from_millis(200);
/// A restored voter reports its wait after this many rounds without a leader.
const QUIET_ROUNDS: u32 = 5;

/// Reads the evidence in `dir`. Without a readable file this member may look restored to the
/// others, which only keeps it from voting until it has caught up.
pub(crate) fn load(dir: &Path) -> Evidence {
    remove_wait_files(dir);
    let json = fs::read(dir.join(EVIDENCE)).ok();
    json.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

fn remove_wait_files(dir: &Path) {
    for name in [WAITING, ACCEPTED] {
        let _absent = fs::remove_file(dir.join(name));
    }
}

/// Runs until the controller stops.
pub(crate) async fn run(node: Arc<Node>) {
    wait_until_current(&node).await;
    let mut images = node.images.clone();
    let mut has_announced = false;
    loop {
        images.mark_unchanged();
        let is_witness = node.members().len() > 1 && node.has_vote();
        if is_witness && store(&node).await {
            // The first handshake asks the other voters to note the new generation at once.
            ask(&node, &node.other_voters(), !std::mem::replace(&mut has_announced, true)).await;
            node.guard.lock().advance(node.now());
            store(&node).await;
        }
        tokio::select! {
            changed = images.changed() => if changed.is_err() { return },
            () = node.new_generation.notified() => continue,
            () = tokio::time::sleep(GENERATION_INTERVAL), if is_witness => continue,
        }
        tokio::select! {
            () = tokio::time::sleep(PAUSE) => {}
            () = node.new_generation.notified() => {}
        }
    }
}

async fn wait_until_current(node: &Node) {
    let (mut rounds, mut reported) = (0, None);
    while tokio::time::timeout(PAUSE, node.caught_up.notified()).await.is_err() {
        ask_all(node).await;
        rounds = if node.hears_quorum() { 0 } else { rounds + 1 };
        if reported.is_some() && node.log.dir().join(ACCEPTED).exists() {
            tracing::warn!(
                "an operator has accepted the loss of metadata, so this node votes again"
            );
            remove_wait_files(node.log.dir());
            node.guard.lock().accept_loss();
        }
        let awaited = node.awaited_voters().filter(|_| rounds >= QUIET_ROUNDS);
        if let Some(awaited) = awaited.filter(|now| reported.as_ref() != Some(now)) {
            report_wait(node.log.dir(), &awaited);
            reported = Some(awaited);
        }
    }
    if reported.is_some() {
        remove_wait_files(node.log.dir());
    }
}

fn report_wait(dir: &Path, awaited: &[NodeId]) {
    let names: Vec<String> = awaited.iter().map(|node| format!("node {node}")).collect();
    let names = if names.is_empty() { "a leader".to_owned() } else { names.join(" and ") };
    let text = format!(
        "the metadata of this node is older than what other nodes have already seen from it. This \
         can happen after a restore from a backup or a snapshot. The node does not vote and waits \
         for {names}. If it did not wait, all changes to topics, settings, users and ACLs that \
         only the absent nodes have would be lost"
    );
    let raft_dir = dir.parent().unwrap_or(dir).display();
    tracing::error!(
        "{text}. Start the absent nodes. If they cannot come back, run `gofka cluster recover \
         --raft-dir {raft_dir}` on this machine"
    );
    if let Err(error) = replace_file(&dir.join(WAITING), text.as_bytes()) {
        tracing::warn!(%error, "failed to write the file that tells `gofka cluster recover` that \
                                this node is waiting");
    }
}

/// Asks all other members what they have seen of this one.
pub(crate) async fn ask_all(node: &Node) {
    let others = node.members().into_keys().filter(|id| *id != node.id);
    ask(node, &others.collect(), false).await;
}

/// Stores the latest progress of the other voters, before this member stops.
pub(crate) async fn note_last_progress(node: &Node) {
    if node.has_vote() && node.voters().len() > 1 {
        ask(node, &node.other_voters(), false).await;
        store(node).await;
    }
}

async fn ask(node: &Node, members: &BTreeSet<NodeId>, has_new_generation: bool) {
    let greet = async |id: NodeId, member: Member| {
        let greeting = node.peers.probe(id, &member, &has_new_generation).await;
        // Another node may be at that address by now.
        if let Ok(Ok(Handshake { directory, testimony, .. })) = greeting
            && (directory == member.directory || member.directory.is_nil())
        {
            hear(node, id, &testimony);
        } else {
            node.guard.lock().miss(id);
        }
    };
    join_all(members.iter().filter_map(|id| Some(greet(*id, node.member(*id)?)))).await;
}

/// Applies the report that the member `from` has sent in a handshake or before an election.
pub(crate) fn hear(node: &Node, from: NodeId, testimony: &RollbackReport) {
    if let RollbackReport::Known(report) = testimony {
        divergence::check_report(node, from, report);
    }
    let is_voter = node.voters().contains(&from);
    node.guard.lock().hear(from, is_voter, testimony);
}

/// Writes the evidence if it has changed; whether it is on the disk.
async fn store(node: &Node) -> bool {
    let members: Vec<_> = node.directories().into_values().collect();
    let unstored = |guard: &mut RollbackGuard| {
        if guard.is_current() {
            guard.retain(|directory| members.contains(directory));
        }
        guard.unstored()
    };
    let Some(evidence) = unstored(&mut node.guard.lock()) else { return true };
    let path = node.log.dir().join(EVIDENCE);
    let json = serde_json::to_vec(&evidence).expect("ids and numbers");
    // A write outlives a task that is cancelled, and must not overlap with the next one.
    let alone = node.evidence_file.clone().lock_owned().await;
    let pending_io = node.log.disk_space().pending_io.clone();
    let written = tokio::task::spawn_blocking(move || {
        let _pending = pending_io.begin_sync();
        let _alone = alone;
        replace_file(&path, &json)
    });
    match written.await {
        Ok(Ok(())) => node.guard.lock().note_stored(evidence),
        failed => {
            tracing::debug!(?failed, "failed to store the progress of the voters");
            return false;
        }
    }
    true
}
