//! Broker settings of tiered storage and of backups.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// In the order of their names.
pub(super) const TIERING: &[ConfigKey] = &[
    ConfigKey::new(
        "follower.fetch.last.tiered.offset.enable",
        Kind::Bool,
        Some("false"),
        "Whether an empty replica of a tiered topic copies only the records that are not in the \
         object store yet. With `false`, it copies everything that the leader has on its disk. \
         The leader applies this setting.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "log.remote.copy.lag.bytes",
        Kind::Long(-1, i64::MAX),
        Some("-1"),
        "The default for the topic setting `remote.copy.lag.bytes`.",
    )
    .unit(Unit::Bytes)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "log.remote.copy.lag.ms",
        Kind::Long(-1, i64::MAX),
        Some("0"),
        "The default for the topic setting `remote.copy.lag.ms`.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "log.remote.storage.enable",
        Kind::Bool,
        Some("false"),
        "Whether `remote.storage.enable=true` is the default of every topic, new or existing, \
         that is not compacted or internal. Topics stay tiered if you change this to `false`. The \
         first `true` that a broker is started with becomes the cluster-wide value.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.backup.interval.ms",
        Kind::Long(0, i64::MAX),
        Some("0"),
        "The time within which new records of tiered and compacted topics, group offsets, \
         schemas, settings, users and ACLs reach the object store, for `gofka restore`. The first \
         interval that a broker is started with becomes the cluster-wide value. Changing that \
         value to 0 turns backups off, and deletes them after `remote.backup.retention.ms`.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.backup.retention.ms",
        Kind::Long(0, i64::MAX),
        Some("86400000"),
        "How far back in time a restore can go. Earlier backups and their objects are deleted, \
         but never the latest one. The first value that a broker is started with becomes the \
         cluster-wide value. A cluster that made backups with release 0.3.0 gets 0.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.fetch.max.wait.ms",
        Kind::Int(1, i32::MAX),
        Some("500"),
        "How long a fetch without other records waits for the object store. The download \
         continues after the response, and serves the next fetch.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.list.offsets.request.timeout.ms",
        Kind::Long(1, i64::MAX),
        Some("30000"),
        "How long a lookup by timestamp waits for the object store, if the request has no timeout \
         of its own.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.log.manager.copy.max.bytes.per.second",
        Kind::Long(1, i64::MAX),
        Some("9223372036854775807"),
        "The maximum rate at which a broker uploads records to the object store.",
    )
    .unit(Unit::BytesPerSecond)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.log.manager.fetch.max.bytes.per.second",
        Kind::Long(1, i64::MAX),
        Some("9223372036854775807"),
        "The maximum rate at which a broker downloads records from the object store.",
    )
    .unit(Unit::BytesPerSecond)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.log.manager.task.interval.ms",
        Kind::Long(1, i64::MAX),
        Some("30000"),
        "How often a broker looks for segments to upload, and for uploaded records that have \
         passed their retention.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "remote.log.storage.system.enable",
        Kind::Bool,
        Some("false"),
        "Whether topics may use tiered storage. You do not need this setting: it is `true` if \
         `remote.storage.url` is set, and it must not contradict that setting.",
    ),
    ConfigKey::new(
        "remote.storage.access.key",
        Kind::Text,
        None,
        "The access key ID for an `s3://` URL, or the name of the storage account for an `az://` \
         URL.",
    ),
    ConfigKey::new(
        "remote.storage.ca.file",
        Kind::Text,
        None,
        "A PEM file with the CA certificates that verify the object store's endpoint. By default, \
         Gofka uses the CA certificates of the machine.",
    ),
    ConfigKey::new(
        "remote.storage.checksum",
        Kind::OneOf(&["none", "sha256", "crc64nvme"]),
        Some("none"),
        "The checksum header of uploads to an `s3://` URL. A bucket with Object Lock requires \
         one.",
    ),
    ConfigKey::new(
        "remote.storage.credentials.file",
        Kind::Text,
        None,
        "A properties file with `remote.storage.access.key`, `remote.storage.secret.key` and, for \
         temporary keys, `remote.storage.session.token`. The node reads it again within seconds \
         of a change, so new keys need no restart.",
    ),
    ConfigKey::new(
        "remote.storage.delete.delay.ms",
        Kind::Long(0, i64::MAX),
        Some("3600000"),
        "How long an object stays in the store after the cluster has stopped using it. It is \
         deleted within twice this time, unless a backup still needs it. Until then, running \
         reads and a restored cluster can still use it. The first value that a broker is started \
         with becomes the cluster-wide value.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.storage.endpoint",
        Kind::Text,
        None,
        "The URL of the object store's server, such as `https://minio.example.com:9000`. By \
         default, Gofka uses the endpoint of the cloud provider.",
    ),
    ConfigKey::new(
        "remote.storage.instance.role",
        Kind::Bool,
        Some("false"),
        "Whether the node gets its credentials from the cloud provider's role for the machine or \
         the pod. Gofka contacts the provider's metadata service only if this is `true`.",
    ),
    ConfigKey::new(
        "remote.storage.kms.key.id",
        Kind::Text,
        None,
        "The ID, alias or ARN of the AWS KMS key with which S3 encrypts new objects (SSE-KMS). By \
         default, the bucket's own encryption applies.",
    ),
    ConfigKey::new(
        "remote.storage.memory.bytes",
        Kind::Long(16 << 20, i64::MAX),
        Some("268435456"),
        "The memory that a broker may use for uploads, downloads and cached records of the object \
         store. An object has at most a quarter of this size, and at most 64 MiB.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "remote.storage.region",
        Kind::Text,
        None,
        "The region of the bucket, for an `s3://` URL. The default is `us-east-1`.",
    ),
    ConfigKey::new(
        "remote.storage.scrub.interval.ms",
        Kind::Long(1, i64::MAX),
        Some("3600000"),
        "How often a broker checks that the objects of the partitions that it leads exist. Each \
         check also reads a part of them, and uploads missing or corrupt objects again from the \
         disk.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.storage.scrub.max.bytes.per.second",
        Kind::Long(1, i64::MAX),
        Some("4194304"),
        "The maximum rate at which a broker reads objects to check them. Each request counts as \
         at least 64 KiB.",
    )
    .unit(Unit::BytesPerSecond)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "remote.storage.secret.key",
        Kind::Password,
        None,
        "The secret access key for an `s3://` URL, or the access key of the storage account for \
         an `az://` URL.",
    ),
    ConfigKey::new(
        "remote.storage.service.account.file",
        Kind::Text,
        None,
        "The JSON key file of a service account, for a `gs://` URL.",
    ),
    ConfigKey::new(
        "remote.storage.session.token",
        Kind::Password,
        None,
        "The session token of temporary keys for an `s3://` URL.",
    ),
    ConfigKey::new(
        "remote.storage.timeout.ms",
        Kind::Long(1, 3_600_000),
        Some("30000"),
        "How long the object store may take to respond, or to send more data. An upload may take \
         this long for every 8 MiB.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "remote.storage.url",
        Kind::Text,
        None,
        "The object store for tiered storage and backups: `s3://BUCKET/PREFIX`, \
         `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`. The first value that a \
         broker is started with applies to all brokers. To change it, run `gofka storage move`.",
    ),
    ConfigKey::new(
        "remote.storage.virtual.hosted",
        Kind::Bool,
        Some("false"),
        "Whether requests for an `s3://` URL have the bucket in the host name, instead of in the \
         path.",
    ),
];
