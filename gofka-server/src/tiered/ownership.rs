//! Reads and replaces the cluster's `owner` object (see `gofka_tiered::owner`).
//!
//! No broker commits or deletes an object unless it has recently found one of its cluster's claims
//! there. That also catches a broker whose `remote.storage.url` names another store.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::Uuid;
use gofka_raft::record::MetadataRecord;
use gofka_raft::{MetadataImage, TieringChange};
use gofka_tiered::StoreError;
use gofka_tiered::backup::Backup;
use gofka_tiered::owner::Owner;
use gofka_tiered::store::{Condition, Version};
use gofka_tiered::upload::Runtime;

use super::shared::{Ownership, Shared};
use crate::partition::blocking;

/// How long a look at the `owner` object is valid.
const VALID_FOR: Duration = Duration::from_secs(10);

const REMEDY: &str = "Nothing is uploaded or deleted. If this cluster should own the objects, run \
                      `gofka storage take-over`, which lets it delete all that it does not use";

/// The `owner` object, and the condition under which it may be replaced.
struct Found {
    owner: Option<Owner>,
    unchanged: Condition,
}

impl Found {
    async fn read(shared: &Shared, cluster: &str) -> Result<Self, String> {
        Self::of(Owner::read(shared.bucket(), cluster).await)
    }

    /// The same, but a corrupt object counts as missing and may be overwritten.
    async fn read_to_take_over(shared: &Shared, cluster: &str) -> Result<Self, String> {
        match Owner::read(shared.bucket(), cluster).await {
            Err(StoreError::Corrupt { .. }) => Ok(Self { owner: None, unchanged: Condition::None }),
            read => Self::of(read),
        }
    }

    fn of(read: Result<Option<(Owner, Version)>, StoreError>) -> Result<Self, String> {
        let explain = |error| match error {
            StoreError::Corrupt { .. } => format!("{error}. {REMEDY}"),
            other => other.to_string(),
        };
        Ok(match read.map_err(explain)? {
            Some((owner, version)) => {
                Self { owner: Some(owner), unchanged: Condition::Unchanged(version) }
            }
            None => Self { owner: None, unchanged: Condition::Absent },
        })
    }

    fn claim(&self) -> Uuid {
        self.owner.as_ref().map_or(Uuid::nil(), |owner| owner.claim)
    }

    /// Why the cluster of `image` does not own its directory; `None` if it does, or may claim it.
    fn problem(&self, image: &MetadataImage) -> Option<String> {
        let (claims, cluster) = (&image.bucket.claims, &image.cluster_id);
        if claims.contains(&self.claim()) || (claims.is_empty() && self.owner.is_none()) {
            return None;
        }
        let why = match self.owner.as_ref().map(|owner| &owner.taken_over_by) {
            None => format!(
                "the object store lacks the object {cluster}/owner, which this cluster has \
                 written. Check that remote.storage.url names the same store on all brokers"
            ),
            Some(Some(other)) => {
                format!("the restored cluster {other:?} has taken over this cluster's objects")
            }
            Some(None) => "a copy of this cluster has written to the object store, or this \
                           cluster's metadata was restored from an older copy"
                .to_owned(),
        };
        Some(format!("{why}. {REMEDY}"))
    }
}

/// Reads the `owner` object, and fails unless this cluster owns its directory or may claim it. The
/// caller holds `owner_turn`.
async fn check(shared: &Shared) -> Result<Found, String> {
    let (controller, asked_at) = (&shared.options.controller, shared.options.clock.monotonic());
    let before = controller.image();
    let found = Found::read(shared, &before.cluster_id).await?;
    // The object may have a claim that is newer than the metadata here.
    let mut problem = found.problem(&before);
    if problem.is_some() {
        controller.refresh().await.map_err(|error| error.to_string())?;
        problem = found.problem(&controller.image());
    }
    let confirmed_at = (problem.is_none() && found.owner.is_some()).then_some(asked_at);
    let ownership = Ownership { confirmed_at, problem: problem.clone() };
    let known = std::mem::replace(&mut *shared.ownership.lock(), ownership).problem;
    let Some(problem) = problem else { return Ok(found) };
    if known.as_ref() != Some(&problem) {
        tracing::error!("{problem}");
    }
    Err(problem)
}

/// Whether this cluster owns its directory. False if the keeper has yet to claim it.
pub(super) async fn confirm(shared: &Shared) -> Result<bool, String> {
    let is_valid = || {
        let confirmed_at = shared.ownership.lock().confirmed_at;
        confirmed_at.is_some_and(|at| shared.options.clock.monotonic().since(at) < VALID_FOR)
    };
    if is_valid() {
        return Ok(true);
    }
    let _turn = shared.owner_turn.lock().await;
    Ok(is_valid() || check(shared).await?.owner.is_some())
}

