//! The console's topic list and topic page, and the changes that create, empty or delete topics.

use std::collections::BTreeMap;

use gofka_admin::log_dirs::{LogDirs, SHORT_WAIT};
use gofka_admin::storage::Stored;
use gofka_admin::{OffsetSpec, Result, clock, mirror_copies, offsets, topics, trim};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, name_of, text};
use gofka_core::config::units;
use gofka_core::topic_name;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid, one_topic, remove_unreadable, silent_nodes};
use super::settings;

/// The first and the end offsets of the partitions whose leaders respond.
#[derive(Default)]
struct Bounds {
    begins: Offsets,
    ends: Offsets,
}

impl Bounds {
    fn of(client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<Self> {
        let (silent, mut readable) = (silent_nodes(client)?, topics.to_vec());
        for topic in &mut readable {
            remove_unreadable(topic, &silent);
        }
        let begins = offsets::resolve(client, &readable, OffsetSpec::Beginning)?;
        Ok(Self { begins, ends: offsets::resolve(client, &readable, OffsetSpec::End)? })
    }
}

/// The sum of a topic's offsets; `None` if the offset of any partition is unknown.
fn sum(offsets: &Offsets, topic: &MetadataResponseTopic) -> Option<i64> {
    let of_partition = |index| offsets.get(&(name_of(topic).to_owned(), index)).copied();
    topic.partitions.iter().map(|partition| of_partition(partition.partition_index)).sum()
}

/// All topics with internal ones last, or only the topic `name`. The page computes a topic's rate
/// from `end_offsets` and `time_ms` of two responses.
pub(crate) fn list(settings: &ClientSettings, name: Option<&str>) -> Result<Value> {
    let mut client = settings.connect()?;
    let mut topics = match name {
        Some(name) => vec![one_topic(&mut client, name)?],
        None => client.topics(None)?,
    };
    topics.sort_by_key(is_internal);
    // A failover or a deleted topic must not hide the list; the next refresh has the offsets.
    let bounds = Bounds::of(&mut client, &topics).unwrap_or_default();
    let time_ms = clock::now().0;
    let sizes = LogDirs::of_topics(&mut client, &topics, SHORT_WAIT)?;
    let stored = Stored::query(&mut client, &topics);
    let mut rows = topics::overview(&mut client, &topics).to_json();
    let copies = mirror_copies::query(client.any());
    for (row, topic) in rows.as_array_mut().into_iter().flatten().zip(&topics) {
        let (begins, ends) = (sum(&bounds.begins, topic), sum(&bounds.ends, topic));
        row["internal"] = is_internal(topic).into();
        row["offline"] = topic.partitions.iter().filter(|it| it.leader_id.0 < 0).count().into();
        row["bytes"] = sizes.topic_bytes(topic).into();
        row["stored_bytes"] = stored.of_topic(name_of(topic)).into();
        row["messages"] = ends.zip(begins).map(|(ends, begins)| ends - begins).into();
        row["end_offsets"] = ends.into();
        row["mirror_copy"] = json!(copies.get(name_of(topic)));
        row["time_ms"] = time_ms.into();
    }
    Ok(rows)
}

/// Kafka marks only its own topics as internal. Tools name theirs in the same way.
fn is_internal(topic: &MetadataResponseTopic) -> bool {
    topic.is_internal || name_of(topic).starts_with("__")
}

/// A topic's partitions and settings.
pub(crate) fn describe(settings: &ClientSettings, name: &str) -> Result<Value> {
    let mut client = settings.connect()?;
    let topics = [one_topic(&mut client, name)?];
    let Bounds { begins, ends } = Bounds::of(&mut client, &topics)?;
    let sizes = LogDirs::of_topics(&mut client, &topics, SHORT_WAIT)?;
    let stored = Stored::query(&mut client, &topics);
    let [mut found] = topics;
    found.partitions.sort_by_key(|partition| partition.partition_index);
    let partitions = found.partitions.iter().map(|partition| {
        let key = (name.to_owned(), partition.partition_index);
        json!({
            "topic": name,
            "partition": partition.partition_index,
            "leader": partition.leader_id.0,
            "replicas": partition.replica_nodes.iter().map(|it| it.0).collect::<Value>(),
            "in_sync": partition.isr_nodes.iter().map(|it| it.0).collect::<Value>(),
            "log_start_offset": begins.get(&key),
            "high_watermark": ends.get(&key),
            "bytes": sizes.partition_bytes(&key),
            "stored_bytes": stored.of_partition(name, partition.partition_index),
        })
    });
    let partitions: Value = partitions.collect();
    // A user that may read a topic may still lack permission to describe its settings.
    Ok(match settings::of_topic(&mut client, name) {
        Ok(rows) => json!({"partitions": partitions, "settings": rows}),
        Err(why) => json!({"partitions": partitions, "settings": [], "no_settings": why.message}),
    })
}

/// Creates a topic. The brokers' defaults apply to what is left out.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CreateTopic {
    name: String,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    /// Values may have units, such as `7d`.
    #[serde(default)]
    settings: BTreeMap<String, String>,
}

