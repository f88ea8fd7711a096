//! Creates the topic of `gofka topic restore`, and opens it to producers when its leaders have
//! filled all partitions.

use gofka_core::config::{RESTORE_SOURCE, topic_key};
use gofka_core::error::ApiError;

use super::replication::{CHOSEN_CONFIG, factor_to_restore, is_chosen};
use super::{Draft, Environment, object_store, restore, topics};
use crate::image::{ConfigResource, MetadataImage, PartitionId, TopicImage};
use crate::record::MetadataRecord;
use crate::request_types::NewTopic;

/// The topic `name` with the partitions and the settings that `old` has in `backup`. It gets as
/// many of its replicas as the cluster of `image` has brokers for, and the others later.
pub fn topic_to_restore(
    image: &MetadataImage,
    environment: Environment<'_>,
    (backup, old): (&MetadataImage, &TopicImage),
    name: &str,
) -> NewTopic {
    let settings = backup.configs_of(&ConfigResource::topic(old.name.as_str())).iter();
    let settings = settings.filter(|(it, _)| topic_key(it).is_some() && restore::is_restored(it));
    let factor = factor_to_restore(backup, environment, old.name.as_str()).or(is_chosen(
        backup,
        old.name.as_str(),
    )
    .then_some(1));
    let brokers = image.live_brokers().count();
    let later = factor.filter(|factor| *factor > brokers && image.supports_backup_level_2());
    let later = later.map(|factor| (CHOSEN_CONFIG.to_owned(), Some(factor.to_string())));
    NewTopic {
        name: name.to_owned(),
        partitions: i32::try_from(old.partitions.len()).ok(),
        replication_factor: factor.map(|it| it.min(brokers) as i16),
        assignments: Vec::new(),
        configs: settings
            .map(|(name, value)| (name.clone(), Some(value.clone())))
            .chain(later)
            .collect(),
    }
}

/// The metadata as it would be with `topic`, or why that cannot be created.
pub fn with_restored_topic(
    image: &MetadataImage,
    environment: Environment<'_>,
    topic: &NewTopic,
) -> Result<MetadataImage, ApiError> {
    let mut draft = Draft::of(image);
    draft.add(create(image, environment, topic, "")?);
    Ok(draft.image)
}

pub(super) fn create(
    image: &MetadataImage,
    environment: Environment<'_>,
    topic: &NewTopic,
    source: &str,
) -> Result<Vec<MetadataRecord>, ApiError> {
    topics::check_is_not_reserved(image, &topic.name)?;
    let mut topic = topic.clone();
    let later: Vec<_> = topic.configs.extract_if(.., |(name, _)| name == CHOSEN_CONFIG).collect();
    let (mut records, _) = topics::create_topic(image, environment, &topic)?;
    for (name, value) in later {
        records.push(MetadataRecord::Config {
            resource: ConfigResource::topic(&topic.name),
            name,
            value,
        });
    }
    records.push(source_record(&topic.name, Some(source.to_owned())));
    Ok(records)
}

pub(super) fn note_filled(image: &MetadataImage, (id, index): PartitionId) -> Vec<MetadataRecord> {
    let is_restoring = |topic: &&TopicImage| image.restore_source(topic.name.as_str()).is_some();
    let Some(topic) = image.topic_by_id(id).map(|it| &**it).filter(is_restoring) else {
        return Vec::new();
    };
    let mut is_complete = false;
    let state = object_store::changed(image, |state| {
        let filled = state.filled.entry(id).or_default();
        filled.insert(index);
        is_complete = filled.len() == topic.partitions.len();
        state
            .filled
            .retain(|it, _| image.topic_by_id(*it).is_some() && !(*it == id && is_complete));
    });
    let opened = is_complete.then(|| source_record(topic.name.as_str(), None));
    std::iter::once(state).chain(opened).collect()
}

fn source_record(topic: &str, value: Option<String>) -> MetadataRecord {
    let (resource, name) = (ConfigResource::topic(topic), RESTORE_SOURCE.to_owned());
    MetadataRecord::Config { resource, name, value }
}
