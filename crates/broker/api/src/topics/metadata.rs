//! Metadata (3), versions 0-13: brokers, topics and their partitions, as clients find them.
//!
//! Behaviour: a null list requests all topics (in version 0, an empty list does). A missing topic
//! is created if both the client and `auto.create.topics.enable` allow it. If this broker leads all
//! its partitions, the response already includes it. Otherwise the whole topic is
//! UNKNOWN_TOPIC_OR_PARTITION, as in Kafka, and the client retries: the other leaders may not know
//! the topic yet. Brokers are advertised with an address that the client can reach
//! (`requests/src/addresses.rs`). A broker that has lost contact with both controllers and
//! followers sends its clients away (`common/redirect.rs`). When a broker has just stopped, the
//! response waits up to a second for the new leaders.
//!
//! ACLs: Describe on each topic; a list of all topics omits unauthorized ones. Auto-creation
//! requires Create on the cluster or on that topic.
//!
//! Version notes: 1 null list, racks, internal flag; 2 cluster id; 4 auto-creation is asked for; 5
//! offline replicas; 7 leader epochs; 8 authorized operations (KIP-430); 10 topic ids in the
//! response, 12 in the request (KIP-516); 13 top-level error (KIP-1102).

use std::collections::HashSet;
use std::time::Duration;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_cluster::auto_creation;
use gofka_core::config::broker_setting;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, TopicId};
use gofka_core::topic_name;
use gofka_node::wire::{broker_id, broker_ids, topic_name};
use gofka_raft::{BrokerImage, MetadataImage, NewTopic, PartitionImage, TopicImage};
use gofka_requests::addresses::AdvertisedAddresses;
use gofka_requests::{Api, Outcome, RequestContext, States, operations};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{MetadataRequest, MetadataResponse, TopicName};
use kafka_protocol::protocol::StrBytes;

use crate::common::redirect::{Redirect, is_own_tool};
use crate::common::{audit_events, mutations, topics};

/// The row of the API table.
pub const API: Api = Api::new::<MetadataRequest>(0, 13).sees(States::ROLES);

/// The time limit for auto-creating topics.
const CREATION_LIMIT: Duration = Duration::from_secs(2);

/// Auto-creates topics if needed, then responds from the image that has them.
pub async fn handle(context: &RequestContext, request: MetadataRequest) -> Outcome {
    let mut wanted = match Wanted::of(&request, context.api_version) {
        Ok(wanted) => wanted,
        // The response has nothing else: neither brokers nor the cluster.
        Err(topics) => return context.now(&MetadataResponse::default().with_topics(topics)),
    };
    let (denied, made) = match &mut wanted {
        Wanted::Names(names) => {
            let denied = deny(context, &request, names);
            (denied, create_missing(context, &request, names).await)
        }
        Wanted::All | Wanted::Ids(_) => (Vec::new(), Vec::new()),
    };
    context.broker.controller.notice_dead_brokers().await;
    let redirect = Redirect::prepare(context).await;
    let image = context.broker.controller.image();
    let mut topics = find(context, &image, &wanted, request.include_topic_authorized_operations);
    hide_unheard_of(context.broker.node, &made, &mut topics);
    if image.bucket.has_location() && !is_own_tool(context) {
        hide_restoring(&image, &mut topics);
    }
    topics.extend(denied);
    let advertised = AdvertisedAddresses::of(context, &image);
    let brokers = listed_brokers(&image, context.broker.node).filter_map(|broker| {
        let address = advertised.to(broker)?;
        let found = MetadataResponseBroker::default()
            .with_node_id(broker_id(Some(broker.id)))
            .with_host(StrBytes::from_string(address.host))
            .with_port(address.port.into())
            .with_rack(broker.rack.clone().map(StrBytes::from_string));
        Some(found)
    });
    let cluster_id = image.advertised_cluster_id();
    let mut response = MetadataResponse::default()
        .with_brokers(brokers.collect())
        .with_cluster_id(Some(StrBytes::from_string(cluster_id.to_owned())))
        .with_controller_id(broker_id(Some(context.broker.node)))
        .with_cluster_authorized_operations(operations::of_cluster(
            context,
            request.include_cluster_authorized_operations,
        ))
        .with_topics(topics);
    if let Some(redirect) = redirect {
        redirect.rewrite(&mut response);
    }
    context.now(&response)
}

