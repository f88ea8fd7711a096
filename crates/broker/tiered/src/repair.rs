//! Replaces a missing or corrupt object with new ones from the leader's disk.
//!
//! Objects never change, so the manifests above the lost one are written again too. The other
//! objects stay as they are.

use gofka_core::tiered::{Extent, StoredLog};

use crate::manifest::FAN_OUT;
use crate::upload::{Runtime, UploadError, Uploader};

/// A list of extents, and the position of the one that leads to the lost object.
type Level = (Vec<Extent>, usize);

impl<R: Runtime> Uploader<'_, R> {
    /// Replaces `lost`, which is an object of records or a manifest, in `log`.
    pub(crate) async fn repair(
        &self,
        log: &mut StoredLog,
        lost: Extent,
    ) -> Result<(), UploadError> {
        let mut path = self.path_to(log, &lost).await?;
        let oldest = log.oldest.filter(|it| lost.start <= it.start && it.end <= lost.end);
        let start = oldest.map_or(lost.start, |it| it.start).max(self.log.log_start_offset());
        if start > lost.start.max(log.start) {
            return Err(UploadError::Outdated);
        }
        let mut new = self.put_all_records(start..lost.end).await?;
        if new.last().is_none_or(|last| last.end != lost.end) {
            return Err(UploadError::Outdated);
        }
        if oldest.is_some() {
            let later = path.iter().flat_map(|(siblings, at)| &siblings[at + 1..]);
            log.record_bytes = new.iter().chain(later).map(|it| it.record_bytes).sum();
            log.oldest = new.first().copied();
        }
        for _ in 0..lost.level {
            let mut manifests = Vec::new();
            for children in new.chunks(FAN_OUT) {
                manifests.push(self.put_manifest(children).await?);
            }
            new = manifests;
        }
        while let Some((mut siblings, at)) = path.pop() {
            siblings.splice(at..=at, new);
            new =
                if path.is_empty() { siblings } else { vec![self.put_manifest(&siblings).await?] };
        }
        log.extents = new;
        Ok(())
    }

    /// The lists from the metadata down to the one that has `lost`.
    async fn path_to(&self, log: &StoredLog, lost: &Extent) -> Result<Vec<Level>, UploadError> {
        let (mut path, mut siblings) = (Vec::new(), log.extents.clone());
        loop {
            let leads_there = |it: &Extent| {
                it == lost
                    || (it.level > lost.level && it.start <= lost.start && lost.end <= it.end)
            };
            let at = siblings.iter().position(leads_there).ok_or(UploadError::Outdated)?;
            let found = siblings[at];
            path.push((siblings, at));
            if found == *lost {
                return Ok(path);
            }
            siblings = self.remote.children(&found).await?;
        }
    }
}
