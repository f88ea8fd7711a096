//! The names of files and directories, most of them Kafka's.
//!
//! Called by every module that creates or finds a file.

use gofka_core::ids::{Offset, TopicPartition, Uuid};
use gofka_core::topic_name::CLUSTER_METADATA;

pub(crate) const LOG: &str = "log";
pub(crate) const INDEX: &str = "index";
pub(crate) const TIME_INDEX: &str = "timeindex";
pub(crate) const TXN_INDEX: &str = "txnindex";
pub(crate) const SNAPSHOT: &str = "snapshot";
/// On a file that a compaction is writing.
pub(crate) const CLEANED: &str = "cleaned";
/// On a file that a compaction has finished, and that replaces others.
pub(crate) const SWAP: &str = "swap";
/// On a file that is about to be removed.
pub(crate) const DELETED: &str = "deleted";
/// On a small file that is being replaced.
pub(crate) const TEMPORARY: &str = "tmp";
/// On the directory of an export that is still being written.
pub(crate) const UNFINISHED_EXPORT: &str = ".gofka-delete";

pub(crate) const LEADER_EPOCHS: &str = "leader-epoch-checkpoint";
pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
/// Not Kafka's: the directory is the copy of a log that moves, and nothing was appended to it.
pub(crate) const UNUSED_COPY: &str = ".gofka_unused_copy";
/// Not Kafka's: a leader epoch that must not begin before the log has the records of a backup.
pub(crate) const INCOMPLETE: &str = ".gofka_incomplete";

/// Not Kafka's: what the directory of a log should contain.
pub(crate) const MANIFEST: &str = ".gofka_manifest";
/// Exists while an append puts a gap above the recovery point.
pub(crate) const UNFINISHED_GAP: &str = ".gofka_gap";
pub(crate) const META_PROPERTIES: &str = "meta.properties";
pub(crate) const LOCK: &str = ".lock";
pub(crate) const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
/// Not Kafka's: a sync has failed, so that memory and disk may differ, at unknown positions.
pub(crate) const SYNC_FAILED: &str = ".gofka_sync_failed";
/// Not Kafka's either: which process has the directory open, and which memory it writes to.
pub(crate) const REGISTRATION: &str = ".gofka_registration";
/// Which process is on the way to its registration.
pub(crate) const INCARNATION: &str = ".gofka_incarnation";
/// Not Kafka's: `gofka restore` has begun to fill the directory, and has not finished.
pub(crate) const RESTORING: &str = ".gofka_restoring";
/// Not Kafka's: the two files of the directory's journal.
pub(crate) const JOURNAL: [&str; 2] = [".gofka_journal_0", ".gofka_journal_1"];
/// Not Kafka's: the summaries of the directory's idle logs.
pub(crate) const SUMMARIES: &str = ".gofka_summaries";
/// Not Kafka's: the synced segments of the directory's logs.
pub(crate) const SEGMENT_LIST: &str = ".gofka_segments";
/// Not Kafka's: the segments that are too new for that list.
pub(crate) const NEW_SEGMENTS: &str = ".gofka_new_segments";
pub(crate) const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
pub(crate) const LOG_STARTS: &str = "log-start-offset-checkpoint";
pub(crate) const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
pub(crate) const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";

/// `00000000000000000042.log`
pub(crate) fn file(base: Offset, extension: &str) -> String {
    format!("{:020}.{extension}", base.0)
}

/// The base offset and the rest of a segment's file name.
pub(crate) fn parse_file(name: &str) -> Option<(Offset, &str)> {
    let (digits, extension) = name.split_at_checked(20)?;
    let extension = extension.strip_prefix('.')?;
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok().map(|base| (Offset(base), extension))
}

/// Whether a broker gives this name to a file in a partition's directory. No other file is deleted.
pub(crate) fn is_own_file(name: &str) -> bool {
    let mut stem = name;
    while let Some((before, TEMPORARY | DELETED | CLEANED | SWAP)) = stem.rsplit_once('.') {
        stem = before;
    }
    match parse_file(stem) {
        Some((_, LOG | INDEX | TIME_INDEX | TXN_INDEX | SNAPSHOT)) => true,
        Some((_, other)) => other.strip_suffix(".truncated").is_some_and(is_plain_number),
        None => {
            [LEADER_EPOCHS, PARTITION_METADATA, UNUSED_COPY, INCOMPLETE, MANIFEST, UNFINISHED_GAP]
                .contains(&stem)
        }
    }
}