/// The brokers that are not fenced, or else `node`. After an outage all may be fenced for a moment.
/// With an empty list, librdkafka forgets all brokers and its bootstrap servers, and stays
/// disconnected.
fn listed_brokers(image: &MetadataImage, node: NodeId) -> impl Iterator<Item = &BrokerImage> {
    let are_all_fenced = image.brokers.values().all(|broker| broker.fenced);
    let all = image.brokers.values().map(AsRef::as_ref);
    all.filter(move |broker: &&BrokerImage| !broker.fenced || (are_all_fenced && broker.id == node))
}

/// What a request asks for.
enum Wanted {
    All,
    Names(Vec<String>),
    Ids(Vec<TopicId>),
}

impl Wanted {
    /// Before version 12, null names and ids are refused: the error is the response.
    fn of(request: &MetadataRequest, version: i16) -> Result<Self, Vec<MetadataResponseTopic>> {
        let Some(topics) = &request.topics else { return Ok(Self::All) };
        if topics.is_empty() && version == 0 {
            return Ok(Self::All);
        }
        let no_name = topics.iter().any(|topic| topic.name.is_none());
        let with_id = topics.iter().filter(|topic| !topic.topic_id.is_nil());
        let mut ids: Vec<TopicId> = with_id.map(|topic| TopicId(topic.topic_id)).collect();
        ids.sort_unstable();
        ids.dedup();
        if version < 12 && (no_name || !ids.is_empty()) {
            let refused = topics.iter().map(|topic| {
                // The name cannot be null in the response of these versions.
                let name = Some(topic.name.clone().unwrap_or_default());
                failed(name, TopicId(topic.topic_id), ErrorCode::InvalidRequest)
            });
            return Err(refused.collect());
        }
        if !ids.is_empty() {
            return Ok(Self::Ids(ids));
        }
        let names = topics.iter().filter_map(|topic| topic.name.as_ref());
        let mut names: Vec<String> = names.map(|name| name.to_string()).collect();
        names.sort_unstable();
        names.dedup();
        Ok(Self::Names(names))
    }
}

/// Removes from `names` the topics that the client may not describe, and the missing topics that it
/// may not auto-create. Returns their response entries.
fn deny(
    context: &RequestContext,
    request: &MetadataRequest,
    names: &mut Vec<String>,
) -> Vec<MetadataResponseTopic> {
    let may = |operation, name: &str| context.may(operation, ResourceType::Topic, name);
    let denied = |name: &str| {
        failed(Some(topic_name(name)), TopicId::NONE, ErrorCode::TopicAuthorizationFailed)
    };
    let hidden = names.extract_if(.., |name| !may(Operation::Describe, name));
    let mut answers: Vec<MetadataResponseTopic> =
        hidden.map(|name| denied(&name).with_is_internal(false)).collect();
    let image = context.broker.controller.image();
    let is_missing = |name: &str| image.topic(name).is_none();
    let creates = names.iter().any(|name| is_missing(name)) && creates_topics(context, request);
    if creates {
        let unmade =
            names.extract_if(.., |name| is_missing(name) && !context.may_create_topic(name));
        answers.extend(unmade.map(|name| denied(&name)));
    }
    answers
}

/// Whether this request auto-creates missing topics.
fn creates_topics(context: &RequestContext, request: &MetadataRequest) -> bool {
    let broker = &context.broker;
    let image = broker.controller.image();
    let layers = image.broker_layers(broker.node, &broker.config.fixed);
    let enabled = layers.is_on(broker_setting::AUTO_CREATE_TOPICS_ENABLE);
    enabled && request.allow_auto_topic_creation
}

