//! `gofka storage move`: copies the objects that another store lacks, checks it, and makes it the
//! cluster's store. The former store keeps its objects, and gets a notice of the move.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use gofka_core::config::{STORE_LOCATION, broker_key};
use gofka_core::ids::NodeId;
use gofka_raft::{MetadataImage, TieringChange};
use gofka_tiered::move_notice::MoveNotice;
use gofka_tiered::owner::Owner;
use gofka_tiered::store::Condition;
use gofka_tiered::{Bucket, StoreError, history, layout};
use gofka_wire::storage::Moved;

use super::verify;
use crate::tiered::backup::{BackupRequest, ask_all};
use crate::tiered::connection::{Settings, url_of};
use crate::tiered::other_store::open;
use crate::tiered::ownership::{self, Claim, Denied, Found};
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::name_of;

/// The objects that are in memory at the same time.
const COPIES_MAX: usize = 4;
const OBJECT_BYTES_MAX: usize = 4 << 30;
const REACH_LIMIT: Duration = Duration::from_secs(40);

pub(super) async fn move_to(
    shared: &Arc<Shared>,
    location: Settings,
    force: bool,
) -> Result<Moved, String> {
    let image = shared.options.controller.image();
    check_request(&image, &location)?;
    if let Err(denied @ Denied::NotOwner(_)) = ownership::check_now(shared).await {
        return Err(denied.into());
    }
    // A repeated command completes a move that was interrupted after the switch.
    let is_repeated = location == image.bucket.location;
    let former = if is_repeated { &image.bucket.former_location } else { &image.bucket.location };
    let target = open(shared, &location, former)?;
    let mut copier = Copier {
        source: open(shared, former, &location),
        target: &target,
        moved: Moved::default(),
    };
    if former.is_empty() {
        return Err("the cluster already uses that store".to_owned());
    }
    copier.copy_missing(&image).await?;
    let url = url_of(&location).unwrap_or_default().to_owned();
    if !is_repeated {
        switch(shared, &mut copier, location, force).await?;
        // The objects that were committed between the last copy and the switch.
        copier.copy_missing(&image).await?;
    }
    copier.moved.notice_error = match &copier.source {
        Ok(source) => leave_notice(shared, source, url).await.err().map(|error| error.to_string()),
        Err(why) => Some(why.clone()),
    };
    copier.moved.former_url = url_of(former).unwrap_or_default().to_owned();
    Ok(copier.moved)
}

/// Notes the new `url` in the `former` store, if that has backups.
async fn leave_notice(shared: &Shared, former: &Bucket, url: String) -> Result<(), StoreError> {
    let image = shared.options.controller.image();
    if history::list(former, &image.cluster_id, None).await?.is_empty() {
        return Ok(());
    }
    MoveNotice { url, metadata_offset: image.offset }.write(former, &image.cluster_id).await
}

fn check_request(image: &MetadataImage, location: &Settings) -> Result<(), String> {
    if !image.bucket.has_location() {
        return Err("the cluster cannot move until all nodes run release 0.4.0 or later".to_owned());
    }
    for (name, value) in location {
        let key = broker_key(name).filter(|key| STORE_LOCATION.contains(&key.name));
        let known = || {
            format!(
                "a move sets only {}. Credentials are set on each node",
                STORE_LOCATION.join(", ")
            )
        };
        key.ok_or_else(known)?.parse(value)?;
    }
    url_of(location).map(drop).ok_or_else(|| "the URL is empty".to_owned())
}