/// The kind of a directory inside a log directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DirKind {
    /// A partition's log.
    Log(TopicPartition),
    /// A log that was deleted.
    Deleted,
    /// The copy of a log that moves here.
    Future(TopicPartition),
    /// None of the broker's: a log set aside, the metadata log, or something foreign.
    Other,
}

/// Whether this directory is the metadata log, which is none of the broker's partitions.
pub(crate) fn is_metadata_log(folder: &str) -> bool {
    folder.strip_suffix("-0") == Some(CLUSTER_METADATA)
}

/// Classifies a directory by its name.
pub(crate) fn parse_folder(name: &str) -> DirKind {
    if let Some(rest) = name.strip_suffix("-delete") {
        let is_id = |id: &str| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_renamed = rest.rsplit_once('.').is_some_and(|(_, id)| is_id(id));
        let is_own = is_renamed || name.ends_with(UNFINISHED_EXPORT);
        return if is_own { DirKind::Deleted } else { DirKind::Other };
    }
    if is_metadata_log(name) || name.ends_with("-stray") {
        return DirKind::Other;
    }
    if let Some(rest) = name.strip_suffix("-future") {
        return match rest.rsplit_once('.').map(|(log, _)| parse_folder(log)) {
            Some(DirKind::Log(partition)) => DirKind::Future(partition),
            _ => DirKind::Other,
        };
    }
    match name.rsplit_once('-') {
        Some((topic, index)) if !topic.is_empty() && is_plain_number(index) => {
            match index.parse() {
                Ok(index) => DirKind::Log(TopicPartition::new(topic, index)),
                Err(_) => DirKind::Other,
            }
        }
        _ => DirKind::Other,
    }
}

fn is_plain_number(text: &str) -> bool {
    text == "0"
        || !text.is_empty()
            && !text.starts_with('0')
            && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the partition's full name fits into the name of its copy in another directory.
pub(crate) fn fits_future_folder(partition: &TopicPartition) -> bool {
    partition.to_string().len() + ".-future".len() + 2 * size_of::<Uuid>() <= 255
}

/// The name under which a directory waits to be removed, or is set aside (`kind`); at most 255
/// bytes long, as file systems require.
pub(crate) fn renamed_folder(partition: &TopicPartition, kind: &str) -> String {
    let suffix = format!("-{}.{}-{kind}", partition.partition, Uuid::new_v4().simple());
    let topic = partition.topic.as_str();
    let mut room = (255 - suffix.len()).min(topic.len());
    while !topic.is_char_boundary(room) {
        room -= 1;
    }
    format!("{}{suffix}", &topic[..room])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_read_back() {
        assert_eq!(file(Offset(42), LOG), "00000000000000000042.log");
        assert_eq!(parse_file("00000000000000000042.log"), Some((Offset(42), "log")));
        assert_eq!(parse_file("00000000000000000042.log.swap"), Some((Offset(42), "log.swap")));
        for odd in ["42.log", "0000000000000000004x.log", "00000000000000000042", "", "é"] {
            assert_eq!(parse_file(odd), None, "{odd}");
        }
    }

    #[test]
    fn directories_are_classified_by_their_names() {
        let log = |topic, index| DirKind::Log(TopicPartition::new(topic, index));
        assert_eq!(parse_folder("orders-3"), log("orders", 3));
        assert_eq!(parse_folder("a-b-0"), log("a-b", 0));
        assert_eq!(parse_folder("__consumer_offsets-49"), log("__consumer_offsets", 49));
        let deleted = renamed_folder(&TopicPartition::new("orders", 3), "delete");
        assert_eq!(parse_folder(&deleted), DirKind::Deleted, "{deleted}");
        assert_eq!(parse_folder("orders-3.gofka-delete"), DirKind::Deleted);
        assert_eq!(parse_folder("do-not-delete"), DirKind::Other);
        for other in ["orders", "orders-", "-1", "orders-03", "orders-x", "__cluster_metadata-0"] {
            assert_eq!(parse_folder(other), DirKind::Other, "{other}");
        }
    }

    #[test]
    fn a_renamed_directory_of_a_long_topic_is_short_enough() {
        let partition = TopicPartition::new(&"t".repeat(249), 100_000);
        assert!(renamed_folder(&partition, "delete").len() <= 255);
    }
}
