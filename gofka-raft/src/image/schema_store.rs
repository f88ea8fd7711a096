//! Whether the topic `_schemas` belongs to Gofka's schema registry, or to a user.

use std::sync::Arc;

use gofka_core::config::topic_setting;
use gofka_core::topic_name::SCHEMAS;

use super::{ConfigMap, ConfigResource, MetadataImage, TopicImage, is_set_to_true};

impl MetadataImage {
    /// The topic `_schemas`, if the registry has created it or an administrator has handed it over.
    pub fn schema_store(&self) -> Option<&Arc<TopicImage>> {
        let topic = self.topic(SCHEMAS)?;
        marks_schema_store(self.configs_of(&ConfigResource::topic(SCHEMAS))).then_some(topic)
    }
}

/// Whether these settings of a topic include `registry.store=true`.
pub(crate) fn marks_schema_store(settings: &ConfigMap) -> bool {
    is_set_to_true(settings, topic_setting::REGISTRY_STORE)
}
