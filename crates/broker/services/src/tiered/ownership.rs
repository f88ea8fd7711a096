//! Reads and replaces the cluster's `owner` object (see `gofka_tiered::owner`).
//!
//! No broker commits or deletes an object unless it has recently found one of its cluster's claims
//! there, and unless the cluster has accepted the directory that the broker runs on. That catches a
//! copy of the cluster, and a broker whose endpoint or mount leads to another store.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gofka_core::ids::{Offset, Uuid};
use gofka_node::log;
use gofka_raft::{MetadataImage, TieringChange};
use gofka_tiered::owner::Owner;
use gofka_tiered::store::{Condition, Version};
use gofka_tiered::{Bucket, StoreError};

use super::shared::Shared;
use super::state::Ownership;

/// How long a look at the `owner` object is valid.
const VALID_FOR: Duration = Duration::from_secs(10);
/// Google Cloud Storage and Cloudflare R2 refuse more frequent writes to one name.
const WRITE_PAUSE: Duration = Duration::from_secs(1);

const REMEDY: &str = "Nothing is uploaded or deleted. If this cluster should own the objects, run \
                      `gofka storage take-over`, which says what it would delete";

/// Why a broker must not write to the store.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Denied {
    /// The broker cannot reach the store, or finds the wrong one.
    #[error("{0}")]
    Unusable(String),
    /// Another cluster, or a copy of this one, may own the objects.
    #[error("{0}")]
    NotOwner(String),
}

impl From<Denied> for String {
    fn from(denied: Denied) -> Self {
        denied.to_string()
    }
}

/// The `owner` object, and the condition under which it may be replaced.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) owner: Option<Owner>,
    pub(super) unchanged: Condition,
    /// The last move of the cluster before the object was read.
    moved_at: Option<Offset>,
}

impl Found {
    /// Reads the object. A corrupt one counts as missing and may be overwritten.
    pub(super) async fn read_to_replace(bucket: &Bucket, cluster: &str) -> Result<Self, String> {
        match Owner::read(bucket, cluster).await {
            Err(StoreError::Corrupt { .. }) => {
                Ok(Self { unchanged: Condition::None, ..Self::of(None) })
            }
            read => read.map(Self::of).map_err(|error| error.to_string()),
        }
    }

    fn of(read: Option<(Owner, Version)>) -> Self {
        let (owner, version) = read.unzip();
        let unchanged = version.map_or(Condition::Absent, Condition::Unchanged);
        Self { owner, unchanged, moved_at: None }
    }

    /// The same object, which was read from the store of `image`.
    pub(super) fn in_store_of(self, image: &MetadataImage) -> Self {
        Self { moved_at: image.bucket.moved_at, ..self }
    }

    pub(super) fn claim(&self) -> Uuid {
        self.owner.as_ref().map_or(Uuid::nil(), |owner| owner.claim)
    }

    /// The key of the latest backup.
    pub(super) fn backup(&self) -> Option<&str> {
        self.owner.as_ref()?.backup.as_deref()
    }

    /// Why the cluster of `image` does not own its directory; `None` if it does, or may claim it.
    pub(super) fn problem(&self, image: &MetadataImage) -> Option<Denied> {
        let (claims, cluster) = (&image.bucket.claims, &image.cluster_id);
        if claims.contains(&self.claim()) || (claims.is_empty() && self.owner.is_none()) {
            return None;
        }
        Some(match self.owner.as_ref().map(|owner| &owner.taken_over_by) {
            None => Denied::Unusable(format!(
                "the object store lacks the object {cluster}/owner, which this cluster has \
                 written. Check this node's endpoint or mount. If the objects are in another \
                 store now, run `gofka storage move URL`. {REMEDY}"
            )),
            Some(Some(other)) => Denied::NotOwner(format!(
                "the restored cluster {other:?} has taken over this cluster's objects. {REMEDY}"
            )),
            Some(None) => Denied::NotOwner(format!(
                "a copy of this cluster has written to the object store, or this cluster's \
                 metadata was restored from an older copy. {REMEDY}"
            )),
        })
    }
}

/// Whether the cluster has accepted the directory that this broker runs on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DirectoryStatus {
    Accepted,
    /// The broker has not reported yet, or another broker may still accept it.
    Pending,
    /// All running brokers are on copies of their directories.
    Copy,
}

pub(super) fn standing(shared: &Shared, image: &MetadataImage) -> DirectoryStatus {
    let (bucket, node) = (&image.bucket, shared.options.partitions.node());
    let is_accepted = |id| bucket.brokers.get(&id).is_some_and(|it| it.is_accepted);
    let has_reported =
        bucket.brokers.get(&node).is_some_and(|it| it.directory == shared.identity());
    if !bucket.has_location() || bucket.accepts(node, shared.identity()) {
        DirectoryStatus::Accepted
    } else if !has_reported || image.live_brokers().any(|broker| is_accepted(broker.id)) {
        DirectoryStatus::Pending
    } else {
        DirectoryStatus::Copy
    }
}

