//! `gofka storage take-over`: finds out what a take-over would delete, refuses one that would lose
//! a backup, and makes this cluster the owner of all directories that it uses.

use std::sync::Arc;

use gofka_core::ids::Uuid;
use gofka_core::time::TimestampMs;
use gofka_raft::{MetadataImage, TieringChange};
use gofka_tiered::history::{Entry, unless_damaged};
use gofka_tiered::owner::Owner;
use gofka_wire::storage::Owners;

use super::{history_of, verify};
use crate::tiered::ownership::{self, Claim, Found};
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::{Snapshot, name_of, shown_time};
use crate::tiered::state::Latest;
use crate::tiered::{backup, keeper};

/// The directories that a take-over changes.
struct Directories {
    own: Found,
    /// Whether the cluster's own directory may have what a copy of the cluster has written.
    is_foreign: bool,
    origins: Vec<(String, Found)>,
}

/// Takes over unless `dry_run`. With `force`, it does so whatever is lost.
pub(in crate::tiered) async fn take_over(
    shared: &Arc<Shared>,
    dry_run: bool,
    force: bool,
) -> Result<Owners, String> {
    let _turn = shared.publish_turn.lock().await;
    let problem = ownership::check_now(shared).await.err().map(String::from);
    let image = shared.options.controller.image();
    let mut owners = Owners { problem, ..Owners::default() };
    let directories = read_directories(shared, &image, &mut owners).await?;
    if owners.others.is_empty() && owners.problem.is_none() {
        return Ok(owners);
    }
    if !directories.origins.is_empty() && shared.backup_interval().is_none() {
        let why = "this cluster makes no backups, and a take-over deletes those of the original. \
                   Set remote.backup.interval.ms first";
        return Err(why.to_owned());
    }
    find_losses(shared, &image, &directories, &mut owners).await?;
    if dry_run {
        return Ok(owners);
    }
    if !owners.losses.is_empty() && !force {
        return Err(format!("nothing was changed, because {}", owners.losses.join(", and ")));
    }
    replace_owners(shared, &image, directories).await.map(|()| owners)
}

async fn read_directories(
    shared: &Shared,
    image: &MetadataImage,
    owners: &mut Owners,
) -> Result<Directories, String> {
    let (bucket, lineage, mut origins) = (shared.bucket(), image.lineage(), Vec::new());
    for origin in &image.bucket.origins {
        let found = Found::read_to_replace(bucket, origin).await?;
        let other = found.owner.as_ref().and_then(|owner| owner.taken_over_by.as_ref());
        if let Some(other) = other.filter(|other| !lineage.contains(other)) {
            return Err(format!(
                "the cluster {other:?} has already taken over the objects of {origin}. To replace \
                 that cluster, restore its own backup"
            ));
        }
        if !image.bucket.has_taken_over || other.is_none_or(|other| **other != *image.cluster_id) {
            owners.others.push(origin.clone());
            origins.push((origin.clone(), found));
        }
    }
    let own = Found::read_to_replace(bucket, &image.cluster_id).await?.in_store_of(image);
    owners.others.extend(own.owner.iter().filter_map(|owner| owner.taken_over_by.clone()));
    Ok(Directories { is_foreign: own.problem(image).is_some(), own, origins })
}

