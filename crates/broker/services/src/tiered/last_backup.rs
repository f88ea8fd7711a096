//! Backs topics up once more before their deletion, so that a restore has all their records.
//!
//! The deletion goes ahead without that backup: it may be what frees a full disk while the store is
//! down.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::TopicId;
use gofka_core::tiered::StoredKind;
use gofka_raft::TopicRef;
use gofka_tiered::plan::wanted_kind;
use tokio::sync::mpsc;

use super::backup::{self, BackupRequest, ask_all};
use super::shared::{LAST_BACKUPS_MAX, LastBackup, Shared};

/// Well below the 30 s for which clients wait for a deletion.
const LIMIT: Duration = Duration::from_secs(15);

/// The last backup of some topics has failed.
#[derive(Debug, thiserror::Error)]
#[error("its newest records may be in no backup, because a last backup has failed: {why}")]
pub struct NoLastBackup {
    /// The topics that needed one.
    pub topics: Vec<TopicId>,
    why: String,
}

/// On the broker that is about to delete `topics`.
pub(super) async fn request(shared: &Arc<Shared>, topics: &[TopicRef]) -> Result<(), NoLastBackup> {
    if !shared.has_store()
        || shared.backup_interval().is_none()
        || shared.backup_retention().is_zero()
    {
        return Ok(());
    }
    let image = shared.options.controller.image();
    let mut ids = Vec::new();
    let mut without_uploads = Vec::new();
    for topic in topics {
        let found = match topic {
            TopicRef::Name(name) => image.topic(name),
            TopicRef::Id(id) => image.topic_by_id(*id),
        };
        let Some(found) = found else { continue };
        let name = found.name.as_str();
        let config = image.topic_config(
            name,
            shared.options.partitions.node(),
            &shared.options.config.fixed,
        );
        if wanted_kind(name, &config, true) != StoredKind::None
            && image.restore_source(name).is_none()
        {
            ids.push(found.id);
            if config.tiering.is_some_and(|tiering| tiering.is_copy_disabled) {
                without_uploads.push(found.id);
            }
        }
    }
    let result = match image.keeper() {
        _ if ids.is_empty() => Ok(()),
        _ if !image.supports_backup_level_2() => Err("a broker runs release 0.4.0".to_owned()),
        None => Err("no broker can use the object store".to_owned()),
        Some(keeper) => {
            let replies =
                ask_all(shared, &[keeper], LIMIT, |_| BackupRequest::BackUp(ids.clone())).await;
            replies.into_values().try_for_each(|reply| reply.map(drop))
        }
    };
    result.map_err(|why| NoLastBackup { topics: ids, why })?;
    if without_uploads.is_empty() {
        return Ok(());
    }
    Err(NoLastBackup { topics: without_uploads, why: "remote.log.copy.disable is true".to_owned() })
}

/// On the keeper. Deletions that wait together share a backup, and a timeout interrupts none.
pub(super) async fn run(shared: Arc<Shared>, mut requests: mpsc::Receiver<LastBackup>) {
    let mut waiting = Vec::new();
    while requests.recv_many(&mut waiting, LAST_BACKUPS_MAX).await > 0 {
        let topics: Vec<_> = waiting.iter().flat_map(|(topics, _)| topics).copied().collect();
        let result = backup::back_up_topics(&shared, &topics).await;
        for (_, reply) in waiting.drain(..) {
            drop(reply.send(result.clone()));
        }
    }
}