fn copy_problem(shared: &Shared, image: &MetadataImage) -> Option<Denied> {
    (standing(shared, image) == DirectoryStatus::Copy).then(|| {
        Denied::NotOwner(format!(
            "this node runs on a copy of its directory, or on another machine, so the original \
             may still be using the object store. {REMEDY}"
        ))
    })
}

/// Reads the `owner` object, and fails unless this cluster owns its directory or may claim it. The
/// caller holds `owner_turn`.
async fn check(shared: &Shared) -> Result<Found, Denied> {
    let (controller, asked_at) = (&shared.options.controller, shared.options.clock.monotonic());
    let before = controller.image();
    shared.follow_location();
    let found = match Owner::read(shared.bucket(), &before.cluster_id).await {
        Ok(read) => Found::of(read).in_store_of(&before),
        Err(error @ StoreError::Corrupt { .. }) => {
            return Err(Denied::NotOwner(format!("{error}. {REMEDY}")));
        }
        Err(error) => {
            shared.has_store_failed.store(true, Relaxed);
            return Err(Denied::Unusable(error.to_string()));
        }
    };
    // The object may have a claim that is newer than the metadata here.
    let mut problem = found.problem(&before);
    if problem.is_some() {
        controller.refresh().await.map_err(|error| Denied::NotOwner(error.to_string()))?;
        problem = found.problem(&controller.image());
    }
    let problem = problem.or_else(|| copy_problem(shared, &controller.image()));
    let confirmed_at = (problem.is_none() && found.owner.is_some()).then_some(asked_at);
    let ownership = Ownership { confirmed_at, problem: problem.as_ref().map(Denied::to_string) };
    let known = std::mem::replace(&mut *shared.ownership.lock(), ownership).problem;
    let Some(problem) = problem else { return Ok(found) };
    if known != Some(problem.to_string()) {
        log::error!("{problem}");
    }
    shared.has_store_failed.fetch_or(matches!(problem, Denied::Unusable(_)), Relaxed);
    Err(problem)
}

/// Whether this broker may write to the store. False until the keeper has claimed the directory,
/// and until the cluster has accepted this broker.
pub(super) async fn confirm(shared: &Shared) -> Result<bool, Denied> {
    shared.follow_location();
    let standing = standing(shared, &shared.options.controller.image());
    let is_valid = || {
        let confirmed_at = shared.ownership.lock().confirmed_at;
        standing == DirectoryStatus::Accepted
            && confirmed_at.is_some_and(|at| shared.options.clock.monotonic().since(at) < VALID_FOR)
    };
    if standing == DirectoryStatus::Pending || is_valid() {
        return Ok(standing == DirectoryStatus::Accepted);
    }
    let _turn = shared.owner_turn.lock().await;
    Ok(is_valid() || check(shared).await?.owner.is_some())
}

/// Reads the `owner` object, and fails unless this cluster owns its directory or may claim it.
pub(super) async fn check_now(shared: &Shared) -> Result<Found, Denied> {
    let _turn = shared.owner_turn.lock().await;
    check(shared).await
}

/// A claim that the metadata has, and that the `owner` object is about to get. Its holder has the
/// `publish_turn`.
pub(super) struct Claim {
    id: Uuid,
    /// The metadata with the claim. It is newer than that of any backup so far.
    pub(super) image: Arc<MetadataImage>,
}

impl Claim {
    /// Records a claim that follows `seen`.
    pub(super) async fn announce(shared: &Shared, seen: Uuid) -> Result<Self, String> {
        let id = Uuid::new_v4();
        shared
            .change(TieringChange::Claim { seen, next: id })
            .await
            .map_err(|it| it.to_string())?;
        Ok(Self { id, image: shared.options.controller.image() })
    }

    /// The object that names `backup`.
    pub(super) fn owner(&self, backup: Option<String>) -> Owner {
        Owner { claim: self.id, metadata_offset: self.image.offset, backup, taken_over_by: None }
    }

    /// Replaces the object `found` with one that names `backup`.
    pub(super) async fn publish(
        &self,
        shared: &Shared,
        found: &Found,
        backup: Option<String>,
    ) -> Result<(), String> {
        let (clock, cluster) = (shared.options.clock, &self.image.cluster_id);
        let written_at =
            shared.owner_written_at.lock().filter(|_| !shared.connection().is_directory());
        if let Some(at) = written_at {
            tokio::time::sleep(WRITE_PAUSE.saturating_sub(clock.monotonic().since(at))).await;
        }
        let _turn = shared.owner_turn.lock().await;
        if found.moved_at != shared.options.controller.image().bucket.moved_at {
            return Err("the cluster has moved to another store meanwhile".to_owned());
        }
        let when = found.unchanged.clone();
        let written = self.owner(backup).write(shared.bucket(), cluster, when).await;
        *shared.owner_written_at.lock() = Some(clock.monotonic());
        written.map_err(|error| shared.store_failure(&error))?;
        if found.owner.is_none() {
            // From now on, a missing object is an error.
            Self::announce(shared, self.id).await?;
        }
        *shared.ownership.lock() =
            Ownership { confirmed_at: Some(clock.monotonic()), problem: None };
        Ok(())
    }
}
