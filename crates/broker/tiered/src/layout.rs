//! The names of the objects, relative to `remote.storage.url`.
//!
//! ```text
//! CLUSTER/owner
//! CLUSTER/backups/METADATA_OFFSET-RANDOM-TIME.backup (or TIME-inconsistent.backup)
//! CLUSTER/moved
//! CLUSTER/tails/PLANNED_AT-RANDOM.tails
//! CLUSTER/logs/TOPIC_ID/PARTITION/START-END-PLANNED_AT-EPOCH-RANDOM.records (or .manifest)
//! CLUSTER/probe/NODE/RANDOM-c
//! ```

use std::ops::Range;

use gofka_core::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId};
use gofka_core::tiered::{Extent, ObjectId};
use gofka_core::time::TimestampMs;

/// A partition, by its topic's id.
pub type PartitionId = (TopicId, PartitionIndex);

const INCONSISTENT_BACKUP: &str = "-inconsistent.backup";

/// The object that says who may write to a cluster's directory.
pub fn owner(cluster: &str) -> String {
    format!("{cluster}/owner")
}

/// The object that says to which other store a cluster has moved.
pub fn move_notice(cluster: &str) -> String {
    format!("{cluster}/moved")
}

/// The directory of a cluster's metadata backups.
pub fn backups(cluster: &str) -> String {
    format!("{cluster}/backups")
}

/// The backup of a cluster's metadata up to `offset`, made at `time`.
pub fn backup(cluster: &str, offset: Offset, random: u64, time: TimestampMs) -> String {
    format!("{}/{:020}-{random:016x}-{}.backup", backups(cluster), offset.0, time.0.max(0))
}

/// The name that the backup `key` gets if its cut is not consistent. Release 0.4.0 reads it too.
pub fn inconsistent_backup(key: &str) -> String {
    format!("{}{INCONSISTENT_BACKUP}", key.trim_end_matches(".backup"))
}

/// Whether the name of the backup `key` says that it is not a consistent cut. No backup of release
/// 0.3.0 is one. The names of release 0.4.0 do not say it.
pub fn is_inconsistent_backup(key: &str) -> bool {
    key.ends_with(INCONSISTENT_BACKUP) || parse_backup_time(key).is_none()
}

/// The time in the name of the backup `key`. The names of release 0.3.0 have none.
pub fn parse_backup_time(key: &str) -> Option<TimestampMs> {
    let (_, name) = key.strip_suffix(".backup")?.rsplit_once('/')?;
    Some(TimestampMs(name.split('-').nth(2)?.parse().ok()?))
}

/// The metadata offset of the backup `key`; `None` if the object is not a backup.
pub fn parse_backup(key: &str) -> Option<Offset> {
    let (_, name) = without_upload_suffix(key).strip_suffix(".backup")?.rsplit_once('/')?;
    Some(Offset(name.split_once('-')?.0.parse().ok()?))
}

/// The directory of a cluster's shared objects, which have the tails of many partitions.
pub fn tails(cluster: &str) -> String {
    format!("{cluster}/tails")
}

/// The shared object `id`.
pub fn tail(cluster: &str, id: ObjectId) -> String {
    format!("{}/{:020}-{:016x}.tails", tails(cluster), id.planned_at.0, id.random)
}

/// The metadata offset of the backup for which the shared object `key` was written; `None` if
/// Gofka did not choose that name.
pub fn parse_tail(key: &str) -> Option<Offset> {
    let (_, name) = without_upload_suffix(key).strip_suffix(".tails")?.rsplit_once('/')?;
    Some(Offset(name.split_once('-')?.0.parse().ok()?))
}

/// The directory of one partition's objects.
pub fn partition(cluster: &str, (topic, index): PartitionId) -> String {
    format!("{}/{topic}/{index}", logs(cluster))
}

/// The directory of a cluster's records.
pub fn logs(cluster: &str) -> String {
    format!("{cluster}/logs")
}