/// Like [`confirm`], but always reads the `owner` object.
pub(super) async fn check_now(shared: &Shared) -> Result<(), String> {
    let _turn = shared.owner_turn.lock().await;
    check(shared).await.map(drop)
}

/// Writes a new claim, and a backup of the metadata if `with_backup`. Returns the image that the
/// store now reflects.
pub(super) async fn publish(
    shared: &Shared,
    with_backup: bool,
) -> Result<Arc<MetadataImage>, String> {
    let _turn = shared.owner_turn.lock().await;
    let found = check(shared).await?;
    replace(shared, found, with_backup).await
}

async fn replace(
    shared: &Shared,
    found: Found,
    with_backup: bool,
) -> Result<Arc<MetadataImage>, String> {
    let (controller, claim) = (&shared.options.controller, Uuid::new_v4());
    change(shared, TieringChange::Claim { seen: found.claim(), next: claim }).await?;
    // It has the new claim, so it is newer than the image of any backup that `found` names.
    let image = controller.image();
    let backup = if with_backup { Some(write_backup(shared, image.clone()).await?) } else { None };
    let owner = Owner { claim, metadata_offset: image.offset, backup, taken_over_by: None };
    let written = owner.write(shared.bucket(), &image.cluster_id, found.unchanged).await;
    written.map_err(|error| error.to_string())?;
    if found.owner.is_none() {
        // From now on, a missing object is an error.
        change(shared, TieringChange::Claim { seen: claim, next: Uuid::new_v4() }).await?;
    }
    *shared.ownership.lock() =
        Ownership { confirmed_at: Some(shared.options.clock.monotonic()), problem: None };
    Ok(image)
}

async fn change(shared: &Shared, change: TieringChange) -> Result<(), String> {
    let results = shared.options.controller.change_tiering(vec![change]).await;
    results.into_iter().collect::<Result<(), _>>().map_err(|error| error.to_string())
}

async fn write_backup(shared: &Shared, image: Arc<MetadataImage>) -> Result<String, String> {
    let taken_at = shared.options.clock.now().wall;
    let has_authorizer = shared.options.config.authorizer.is_some();
    let backup = blocking(move || {
        // Delegation tokens depend on a secret that is not in the metadata, and end within days.
        let is_kept = |record: &MetadataRecord| {
            !matches!(record, MetadataRecord::DelegationToken(_) | MetadataRecord::NodeTrust { .. })
        };
        let records =
            image.to_records().into_iter().filter(is_kept).map(|it| it.encode()).collect();
        Backup {
            cluster_id: image.cluster_id.to_string(),
            metadata_offset: image.offset,
            taken_at,
            has_authorizer,
            records,
        }
    });
    let written = backup.await.write(shared.bucket(), shared.random()).await;
    written.map_err(|error| error.to_string())
}

/// See [`super::Tiering::take_over`].
pub(super) async fn take_over(shared: &Shared) -> Result<(), String> {
    let _turn = shared.owner_turn.lock().await;
    let image = shared.options.controller.image();
    let (own, lineage, mut origins) = (&image.cluster_id, image.lineage(), Vec::new());
    if !image.bucket.origins.is_empty() && shared.backup_interval().is_none() {
        let why = "this cluster makes no backups, and a take-over deletes those of the original. \
                   Set remote.backup.interval.ms first";
        return Err(why.to_owned());
    }
    for origin in &image.bucket.origins {
        let found = Found::read_to_take_over(shared, origin).await?;
        let other = found.owner.as_ref().and_then(|owner| owner.taken_over_by.as_ref());
        if let Some(other) = other.filter(|other| !lineage.contains(other)) {
            return Err(format!(
                "the cluster {other:?} has already taken over the objects of {origin}. To replace \
                 that cluster, restore its own backup"
            ));
        }
        origins.push((origin, found));
    }
    // This cluster's own backup comes first, so that there is always one to restore.
    let found = Found::read_to_take_over(shared, own).await?;
    replace(shared, found, shared.backup_interval().is_some()).await?;
    for (origin, Found { owner, unchanged }) in origins {
        let owner = Owner {
            claim: Uuid::new_v4(),
            metadata_offset: owner.as_ref().map(|it| it.metadata_offset).unwrap_or_default(),
            backup: owner.and_then(|it| it.backup),
            taken_over_by: Some(own.to_string()),
        };
        owner.write(shared.bucket(), origin, unchanged).await.map_err(|error| error.to_string())?;
    }
    change(shared, TieringChange::TakeOver).await
}
