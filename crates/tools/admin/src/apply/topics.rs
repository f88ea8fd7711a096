//! Plans and makes the changes to topics. Nothing here deletes a topic or moves a replica.

use std::collections::HashMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, name_of, text};
use gofka_core::error::ErrorCode;
use gofka_core::topic_name;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse, MetadataRequest};

use super::at_line;
use super::difference::{Action, Allowed, Difference, Entry};
use super::file::Topic;
use super::plan::wait_until;
use super::settings::{self, Alteration, Resource};
use crate::{Result, check_operation, first_errors, topics};

/// The topics in one Metadata request.
const LOOKUP_BATCH: usize = 1_000;
/// The metadata records of one CreateTopics request. Kafka's controller allows 10,000.
const RECORDS_MAX: usize = 2_000;
/// Stands for the broker's `num.partitions` in the size of a request.
const ASSUMED_PARTITIONS: i32 = 20;

pub(super) struct TopicChanges<'a> {
    pub(super) new: Vec<&'a Topic>,
    pub(super) grown: Vec<(&'a Topic, i32)>,
    altered: Vec<Alteration<'a>>,
    allowed: Allowed,
}

impl<'a> TopicChanges<'a> {
    pub(super) fn plan(
        client: &mut Client,
        topics: &'a [Topic],
        allowed: Allowed,
        differences: &mut Vec<Difference>,
    ) -> Result<Self> {
        let mut new = Vec::new();
        let mut grown = Vec::new();
        let mut existing = Vec::new();
        for (topic, found) in topics.iter().zip(look_up(client, topics)?) {
            let entry = Entry { kind: "topic", name: &topic.name, line: topic.line };
            let Some(found) = found else {
                let difference = entry.differs(Action::Create, summary(topic));
                // With the defaults of ordinary topics, retention would delete the cluster's state.
                if topic_name::is_internal(&topic.name) && !allowed.data_loss {
                    differences.push(difference.manually("the cluster creates this topic itself"));
                } else {
                    differences.push(difference);
                    new.push(topic);
                }
                continue;
            };
            existing.push((entry, &topic.settings));
            let count = found.partitions.len() as i32;
            if let Some(wanted) = topic.partitions.filter(|wanted| *wanted != count) {
                let difference =
                    entry.differs(Action::Change, format!("partitions: {count} -> {wanted}"));
                if wanted > count {
                    grown.push((topic, wanted));
                    differences.push(difference);
                } else {
                    let advice = format!("partitions cannot be removed; write {count} in the file");
                    differences.push(difference.manually(advice));
                }
            }
            let factor = replication_factor(&found);
            if let Some(wanted) = topic.replication_factor.filter(|wanted| *wanted != factor) {
                let detail = format!("replication_factor: {factor} -> {wanted}");
                differences.push(entry.differs(Action::Change, detail).manually(format!(
                    "this moves data; run gofka topic alter {} --replication-factor {wanted}",
                    topic.name
                )));
            }
        }
        let altered = settings::plan(client, Resource::Topic, existing, allowed, differences)?;
        Ok(Self { new, grown, altered, allowed })
    }

    /// Changes the settings of the topics that exist.
    pub(super) fn alter(&self, client: &mut Client, validate_only: bool) -> Result<()> {
        if validate_only {
            return settings::alter(client, Resource::Topic, &self.altered, true);
        }
        settings::alter_checked(client, Resource::Topic, &self.altered, self.allowed)
    }

    /// Creates topics and partitions. Returns whether another client has created a topic first.
    pub(super) fn create(&self, client: &mut Client, validate_only: bool) -> Result<bool> {
        let mut was_overtaken = false;
        let mut rest = &self.new[..];
        while !rest.is_empty() {
            let mut records = 0;
            let fitting = rest.iter().take_while(|topic| {
                records += topic.partitions.unwrap_or(ASSUMED_PARTITIONS) as usize;
                records += topic.settings.values.len() + 1;
                records <= RECORDS_MAX
            });
            let (batch, later) = rest.split_at(fitting.count().max(1));
            was_overtaken |= create(client, batch, validate_only)?;
            rest = later;
        }
        for (topic, count) in &self.grown {
            grow(client, topic, *count, validate_only)?;
        }
        Ok(was_overtaken)
    }
}