/// Counts what would be deleted, and names what could no longer be restored.
async fn find_losses(
    shared: &Shared,
    image: &MetadataImage,
    Directories { own, is_foreign, origins }: &Directories,
    owners: &mut Owners,
) -> Result<(), String> {
    for (origin, _) in origins {
        let entries = history_of(shared, origin).await?;
        owners.deleted_backups += entries.len();
        let digest = image.bucket.restored_digests.get(origin).copied();
        if let Some(latest) = newest(shared, origin, &entries).await?
            && digest != Some(latest.digest())
        {
            let how = if digest.is_some() { "has changes that" } else { "may have changes that" };
            owners.losses.push(format!(
                "the backup of cluster {origin} from {} {how} this cluster lacks. To get them, \
                 run `gofka restore --cluster {origin}` into a new directory",
                shown_time(latest.backup.taken_at)
            ));
        }
    }
    if let Some(heir) = own.owner.as_ref().and_then(|owner| owner.taken_over_by.as_ref())
        && !history_of(shared, heir).await?.is_empty()
    {
        owners
            .losses
            .push(format!("the backups of cluster {heir:?} need objects that this one deletes"));
    }
    if *is_foreign {
        let entries = history_of(shared, &image.cluster_id).await?;
        owners.deleted_backups += entries.len();
        // Without the `owner` object, only a later offset shows that another copy has written.
        let is_newer = |entry: &&Entry| own.owner.is_some() || entry.offset > image.offset;
        owners.losses.extend(entries.iter().find(is_newer).map(|entry| {
            format!(
                "the store has a backup from {} that another copy of this cluster has written. To \
                 get its records, run `gofka restore` into a new directory",
                shown_time(entry.taken_at)
            )
        }));
    }
    let verifier = verify::of_image(shared.bucket(), image, false).await;
    let verifier = verifier.map_err(|error| error.to_string())?;
    let is_affected = |key: &&String| *is_foreign || !key.starts_with(&*image.cluster_id);
    owners.deleted_objects = verifier.unneeded().filter(is_affected).count();
    owners.losses.extend(verifier.damage.first().map(|first| {
        format!(
            "the store lacks objects that this cluster needs ({} in all). The first is of {}: {}",
            verifier.damage.len(),
            name_of(image, first.partition),
            first.error
        )
    }));
    owners.retention_ms = shared.backup_retention().as_millis() as u64;
    Ok(())
}

/// The newest of `entries` that can be read.
async fn newest(
    shared: &Shared,
    cluster: &str,
    entries: &[Entry],
) -> Result<Option<Snapshot>, String> {
    for entry in entries {
        let read = unless_damaged(Snapshot::read(shared.bucket(), cluster, &entry.key).await);
        if let Some(snapshot) = read.map_err(|error| error.to_string())? {
            return Ok(Some(snapshot));
        }
    }
    Ok(None)
}

async fn replace_owners(
    shared: &Arc<Shared>,
    image: &MetadataImage,
    Directories { own, is_foreign, origins }: Directories,
) -> Result<(), String> {
    let change = async |change| shared.change(change).await.map_err(|error| error.to_string());
    if image.bucket.has_location() {
        let just_now = TimestampMs(shared.options.clock.now().wall.0 - 1);
        change(TieringChange::Own { history_since: is_foreign.then_some(just_now) }).await?;
    }
    // The claim of another copy must not become one that this cluster knows.
    let last = image.bucket.claims.last().copied().filter(|_| is_foreign);
    let claim = Claim::announce(shared, last.unwrap_or(own.claim())).await?;
    claim.publish(shared, &own, own.backup().map(str::to_owned)).await?;
    *shared.latest.lock() = Latest::default();
    shared.scrubbed.lock().clear();
    if origins.is_empty() {
        return Ok(());
    }
    // This cluster's own backup comes first, so that there is always one to restore.
    if image.bucket.has_location() {
        backup::back_up_now(shared).await?;
    } else {
        keeper::publish(shared).await?;
    }
    for (origin, Found { owner, unchanged, .. }) in origins {
        let owner = Owner {
            claim: Uuid::new_v4(),
            metadata_offset: owner.as_ref().map(|it| it.metadata_offset).unwrap_or_default(),
            backup: owner.and_then(|it| it.backup),
            taken_over_by: Some(image.cluster_id.to_string()),
        };
        owner
            .write(shared.bucket(), &origin, unchanged)
            .await
            .map_err(|error| error.to_string())?;
    }
    change(TieringChange::TakeOver).await
}
