//! Reads the source's topics and their settings, and has the controller follow them.

use std::collections::{BTreeMap, BTreeSet};

use gofka_client::explanations::explained;
use gofka_client::{Client, name_of, text};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, TopicId};
use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::settings::{Origin, Selected, select};
use gofka_mirror::{Change, SourceTopic};
use gofka_raft::ResourceKind;
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use super::problem::Problem;
use super::run::Run;
use super::source::is_complete;

/// The topics of one DescribeConfigs request, and the partitions of one change of the metadata.
const TOPICS_AT_ONCE: usize = 500;
const PARTITIONS_AT_ONCE: usize = 2_000;

/// The source's topics that the mirror selects or has. Adds those that it cannot see to `notes`.
pub(super) async fn list(
    run: &Run,
    client: &mut Client,
    notes: &mut Vec<String>,
) -> Result<Vec<MetadataResponseTopic>, Problem> {
    let (image, patterns) = (run.image(), &run.definition.topics);
    let copies = image.mirrored_topics(&run.name).filter(|(_, it)| !it.state.is_final());
    let mut expected: BTreeSet<String> = copies.map(|(topic, _)| topic.name.to_string()).collect();
    expected.extend(patterns.literals().filter(|it| run.definition.selects(it)).map(str::to_owned));
    let mut known = expected.clone();
    known.extend(image.mirrored_topics(&run.name).map(|(topic, _)| topic.name.to_string()));
    let has_wildcard = patterns.literals().count() < patterns.include.len();
    known.extend(run.definition.copies_schemas.then(|| SCHEMAS.to_owned()));
    let names = (!has_wildcard).then(|| known.iter().cloned().collect());
    let mut topics = run.metadata(client, names).await?.topics;
    topics.retain(|it| {
        is_complete(it) && (known.contains(name_of(it)) || run.definition.selects(name_of(it)))
    });
    topics.sort_by(|a, b| a.name.cmp(&b.name));
    topics.dedup_by(|a, b| a.name == b.name);
    for topic in &topics {
        expected.remove(name_of(topic));
    }
    notes.extend(expected.iter().map(|name| {
        format!("topic {name}: the source lacks it, or the user lacks Describe permission on it")
    }));
    Ok(topics)
}

/// The settings to copy, by topic. Adds the topics whose settings cannot be read to `notes`.
pub(super) async fn settings(
    run: &Run,
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    notes: &mut Vec<String>,
) -> Result<BTreeMap<String, Selected>, Problem> {
    let (mut selected, image) = (BTreeMap::new(), run.image());
    for chunk in topics.chunks(TOPICS_AT_ONCE) {
        let mut request = DescribeConfigsRequest::default();
        for topic in chunk {
            let resource = DescribeConfigsResource::default().with_configuration_keys(None);
            let resource = resource.with_resource_type(ResourceKind::Topic as i8);
            request.resources.push(resource.with_resource_name(text(name_of(topic))));
        }
        for result in client.any().send(4, &request).await?.results {
            let name = result.resource_name.to_string();
            if result.error_code == ErrorCode::TopicAuthorizationFailed.code() {
                notes
                    .push(format!("topic {name}: the user lacks DescribeConfigs permission on it"));
            } else if result.error_code != 0 {
                let why = explained(result.error_code, "");
                notes.push(format!("topic {name}: its settings cannot be read: {why}"));
            } else {
                let settings = result.configs.iter().filter_map(|it| {
                    Some((&*it.name, it.value.as_deref()?, Origin::from_number(it.config_source)))
                });
                let defaults = image.broker_layers(run.node(), &run.options.config.fixed);
                selected.insert(name, select(settings, &defaults));
            }
        }
    }
    Ok(selected)
}

/// Creates the missing `topics`, and applies their changes. A topic whose settings are unknown is
/// not created: the default retention here could delete its records.
pub(super) async fn follow(
    run: &Run,
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    notes: &mut Vec<String>,
) -> Result<(), Problem> {
    let image = run.image();
    let copy_of = |name: &str| image.mirrors.get(&run.name)?.topics.get(name);
    let mut topics = topics.to_vec();
    topics.retain(|it| copy_of(name_of(it)).is_none_or(|copy| !copy.state.is_final()));
    let mut selected = settings(run, client, &topics, notes).await?;
    let (mut changes, mut partitions) = (Vec::<Vec<SourceTopic>>::new(), PARTITIONS_AT_ONCE);
    for topic in &topics {
        let name = name_of(topic).to_owned();
        let known = || copy_of(&name).map(|copy| copy.settings.clone());
        let Some(settings) = selected.remove(&name).map(|it| it.copied).or_else(known) else {
            continue;
        };
        if partitions >= PARTITIONS_AT_ONCE {
            changes.push(Vec::new());
            partitions = 0;
        }
        partitions += topic.partitions.len();
        let epochs = topic.partitions.iter().map(|it| LeaderEpoch(it.leader_epoch)).collect();
        let source = SourceTopic { name, id: TopicId(topic.topic_id), epochs, settings };
        changes.last_mut().expect("pushed above").push(source);
    }
    for change in changes {
        notes.extend(run.change_if_new(Change::Follow(change, run.now())).await?);
    }
    Ok(())
}