/// A partition that is being moved has more replicas for a while.
pub(super) fn replication_factor(topic: &MetadataResponseTopic) -> i16 {
    topic.partitions.iter().map(|partition| partition.replica_nodes.len() as i16).min().unwrap_or(0)
}

/// Asks by name, because the list of all topics leaves out those that the user may not describe.
fn look_up(client: &mut Client, topics: &[Topic]) -> Result<Vec<Option<MetadataResponseTopic>>> {
    let mut all = Vec::new();
    for batch in topics.chunks(LOOKUP_BATCH) {
        let names = batch.iter().map(|topic| {
            MetadataRequestTopic::default().with_name(Some(gofka_client::topic(&topic.name)))
        });
        let request = MetadataRequest::default()
            .with_topics(Some(names.collect()))
            .with_allow_auto_topic_creation(false);
        let results = client.any().call(12, &request)?.topics.into_iter();
        let mut results: HashMap<_, _> =
            results.map(|found| (name_of(&found).to_owned(), found)).collect();
        for topic in batch {
            let found = results
                .remove(&topic.name)
                .filter(|found| found.error_code != ErrorCode::UnknownTopicOrPartition.code());
            let code = found.as_ref().map_or(0, |found| found.error_code);
            check_operation(Operation::Describe, &format!("topic {}", topic.name), code, None)
                .map_err(|error| at_line(topic.line, error))?;
            all.push(found);
        }
    }
    Ok(all)
}

fn summary(topic: &Topic) -> String {
    let mut parts = Vec::new();
    parts.extend(topic.partitions.map(|count| format!("partitions={count}")));
    parts.extend(topic.replication_factor.map(|count| format!("replication_factor={count}")));
    for (name, setting) in &topic.settings.values {
        parts.push(format!("{name}={}", setting.value));
    }
    parts.join(", ")
}

/// Returns whether one of the topics exists already.
fn create(client: &mut Client, topics: &[&Topic], validate_only: bool) -> Result<bool> {
    let creations = topics.iter().map(|topic| {
        let configs = topic.settings.values.iter().map(|(name, setting)| {
            CreatableTopicConfig::default()
                .with_name(text(name))
                .with_value(Some(text(&setting.value)))
        });
        CreatableTopic::default()
            .with_name(gofka_client::topic(&topic.name))
            .with_num_partitions(topic.partitions.unwrap_or(-1))
            .with_replication_factor(topic.replication_factor.unwrap_or(-1))
            .with_configs(configs.collect())
    });
    let request = CreateTopicsRequest::default()
        .with_topics(creations.collect())
        .with_timeout_ms(CHANGE_MS)
        .with_validate_only(validate_only);
    // From version 5 on, the response repeats all settings of each topic. From version 6 on, a
    // mutation quota refuses topics instead of delaying the next request.
    let response = client.send_to_controller(4, &request, |response: &CreateTopicsResponse| {
        response.topics.iter().map(|result| result.error_code).collect()
    })?;
    let exists = ErrorCode::TopicAlreadyExists.code();
    let refused = response.topics.iter().filter(|result| ![0, exists].contains(&result.error_code));
    first_errors(refused.map(|result| {
        let topic = topics.iter().find(|topic| topic.name == result.name.as_str());
        let what = format!("topic {}", result.name.as_str());
        check_operation(Operation::Create, &what, result.error_code, result.error_message.as_ref())
            .map_err(|error| at_line(topic.map(|topic| topic.line).unwrap_or_default(), error))
    }))?;
    Ok(response.topics.iter().any(|result| result.error_code == exists))
}

fn grow(client: &mut Client, topic: &Topic, count: i32, validate_only: bool) -> Result<()> {
    let Err(error) = topics::add_partitions(client, &topic.name, count, validate_only) else {
        return Ok(());
    };
    // Another run may have added them.
    let has_grown = error.is(ErrorCode::InvalidPartitions)
        && wait_until(&mut || {
            let found = look_up(client, std::slice::from_ref(topic))?;
            Ok(found.iter().flatten().any(|found| found.partitions.len() >= count as usize))
        })?;
    if has_grown { Ok(()) } else { Err(at_line(topic.line, error)) }
}