/// Creates the missing topics of `names` that can be created, and returns their names. The
/// connection's other requests wait meanwhile, so this must not take long.
async fn create_missing(
    context: &RequestContext,
    request: &MetadataRequest,
    names: &[String],
) -> Vec<String> {
    let broker = &context.broker;
    if !creates_topics(context, request) || !broker.controller.hears_quorum() {
        return Vec::new();
    }
    let image = broker.controller.image();
    let absent = names.iter().filter(|name| image.topic(name).is_none());
    // A coordinator creates its own topic, with its own settings.
    let creatable =
        absent.filter(|name| topic_name::is_valid(name) && !topic_name::is_internal(name));
    let layers = || image.broker_layers(broker.node, &broker.config.fixed);
    let new: Vec<NewTopic> =
        creatable.map(|name| auto_creation::new_topic(name.clone(), &layers())).collect();
    if new.is_empty() {
        return Vec::new();
    }
    let made = new.iter().map(|topic| topic.name.clone()).collect();
    let changes = mutations::new_topics(context, new);
    let (allowed, admitted) = mutations::admit(context, true, changes);
    let creating = tokio::time::timeout(CREATION_LIMIT, topics::create(broker, allowed, false));
    let Ok(created) = creating.await else { return made };
    let created = admitted.answers(context, created);
    // Two clients may ask for the same topic at once.
    let mut failed = created
        .into_iter()
        .filter_map(|created| match created {
            Ok(topic) => {
                audit_events::created(context, &topic, "on demand");
                None
            }
            Err(error) => Some(error),
        })
        .filter(|error| error.code != ErrorCode::TopicAlreadyExists);
    // One line, however many topics one request named; clients ask again at once.
    if let Some(error) = failed.next() {
        let others = failed.count();
        let others = if others == 0 { String::new() } else { format!(" (and {others} more)") };
        let problem = format_args!("could not auto-create a topic{others}: {error}");
        broker.hints.warn(context.now.monotonic, context.peer(), problem);
    }
    made
}

/// Hides the topics that were just created (`made`) and have a leader other than this broker, which
/// may not know them yet. Clients would mistake a part of a topic for the whole.
fn hide_unheard_of(node: NodeId, made: &[String], topics: &mut [MetadataResponseTopic]) {
    let made: HashSet<&str> = made.iter().map(String::as_str).collect();

    for topic in topics {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        let is_elsewhere = topic.partitions.iter().any(|it| it.leader_id.0 != node.0);
        if is_elsewhere && made.contains(name) {
            let operations = topic.topic_authorized_operations;
            *topic = missing(name).with_topic_authorized_operations(operations);
        }
    }
}

/// A consumer would take a topic that is being restored for whole. Only its leaders are hidden:
/// librdkafka passes an error of the topic to the application, and asks again only minutes later.
fn hide_restoring(image: &MetadataImage, topics: &mut [MetadataResponseTopic]) {
    for topic in topics.iter_mut().filter(|topic| topic.error_code == 0) {
        if topic.name.as_ref().is_some_and(|name| image.restore_source(name).is_some()) {
            for partition in &mut topic.partitions {
                partition.error_code = ErrorCode::LeaderNotAvailable.code();
                partition.leader_id = broker_id(None);
            }
        }
    }
}

/// The `wanted` topics that the client may describe.
fn find(
    context: &RequestContext,
    image: &MetadataImage,
    wanted: &Wanted,
    operations_asked: bool,
) -> Vec<MetadataResponseTopic> {
    let allowed = |name: &str| operations::of_topic(context, name, operations_asked);
    let known = |topic: &TopicImage| {
        described(image, topic).with_topic_authorized_operations(allowed(topic.name.as_str()))
    };
    let may_see = |topic: &TopicImage| {
        context.may(Operation::Describe, ResourceType::Topic, topic.name.as_str())
    };
    match wanted {
        Wanted::All => {
            let seen = image.topics.values().filter(|topic| {
                context.is_allowed(Operation::Describe, ResourceType::Topic, topic.name.as_str())
            });
            seen.map(|topic| known(topic)).collect()
        }
        // Topics that the client may not describe were already removed from the names.
        Wanted::Names(names) => {
            let answers = names.iter().map(|name| match image.topic(name) {
                Some(topic) => known(topic),
                None => missing(name).with_topic_authorized_operations(allowed(name)),
            });
            answers.collect()
        }
        Wanted::Ids(ids) => {
            let answers = ids.iter().map(|id| match image.topic_by_id(*id) {
                Some(topic) if may_see(topic) => known(topic),
                Some(_) => failed(None, *id, ErrorCode::TopicAuthorizationFailed),
                None => failed(None, *id, ErrorCode::UnknownTopicId),
            });
            answers.collect()
        }
    }
}

fn described(image: &MetadataImage, topic: &TopicImage) -> MetadataResponseTopic {
    let partitions = (0..).zip(&topic.partitions).map(|(index, it)| partition(image, index, it));
    MetadataResponseTopic::default()
        .with_name(Some(topic_name(topic.name.as_str())))
        .with_topic_id(topic.id.0)
        .with_is_internal(topic_name::is_internal(topic.name.as_str()))
        .with_partitions(partitions.collect())
}

