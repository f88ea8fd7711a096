//! Makes writes of the vote, the log and snapshots wait while the disk is full.
//!
//! openraft treats any storage error as fatal, which ends the process. But a full disk has written
//! nothing, and the same write succeeds later. Until then, its entries are not confirmed. Raft's
//! core waits too, so this member acts as if it were cut off. A member that cannot write its log is
//! of no use in an election either, since a leader needs its voters to write.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gofka_storage::PendingIo;
use gofka_storage::error::is_transient;
use tokio_util::sync::CancellationToken;

use super::reserve;

/// Between two tries.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The space on the disk of the metadata.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    dir: PathBuf,
    pub(crate) pending_io: Arc<PendingIo>,
    waiting: AtomicUsize,
    stop: CancellationToken,
    /// Makes all writes find the disk full.
    #[cfg(test)]
    pub(crate) is_gone: std::sync::atomic::AtomicBool,
}

impl DiskSpace {
    pub(super) fn of(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            pending_io: Arc::new(PendingIo::new(dir.parent().unwrap_or(dir))),
            waiting: AtomicUsize::new(0),
            stop: CancellationToken::new(),
            #[cfg(test)]
            is_gone: std::sync::atomic::AtomicBool::new(false),
        }
    }

    /// Retries `write` while the disk is full. A partial write must not hinder the next try.
    pub(super) async fn wait_for<T>(
        &self,
        mut write: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut has_waited = false;
        loop {
            let tried = self.attempt(&mut write);
            let error = match tried {
                Err(error) if is_transient(&error) && !self.stop.is_cancelled() => error,
                ended => {
                    if has_waited {
                        self.waiting.fetch_sub(1, Ordering::Relaxed);
                        let outcome =
                            ended.as_ref().map_or("has given up writing", |_| "can again write");
                        tracing::info!("this node {outcome} its metadata to disk");
                        reserve::keep(&self.dir);
                    }
                    return ended;
                }
            };
            if !has_waited {
                has_waited = true;
                self.waiting.fetch_add(1, Ordering::Relaxed);
                let dir = self.dir.display();
                tracing::error!(
                    "cannot write the metadata in {dir}. This node keeps retrying, and operations \
                     that need the metadata wait: {error}"
                );
            }
            let _stopped = tokio::time::timeout(RETRY_PAUSE, self.stop.cancelled()).await;
        }
    }

    fn attempt<T>(&self, write: &mut impl FnMut() -> io::Result<T>) -> io::Result<T> {
        #[cfg(test)]
        if self.is_gone.load(Ordering::Relaxed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let _pending = self.pending_io.begin();
        reserve::give_way(&self.dir, write)
    }

    /// Whether a write waits. Raft responds to nothing meanwhile, and its messages would pile up.
    pub(crate) fn is_waited_for(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Whether a vote or an entry could be written now.
    pub(crate) fn can_write(&self) -> bool {
        !self.is_waited_for() && !self.pending_io.is_stalled()
    }

    /// Whether the disk is so full that the log lives on its reserve.
    pub(crate) fn is_short(&self) -> bool {
        !reserve::keep(&self.dir)
    }

    /// Makes the waiting writes fail, because raft stops.
    pub(crate) fn give_up(&self) {
        self.stop.cancel();
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[tokio::test]
    async fn a_write_waits_for_free_space_and_for_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let space = DiskSpace::of(dir.path());
        let mut errors = [Errno::NOSPC, Errno::DQUOT, Errno::MFILE].into_iter();
        let written = space.wait_for(|| {
            let error = errors.next().map(io::Error::from);
            error.map_or(Ok(()), Err)
        });
        written.await.unwrap();
        assert!(!space.is_waited_for());
        let mut tries = 0;
        let failed = space.wait_for(|| {
            tries += 1;
            Err::<(), _>(io::Error::from(Errno::IO))
        });
        assert!(failed.await.is_err());
        assert_eq!(tries, 1);
        let mut errors = [Errno::NOSPC, Errno::IO].into_iter();
        let failed = space.wait_for(|| Err::<(), _>(errors.next().expect("two tries").into()));
        assert!(failed.await.is_err());
        assert!(!space.is_waited_for());
    }
}
