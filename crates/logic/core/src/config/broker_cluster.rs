//! Broker settings about the node, the controller, topics and groups.
//!
//! The definitions are those of Apache Kafka 4.4.0. If a default differs, its description says so.

use super::key::{ConfigKey, Kind, Unit};

/// The node, the controller, topics, groups.
pub(super) const CLUSTER: &[ConfigKey] = &[
    ConfigKey::new(
        "node.id",
        Kind::NonEmptyText,
        Some("0"),
        "The ID of this node. If it is a word, Gofka maps it to a number of 1,000,000 or higher.",
    ),
    ConfigKey::new(
        "broker.id",
        Kind::Int(i32::MIN, i32::MAX),
        Some("-1"),
        "An older name for `node.id`.",
    ),
    ConfigKey::new(
        "broker.rack",
        Kind::Text,
        None,
        "The rack or availability zone of this node. Gofka spreads the replicas of a partition \
         across racks.",
    ),
    ConfigKey::new(
        "broker.session.timeout.ms",
        Kind::Int(i32::MIN, i32::MAX),
        Some("9000"),
        "If this is set, the active controller waits at least this long for a silent broker before \
         it fences the broker. Otherwise it waits 1.5 s, and up to 9 s for a broker whose recent \
         heartbeats were late. A broker whose process has exited is always fenced at once.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "process.roles",
        Kind::ListOf(&["broker", "controller"]),
        Some("broker,controller"),
        "The roles of this process: `broker`, `controller` or both.",
    ),
    ConfigKey::new(
        "config.providers",
        Kind::List,
        Some(""),
        "The names of the config providers from which other settings take their values at the \
         start. Each needs `config.providers.NAME.class`: Kafka's `FileConfigProvider`, \
         `DirectoryConfigProvider` or `EnvVarConfigProvider`.",
    ),
    ConfigKey::new(
        "auto.create.topics.enable",
        Kind::Bool,
        Some("true"),
        "Whether the broker creates a topic that does not exist when a client first asks for it.",
    ),
    ConfigKey::new(
        "default.replication.factor",
        Kind::IntOrAuto,
        Some("auto"),
        "The replication factor of a new topic if the request does not specify one. `auto` means \
         3, or the number of brokers if there are fewer; such topics get more replicas when \
         brokers join. Kafka's default is 1.",
    ),
    ConfigKey::new(
        "delete.topic.enable",
        Kind::Bool,
        Some("true"),
        "Whether topics can be deleted.",
    ),
    ConfigKey::new(
        "num.partitions",
        Kind::Int(1, i32::MAX),
        Some("1"),
        "The number of partitions of a new topic if the request does not specify one.",
    ),
    ConfigKey::new(
        "metadata.log.dir",
        Kind::Text,
        None,
        "The directory of the metadata log. By default, it is inside the first log directory.",
    ),
    ConfigKey::new(
        "metadata.log.max.record.bytes.between.snapshots",
        Kind::Long(1, i64::MAX),
        Some("20971520"),
        "Gofka writes a metadata snapshot each time the metadata log has grown by this many bytes.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "group.initial.rebalance.delay.ms",
        Kind::Int(i32::MIN, i32::MAX),
        Some("100"),
        "How long a new group waits for more members before its first assignment. The wait starts \
         again if members have joined during it. Kafka's default is 3 seconds.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.max.session.timeout.ms",
        Kind::Int(i32::MIN, i32::MAX),
        Some("1800000"),
        "The longest session timeout that a member of a classic group may request.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.max.size",
        Kind::Int(1, i32::MAX),
        Some("2147483647"),
        "The maximum number of members in a classic group.",
    ),
    ConfigKey::new(
        "group.min.session.timeout.ms",
        Kind::Int(i32::MIN, i32::MAX),
        Some("6000"),
        "The shortest session timeout that a member of a classic group may request.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "offset.metadata.max.bytes",
        Kind::Int(i32::MIN, i32::MAX),
        Some("4096"),
        "The maximum size of the metadata string that a client can commit with an offset.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "offsets.commit.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How long an offset commit may wait to be replicated.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "offsets.retention.check.interval.ms",
        Kind::Long(1, i64::MAX),
        Some("600000"),
        "How often the group coordinator checks for expired offsets.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "offsets.retention.minutes",
        Kind::Int(1, i32::MAX),
        Some("10080"),
        "How long the committed offsets of a group are kept after its last member has left.",
    )
    .unit(Unit::Minutes),
    ConfigKey::new(
        "offsets.topic.compression.codec",
        Kind::Int(0, 4),
        Some("0"),
        "The compression codec for `__consumer_offsets`: 0 is none, 1 is gzip, 2 is snappy, 3 is \
         lz4 and 4 is zstd.",
    ),
    ConfigKey::new(
        "offsets.topic.num.partitions",
        Kind::Int(1, i32::MAX),
        Some("50"),
        "The number of partitions of `__consumer_offsets`.",
    ),
    ConfigKey::new(
        "offsets.topic.replication.factor",
        Kind::Short(1, i16::MAX),
        Some("3"),
        "The replication factor of `__consumer_offsets`. If the cluster has fewer brokers, the \
         topic gets fewer replicas.",
    ),
    ConfigKey::new(
        "offsets.topic.segment.bytes",
        Kind::Int(1, i32::MAX),
        Some("104857600"),
        "The `segment.bytes` setting of `__consumer_offsets`. Less than 1 MiB counts as 1 MiB.",
    )
    .unit(Unit::Bytes),
];