fn partition(
    image: &MetadataImage,
    index: i32,
    partition: &PartitionImage,
) -> MetadataResponsePartition {
    let code = match partition.leader {
        Some(_) => ErrorCode::None,
        None => ErrorCode::LeaderNotAvailable,
    };
    MetadataResponsePartition::default()
        .with_error_code(code.code())
        .with_partition_index(index)
        .with_leader_id(broker_id(partition.leader))
        .with_leader_epoch(partition.leader_epoch.0)
        .with_replica_nodes(broker_ids(&partition.replicas))
        .with_isr_nodes(broker_ids(&partition.isr))
        .with_offline_replicas(broker_ids(&image.offline_replicas(partition)))
}

fn missing(name: &str) -> MetadataResponseTopic {
    failed(Some(topic_name(name)), TopicId::NONE, topics::unknown_topic(name))
}

fn failed(name: Option<TopicName>, id: TopicId, code: ErrorCode) -> MetadataResponseTopic {
    MetadataResponseTopic::default()
        .with_error_code(code.code())
        .with_is_internal(name.as_ref().is_some_and(|name| topic_name::is_internal(name.as_str())))
        .with_name(name)
        .with_topic_id(id.0)
        .with_topic_authorized_operations(operations::NOT_ASKED)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
    use uuid::Uuid;

    use super::*;

    fn asked(id: u128, name: Option<&'static str>) -> MetadataRequestTopic {
        let name = name.map(|name| StrBytes::from_static_str(name).into());
        MetadataRequestTopic::default().with_topic_id(Uuid::from_u128(id)).with_name(name)
    }

    fn wanted(
        version: i16,
        topics: Vec<MetadataRequestTopic>,
    ) -> Result<Wanted, Vec<MetadataResponseTopic>> {
        Wanted::of(&MetadataRequest::default().with_topics(Some(topics)), version)
    }

    #[test]
    fn the_list_of_brokers_is_never_empty() {
        for (fenced, expected) in [([true, true], [1]), ([false, true], [0])] {
            let broker = |(id, fenced)| {
                let broker = BrokerImage {
                    id: NodeId(id),
                    epoch: 0,
                    incarnation: Uuid::nil(),
                    endpoints: Vec::new(),
                    rack: None,
                    features: [].into(),
                    log_dirs: Vec::new(),
                    fenced,
                    in_controlled_shutdown: false,
                };
                (broker.id, broker.into())
            };
            let brokers: std::collections::BTreeMap<_, _> = (0..).zip(fenced).map(broker).collect();
            let image = MetadataImage { brokers: brokers.into(), ..MetadataImage::default() };
            let listed: Vec<i32> = listed_brokers(&image, NodeId(1)).map(|it| it.id.0).collect();
            assert_eq!(listed, expected);
        }
    }

    #[test]
    fn each_topic_is_answered_once() {
        let names = wanted(13, vec![asked(0, Some("b")), asked(0, Some("a")), asked(0, Some("b"))]);
        assert!(matches!(names, Ok(Wanted::Names(names)) if names == ["a", "b"]));
        let ids = wanted(13, vec![asked(7, None), asked(7, None), asked(0, Some("a"))]);
        assert!(matches!(ids, Ok(Wanted::Ids(ids)) if ids == [TopicId(Uuid::from_u128(7))]));
    }

    #[test]
    fn a_topic_made_on_demand_is_shown_whole_or_not_at_all() {
        let topic = |name, leaders: &[i32]| {
            let partition = |leader: &i32| {
                MetadataResponsePartition::default().with_leader_id((*leader).into())
            };
            MetadataResponseTopic::default()
                .with_name(Some(topic_name(name)))
                .with_partitions(leaders.iter().map(partition).collect())
        };
        let here = topic("here", &[1, 1]);
        let known = topic("known", &[1, 2]);
        let both = topic("both", &[1, 2]);
        let mut topics = [here.clone(), both, topic("there", &[2]), known.clone()];
        let made = ["here", "both", "there"].map(str::to_owned);
        hide_unheard_of(NodeId(1), &made, &mut topics);
        assert_eq!(topics, [here, missing("both"), missing("there"), known]);
        assert_eq!(missing("both").error_code, ErrorCode::UnknownTopicOrPartition.code());
    }

    #[test]
    fn ids_are_refused_before_they_were_known() {
        for topic in [asked(7, Some("a")), asked(7, None), asked(0, None)] {
            let refused = wanted(11, vec![topic.clone()]);
            let Err(topics) = refused else { panic!("{topic:?}") };
            assert_eq!(topics[0].error_code, ErrorCode::InvalidRequest.code());
            assert!(wanted(12, vec![topic]).is_ok());
        }
    }
}
