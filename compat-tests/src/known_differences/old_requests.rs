//! The deliberate differences from Apache Kafka 3.9 in the request versions that Kafka 4 removed.

use super::{KnownDifference, known};

const ZOOKEEPER: &str = "Kafka advertises version 0, which it serves only with ZooKeeper";
const READ_BYTES: &str = "Kafka sends no more bytes of messages than it has read of batches";
const STUCK: &str = "on Kafka, the consumer gets nothing for ever";

/// Every intended difference in those versions.
pub const KNOWN_IN_OLD_REQUESTS: &[KnownDifference] = &[
    known(
        "old/describe-configs",
        0..=0,
        "cleanup.policy/Resources/0/Configs/0/IsDefault:",
        "Kafka never sets it",
    ),
    known(
        "old/fetch/codecs",
        0..=3,
        "within a compressed batch/",
        "Kafka includes earlier records",
    ),
    known("old/fetch/codecs", 0..=3, "zstd/Topics/0/Partitions/0/RecordBatches:", "null for Kafka"),
    known("old/fetch/read", 2..=3, "all/", READ_BYTES),
    known("old/fetch/read", 2..=3, "isolation level 7/", READ_BYTES),
    known("old/fetch/read", 2..=3, "read committed/", READ_BYTES),
    known("old/fetch/sizes", 0..=2, "oversized/", STUCK),
    known("old/fetch/transactions", 0..=3, "from a marker/", "Kafka sends the next record twice"),
    known("old/fetch/transactions", 0..=3, "only the marker fits/", STUCK),
    known("old/list-offsets", 0..=0, "time/", "Kafka looks only at the times of its files"),
    known("old/produce/bad", 0..=2, "no gzip/", "Kafka fails inside, and Gofka names the error"),
    known("old/produce/bad", 0..=2, "truncated/", "Kafka drops the last message silently"),
    known("old/produce/formats", 0..=2, "times of format 0/", "retention needs a timestamp"),
    known("old/versions", 0..=0, "OffsetCommit:", ZOOKEEPER),
    known("old/versions", 0..=0, "OffsetFetch:", ZOOKEEPER),
    known("old/versions", 0..=0, "WriteTxnMarkers:", "only Kafka's own brokers sent version 0"),
];
