//! Writes the first metadata log of a restored cluster, while no node runs on the directory.
//!
//! The log looks as if the node had founded the cluster and had then decided all the records. The
//! node commits them when it starts, because it is the only voter.

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;

use gofka_core::time::Now;
use openraft::{EntryPayload, Membership};

use crate::image::MetadataImage;
use crate::log::{LogStore, QuorumState, QuorumStateFile, partition_dir};
use crate::raft::{Command, Entry, Member, MemberRole, log_id, raft_id};
use crate::start::{FIRST_TERM, Identity};
use crate::start_error::StartError;

/// An entry ends with the record that reaches this size, so that it can be sent to joining nodes.
const ENTRY_BYTES: usize = 256 << 10;

/// Makes `dir` the metadata directory of `node`, whose cluster has the metadata `image`. Everything
/// inside the log's own directory is synced.
pub fn write_restored_metadata(
    dir: &Path,
    node: &Identity,
    image: &MetadataImage,
    now: Now,
) -> Result<(), StartError> {
    let dir = partition_dir(dir);
    let io = |source| StartError::Io { path: dir.clone(), source };
    DirBuilder::new().mode(0o700).create(&dir).map_err(io)?;
    let quorum = QuorumState {
        cluster_id: node.cluster_id.clone(),
        node_id: node.node,
        node_name: node.name.clone(),
        directory_id: node.directory,
        internal_address: node.internal_address.clone(),
        leader_epoch: FIRST_TERM,
        voted_id: node.node,
        leader_known: true,
        data_version: 1,
    };
    QuorumStateFile::new(&dir).write(&quorum).map_err(io)?;
    let log = LogStore::open(&dir, quorum, Arc::new(move || now))?;
    let (id, directory, role) = (raft_id(node.node), node.directory, MemberRole::Combined);
    let member = Member { address: String::new(), directory, role, abstains: false };
    let membership = Membership::new(vec![[id].into()], BTreeMap::from([(id, member)]));
    let commands = commands(image).into_iter().map(EntryPayload::Normal);
    let payloads = std::iter::once(EntryPayload::Membership(membership)).chain(commands);
    let written = (0..).zip(payloads).try_for_each(|(index, payload)| {
        log.bootstrap(Entry { log_id: log_id(FIRST_TERM, index), payload })
    });
    log.stop();
    written.map_err(io)
}

fn commands(image: &MetadataImage) -> Vec<Command> {
    let (mut commands, mut bytes) = (Vec::<Command>::new(), ENTRY_BYTES);
    for record in image.to_records() {
        if bytes >= ENTRY_BYTES {
            commands.push(Command::default());
            bytes = 0;
        }
        let encoded = record.encode();
        bytes += encoded.len();
        commands.last_mut().expect("one was pushed").records.push(encoded);
    }
    commands
}
