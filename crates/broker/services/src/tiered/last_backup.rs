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
    why: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error("a broker runs release 0.4.0")]
    NotUpgraded,
    #[error("no broker can use the object store")]
    NoKeeper,
    #[error("remote.log.copy.disable is true")]
    UploadsDisabled,
    /// The messages between brokers carry only the text.
    #[error("{0}")]
    Keeper(String),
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
        _ if !image.supports_backup_level_2() => Err(Cause::NotUpgraded),
        None => Err(Cause::NoKeeper),
        Some(keeper) => {
            let replies =
                ask_all(shared, &[keeper], LIMIT, |_| BackupRequest::BackUp(ids.clone())).await;
            replies.into_values().try_for_each(|reply| reply.map(drop)).map_err(Cause::Keeper)
        }
    };
    result.map_err(|why| NoLastBackup { topics: ids, why })?;
    if without_uploads.is_empty() {
        return Ok(());
    }
    Err(NoLastBackup { topics: without_uploads, why: Cause::UploadsDisabled })
}

/// On the keeper.
pub(super) async fn run(shared: Arc<Shared>, requests: mpsc::Receiver<LastBackup>) {
    let shared = &shared;
    serve(requests, |topics| async move { backup::back_up_topics(shared, &topics).await }).await;
}

/// Deletions that wait together share a backup, and a timeout interrupts none.
async fn serve<F: Future<Output = Result<(), String>>>(
    mut requests: mpsc::Receiver<LastBackup>,
    back_up: impl Fn(Vec<TopicId>) -> F,
) {
    let mut waiting = Vec::new();
    while requests.recv_many(&mut waiting, LAST_BACKUPS_MAX).await > 0 {
        let topics: Vec<_> = waiting.iter().flat_map(|(topics, _)| topics).copied().collect();
        let result = back_up(topics).await;
        for (_, reply) in waiting.drain(..) {
            drop(reply.send(result.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::Uuid;
    use parking_lot::Mutex;
    use tokio::sync::oneshot;
    use tokio::time::{sleep, timeout};

    use super::*;

    /// Deletes topic N at second N, while each backup takes `seconds` and fails for topic 9.
    /// Returns the topics of each finished backup, and the result that each deletion got in time.
    async fn delete(topics: &[u64], seconds: u64) -> (Vec<Vec<u128>>, Vec<Option<bool>>) {
        let (sender, requests) = mpsc::channel(LAST_BACKUPS_MAX);
        let backups = &Mutex::new(Vec::new());
        let keeper = serve(requests, |topics| async move {
            sleep(Duration::from_secs(seconds)).await;
            let numbers: Vec<u128> = topics.iter().map(|id| id.0.as_u128()).collect();
            backups.lock().push(numbers.clone());
            if numbers.contains(&9) { Err("503".to_owned()) } else { Ok(()) }
        });
        let mut deletions = Vec::new();
        for &number in topics {
            let sender = sender.clone();
            deletions.push(async move {
                sleep(Duration::from_secs(number)).await;
                let (reply, result) = oneshot::channel();
                sender.try_send((vec![TopicId(Uuid::from_u128(number.into()))], reply)).unwrap();
                timeout(LIMIT, result).await.ok().map(|result| result.unwrap().is_ok())
            });
        }
        drop(sender);
        let ((), results) = tokio::join!(keeper, futures_util::future::join_all(deletions));
        (backups.lock().clone(), results)
    }

    #[tokio::test(start_paused = true)]
    async fn deletions_share_the_next_backup_and_never_one_that_has_begun() {
        let (backups, results) = delete(&[0, 1, 2, 8, 9], 5).await;
        assert_eq!(backups, [vec![0], vec![1, 2], vec![8, 9]]);
        assert_eq!(results, [true, true, true, false, false].map(Some));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_backup_is_finished_after_its_deletion_has_stopped_waiting() {
        assert_eq!(delete(&[0, 1], 20).await, (vec![vec![0], vec![1]], vec![None, None]));
    }
}
