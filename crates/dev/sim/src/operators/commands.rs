//! `gofka restore`, `gofka storage take-over` and `gofka storage move`, as the server runs them.

use std::sync::Arc;

use gofka_core::config::StaticConfig;
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::record::split;
use gofka_core::time::TimestampMs;
use gofka_raft::TieringChange;
use gofka_raft::decisions::{Environment, restored_metadata};
use gofka_tiered::backup::Backup;
use gofka_tiered::history::{self, unless_damaged};
use gofka_tiered::owner::Owner;
use gofka_tiered::store::{Condition, MemoryStore};
use gofka_tiered::tail::restored_end;
use gofka_tiered::verify::Verifier;
use gofka_tiered::{Bucket, StoreError, layout};

use super::site::{Site, Stopped, image_of, location, partition_of};
use super::{Outside, Shortcut, done};

fn owner_of(bucket: &Bucket, cluster: &str) -> Result<Option<Owner>, StoreError> {
    Ok(done(Owner::read(bucket, cluster))?.map(|(owner, _)| owner))
}

/// The readable backups of `cluster`, the newest first.
pub(super) fn backups(bucket: &Bucket, cluster: &str) -> Result<Vec<Backup>, StoreError> {
    let latest = owner_of(bucket, cluster)?.and_then(|owner| owner.backup);
    let entries = done(history::list(bucket, cluster, latest.as_deref()))?;
    let read = entries.iter().map(|it| unless_damaged(done(Backup::read(bucket, &it.key))));
    read.filter_map(Result::transpose).collect()
}

fn digest(backup: &Backup) -> u32 {
    let image = image_of(backup);
    image.digest(image.all_stored_logs().map(|(id, log)| (id, restored_end(log, backup.tail(id)))))
}

/// Restores the latest backup of `site`, or sometimes an earlier one. `None` if it is incomplete.
pub(super) fn restore(outside: &Outside, site: &Site) -> Option<Site> {
    let (bucket, cluster) = (outside.truth(site.store()), &*site.image.cluster_id);
    let all = backups(&bucket, cluster).ok()?;
    let backup = all.get(outside.below(4).saturating_sub(2))?;
    let old = image_of(backup);
    let partition = partition_of(&old);
    let (stored, tail) = (old.stored_log(partition)?, backup.tail(partition)?);
    let mut verifier = done(Verifier::of_cluster(&bucket, old.lineage())).ok()?;
    done(verifier.log(partition, stored)).and(done(verifier.tail(partition, tail))).ok()?;
    if !verifier.damage.is_empty() {
        return None;
    }
    let blocks =
        tail.slices.iter().flat_map(|it| done(it.read(&bucket, cluster)).expect("verified"));
    let batches = blocks.flat_map(|block| split(block.bytes).expect("batches")).collect();
    let (fixed, new_id) = (&StaticConfig::default(), &Uuid::nil);
    let mut image =
        restored_metadata(&old, digest(backup), Environment::new(NodeId(0), fixed, new_id));
    image.cluster_id = format!("restored-{}", outside.now.0 % 1_000_000).into();
    Arc::make_mut(&mut image.bucket).location = location(site.store());
    Some(Site::start(outside, image, (stored.end, batches), &outside.backed_up[&backup.taken_at]))
}

pub(super) fn take_over(
    outside: &mut Outside,
    site: &mut Site,
    force: bool,
) -> Result<(), Stopped> {
    let (bucket, image) = (&outside.bucket(site.store()), site.image.clone());
    let (own, mut origins) = (owner_of(bucket, &image.cluster_id)?, Vec::new());
    for origin in &image.bucket.origins {
        let owner = owner_of(bucket, origin)?;
        let other = owner.as_ref().and_then(|owner| owner.taken_over_by.as_ref());
        if other.is_some_and(|other| !image.lineage().contains(other)) {
            return Err(Stopped::Refused("another cluster has taken over"));
        }
        if !image.bucket.has_taken_over || other.is_none_or(|other| **other != *image.cluster_id) {
            origins.push((origin, owner));
        }
    }
    let is_foreign = !site.knows(own.as_ref());
    if origins.is_empty() && !is_foreign && site.is_accepted() {
        return Ok(());
    }
    let mut has_newer = false;
    for (origin, _) in &origins {
        let restored = image.bucket.restored_digests.get(*origin).copied();
        has_newer |=
            backups(bucket, origin)?.first().is_some_and(|it| Some(digest(it)) != restored);
    }
    if is_foreign {
        let is_newer = |it: &Backup| own.is_some() || it.metadata_offset > image.offset;
        has_newer |= backups(bucket, &image.cluster_id)?.iter().any(is_newer);
    }
    if let Some(heir) = own.as_ref().and_then(|owner| owner.taken_over_by.as_ref()) {
        has_newer |= !backups(bucket, heir)?.is_empty();
    }
    has_newer &= outside.shortcut != Some(Shortcut::TakeOversIgnoreBackups);
    if !force && (has_newer || !site.verify(outside, site.store())?.damage.is_empty()) {
        outside.summary.refusals += 1;
        return Err(Stopped::Refused("a backup is newer, or objects are missing"));
    }
    let history_since = is_foreign.then_some(TimestampMs(outside.now.0 - 1));
    site.change(TieringChange::Own { history_since });
    let last = image.bucket.claims.last().copied().filter(|_| is_foreign);
    let claimed = site.claim(last.or(own.as_ref().map(|owner| owner.claim)).unwrap_or_default());
    let owner = Owner { backup: own.and_then(|owner| owner.backup), ..claimed };
    done(owner.write(bucket, &image.cluster_id, Condition::None))?;
    site.damaged = None;
    if !origins.is_empty() {
        site.back_up(outside)?;
        for (origin, old) in origins {
            let (metadata_offset, backup) =
                old.map(|it| (it.metadata_offset, it.backup)).unwrap_or_default();
            let taken_over_by = Some(image.cluster_id.to_string());
            let owner = Owner { claim: Uuid::max(), metadata_offset, backup, taken_over_by };
            done(owner.write(bucket, origin, Condition::None))?;
        }
        site.change(TieringChange::TakeOver);
    }
    outside.summary.take_overs += usize::from(!force);
    Ok(())
}

/// Moves `site` to a new store.
pub(super) fn move_store(outside: &mut Outside, site: &mut Site) -> Result<(), Stopped> {
    let here = site.check(outside)?.ok_or(Stopped::Refused("nothing to move"))?;
    let (from, to) = (site.store(), outside.stores.len());
    outside.stores.push(MemoryStore::default());
    let (source, target, lineage) =
        (outside.bucket(from), outside.bucket(to), site.image.lineage());
    if outside.shortcut != Some(Shortcut::MovesCopyNothing) {
        let own_owner = layout::owner(&site.image.cluster_id);
        let mut keys = outside.stores[from].keys();
        keys.retain(|key| {
            lineage.iter().any(|it| key.starts_with(it))
                && layout::is_stored(key)
                && *key != own_owner
        });
        for key in keys {
            let (bytes, _) = done(source.get(&key, usize::MAX))?.expect("it was listed");
            done(target.put_verified(&key, vec![bytes.into()], Condition::None, ()))?;
        }
        if !site.verify(outside, to)?.damage.is_empty() {
            return Err(Stopped::Refused("objects are missing"));
        }
    }
    let owner = Owner { backup: here.backup, ..site.claim(here.claim) };
    done(owner.write(&target, &site.image.cluster_id, Condition::None))?;
    site.change(TieringChange::Move { location: location(to) });
    site.damaged = None;
    Ok(())
}
