//! The schema coordinator: the state of the schema registry, in the one partition of `_schemas`.
//!
//! Called by `registry/leader.rs`. Until the first schema is registered, there is no topic and so
//! no shard.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{ConfigLayers, broker_setting, topic_setting};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, PartitionIndex};
use gofka_core::record::Compression;
use gofka_core::tagged_fields::DamagedReplica;
use gofka_core::time::Now;
use gofka_node::log;
use gofka_raft::{MetadataImage, TopicImage};
use gofka_registry::limits::BODY_BYTES_MAX;
use gofka_registry::{Commit, SchemaShard, Store, UnsupportedSchemas};

use super::coordinator_type::{CoordinatorType, DeletedTopics};
use super::settings::{TopicSettings, number};
use super::shard::ShardRuntime;
use super::{Coordinator, Pending};

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Compaction skips the newest segment, so a small one keeps the time to load short.
const SEGMENT_BYTES: usize = 64 << 20;

/// The registry's state, while this broker leads `_schemas`.
pub type SchemaCoordinator = Coordinator<SchemaShard>;

/// The shard of one leader epoch.
#[derive(Clone, Debug)]
pub struct SchemaLeader(Arc<ShardRuntime<SchemaShard>>);

impl CoordinatorType for SchemaShard {
    type Reporter = ();

    fn topic_in(image: &MetadataImage) -> Option<&Arc<TopicImage>> {
        image.schema_store()
    }

    fn topic_settings(layers: &ConfigLayers<'_>) -> TopicSettings {
        TopicSettings {
            partitions: 1,
            replication_max: number(layers, broker_setting::OFFSETS_TOPIC_REPLICATION_FACTOR),
            configs: vec![
                (topic_setting::CLEANUP_POLICY.name(), "compact".to_owned()),
                (topic_setting::MAX_MESSAGE_BYTES.name(), BODY_BYTES_MAX.to_string()),
                (topic_setting::REGISTRY_STORE.name(), "true".to_owned()),
                (topic_setting::SEGMENT_BYTES.name(), SEGMENT_BYTES.to_string()),
            ],
            compression: Compression::None,
            commit_timeout: COMMIT_TIMEOUT,
            // Nothing expires.
            expiry_interval: Duration::from_secs(24 * 60 * 60),
        }
    }

    fn limits(_: &ConfigLayers<'_>, record_bytes_max: usize) -> usize {
        record_bytes_max
    }

    fn report(_: &Arc<ShardRuntime<Self>>, _: Now, events: Vec<UnsupportedSchemas>, _: Offset) {
        for UnsupportedSchemas(count) in events {
            log::warn!(
                count,
                "_schemas has schemas that are not Avro, Protobuf or JSON Schema. The registry \
                 does not serve them, and does not reuse their ids"
            );
        }
    }

    fn only_writes(commit: &Commit) -> bool {
        !commit.records.is_empty()
    }

    fn forget(_: DeletedTopics) -> Option<Commit> {
        None
    }
}

impl SchemaCoordinator {
    /// The shard, if this broker leads `_schemas`.
    pub fn leader(&self) -> Option<SchemaLeader> {
        self.inner.shard(PartitionIndex(0)).map(SchemaLeader)
    }

    /// Creates `_schemas`, unless a topic has that name.
    pub async fn create_store(&self) -> Result<(), ErrorCode> {
        self.create_topic().await
    }
}

impl SchemaLeader {
    /// The current state and the size of the largest record, unless the shard is still loading.
    pub fn snapshot(&self) -> Option<(Arc<Store>, usize)> {
        // The registry that had the topic before may have written to it during the hand-over.
        self.0.reload_if_behind();
        self.0.look(|shard| (shard.snapshot(), shard.record_bytes_max()))
    }

    /// The damage that keeps the shard from loading, unless a repair may still succeed.
    pub fn lasting_damage(&self) -> Option<DamagedReplica> {
        let partition = self.0.partition();
        let damage = partition.damage()?;
        (self.0.is_stopped() && !partition.is_being_repaired()).then_some(damage)
    }

    /// A number that changes whenever `_schemas` loses records for good.
    pub fn last_loss(&self) -> Option<i64> {
        self.0.partition().log().last_loss()
    }

    /// Appends the records of a decision that was made on a snapshot of this shard.
    pub fn commit(&self, now: Now, commit: Commit) -> Pending<SchemaShard> {
        let shard = &self.0;
        let led_for = now.monotonic.since(shard.created_at());
        if commit.is_too_early(shard.partition().is_replicated(), shard.epoch(), led_for) {
            return Pending::refused(ErrorCode::CoordinatorLoadInProgress);
        }
        shard.submit(now, commit)
    }

    /// Runs `task` to its end, unless the coordinator stops first.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.0.spawn(task);
    }
}
