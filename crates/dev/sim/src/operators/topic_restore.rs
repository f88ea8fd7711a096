//! An operator restores the topic from any backup that is kept, while requests fail and leaders
//! change.
//!
//! **Invariant:** a restore that passes its check ends, with each record that had been written
//! before the backup at its offset, and with no other.

use gofka_core::ids::Offset;
use gofka_core::record::split;
use gofka_tiered::StoreError;
use gofka_tiered::backup::Backup;
use gofka_tiered::verify::Verifier;

use super::commands::backups;
use super::site::{Site, Stopped, image_of, partition_of, remote_log};
use super::{Outside, Shortcut, Violation, done};

pub(super) fn restore_topic(outside: &mut Outside, site: &Site) -> Result<String, Violation> {
    let backup = match plan(outside, site) {
        Ok(backup) => backup,
        Err(stopped) => return Ok(format!("restores no topic: {stopped:?}")),
    };
    let restored = fill(outside, site, &backup).map_err(Violation::RestoreNeverEnds)?;
    let written = &outside.backed_up[&backup.taken_at];
    if !restored.iter().copied().eq((0..).map(Offset).zip(written.iter().copied())) {
        return Err(Violation::OtherRecords { restored: restored.len(), written: written.len() });
    }
    outside.summary.restored_records += restored.len();
    Ok(format!("restores {} records of the topic", restored.len()))
}

fn plan(outside: &Outside, site: &Site) -> Result<Backup, Stopped> {
    let bucket = outside.bucket(site.store());
    let mut all = backups(&bucket, &site.image.cluster_id)?;
    if all.is_empty() {
        return Err(Stopped::Refused("no backup"));
    }
    let backup = all.swap_remove(outside.below(all.len()));
    let image = image_of(&backup);
    let partition = partition_of(&image);
    let mut verifier = done(Verifier::of_cluster(&bucket, image.lineage()))?;
    if outside.shortcut != Some(Shortcut::RestoresTrustTheListing) {
        done(verifier.find_refusals())?;
    }
    done(verifier.log(partition, image.stored_log(partition).expect("every backup has it")))?;
    done(verifier.tail(partition, backup.tail(partition).expect("every backup has one")))?;
    if !verifier.damage.is_empty() {
        return Err(Stopped::Refused("the backup is incomplete"));
    }
    Ok(backup)
}

/// Returns the offset and the checksum of each batch.
fn fill(outside: &Outside, site: &Site, backup: &Backup) -> Result<Vec<(Offset, u32)>, StoreError> {
    let image = image_of(backup);
    let remote = remote_log(&image, outside.bucket(site.store()));
    let stored = image.stored_log(remote.partition).expect("every backup has it");
    let mut log: Vec<(Offset, u32)> = Vec::new();
    loop {
        // A new leader lacks the last batches, and continues at the end of its own log.
        if outside.below(8) == 0 {
            log.truncate(log.len().saturating_sub(outside.below(4)));
        }
        let from = log.last().map_or(stored.start, |(offset, _)| offset.plus(1));
        let blocks = match done(backup.blocks(&remote, stored, from)) {
            Err(StoreError::Failed(_)) => continue,
            read => read?,
        };
        if blocks.is_empty() {
            return Ok(log);
        }
        for batch in blocks.into_iter().flat_map(|block| split(block.bytes).expect("batches")) {
            if batch.header.last_offset() >= from {
                log.push((batch.header.base_offset, batch.header.crc));
            }
        }
    }
}