async fn switch(
    shared: &Arc<Shared>,
    copier: &mut Copier<'_>,
    location: Settings,
    force: bool,
) -> Result<(), String> {
    let _turn = shared.publish_turn.lock().await;
    let (image, target) = (shared.options.controller.image(), copier.target);
    let here = ownership::check_now(shared).await.ok();
    copier.copy_missing(&image).await?;
    let damage = verify::of_image(target, &image, false).await.map_err(|it| it.to_string())?.damage;
    copier.moved.missing_objects = damage.len();
    if let Some(first) = damage.first().filter(|_| !force) {
        let source = copier.moved.source_error.as_ref();
        return Err(format!(
            "nothing was changed, because the new store lacks objects that the cluster needs ({} \
             in all). The first is of {}: {}. {}Copy them with another tool, or pass --force to \
             upload only what the disks still have",
            damage.len(),
            name_of(&image, first.partition),
            first.error,
            source
                .map(|why| format!("The present store cannot be read: {why}. "))
                .unwrap_or_default(),
        ));
    }
    let there = Found::read_to_replace(target, &image.cluster_id).await?;
    let is_other = |it: &Owner| it.taken_over_by.is_some() || it.metadata_offset > image.offset;
    if there.owner.as_ref().is_some_and(is_other) {
        return Err(
            "nothing was changed, because another cluster owns the objects in the new store"
                .to_owned(),
        );
    }
    let last = image.bucket.claims.last().copied().unwrap_or_default();
    let claim = Claim::announce(shared, here.as_ref().map_or(last, Found::claim)).await?;
    let backup = here.as_ref().unwrap_or(&there).backup().map(str::to_owned);
    let written = claim.owner(backup).write(target, &image.cluster_id, there.unchanged).await;
    written.map_err(|error| error.to_string())?;
    let nodes: Vec<NodeId> = image.live_brokers().map(|broker| broker.id).collect();
    for (node, reply) in
        ask_all(shared, &nodes, REACH_LIMIT, |_| BackupRequest::Reach(location.clone())).await
    {
        reply.map_err(|why| {
            format!("nothing was changed, because node {node} cannot use the new store: {why}")
        })?;
    }
    shared.change(TieringChange::Move { location }).await.map_err(|error| error.to_string())
}

struct Copier<'a> {
    /// The move needs no source if the target has everything.
    source: Result<Bucket, String>,
    target: &'a Bucket,
    moved: Moved,
}

impl Copier<'_> {
    /// Copies the objects of the clusters in `image`'s lineage that the target lacks.
    async fn copy_missing(&mut self, image: &MetadataImage) -> Result<(), String> {
        let own_owner = layout::owner(&image.cluster_id);
        for cluster in image.lineage().iter() {
            let present: HashSet<String> = self
                .target
                .list(cluster)
                .try_collect()
                .await
                .map_err(|it: StoreError| it.to_string())?;
            let listed = match &self.source {
                Ok(source) => source
                    .list(cluster)
                    .try_collect()
                    .await
                    .map(|keys| (source, keys))
                    .map_err(|it: StoreError| it.to_string()),
                Err(why) => Err(why.clone()),
            };
            let (source, mut keys): (&Bucket, Vec<String>) = match listed {
                Ok(listed) => listed,
                Err(why) => {
                    self.moved.source_error = Some(why);
                    continue;
                }
            };
            keys.retain(|key| {
                layout::is_stored(key) && *key != own_owner && !present.contains(key)
            });
            // A backup comes after its records, so that it is complete as soon as it is there.
            keys.sort_by_key(|key| layout::parse_backup(key).is_some());
            let copies: Vec<_> = keys.iter().map(|key| copy(source, self.target, key)).collect();
            let sizes: Vec<Option<usize>> = stream::iter(copies)
                .buffered(COPIES_MAX)
                .try_collect()
                .await
                .map_err(|it| it.to_string())?;
            self.moved.copied_objects += sizes.iter().flatten().count();
            self.moved.copied_bytes += sizes.iter().flatten().sum::<usize>() as u64;
        }
        Ok(())
    }
}

/// Returns the size of the object; `None` if it was deleted after the listing.
async fn copy(source: &Bucket, target: &Bucket, key: &str) -> Result<Option<usize>, StoreError> {
    let Some((bytes, _)) = source.get(key, OBJECT_BYTES_MAX).await? else { return Ok(None) };
    let size = bytes.len();
    target.put_verified(key, vec![bytes.into()], Condition::None, ()).await.map(|()| Some(size))
}
