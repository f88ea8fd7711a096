//! `gofka storage verify`: checks every object that the metadata or a kept backup names, and
//! has the leaders repair what they can.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::NodeId;
use gofka_core::time::TimestampMs;
use gofka_raft::MetadataImage;
use gofka_tiered::history::{self, Entry};
use gofka_tiered::verify::{Damage, Verifier};
use gofka_tiered::{Bucket, StoreError};
use gofka_wire::storage::Verified;

use crate::tiered::backup::{BackupRequest, ask_all};
use crate::tiered::ownership;
use crate::tiered::scrubber::note_backup_damage;
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::{Snapshot, name_of, shown_time};
use crate::tiered::status::{DAMAGE_SHOWN, describe};
use crate::tiered::sweeper::horizon;

const REPORT_LIMIT: Duration = Duration::from_secs(5);

/// Checks the objects that `image` names in `bucket`.
pub(super) async fn of_image(
    bucket: &Bucket,
    image: &MetadataImage,
    reads_content: bool,
) -> Result<Verifier, StoreError> {
    let mut verifier = Verifier::of_cluster(bucket, image.lineage()).await?;
    verifier.reads_content = reads_content;
    if !reads_content {
        verifier.find_refusals().await?;
    }
    for (partition, stored) in image.all_stored_logs().collect::<Vec<_>>() {
        verifier.log(partition, stored).await?;
    }
    Ok(verifier)
}

/// A check that cannot be completed is a finding too, so that `gofka doctor` fails.
pub(super) async fn verify(
    shared: &Arc<Shared>,
    reads_content: bool,
    all_backups: bool,
) -> Verified {
    try_verify(shared, reads_content, all_backups).await.unwrap_or_else(|error| Verified {
        backup_problem: Some(format!("the objects cannot be checked: {error}")),
        ..Verified::default()
    })
}

async fn try_verify(
    shared: &Arc<Shared>,
    reads_content: bool,
    all_backups: bool,
) -> Result<Verified, StoreError> {
    let (mut verified, mut verifier) = check(shared, reads_content).await?;
    let mut damage = std::mem::take(&mut verifier.damage);
    if !damage.is_empty() || verified.backup_problem.is_some() {
        // The cluster may have replaced and deleted an object during the check.
        (verified, verifier) = check(shared, reads_content).await?;
        let again = std::mem::take(&mut verifier.damage);
        damage.retain(|earlier| again.iter().any(|later| earlier.extent == later.extent));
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
    if all_backups && verified.backup_problem.is_none() && verified.ownership_problem.is_none() {
        verified.backup_problem = check_history(shared, &mut verifier).await?;
    }
    verified.objects = verifier.needed.len();
    Ok(verified)
}

/// Checks what only other backups than the latest need, and describes the damage.
async fn check_history(
    shared: &Shared,
    verifier: &mut Verifier,
) -> Result<Option<String>, StoreError> {
    let cluster = shared.options.controller.image().cluster_id.clone();
    let mut problems = Vec::new();
    let entries = kept_backups(shared).await?;
    for entry in entries.iter().cloned() {
        match Snapshot::read(shared.bucket(), &cluster, &entry.key).await {
            Ok(snapshot) => {
                if let Some((key, time)) = snapshot.lost_predecessor(&entries)
                    && time > horizon(shared)
                {
                    problems
                        .push((entry.clone(), format!("the backup before it, {key}, is missing")));
                }
                snapshot.verify(verifier, |_| true).await?;
                for Damage { partition, error, .. } in verifier.damage.drain(..) {
                    let name = name_of(&snapshot.image, partition);
                    problems.push((entry.clone(), format!("{name}: {error}")));
                }
            }
            Err(error) if error.is_damage() || error.is_refusal() => {
                problems.push((entry, error.to_string()));
            }
            Err(error) => return Err(error),
        }
    }
    if !problems.is_empty() {
        // A backup may have expired during the check.
        let kept = kept_backups(shared).await?;
        problems.retain(|(entry, _)| kept.contains(entry));
    }
    Ok(problems.first().map(|(entry, problem)| {
        format!(
            "earlier backups need objects that cannot be read ({} in all). The newest such backup \
             is from {}: {problem}. The brokers do not repair earlier backups, so recover the \
             objects in the store, or let those backups expire",
            problems.len(),
            shown_time(entry.taken_at)
        )
    }))
}

async fn kept_backups(shared: &Shared) -> Result<Vec<Entry>, StoreError> {
    let image = shared.options.controller.image();
    let mut entries = history::list(shared.bucket(), &image.cluster_id, None).await?;
    // Earlier ones are the backups of a copy of this cluster.
    entries.retain(|entry| history::is_own(entry.taken_at, image.bucket.history_since));
    drop_expired(&mut entries, horizon(shared));
    Ok(entries)
}

/// Keeps the backups that a restore to `horizon` or a later time uses. The newest comes first.
fn drop_expired(entries: &mut Vec<Entry>, horizon: TimestampMs) {
    entries.truncate(entries.partition_point(|entry| entry.taken_at > horizon) + 1);
}

async fn check(shared: &Shared, reads_content: bool) -> Result<(Verified, Verifier), StoreError> {
    let (bucket, image) = (shared.bucket(), shared.options.controller.image());
    let mut verified = Verified::default();
    match ownership::check_now(shared).await {
        Ok(found) => verified.backup = found.backup().map(str::to_owned),
        Err(denied) => verified.ownership_problem = Some(denied.to_string()),
    }
    let mut backup = None;
    if let Some(key) = &verified.backup {
        match Snapshot::read(bucket, &image.cluster_id, key).await {
            Ok(snapshot) => backup = Some(snapshot),
            Err(error) if error.is_damage() || error.is_refusal() => {
                verified.backup_problem = Some(error.to_string());
            }
            Err(error) => return Err(error),
        }
    }
    let mut verifier = of_image(bucket, &image, reads_content).await?;
    if let Some(snapshot) = backup {
        snapshot.verify(&mut verifier, |_| true).await?;
    }
    Ok((verified, verifier))
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::Offset;

    use super::*;

    #[test]
    fn the_last_backup_before_the_horizon_is_still_checked() {
        let all = [30, 20, 10].map(|time| Entry {
            taken_at: TimestampMs(time),
            offset: Offset(time),
            key: String::new(),
        });
        for (horizon, kept) in [(5, 3), (19, 3), (20, 2), (99, 1)] {
            let mut entries = all.to_vec();
            drop_expired(&mut entries, TimestampMs(horizon));
            assert_eq!(entries, all[..kept], "{horizon}");
        }
    }
}
