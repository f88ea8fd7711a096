//! Broker settings about the process: addresses in short form, the metadata quorum, logs. But
//! for `controller.listener.names` only Gofka has them.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// The process.
pub(super) const OWN: &[ConfigKey] = &[
    ConfigKey::new(
        "addr",
        Kind::NonEmptyText,
        None,
        "Where the broker listens, as `host:port` or `:port` for all addresses: short for \
         `listeners` with one plaintext listener.",
    ),
    ConfigKey::new(
        "advertised.rules",
        Kind::List,
        None,
        "What clients of certain networks connect to, where `advertised.listeners` is not right \
         for all, as `NETWORK=NAME://host:port` separated by commas: \
         `10.0.0.0/8=PLAINTEXT://b1.internal:9092`. The smallest network that has the client \
         holds.",
    ),
    ConfigKey::new(
        "bootstrap",
        Kind::Bool,
        Some("false"),
        "Whether this node forms a new cluster where none of its peers has one. A node without \
         peers always does.",
    ),
    ConfigKey::new(
        "cluster.secret",
        Kind::Password,
        None,
        "What all nodes of a cluster know, and nobody else: who talks to `raft.addr` has to prove \
         that it does. Better given by a file or by `GOFKA_CLUSTER_SECRET` than by a flag, which \
         others on the machine can see.",
    ),
    ConfigKey::new(
        "cluster.secret.previous",
        Kind::Password,
        None,
        "What `cluster.secret` was before, while it changes: nodes that know only that are let in, \
         too. `none` where there was no secret. To be taken away once all nodes have the new one.",
    ),
    ConfigKey::new(
        "cluster.token",
        Kind::Password,
        None,
        "What `gofka cluster invite` has made for this node to join with. Better given by \
         `GOFKA_CLUSTER_TOKEN` or `cluster.token.file` than by a flag. A node that has joined does \
         not need it again.",
    ),
    ConfigKey::new(
        "cluster.token.file",
        Kind::Text,
        None,
        "File with `cluster.token`; `--token-file` says the same.",
    ),
    ConfigKey::new(
        "console.access",
        Kind::OneOf(&["local", "localhost", "all", "none"]),
        Some("local"),
        "Who may use the web console, which shows every record: browsers on this machine, browsers \
         that call it `localhost`, as through a container's port, whoever reaches `http.addr`, or \
         nobody. Once there are users, all but browsers on this machine log in.",
    ),
    ConfigKey::new(
        "controller.listener.names",
        Kind::List,
        None,
        "Names in `listeners` that are for other nodes, not for clients: the first gives \
         `raft.addr` where that is not set.",
    ),
    ConfigKey::new(
        "http.addr",
        Kind::Text,
        Some("127.0.0.1:8080"),
        "Where metrics and health are served, as `host:port`; nowhere when it is empty or `none`. \
         A controller on its own takes port 8081. When the default is taken, the next free port \
         is used.",
    ),
    ConfigKey::new(
        "log.encoding",
        Kind::OneOf(&["text", "json"]),
        Some("text"),
        "How log lines are written.",
    ),
    ConfigKey::new(
        "log.level",
        Kind::OneOf(&["trace", "debug", "info", "warn", "error", "off"]),
        Some("info"),
        "How much is logged. Can be changed per logger while the broker runs.",
    ),
    ConfigKey::new(
        "metrics.access",
        Kind::OneOf(&["auto", "login", "all"]),
        Some("auto"),
        "Who gets metrics and the details of health without a login: clients that a plain listener \
         would serve, nobody, or whoever reaches `http.addr`.",
    ),
    ConfigKey::new(
        "peers",
        Kind::List,
        None,
        "Internal addresses (`raft.addr`) of running nodes, as `host:port` separated by commas: \
         this node joins their cluster.",
    ),
    ConfigKey::new(
        "raft.addr",
        Kind::NonEmptyText,
        Some("127.0.0.1:19093"),
        "Where this node listens for other nodes, as `host:port`. When the default is taken, the \
         next free port is used.",
    ),
    ConfigKey::new(
        "raft.dir",
        Kind::NonEmptyText,
        None,
        "Folder of the metadata log; unless it is set, inside the first log directory.",
    ),
    ConfigKey::new(
        "replica.growth.bytes.per.second",
        Kind::Long(1, i64::MAX),
        Some("33554432"),
        "How fast a broker copies partitions that get one more replica on it, as many do when \
         a broker joins: clients are served meanwhile. Where more than half as much is written \
         to them in that time, what is left then is copied without this limit, since it might \
         never end. Where `follower.replication.throttled.replicas` names the replica, \
         `follower.replication.throttled.rate` holds instead.",
    )
    .unit(Unit::Bytes)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "tls.addr",
        Kind::NonEmptyText,
        Some(":9094"),
        "Where users log in with TLS once `gofka user add` has made the first one, as `host:port`. \
         Unless it is set, the host is that of the first listener, or every address where that is \
         loopback, and when the port is taken the next free one is used.",
    ),
    ConfigKey::new(
        "tls.advertised.addr",
        Kind::Text,
        None,
        "What users connect to for `tls.addr`, as `host:port`, such as a port that a container \
         publishes. Unless it is set, the host is the one that the first listener advertises.",
    ),
    ConfigKey::new(
        "tls.files",
        Kind::List,
        None,
        "Files in PEM with a key and a certificate of another authority, which `tls.addr` and \
         `http.addr` show in the place of the cluster's own. New ones there need no restart.",
    ),
    ConfigKey::new(
        "tls.names",
        Kind::List,
        None,
        "Further names and addresses for the certificate that the cluster makes for this node, \
         such as that of a load balancer. Those of the machine and of all settings are in it.",
    ),
];
