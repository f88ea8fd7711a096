//! Lists the backups of a cluster, and finds the oldest one that retention keeps.

use futures_util::TryStreamExt;
use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;

use crate::backup::Backup;
use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout;

/// What the listing says of one backup.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// When it was made.
    pub taken_at: TimestampMs,
    /// The offset of its metadata.
    pub offset: Offset,
    /// Its object.
    pub key: String,
}

/// The backups of `cluster`, the newest first. `latest` is the one that the `owner` object names:
/// no backup of earlier metadata comes before it, whatever the clocks said.
pub async fn list(
    bucket: &Bucket,
    cluster: &str,
    latest: Option<&str>,
) -> Result<Vec<Entry>, StoreError> {
    let mut keys: Vec<String> = bucket.list(&layout::backups(cluster)).try_collect().await?;
    keys.retain(|key| key.ends_with(".backup") && Some(key.as_str()) != latest);
    let mut entries = Vec::new();
    for key in keys.into_iter().chain(latest.map(str::to_owned)) {
        let Some(offset) = layout::parse_backup(&key) else { continue };
        let taken_at = match layout::parse_backup_time(&key) {
            Some(time) => time,
            None => match Backup::read(bucket, &key).await {
                Ok(backup) => backup.taken_at,
                Err(error) if error.is_damage() => TimestampMs(0),
                Err(error) => return Err(error),
            },
        };
        entries.push(Entry { taken_at, offset, key });
    }
    let named = entries.last().filter(|it| Some(it.key.as_str()) == latest).cloned();
    let follows = |it: &Entry| {
        named
            .as_ref()
            .is_some_and(|named| it.offset >= named.offset && it.taken_at >= named.taken_at)
    };
    entries.sort_by(|one, other| (follows(other), other).cmp(&(follows(one), one)));
    Ok(entries)
}

/// Whether the cluster itself made the backup from `taken_at`. Up to `history_since`, when it last
/// took its directory over, a copy of the cluster may have made it.
pub fn is_own(taken_at: TimestampMs, history_since: Option<TimestampMs>) -> bool {
    history_since.is_none_or(|since| taken_at > since)
}

/// Which backups must stay restorable.
#[derive(Clone, Copy, Debug)]
pub struct Kept<'a> {
    /// The backup that the `owner` object names; `None` if backups are off.
    pub latest: Option<&'a str>,
    /// The state at this time, and every later one.
    pub since: TimestampMs,
    /// The state at this metadata offset, and every later one.
    pub from_offset: Offset,
    /// When the cluster last took its directory over from a copy of itself.
    pub history_since: Option<TimestampMs>,
}

/// The oldest backup to keep. Whatever is garbage for it is garbage for all later ones.
#[derive(Debug)]
pub enum Oldest {
    /// No backup is kept.
    None,
    /// This one.
    Backup(Box<Backup>),
    /// Nothing may be deleted yet.
    Unknown,
}

impl Kept<'_> {
    /// Whether `entry` may be the backup of a copy of the cluster. Its metadata says nothing about
    /// the objects that the cluster needs.
    pub fn is_foreign(&self, entry: &Entry) -> bool {
        !is_own(entry.taken_at, self.history_since)
    }

    fn is_recent(&self, entry: &Entry) -> bool {
        entry.taken_at > self.since || entry.offset > self.from_offset
    }

    /// Finds the oldest backup to keep among `entries`, which come from [`list`].
    ///
    /// A broker may have written a backup and then failed to name it in the `owner` object. Later
    /// backups do not build on such a one, so a backup that the next one names is chosen.
    pub async fn oldest(&self, bucket: &Bucket, entries: &[Entry]) -> Result<Oldest, StoreError> {
        let mut own: Vec<&Entry> = entries.iter().filter(|it| !self.is_foreign(it)).collect();
        let has_foreign = own.len() < entries.len();
        if has_foreign && self.history_since.is_some_and(|time| time > self.since) {
            return Ok(Oldest::Unknown);
        }
        let is_latest =
            |entry: &&&Entry| self.latest.map_or(self.is_recent(entry), |it| it == entry.key);
        let Some(&latest) = own.iter().find(is_latest) else {
            return Ok(if self.latest.is_some() { Oldest::Unknown } else { Oldest::None });
        };
        own.retain(|entry| entry.offset <= latest.offset);
        own.sort_unstable_by_key(|entry| entry.offset);
        let first_recent = own.iter().position(|it| self.is_recent(it)).unwrap_or(own.len());
        let mut found = None;
        for (at, entry) in own.iter().enumerate().skip(first_recent) {
            let Some(backup) = unless_damaged(Backup::read(bucket, &entry.key).await)? else {
                continue;
            };
            // One that builds on no other is as safe after any earlier backup as after its own.
            let before = at.checked_sub(1).map(|before| &own[before].key);
            found = match backup.cut.as_ref().and_then(|cut| cut.previous.as_ref()).or(before) {
                Some(previous) => unless_damaged(Backup::read(bucket, previous).await)?,
                None => Some(backup),
            };
            if found.is_some() {
                break;
            }
        }
        let oldest = match found {
            Some(found) => found,
            None => Backup::read(bucket, &latest.key).await?,
        };
        let is_old_enough = oldest.metadata_offset <= self.from_offset;
        Ok(if is_old_enough { Oldest::Backup(Box::new(oldest)) } else { Oldest::Unknown })
    }
}

/// `None` if the object is missing or corrupt.
pub fn unless_damaged<T>(read: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
    match read {
        Err(error) if error.is_damage() => Ok(None),
        read => read.map(Some),
    }
}
