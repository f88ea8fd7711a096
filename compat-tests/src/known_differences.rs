//! The deliberate differences from Apache Kafka in the responses to raw requests, with their
//! reasons.
//!
//! Gofka words its error messages in its own way everywhere. Each other difference has an entry in
//! this list, and each entry must match a difference in every version that it names: an entry that
//! matches nothing fails the test, so that no entry outlives its reason. In `tests/protocol`,
//! `requests.rs` reads the list, and `rights.rs` and `old_requests.rs` those of the same names.

mod old_requests;
mod rights;

use std::ops::RangeInclusive;

pub use old_requests::KNOWN_IN_OLD_REQUESTS;
pub use rights::KNOWN_RIGHTS;

/// One intended difference between the responses of Gofka and of Apache Kafka.
#[derive(Clone, Debug)]
pub struct KnownDifference {
    pub case: &'static str,
    pub versions: RangeInclusive<i16>,
    /// The step of the case, and how the path to the differing field begins.
    pub path: &'static str,
    pub reason: &'static str,
}

const fn known(
    case: &'static str,
    versions: RangeInclusive<i16>,
    path: &'static str,
    reason: &'static str,
) -> KnownDifference {
    KnownDifference { case, versions, path, reason }
}

const INTERNAL_ERROR: &str = "Kafka fails inside, Gofka takes it for the lowest that is valid";
const FAILS: &str = "Kafka fails inside, Gofka says what is wrong";
const EARLIER_LEVEL: &str = "metadata.version is that of 4.3 until it is raised by hand";
const PLUG_IN: &str = "Kafka announces it only with a plug-in that takes the metrics";
const ONE_BATCH: &str = "what is stored is one whole batch as it came; nothing is cut off silently";

const JOINS: &str = "a node joins first, and says itself where it is";
const AT_ONCE: &str = "what is decided at once needs no time";
const OURS: &str = "a setting of Gofka's own";
const OF_AUTHORIZERS: &str = "Kafka's broker knows no settings of its authorizer";
const AT_START: &str = "listeners are opened at the start";
const NO_FILES: &str = "a request must not make a node read its files";
const COLLISION: &str = "names that collide do so within one request, too";
const NO_RATE: &str = "a rate is not below zero";
const FIRST_USER: &str = "without an authorizer, a client that is nobody changes no users";
const SAME_WRITE: &str = "the start moves with the write that lets it; Kafka's, with the next one";
const SAME_MEMBER: &str = "a static member that was fenced, or lost an answer, may join again";
const NAN: &str = "what is no number is within no bounds";
const IN_USE: &str = "not while there is such a group";

