//! Gofka's own queries, as tagged fields of Kafka's requests (KIP-482), and the name of a client
//! that sends them.
//!
//! The client sends the field empty, and the response has JSON under the same tag. Apache Kafka and
//! all clients skip unknown tags. Used by the commands and between brokers.

/// In DescribeGroups from version 5 on, and in each group of its response: why the group rebalanced
/// last, as an array of `coordinator::Change`, the newest first.
pub const REBALANCES: i32 = 7_001;

/// In DescribeLogDirs from version 2 on: [`NodeFacts`].
pub const NODE_FACTS: i32 = 7_002;

/// In each marker of WriteTxnMarkers: the number that its coordinator has given it, as 8 bytes. It
/// tells a marker that was delayed from that of a later transaction.
pub const MARKER_NUMBER: i32 = 7_003;

/// The client id of the web console. It runs inside a broker, where an address that is for clients
/// elsewhere may lead nowhere.
pub const CONSOLE: &str = "gofka-console";

/// The client id of the commands. A broker that is cut off does not send them to other brokers.
pub const COMMANDS: &str = "gofka";

/// In DescribeQuorum: the version of each member that responds, by its id, as an object. It is null
/// where the member's release does not report it.
pub const VERSIONS: i32 = 7_004;

/// In AlterUserScramCredentials: a [`crate::security::SecurityRequest`], in the place of an empty
/// field. The response is a [`crate::security::SecurityStatus`], or why the request is refused.
pub const SECURITY: i32 = 7_005;

/// In DescribeShareGroupOffsets, sent to the leader of the partitions that it names: an array of
/// [`ShareCounts`], in the place of the groups.
pub const SHARE_COUNTS: i32 = 7_006;

/// In each batch of share state, in the log and between brokers: when its records are due, as 8
/// bytes of ms since 1970.
pub const DUE: i32 = 7_007;

/// In the state of a share partition, in the log and between brokers: how many records were
/// archived, as 8 bytes.
pub const GIVEN_UP: i32 = 7_008;

/// In DescribeCluster: the node's slowest requests, as an array of [`crate::trace::SlowRequest`].
pub const SLOW_REQUESTS: i32 = 7_009;

/// In DescribeCluster: the node's last hour, as an array of [`crate::trace::Sample`].
pub const HISTORY: i32 = 7_010;

/// In DescribeCluster: the partitions without a leader, as an array of [`WaitingPartition`].
pub const WAITING_PARTITIONS: i32 = 7_011;

/// In AlterPartitionReassignments: a `gofka_balance::Request`, in the place of an empty field. The
/// response has a `gofka_balance::Response`, or an error code and message of its own.
pub const BALANCING: i32 = 7_012;

/// In DescribeShareGroupOffsets, sent to the leader of the partitions that it names: the most jobs
/// to list of each state, as a number. The response is an array of [`crate::share_job::ShareJob`].
pub const SHARE_JOBS: i32 = 7_014;

/// In ReadShareGroupState between brokers: the offset at which a page of the state begins, as 8
/// bytes. In each partition of the response: the state batches of that page, packed.
pub const SHARE_STATE_PAGE: i32 = 7_015;

/// In DescribeCluster: where the node serves the schema registry, as an array of the bound address
/// and the path. A node that does not serve it leaves the field out.
pub const REGISTRY_ADDRESS: i32 = 7_016;

/// In DescribeCluster: the bound address of the fault injector's HTTP API. A node without fault
/// injection leaves the field out. (7017 is `gofka_wire::storage::STORAGE`, and 7019 is
/// `gofka_mirror::api::MIRROR`.)
pub const FAULTS_ADDRESS: i32 = 7_018;

/// In the response to [`VERSIONS`]: the stalled disks that the node knows of, as an array of pairs
/// of a node ID and a sentence.
pub const STALLS: i32 = 7_020;

/// In DescribeCluster, only on the owner's socket: a request to the schema registry, as the method,
/// a space, the target, a line break and the body. The response is the status as 2 bytes, and the
/// body. An empty field gets an empty one.
pub const REGISTRY_CALL: i32 = 7_021;

/// In DescribeUserScramCredentials: an array of a user, a mechanism and a digest, which is SCRAM's
/// `Hi(user, StoredKey, 1)`. The response is an array of the salt, the iterations (0 without a
/// credential), and whether the digest matches.
pub const PASSWORD_CHECK: i32 = 7_022;

/// In DescribeCluster: the fault rules and the state of chaos, as an object for the console. A node
/// without fault injection leaves the field out.
pub const FAULT_RULES: i32 = 7_023;

/// In each topic of WriteTxnMarkers: the topic's ID, as 16 bytes.
pub const MARKER_TOPIC_ID: i32 = 7_030;

/// In each topic of WriteTxnMarkers: for each of its partitions, the only leader epoch in which the
/// marker may be written, as a compact array of 4-byte numbers.
pub const MARKER_LEADER_EPOCHS: i32 = 7_031;

/// In AlterReplicaLogDirs: a [`DamagedReplica`] of this broker, whose loss the operator accepts.
/// The response is empty, or says why the replica is still damaged.
pub const ACCEPT_LOSS: i32 = 7_032;

/// In Fetch between brokers: a repair is reading, so the replica keeps its tombstones. If the value
/// is [`ONLY_VERIFIED`], one that cannot verify its compacted segments responds with
/// `CORRUPT_MESSAGE`.
pub const REPAIR: i32 = 7_033;
/// See [`REPAIR`].
pub const ONLY_VERIFIED: &[u8] = &[1];

