//! What a coordinator type provides besides its state machine: settings and event handling.
//!
//! Implemented in `groups`, `transactions`, `shares` and `schemas`.

use std::fmt;
use std::sync::Arc;

use gofka_core::config::ConfigLayers;
use gofka_core::coordinator::{Growth, StateMachine};
use gofka_core::ids::{Offset, TopicId, TopicName};
use gofka_core::time::Now;
use gofka_raft::{MetadataImage, TopicImage};

use super::settings::TopicSettings;
use super::shard::ShardRuntime;

/// Deleted topics, with the ids that they had.
pub(super) type DeletedTopics = Vec<(TopicName, TopicId)>;

/// A type of coordinator: of groups, of transactions, of share partitions, or of schemas.
pub trait CoordinatorType:
    StateMachine<
        Settings: fmt::Debug + Send + Sync,
        Command: fmt::Debug + Clone + Send,
        Reply: Send,
        Event: Send,
    > + Send
    + 'static
{
    /// What all shards of a broker report their events to, with what the reports need.
    type Reporter: fmt::Debug + Send + Sync + 'static;

    /// The topic, if it exists and is the coordinator's.
    fn topic_in(image: &MetadataImage) -> Option<&Arc<TopicImage>> {
        image.topic(Self::TOPIC)
    }

    /// How the topic is made and written.
    fn topic_settings(layers: &ConfigLayers<'_>) -> TopicSettings;

    /// The limits of a shard whose topic takes records of up to `record_bytes_max` bytes.
    fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> Self::Settings;

    /// Reports the events of a shard, and begins what they ask for. Called under the shard's lock.
    /// The events are certain once the log is committed up to `decided`.
    fn report(shard: &Arc<ShardRuntime<Self>>, now: Now, events: Vec<Self::Event>, decided: Offset);

    /// Whether a command asks for nothing but a change that is kept, in vain while nothing is
    /// committed.
    fn only_writes(command: &Self::Command) -> bool;

    /// An estimate of the state that counts towards `client.state.max.bytes`.
    fn state_bytes(&self) -> usize {
        0
    }

    /// What `command` would add to that state.
    fn growth(&self, _command: &Self::Command) -> Option<Growth> {
        None
    }

    /// The command that tells a shard that `command` was refused for lack of memory.
    fn after_refusal(_command: Self::Command) -> Option<Self::Command> {
        None
    }

    /// The command that tells a shard of `image`, where it has to know.
    fn follow(_reporter: &Self::Reporter, _image: &Arc<MetadataImage>) -> Option<Self::Command> {
        None
    }

    /// The command that follows the deletion of topics, if there is one.
    fn forget(topics: DeletedTopics) -> Option<Self::Command>;
}