/// Every intended difference.
pub const KNOWN_DIFFERENCES: &[KnownDifference] = &[
    known("add-raft-voter/refused", 0..=1, "nobody there/", JOINS),
    known("add-raft-voter/refused", 0..=1, "there, no listeners/", JOINS),
    known("add-raft-voter/refused", 0..=1, "there, other listener/", JOINS),
    known("api-versions/all", 0..=5, "good/GetTelemetrySubscriptions:", PLUG_IN),
    known("api-versions/all", 0..=5, "good/PushTelemetry:", PLUG_IN),
    known("api-versions/all", 3..=5, "good/FinalizedFeatures:", EARLIER_LEVEL),
    known("consumer-groups/static", 0..=1, "a joins again/", SAME_MEMBER),
    known("create-topics/one", 5..=7, "new/Topics/0/Configs:", "durability and flush.ms are ours"),
    known("create-topics/doubtful", 7..=7, "collide/", COLLISION),
    known("create-topics/doubtful", 7..=7, "outcome create-topics.doubtful.v7.a_b/", COLLISION),
    known("create-topics/doubtful", 7..=7, "settings of create-topics.doubtful.v7.a_b/", COLLISION),
    known("create-topics/doubtful", 7..=7, "no number/", NAN),
    known("create-topics/doubtful", 7..=7, "outcome create-topics.doubtful.v7.c/", NAN),
    known("create-topics/doubtful", 7..=7, "settings of create-topics.doubtful.v7.c/", NAN),
    known("describe-configs/all-keys", 4..=4, "GROUP_CONFIG share.delivery.time.header:", OURS),
    known("describe-configs/all-keys", 4..=4, "GROUP_CONFIG share.order.by.key:", OURS),
    known("describe-configs/all-keys", 4..=4, "GROUP_CONFIG share.retry.backoff.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER addr", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER advertised.cluster.id", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER advertised.rules", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER allow.everyone", OF_AUTHORIZERS),
    known("describe-configs/all-keys", 4..=4, "BROKER bootstrap:", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER client.state.max.bytes", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER cluster.secret", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER cluster.token", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER console.access", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER console.changes", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER disk.stall.timeout.ms", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER durability", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER faults.addr", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER http.addr", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER listener.security.protocol.map/1", AT_START),
    known("describe-configs/all-keys", 4..=4, "BROKER config.providers/1", NO_FILES),
    known("describe-configs/all-keys", 4..=4, "BROKER listeners/1", AT_START),
    known("describe-configs/all-keys", 4..=4, "BROKER log.dir.journal.bytes", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER log.dir.min.free.bytes", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER log.dirs.lost", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER log.encoding", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER log.level", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER log.remote.storage.enable", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER log.scrub.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER metrics.access", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER node.id/0", "a node id may be a word"),
    known("describe-configs/all-keys", 4..=4, "BROKER peers", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER produce.backlog.max.ms", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER raft.addr", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER raft.dir", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER recovery.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER registry.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER rest.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER remote.backup.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER remote.storage.", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER replica.balancing", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER replica.growth", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER sasl.", AT_START),
    known("describe-configs/all-keys", 4..=4, "BROKER ssl.", AT_START),
    known("describe-configs/all-keys", 4..=4, "BROKER super.users", OF_AUTHORIZERS),
    known("describe-configs/all-keys", 4..=4, "BROKER telemetry.always.announce", OURS),
    known("describe-configs/all-keys", 4..=4, "BROKER tls.", OURS),
    known("describe-configs/all-keys", 4..=4, "TOPIC durability", OURS),
    known("describe-configs/all-keys", 4..=4, "TOPIC flush.ms", "flushed within a second"),
    known("describe-configs/all-keys", 4..=4, "TOPIC registry.store", OURS),
    known("describe-configs/all-keys", 4..=4, "TOPIC retention.wait.for.queues", OURS),
    known("describe-configs/all-keys", 4..=4, "TOPIC schema.validation", OURS),
    known("describe-groups/all", 0..=6, "twice/Groups:", "answers are bounded: once is enough"),
    known("describe-topic-partitions/all", 0..=0, "no name/", FAILS),
    known("elect-leaders/kinds", 0..=2, "no time/", AT_ONCE),
    known("fetch/limits", 4..=18, "negative", INTERNAL_ERROR),
    known("fetch/read", 4..=18, "isolation level 7/", INTERNAL_ERROR),
    known(
        "incremental-alter-configs/borders",
        1..=1,
        "log.cleaner.io.max.bytes.per.second/",
        NO_RATE,
    ),
    known("incremental-alter-configs/borders", 1..=1, "log.scrub.", OURS),
    known("incremental-alter-configs/borders", 1..=1, "recovery.", OURS),
    known("incremental-alter-configs/borders", 1..=1, "remote.backup.", OURS),
    known("incremental-alter-configs/borders", 1..=1, "remote.storage.", OURS),
    known("incremental-alter-configs/borders", 1..=1, "replica.balancing.", OURS),
    known("list-offsets/errors", 2..=11, "isolation level 7/", INTERNAL_ERROR),
    known("fetch/replica", 4..=18, "replica", "followers fetch on the internal listener only"),
    known("metadata/auto-create", 0..=13, "first/", "a topic made on demand is there at once"),
    known("metadata/ids", 12..=13, "no name, no id/", FAILS),
    known("produce/bad-batch", 3..=13, "gzip that is none/", "compressed records are not opened"),
    known("produce/bad-batch", 3..=13, "record's delta/", "a record is stored at its own offset"),
    known("produce/bad-shape", 3..=13, "bytes after/", ONE_BATCH),
    known("produce/bad-shape", 3..=13, "length", "a bad partition does not fail the others"),
    known("produce/bad-shape", 3..=13, "null", "Kafka never answers, Gofka refuses"),
    known("scram/first", 0..=0, "a password/", FIRST_USER),
    known("scram/first", 0..=0, "removes it/", FIRST_USER),
    known("share-fetch/batches", 1..=2, "what is kept/", SAME_WRITE),
    known("share-fetch/committed", 2..=2, "committed/", "markers are in no acquired range"),
    known("share-fetch/start", 2..=2, "before the log/", "Kafka needs another fetch for that"),
    known("share-offsets/describe", 0..=0, "some/Groups/0/Topics/0/Partitions/0/Start", SAME_WRITE),
    known("share-offsets/describe", 1..=1, "some/Groups/0/Topics/0/Partitions/1/Start", SAME_WRITE),
    known("update-features/checked", 1..=2, "eligible leaders off/", "they are always kept"),
    known("update-features/checked", 1..=2, "consumer groups off/", IN_USE),
    known("update-features/checked", 1..=2, "share groups off/", IN_USE),
    known("update-features/checked", 1..=2, "streams groups off/", IN_USE),
];

/// Whether only the text of an error message differs. Gofka may explain an error where Kafka gives
/// no message, but may not leave out the message where Kafka gives one.
pub fn is_wording(difference: &str) -> bool {
    difference
        .split_once("ErrorMessage: Kafka ")
        .is_some_and(|(path, values)| !path.contains(": ") && !values.ends_with("Gofka null"))
}

impl KnownDifference {
    /// Whether this entry covers a difference (`path: Kafka this, Gofka that`).
    pub fn covers(&self, case: &str, version: i16, difference: &str) -> bool {
        self.case == case
            && self.versions.contains(&version)
            && difference.strip_prefix('/').is_some_and(|rest| rest.starts_with(self.path))
    }
}
