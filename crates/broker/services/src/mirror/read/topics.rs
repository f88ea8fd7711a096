//! Lists the source's topics, also those that it hides from the user, and describes them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use gofka_auth::authorizer::{PatternType, ResourceType};
use gofka_client::explanations::explained;
use gofka_client::{Client, name_of, topic};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, TopicId};
use gofka_core::topic_name::{self, SCHEMAS};
use gofka_mirror::cut_over::Ends;
use gofka_mirror::settings::{Origin, select};
use gofka_mirror::source_state::{FoundTopic, SourceAcls, Unread};
use gofka_raft::ResourceKind;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{FetchRequest, MetadataRequest};

use super::{settings, transactions};
use crate::mirror::problem::{Problem, refusal};
use crate::mirror::run::Run;
use crate::mirror::source::{EARLIEST, LATEST, STABLE, is_complete, offsets, probe_name};

#[derive(Default)]
pub(super) struct Listed {
    pub(super) found: Vec<MetadataResponseTopic>,
    pub(super) unread: BTreeMap<String, Unread>,
    /// The patterns that may match more topics.
    pub(super) hidden: BTreeSet<String>,
}

/// The source's topics that the mirror selects or has. Its `acls` name topics that it may hide.
pub(super) async fn list(
    run: &Run,
    client: &mut Client,
    acls: Option<&SourceAcls>,
) -> Result<Listed, Problem> {
    let mut copies = BTreeSet::new();
    copies.extend(run.image().mirrored_topics(&run.name).map(|(copy, _)| copy.name.to_string()));
    let mut expected = expected_names(run, acls);
    expected.extend(copies.iter().map(|name| (name.clone(), name.clone())));
    let mut topics = Vec::new();
    if run.definition.topics.include.iter().any(|pattern| pattern.contains('*')) {
        topics = run.metadata(client, None).await?.topics;
        topics.retain(|topic| {
            expected.remove(name_of(topic)).is_some() || run.definition.selects(name_of(topic))
        });
    }
    topics.extend(run.metadata(client, Some(expected.keys().cloned().collect())).await?.topics);
    topics.sort_by(|a, b| a.name.cmp(&b.name));
    topics.dedup_by(|a, b| a.name == b.name);
    let mut listed = Listed::default();
    for topic in topics {
        let name = name_of(&topic).to_owned();
        let pattern = expected.get(&name).filter(|pattern| **pattern != name);
        match (topic.error_code.into(), pattern) {
            (ErrorCode::TopicAuthorizationFailed, Some(pattern)) => {
                listed.hidden.insert(pattern.clone());
            }
            (ErrorCode::UnknownTopicOrPartition, _) | (_, Some(_)) => continue,
            _ if is_complete(&topic) => listed.found.push(topic),
            (ErrorCode::TopicAuthorizationFailed, None) => {
                listed.unread.insert(name.clone(), refusal(topic.error_code, "Read", &name));
            }
            _ => {
                let why =
                    format!("the source cannot describe it: {}", explained(topic.error_code, ""));
                listed.unread.insert(name.clone(), Unread::temporary(why));
            }
        }
        copies.remove(&name);
    }
    if !copies.is_empty() {
        let confirmed = confirm_deletion(client, &copies).await;
        if let Err(unread) = run.recover(client, confirmed).await? {
            listed.unread.extend(copies.into_iter().map(|name| (name, unread.clone())));
        }
    }
    Ok(listed)
}

/// The names to ask for, each with the name or the pattern that it stands for.
fn expected_names(run: &Run, acls: Option<&SourceAcls>) -> BTreeMap<String, String> {
    let mut patterns = run.definition.topics.include.clone();
    patterns.push(SCHEMAS.to_owned());
    for acl in acls.into_iter().flat_map(|acls| &acls.own) {
        if acl.resource_type == ResourceType::Topic {
            let star = if acl.pattern_type == PatternType::Prefixed { "*" } else { "" };
            patterns.push(format!("{}{star}", acl.resource_name));
        }
    }
    let mut names = BTreeMap::new();
    for pattern in patterns {
        let name = probe_name(&pattern);
        if topic_name::is_valid(&name) && run.definition.selects(&name) {
            names.insert(name, pattern);
        }
    }
    names
}

