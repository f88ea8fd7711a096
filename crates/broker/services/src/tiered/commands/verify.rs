//! `gofka storage verify`: checks every object that the metadata or the latest backup names, and
//! has the leaders repair what they can.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::NodeId;
use gofka_raft::MetadataImage;
use gofka_tiered::verify::{Damage, Verifier};
use gofka_tiered::{Bucket, StoreError};
use gofka_wire::storage::Verified;

use crate::tiered::backup::{BackupRequest, ask_all};
use crate::tiered::ownership;
use crate::tiered::scrubber::note_backup_damage;
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::Snapshot;
use crate::tiered::status::{DAMAGE_SHOWN, describe};

const REPORT_LIMIT: Duration = Duration::from_secs(5);

/// Checks the objects that `image` names in `bucket`.
pub(super) async fn of_image(
    bucket: &Bucket,
    image: &MetadataImage,
    reads_content: bool,
) -> Result<Verifier, StoreError> {
    let mut verifier = Verifier::of_cluster(bucket, image.lineage()).await?;
    verifier.reads_content = reads_content;
    for (partition, stored) in image.all_stored_logs().collect::<Vec<_>>() {
        verifier.log(partition, stored).await?;
    }
    Ok(verifier)
}

pub(super) async fn verify(shared: &Arc<Shared>, reads_content: bool) -> Result<Verified, String> {
    let (mut verified, mut damage) = check(shared, reads_content).await?;
    if !damage.is_empty() || verified.backup_problem.is_some() {
        // The cluster may have replaced and deleted an object during the check.
        let before = damage;
        (verified, damage) = check(shared, reads_content).await?;
        damage.retain(|it| before.iter().any(|earlier| earlier.extent == it.extent));
    }
    let image = shared.options.controller.image();
    verified.damaged_count = damage.len();
    verified.damaged = damage.iter().take(DAMAGE_SHOWN).map(|it| describe(&image, it)).collect();
    let leader = |it: &Damage| image.partition_by_id(it.partition).and_then(|it| it.leader);
    let mut leaders: Vec<NodeId> = damage.iter().filter_map(leader).collect();
    leaders.sort_unstable();
    leaders.dedup();
    let objects = |node| {
        let own = damage.iter().filter(|it| leader(it) == Some(node));
        BackupRequest::Scrub(own.map(|it| (it.partition, it.extent)).collect())
    };
    if image.bucket.has_location() {
        ask_all(shared, &leaders, REPORT_LIMIT, objects).await;
    }
    let key = verified.backup.as_deref().unwrap_or_default();
    note_backup_damage(shared, key, verified.backup_problem.is_some(), damage);
    Ok(verified)
}

async fn check(shared: &Shared, reads_content: bool) -> Result<(Verified, Vec<Damage>), String> {
    let (bucket, image) = (shared.bucket(), shared.options.controller.image());
    let failed = |error: StoreError| error.to_string();
    let mut verified = Verified::default();
    match ownership::check_now(shared).await {
        Ok(found) => verified.backup = found.backup().map(str::to_owned),
        Err(denied) => verified.ownership_problem = Some(denied.to_string()),
    }
    let mut backup = None;
    if let Some(key) = &verified.backup {
        match Snapshot::read(bucket, &image.cluster_id, key).await {
            Ok(snapshot) => backup = Some(snapshot),
            Err(error) if error.is_damage() => verified.backup_problem = Some(error.to_string()),
            Err(error) => return Err(failed(error)),
        }
    }
    let mut verifier = of_image(bucket, &image, reads_content).await.map_err(failed)?;
    if let Some(snapshot) = backup {
        snapshot.verify(&mut verifier, |_| true).await.map_err(failed)?;
    }
    verified.objects = verifier.needed.len();
    Ok((verified, verifier.damage))
}