impl Change for CreateTopic {
    fn describe(&self) -> String {
        format!("create topic {}", self.name)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let mut model = CreatableTopic::default()
            .with_num_partitions(self.partitions.unwrap_or(-1))
            .with_replication_factor(self.replication_factor.unwrap_or(-1));
        for (name, value) in &self.settings {
            let value = units::plain_value(name, value).map_err(invalid)?;
            let setting = CreatableTopicConfig::default().with_name(text(name));
            model.configs.push(setting.with_value(Some(text(&value))));
        }
        topics::create(&mut settings.connect()?, &[self.name], &model, false)?;
        Ok(json!({}))
    }
}

/// Increases the number of partitions of a topic.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AddPartitions {
    name: String,
    /// The new total.
    partitions: i32,
}

impl Change for AddPartitions {
    fn describe(&self) -> String {
        format!("increase the partitions of topic {} to {}", self.name, self.partitions)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        topics::add_partitions(&mut settings.connect()?, &self.name, self.partitions, false)?;
        Ok(json!({}))
    }
}

/// Deletes a topic's records and keeps the topic. The response has the number of `messages`, and
/// the new start `offsets` by partition.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EmptyTopic {
    name: String,
    /// Those of a preview, so that later records stay. By default, they are the end offsets.
    offsets: Option<BTreeMap<i32, i64>>,
    #[serde(default)]
    dry_run: bool,
}

impl Change for EmptyTopic {
    const BODY_BYTES_MAX: usize = 1 << 20;

    fn describe(&self) -> String {
        format!("delete all records of topic {}", self.name)
    }

    fn is_preview(&self) -> bool {
        self.dry_run
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        if has_cluster_state(&self.name) {
            let why =
                "the console empties no internal topic, because the cluster's own state is in it";
            return Err(invalid(why));
        }

        let mut client = settings.connect()?;
        let topics = [one_topic(&mut client, &self.name)?];
        // Without the permission for the settings, the broker's refusal says the same later.
        let rows = settings::of_topic(&mut client, &self.name).unwrap_or_default();
        let is_only_compacted =
            |row: &Value| row["setting"] == "cleanup.policy" && row["value"] == "compact";
        if rows.as_array().is_some_and(|rows| rows.iter().any(is_only_compacted)) {
            let why = "the topic is only compacted. Set its cleanup.policy to compact,delete, \
                       empty it, and set the policy back, because retention applies meanwhile";
            return Err(invalid(why));
        }

        let starts = offsets::resolve(&mut client, &topics, OffsetSpec::Beginning)?;
        let mut ends = offsets::resolve(&mut client, &topics, OffsetSpec::End)?;

        let mut messages = 0;
        let mut new_starts = BTreeMap::new();
        for (partition, end) in &mut ends {
            let start = starts.get(partition).copied().unwrap_or(0);
            if let Some(previewed) = &self.offsets {
                let previewed = previewed.get(&partition.1).copied().unwrap_or(start);
                if previewed > *end {
                    let why = "nothing was deleted, because the topic now ends earlier than in the \
                               preview. It may have been created again";
                    return Err(invalid(why));
                }
                *end = previewed.max(start);
            }
            messages += *end - start;
            new_starts.insert(partition.1, *end);
        }

        if !self.dry_run && messages > 0 {
            trim::delete_before(&mut client, &topics, &ends)?;
        }
        Ok(json!({"messages": messages, "offsets": new_starts}))
    }
}

fn has_cluster_state(topic: &str) -> bool {
    topic_name::is_internal(topic) || topic == topic_name::SCHEMAS
}

/// Deletes a topic and its records.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeleteTopic {
    name: String,
}

impl Change for DeleteTopic {
    fn describe(&self) -> String {
        format!("delete topic {}", self.name)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        if has_cluster_state(&self.name) {
            let why = "the console deletes no internal topic, because the cluster's own state is \
                       in it; if you must, use gofka topic delete";
            return Err(invalid(why));
        }
        // The page has asked for confirmation.
        let mut result = json!({});
        topics::delete(&mut settings.connect()?, &[self.name], &mut |why| {
            result["warning"] = why.into();
        })?;
        Ok(result)
    }
}