/// A cut-over does not wait for a deleted topic, and one broker's metadata may be incomplete.
async fn confirm_deletion(client: &mut Client, names: &BTreeSet<String>) -> Result<(), Problem> {
    let topics =
        names.iter().map(|name| MetadataRequestTopic::default().with_name(Some(topic(name))));
    let request = MetadataRequest::default()
        .with_topics(Some(topics.collect()))
        .with_allow_auto_topic_creation(false);
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    let brokers = client.ids().await?;
    let mut is_confirmed = !brokers.is_empty();
    for broker in brokers {
        let topics = client.node(broker).await?.send(12, &request).await?.topics;
        is_confirmed &=
            topics.iter().filter(|topic| topic.error_code == unknown).count() == names.len();
    }
    if is_confirmed {
        return Ok(());
    }
    Err(Problem("the source's brokers do not agree on whether it exists".to_owned()))
}

/// Adds the settings that a new copy would not get to `notes`.
pub(super) async fn describe(
    run: &Run,
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    notes: &mut Vec<String>,
) -> Result<BTreeMap<String, Result<FoundTopic, Unread>>, Problem> {
    let image = run.image();
    let names: Vec<_> = topics.iter().map(|topic| name_of(topic).to_owned()).collect();
    let mut selected = settings::read(run, client, ResourceKind::Topic, &names, |all| {
        let all = all.iter().filter_map(|setting| {
            Some((
                &*setting.name,
                setting.value.as_deref()?,
                Origin::from_number(setting.config_source),
            ))
        });
        select(all, &image.broker_layers(run.node(), &run.options.config.fixed))
    })
    .await?;
    // The fetchers report a missing permission too, so a source may refuse this request.
    let unreadable = unreadable(client, &names).await;
    let unreadable = run.recover(client, unreadable).await?.unwrap_or_default();
    let bounds = bounds(client, topics).await;
    let bounds = run.recover(client, bounds).await?;
    let mut open = match &bounds {
        Ok(bounds) => transactions::read(run, client, topics, &bounds.stable, &bounds.ends).await?,
        Err(_) => BTreeMap::new(),
    };
    let mut described = BTreeMap::new();
    for (topic, name) in topics.iter().zip(names) {
        let settings = selected.remove(&name).expect("each name has an entry");
        if let Ok(settings) = &settings
            && !settings.left_out.is_empty()
            && !image.mirrors.contains_key(&run.name)
        {
            let left_out = settings.left_out.join(", ");
            notes.push(format!("topic {name}: these settings are not copied: {left_out}"));
        }
        let found = FoundTopic {
            id: TopicId(topic.topic_id),
            epochs: topic
                .partitions
                .iter()
                .map(|partition| LeaderEpoch(partition.leader_epoch))
                .collect(),
            settings: settings.map(|settings| settings.copied),
            is_readable: !unreadable.contains(&name),
            offsets: bounds.as_ref().map_err(Unread::clone).and_then(|bounds| bounds.ranges(&name)),
            transactions: open.remove(&name).unwrap_or_default(),
        };
        described.insert(name, Ok(found));
    }
    Ok(described)
}

struct Bounds {
    starts: Ends,
    ends: Ends,
    stable: Ends,
}

impl Bounds {
    fn ranges(&self, topic: &str) -> Result<Vec<Range<Offset>>, Unread> {
        match (self.starts.get(topic), self.ends.get(topic)) {
            (Some(starts), Some(ends)) => {
                Ok(starts.iter().zip(ends).map(|(start, end)| *start..*end).collect())
            }
            _ => Err(Unread::temporary(
                "the source does not report the offsets of all its partitions",
            )),
        }
    }
}

/// In this order, a last stable offset below the end means that a transaction is open.
async fn bounds(client: &mut Client, topics: &[MetadataResponseTopic]) -> Result<Bounds, Problem> {
    Ok(Bounds {
        starts: offsets(client, topics, EARLIEST).await?,
        ends: offsets(client, topics, LATEST).await?,
        stable: offsets(client, topics, STABLE).await?,
    })
}

/// A broker checks the permission before it looks for the partition, which does not exist.
async fn unreadable(client: &mut Client, names: &[String]) -> Result<BTreeSet<String>, Problem> {
    let mut request = FetchRequest::default();
    for name in names {
        let missing = FetchPartition::default().with_partition(i32::MAX);
        request
            .topics
            .push(FetchTopic::default().with_topic(topic(name)).with_partitions(vec![missing]));
    }
    let denied = ErrorCode::TopicAuthorizationFailed.code();
    let mut unreadable = BTreeSet::new();
    for response in client.any().send(12, &request).await?.responses {
        if response.partitions.iter().any(|partition| partition.error_code == denied) {
            unreadable.insert(response.topic.to_string());
        }
    }
    Ok(unreadable)
}
