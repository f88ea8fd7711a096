//! Broker settings about listeners, connections and requests.
//!
//! The definitions are those of Apache Kafka 4.4.0. If a default differs, its description says so.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// Listeners, connections, requests.
pub(super) const NET: &[ConfigKey] = &[
    ConfigKey::new(
        "listeners",
        Kind::List,
        Some("PLAINTEXT://localhost:9092"),
        "The addresses that the broker listens on, as `NAME://host:port` entries separated by \
         commas.",
    ),
    ConfigKey::new(
        "advertised.listeners",
        Kind::List,
        None,
        "The addresses that the broker tells clients to connect to, if they differ from \
         `listeners`.",
    ),
    ConfigKey::new(
        "listener.security.protocol.map",
        Kind::Text,
        Some("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"),
        "The security protocol of each listener, as `NAME:PROTOCOL` pairs.",
    ),
    ConfigKey::new(
        "connections.max.idle.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("600000"),
        "How long a connection may be idle before it is closed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "max.connection.creation.rate",
        Kind::Int(0, i32::MAX),
        Some("2147483647"),
        "The maximum number of new connections that the broker accepts per second.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "max.connections",
        Kind::Int(0, i32::MAX),
        Some("2147483647"),
        "The maximum number of open connections.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "max.connections.per.ip",
        Kind::Int(0, i32::MAX),
        Some("2147483647"),
        "The maximum number of open connections from one IP address.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "max.connections.per.ip.overrides",
        Kind::AddressLimits,
        Some(""),
        "Limits that replace `max.connections.per.ip` for specific addresses, as `address:limit` \
         pairs.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "queued.max.request.bytes",
        Kind::Long(i64::MIN, i64::MAX),
        Some("-1"),
        "The maximum total size of the requests that the broker is processing. With -1, the broker \
         chooses the limit.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "socket.listen.backlog.size",
        Kind::Int(1, i32::MAX),
        Some("1024"),
        "The number of connections that may wait to be accepted. Kafka's default is 50.",
    ),
    ConfigKey::new(
        "socket.receive.buffer.bytes",
        Kind::Int(i32::MIN, i32::MAX),
        Some("-1"),
        "The size of the receive buffer of a client socket. With -1, the operating system adapts \
         the size to the connection. Kafka's default is 102400.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "socket.request.max.bytes",
        Kind::Int(1, i32::MAX),
        Some("104857600"),
        "The maximum size of a request. The broker raises this limit if `message.max.bytes` is \
         larger.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "socket.send.buffer.bytes",
        Kind::Int(i32::MIN, i32::MAX),
        Some("-1"),
        "The size of the send buffer of a client socket. With -1, the operating system adapts the \
         size to the connection, except that a client on the same machine gets 102400, which is \
         Kafka's default.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "fetch.max.bytes",
        Kind::Int(1024, i32::MAX),
        Some("57671680"),
        "The maximum size of one fetch response.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "telemetry.always.announce",
        Kind::Bool,
        Some("false"),
        "Announces the APIs for client metrics even while no subscription exists, so that a new \
         subscription also reaches the clients that are already connected.",
    ),
    ConfigKey::new(
        "telemetry.max.bytes",
        Kind::Int(1, i32::MAX),
        Some("1048576"),
        "The maximum size of the metrics that a client may push in one request, both compressed \
         and decompressed.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "max.incremental.fetch.session.cache.slots",
        Kind::Int(0, i32::MAX),
        Some("1000"),
        "The maximum number of fetch sessions that the broker keeps.",
    ),
    ConfigKey::new(
        "max.request.partition.size.limit",
        Kind::Int(1, i32::MAX),
        Some("2000"),
        "The maximum number of partitions in one DescribeTopicPartitions response.",
    ),
    ConfigKey::new(
        "quota.window.num",
        Kind::Int(1, i32::MAX),
        Some("11"),
        "The number of samples over which the broker measures the usage of clients that have \
         quotas.",
    ),
    ConfigKey::new(
        "quota.window.size.seconds",
        Kind::Int(1, i32::MAX),
        Some("1"),
        "The length of each sample that `quota.window.num` counts.",
    )
    .unit(Unit::Seconds),
    ConfigKey::new(
        "controller.quota.window.num",
        Kind::Int(1, i32::MAX),
        Some("11"),
        "The number of samples over which the broker measures how many partitions a client creates \
         and deletes.",
    ),
    ConfigKey::new(
        "controller.quota.window.size.seconds",
        Kind::Int(1, i32::MAX),
        Some("1"),
        "The length of each sample that `controller.quota.window.num` counts.",
    )
    .unit(Unit::Seconds),
];
