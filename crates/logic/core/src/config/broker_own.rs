//! Broker settings about the process: addresses in short form, the metadata quorum and logging.
//! Kafka has only `controller.listener.names`.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// The process.
pub(super) const OWN: &[ConfigKey] = &[
    ConfigKey::new(
        "addr",
        Kind::NonEmptyText,
        None,
        "The address that the broker listens on, as `host:port`, or `:port` for all interfaces. \
         This is a short form of `listeners` with one plaintext listener.",
    ),
    ConfigKey::new(
        "advertised.cluster.id",
        Kind::Text,
        None,
        "The cluster ID that clients see instead of the cluster's own random one. The first broker \
         that starts with this setting stores it for the whole cluster. The container image takes \
         it from `CLUSTER_ID`.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "advertised.rules",
        Kind::List,
        None,
        "The addresses to advertise to clients in specific networks, if `advertised.listeners` \
         does not work for all clients. Write `NETWORK=NAME://host:port` entries separated by \
         commas, for example `10.0.0.0/8=PLAINTEXT://b1.internal:9092`. The smallest network that \
         contains the client's address applies.",
    ),
    ConfigKey::new(
        "bootstrap",
        Kind::Bool,
        Some("false"),
        "Whether this node creates a new cluster if none of its peers belongs to one. A node \
         without peers always does so.",
    ),
    ConfigKey::new(
        "client.state.max.bytes",
        Kind::Long(1 << 20, i64::MAX),
        None,
        "The memory for groups, committed offsets and transactional IDs. The state of idempotent \
         producers gets the same amount. A broker at this limit refuses new ones with \
         THROTTLING_QUOTA_EXCEEDED. By default, it is an eighth of the memory of the machine or \
         container.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "cluster.secret",
        Kind::Password,
        None,
        "A secret that all nodes of the cluster share. Anything that connects to `raft.addr` must \
         prove that it knows the secret. Set it in a file or in `GOFKA_CLUSTER_SECRET`, because \
         other users of the machine can see flags.",
    ),
    ConfigKey::new(
        "cluster.secret.previous",
        Kind::Password,
        None,
        "The old value of `cluster.secret` while you rotate it. Nodes that know only the old \
         secret are also accepted. Use `none` if the cluster had no secret. Remove this setting \
         when all nodes have the new secret.",
    ),
    ConfigKey::new(
        "cluster.token",
        Kind::Password,
        None,
        "The token from `gofka cluster invite` that this node uses to join the cluster. Prefer \
         `GOFKA_CLUSTER_TOKEN` or `cluster.token.file` to a flag. A node does not need the token \
         after it has joined.",
    ),
    ConfigKey::new(
        "cluster.token.file",
        Kind::Text,
        None,
        "A file that contains the value of `cluster.token`. The flag `--token-file` is equivalent.",
    ),
    ConfigKey::new(
        "console.access",
        Kind::OneOf(&["local", "localhost", "all", "login", "none"]),
        Some("local"),
        "Who may use the web console, which can show every record. `local` allows browsers on this \
         machine. `localhost` allows browsers that use the name `localhost`, for example through a \
         container's published port. `all` allows anyone who can reach `http.addr`, and `none` \
         allows nobody. If the cluster has users, every browser that is not on this machine must \
         authenticate. With `login`, those on this machine must too. Use that behind a proxy.",
    ),
    ConfigKey::new(
        "console.changes",
        Kind::OneOf(&["auto", "all", "none"]),
        Some("auto"),
        "Who may produce records and change the cluster in the web console. `auto` allows browsers \
         on this machine, and authenticated users whose listener serves other machines. `all` \
         allows everyone who may use the console, and `none` makes the console read-only. ACLs \
         apply in any case.",
    ),
    ConfigKey::new(
        "controller.listener.names",
        Kind::List,
        None,
        "The names in `listeners` that are for other nodes and not for clients. If `raft.addr` is \
         not set, the first of these listeners provides it.",
    ),
    ConfigKey::new(
        "disk.stall.timeout.ms",
        Kind::Long(2_000, 86_400_000),
        Some("5000"),
        "How long a write or a sync may take before its directory counts as stalled. The node then \
         moves that directory's partitions to their other in-sync replicas, or resigns as the \
         active controller. The limit is six times as long while other syncs finish.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "faults.addr",
        Kind::Text,
        None,
        "For tests only: turns on fault injection for the clients of this broker, and serves its \
         HTTP API at this `host:port`, without authentication. See `gofka fault`.",
    ),
    ConfigKey::new(
        "http.addr",
        Kind::Text,
        Some("127.0.0.1:8080"),
        "The address of the HTTP server for metrics, health checks, the console and the schema \
         registry, as `host:port`. An empty \
         value or `none` disables the server. A dedicated controller uses port 8081 by default. If \
         the default port is in use, Gofka uses the next free port.",
    ),
    ConfigKey::new(
        "log.dirs.lost",
        Kind::List,
        None,
        "The IDs of log directories whose records you give up. A node does not start if it misses \
         another directory that had a partition's only in-sync replica. Its error names the ID.",
    ),
    ConfigKey::new(
        "log.encoding",
        Kind::OneOf(&["text", "json"]),
        Some("text"),
        "The format of log lines.",
    ),
    ConfigKey::new(
        "log.level",
        Kind::OneOf(&["trace", "debug", "info", "warn", "error", "off"]),
        Some("info"),
        "The log level. You can change it for each logger while the broker runs.",
    ),
    ConfigKey::new(
        "metrics.access",
        Kind::OneOf(&["auto", "login", "all"]),
        Some("auto"),
        "Who may read metrics and health details without authentication. `auto` allows the clients \
         that a plaintext listener would accept, `login` allows nobody, and `all` allows anyone \
         who can reach `http.addr`.",
    ),
    ConfigKey::new(
        "peers",
        Kind::List,
        None,
        "The internal addresses (`raft.addr`) of nodes, as `host:port` entries separated by \
         commas. This node joins their cluster. All nodes can have the same list: the first node \
         in it creates the cluster once a majority of them runs without one.",
    ),
    ConfigKey::new(
        "produce.backlog.max.ms",
        Kind::Long(0, 3_600_000),
        Some("200"),
        "A leader delays its producers while more bytes wait for followers or for a sync than it \
         has committed in this much time. Replication leaves at most half as much in the \
         network's queues. Keep it above the round trip to the followers. A higher value absorbs \
         longer bursts with `acks=1`, but a failover can lose more of those records. 0 turns both \
         limits off.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "raft.addr",
        Kind::NonEmptyText,
        Some("127.0.0.1:19093"),
        "The address on which this node listens for other nodes, as `host:port`. If the default \
         port is in use, Gofka uses the next free port.",
    ),
    ConfigKey::new(
        "raft.dir",
        Kind::NonEmptyText,
        None,
        "The directory of the metadata log. By default, it is inside the first log directory.",
    ),
    ConfigKey::new(
        "recovery.max.wait.ms",
        Kind::Long(-1, i64::MAX),
        Some("-1"),
        "The longest time that a partition waits after an outage, once one of its last in-sync \
         replicas is back. Then the available replica with the longest log becomes the leader, \
         which can lose acknowledged records. This limit also overrides \
         `recovery.replica.wait.ms`. -1 means no limit. All nodes use the same value.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "recovery.replica.wait.ms",
        Kind::Long(-1, i64::MAX),
        Some("30000"),
        "How long a partition waits after an outage for its other replicas, if two of its last \
         in-sync replicas are back. With -1, a partition waits for all of them, also after a \
         clean shutdown and with `min.insync.replicas=1`. All nodes use the same value.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "registry.access",
        Kind::OneOf(&["auto", "login"]),
        Some("auto"),
        "Who may use the schema registry without authentication. `auto` allows the clients that a \
         PLAINTEXT listener would accept. `login` allows nobody. Use that behind a proxy on this \
         machine.",
    ),
    ConfigKey::new(
        "registry.addr",
        Kind::Text,
        None,
        "An additional address for the schema registry, as `host:port`, for example `:8081`. \
         There, the registry's paths have no `/registry` prefix, and nothing else is served.",
    ),
    ConfigKey::new(
        "registry.addr.only",
        Kind::Bool,
        Some("false"),
        "Whether the schema registry is served only on `registry.addr`, and not on `http.addr`. \
         Set this if a firewall admits more clients to `http.addr` than to a plaintext Kafka \
         listener.",
    ),
    ConfigKey::new(
        "registry.enable",
        Kind::Bool,
        Some("true"),
        "Whether this node serves the schema registry over HTTP and in the console. With `false`, \
         the node still stores schemas for other nodes and applies `schema.validation`.",
    ),
    ConfigKey::new(
        "replica.balancing",
        Kind::OneOf(&["off", "on-join", "continuous"]),
        Some("on-join"),
        "When the cluster moves replicas and leaders by itself. With `on-join`, it balances the \
         nodes when a new node joins. With `continuous`, it also checks the balance regularly, and \
         rebuilds the replicas of a node that stays down. With `off`, replicas move only on \
         request. An upgrade from 0.2.0 or earlier sets the cluster-wide value to `off`.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "replica.balancing.concurrent.moves",
        Kind::Int(1, 1_000),
        Some("4"),
        "How many partitions the balancer copies at the same time, in the whole cluster. A \
         partition of less than 1 MiB counts by its size, and at least as 1/64.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "replica.balancing.interval.ms",
        Kind::Long(1_000, i64::MAX),
        Some("300000"),
        "How often the balance is checked with `replica.balancing=continuous`.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "replica.balancing.node.timeout.ms",
        Kind::Long(1_000, i64::MAX),
        Some("900000"),
        "How long a node may be down before its replicas are rebuilt on other nodes, with \
         `replica.balancing=continuous`. Set it higher than a restart or a repair takes.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "replica.balancing.tolerance.bytes",
        Kind::Long(0, i64::MAX),
        Some("1073741824"),
        "The balancer moves replicas only for the sake of disk use if a node differs from the \
         average by more than this, and by more than 20 percent.",
    )
    .unit(Unit::Bytes)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "replica.growth.bytes.per.second",
        Kind::Long(1, i64::MAX),
        Some("33554432"),
        "The rate at which a broker copies the replicas that it receives from balancing, from a \
         reassignment, or because a replication factor has increased. The limit leaves capacity \
         for clients. If producers write to these partitions at more than half this rate during \
         the copy, the remainder is copied without the limit, because the copy might otherwise \
         never finish. For a replica that is listed in `follower.replication.throttled.replicas`, \
         `follower.replication.throttled.rate` applies instead.",
    )
    .unit(Unit::Bytes)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "rest.access",
        Kind::OneOf(&["auto", "local", "login", "users", "all", "none"]),
        Some("auto"),
        "Who may use records and queues below `/rest`. `local` allows programs on this machine, \
         which can include a proxy. `login` allows only authenticated clients, from anywhere. \
         `users` allows both. `all` adds anonymous clients, as long as the node has an open \
         PLAINTEXT listener. `auto` is `local`, but `none` if `console.access` is `none` or \
         `login`, and with `console.changes=none` or `registry.addr.only=true`. ACLs apply in any \
         case.",
    ),
    ConfigKey::new(
        "rest.cors.origins",
        Kind::List,
        None,
        "The websites whose scripts may use `/rest`, for example `https://app.example.com`.",
    ),
    ConfigKey::new(
        "rest.max.body.bytes",
        Kind::Int(1_024, 64 << 20),
        Some("8388608"),
        "The largest body of a request to `/rest`, both before and after decompression.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "rest.max.waiting.requests",
        Kind::Int(0, 10_000_000),
        Some("20000"),
        "How many event streams and long polls this node serves at once. They also take at most \
         three quarters of the files that the process may open.",
    ),
    ConfigKey::new(
        "tls.addr",
        Kind::NonEmptyText,
        Some(":9094"),
        "The address of the TLS listener on which users authenticate, as `host:port`. It is used \
         after `gofka user add` has created the first user. By default, the host is that of the \
         first listener, or all interfaces if that host is a loopback address, and Gofka uses the \
         next free port if the default port is in use.",
    ),
    ConfigKey::new(
        "tls.advertised.addr",
        Kind::Text,
        None,
        "The address that the broker advertises for `tls.addr`, as `host:port`, for example a port \
         that a container publishes. By default, the host is the one that the first listener \
         advertises.",
    ),
    ConfigKey::new(
        "tls.files",
        Kind::List,
        None,
        "PEM files with a private key and a certificate from another CA. `tls.addr` and \
         `http.addr` present this certificate instead of the one from the cluster's CA. You can \
         replace the files without a restart.",
    ),
    ConfigKey::new(
        "tls.names",
        Kind::List,
        None,
        "Additional host names and IP addresses for the certificate that the cluster issues to \
         this node, for example the name of a load balancer. The certificate already contains the \
         names and addresses of the machine and those that appear in settings.",
    ),
];