/// In Fetch between brokers: the first batch may not exceed the size limit either.
pub const STRICT_MAX_BYTES: i32 = 7_034;

/// In ShareFetch and ShareAcknowledge: `share_job::JobOptions` as JSON.
pub const JOB_OPTIONS: i32 = 7_035;

/// In DescribeShareGroupOffsets: the number of topics whose retention waits for one of the groups,
/// and whose settings the client may not read.
pub const HIDDEN_TOPICS: i32 = 7_036;

/// A replica with missing or corrupt records.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DamagedReplica {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The first and the last offset of each range of such records.
    pub offsets: Vec<(i64, i64)>,
    /// The same for intact records with transactions whose markers may be among them.
    pub undecided: Option<(i64, i64)>,
    /// The first offset that new records may share with lost ones, if the node does not know where
    /// those ended.
    pub reused_from: Option<i64>,
    /// Why the last repair has failed; `None` until one has.
    pub repair_error: Option<String>,
}

impl DamagedReplica {
    /// The damaged offsets, such as `15 to 29, 45 to 59`.
    pub fn describe_offsets(&self) -> String {
        let ranges = self.offsets.iter().map(|(first, last)| format!("{first} to {last}"));
        ranges.collect::<Vec<_>>().join(", ")
    }

    /// What an operator has to know if offsets may have been assigned twice.
    pub fn describe_reuse(&self) -> Option<String> {
        // No consumer group reads an internal topic.
        let offset = self.reused_from.filter(|_| !crate::topic_name::is_internal(&self.topic))?;

        Some(format!(
            "records from offset {offset} on may be lost too, and new records get their offsets, \
             so reset any consumer group that had read past offset {} before the loss to {offset}",
            offset - 1
        ))
    }
}

impl std::fmt::Display for DamagedReplica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { topic, partition, .. } = self;
        if self.offsets.is_empty() {
            return write!(f, "{topic}-{partition} has an unfinished repair");
        }

        let offsets = self.describe_offsets();
        write!(f, "{topic}-{partition} has missing or corrupt records at offsets {offsets}")?;
        self.describe_reuse().map_or(Ok(()), |reuse| write!(f, " ({reuse})"))
    }
}

/// A partition without a leader.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct WaitingPartition {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The absent replicas that may have acknowledged records which the others lack.
    pub waiting_for: Vec<i32>,
    /// The replicas that an unclean election could choose.
    pub available: Vec<i32>,
    /// The highest log end offset of the available replicas, if any of them has reported one.
    pub end_offset: Option<i64>,
    /// Whether the partition never had a record, by the log of one of its last in-sync replicas.
    #[serde(default)]
    pub is_empty: bool,
}

/// How many records of one partition fare how in a share group.
#[derive(Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ShareCounts {
    /// The group.
    pub group: String,
    /// The topic.
    pub topic: String,
    /// The partition of it.
    pub partition: i32,
    /// Members have them.
    pub locked: i64,
    /// They are not due yet.
    pub waiting: i64,
    /// They are archived once their dead letters are written.
    pub archiving: i64,
    /// All that were archived since the group began or was reset.
    pub given_up: i64,
    /// Since when the oldest unfinished record that is due has been due, in ms since 1970.
    #[serde(default)]
    pub due_since_ms: Option<i64>,
    /// They are due, including the locked ones. Releases before 0.6.0 do not report this.
    #[serde(default)]
    pub due: Option<i64>,
    /// They count as due, but the leader has not read them, so they may be delayed or aborted.
    #[serde(default)]
    pub unchecked: i64,
    /// They wait for an open transaction, and do not count as due.
    #[serde(default)]
    pub uncommitted: i64,
}

/// The health facts that only a node itself knows.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct NodeFacts {
    /// Its number: addresses may lead to another node than they should.
    pub node: i32,
    /// Its clock, in ms since 1970.
    pub time_ms: i64,
    /// Files and connections that it has open.
    pub open_files: u64,
    /// How many it may have open.
    pub open_files_max: u64,
    /// Log directories with too little free space for records.
    #[serde(default)]
    pub full_dirs: Vec<String>,
    /// One sentence for each directory whose disk does not respond.
    #[serde(default)]
    pub stalls: Vec<String>,
    /// Whether it has lost contact with the controller quorum.
    #[serde(default)]
    pub is_cut_off: bool,
    /// Whether its start has found a log missing, or shorter than it was synced.
    #[serde(default)]
    pub has_lost_synced_records: bool,
    /// The value of `gofka_kept_truncations_total`.
    #[serde(default)]
    pub kept_truncations: u64,
    /// The partitions in which it has found missing or corrupt records, each with an offset.
    #[serde(default)]
    pub unreadable_offsets: Vec<(String, i64)>,
    /// The same partitions in detail; `None` from 0.5.0 and earlier releases.
    #[serde(default)]
    pub damaged_replicas: Option<Vec<DamagedReplica>>,
    /// One sentence for each follower that refuses to truncate committed records.
    #[serde(default)]
    pub refused_truncations: Vec<String>,
    /// The cause, the main clients and the remedy of each overload of the last minute.
    #[serde(default)]
    pub shortages: Vec<String>,
    /// The clients that have sent request versions from before Kafka 4 in the last hour.
    #[serde(default)]
    pub old_clients: Vec<String>,
}