/// The object of `extent`.
pub fn extent(cluster: &str, of: PartitionId, extent: &Extent) -> String {
    let Extent { start: Offset(start), end: Offset(end), id, .. } = extent;
    let ObjectId { planned_at, epoch, random } = id;
    let kind = if extent.level == 0 { "records" } else { "manifest" };
    let name = format!("{start:020}-{end:020}-{planned_at}-{epoch}-{random:016x}.{kind}");
    format!("{}/{name}", partition(cluster, of))
}

/// What the name of an extent's object says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtentName {
    /// Whose object it is.
    pub partition: PartitionId,
    /// The offsets that it covers.
    pub offsets: Range<Offset>,
    /// Which upload wrote it.
    pub id: ObjectId,
}

/// Reads the name of an extent's object; `None` if Gofka did not choose that name.
pub fn parse_extent(key: &str) -> Option<ExtentName> {
    let key = without_upload_suffix(key);
    let stem = key.strip_suffix(".records").or_else(|| key.strip_suffix(".manifest"))?;
    let [_, "logs", topic, index, name] = stem.split('/').collect::<Vec<_>>()[..] else {
        return None;
    };
    let [start, end, planned_at, epoch, random] = name.split('-').collect::<Vec<_>>()[..] else {
        return None;
    };
    let offset = |text: &str| text.parse().ok().map(Offset);
    Some(ExtentName {
        partition: (TopicId(topic.parse().ok()?), PartitionIndex(index.parse().ok()?)),
        offsets: offset(start)?..offset(end)?,
        id: ObjectId {
            planned_at: offset(planned_at)?,
            epoch: LeaderEpoch(epoch.parse().ok()?),
            random: u64::from_str_radix(random, 16).ok()?,
        },
    })
}

/// The directory of the objects with which a cluster's nodes test the store.
pub fn probes(cluster: &str) -> String {
    format!("{cluster}/probe")
}

/// The object that `node` writes and deletes after the store has failed.
pub fn write_test(cluster: &str, node: NodeId, random: u64) -> String {
    format!("{}/{node}/{random:016x}-c", probes(cluster))
}

/// Whether `key` has the name of a [`write_test`].
pub fn is_write_test(key: &str) -> bool {
    let [.., "probe", node, name] = without_upload_suffix(key).split('/').collect::<Vec<_>>()[..]
    else {
        return false;
    };
    let is_random = |digits: &str| digits.len() == 16 && u64::from_str_radix(digits, 16).is_ok();
    node.parse::<i32>().is_ok() && name.strip_suffix("-c").is_some_and(is_random)
}

/// Whether `key` is a complete object that Gofka keeps.
pub fn is_stored(key: &str) -> bool {
    let is_named = parse_extent(key).is_some() || parse_backup(key).or(parse_tail(key)).is_some();
    (is_named && without_upload_suffix(key) == key)
        || key.split_once('/').is_some_and(|it| it.1 == "owner")
}

/// A directory store writes `NAME#1` and renames it. A crash leaves that file behind.
fn without_upload_suffix(key: &str) -> &str {
    match key.rsplit_once('#') {
        Some((name, number)) if number.parse::<u32>().is_ok() => name,
        _ => key,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_an_inconsistent_backup_keeps_its_offset_and_time() {
        let plain = backup("c", Offset(42), 7, TimestampMs(9));
        let marked = inconsistent_backup(&plain);
        assert!(is_inconsistent_backup(&marked) && !is_inconsistent_backup(&plain));
        assert_eq!(parse_backup(&marked), Some(Offset(42)));
        assert_eq!(parse_backup_time(&marked), Some(TimestampMs(9)));
    }

    #[test]
    fn only_the_name_of_a_write_test_is_taken_for_one() {
        let key = write_test("c", NodeId(12), 7);
        assert!(is_write_test(&key) && is_write_test(&format!("{key}#1")));
        // `gofka doctor` reads the first one.
        for other in ["c/probe/1/0000000000000007-a", "c/probe/1/plan-c", "c/probe/notes.txt"] {
            assert!(!is_write_test(other), "{other}");
        }
    }
}
