//! The requests to the active controller, as values: a member that does not lead forwards them.
//!
//! Each request names its response and the pure function that decides it. Adding one is an entry in
//! `requests!`; `controller/requests.rs` gives it a method.

use gofka_auth::authorizer::{Acl, AclFilter};
use gofka_core::error::ApiError;
use gofka_core::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerId, TopicId, TopicName, TopicPartition,
    Uuid,
};
use gofka_core::time::TimestampMs;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::decisions::{self, Decision, Environment};
use crate::image::{Endpoint, MetadataImage, PartitionId};
use crate::network::messages::Decided;
use crate::network::{Parsed, Refusal};
use crate::request_types::{
    AlterPartitions, BalancerChange, BrokerEpoch, BrokerHeartbeat, BrokerHeartbeatResult,
    BrokerRegistration, ConfigAlteration, CreatedTopic, ElectionKind, FeatureUpdate, LogComparison,
    LostTopic, NewPartitions, NewTopic, PartitionState, ProducerIdBlock, QuotaAlteration,
    Reassignment, TieringChange, TokenChange, TopicRef, TrustChange, UserChange,
};

type Decide<R, T> = fn(&R, &MetadataImage, Environment<'_>) -> Decision<T>;

fn parse_response<T: DeserializeOwned>(
    bytes: &[u8],
    wrap: fn(T) -> Response,
) -> Parsed<Decided<Response>> {
    let parsed: Result<Decided<T>, Refusal> = postcard::from_bytes(bytes)?;
    Ok(parsed.map(|decided| decided.map(|(response, end)| (wrap(response), end))))
}

/// One kind of request.
pub(crate) trait ControllerRequest: Into<Request> {
    /// The response once the decision is committed.
    type Response;

    /// Unwraps the response to a request of this kind.
    fn response(response: Response) -> Self::Response;
}

macro_rules! requests {
    ($(
        $(#[$doc:meta])*
        $name:ident { $($field:ident: $type:ty),* $(,)? } -> $answer:ty,
        $decide:expr
        $(, grows $grows:expr)?
        $(, repeats $repeats:expr)?;
    )*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Debug, Serialize, Deserialize)]
            pub(crate) struct $name { $(pub(crate) $field: $type),* }

            impl ControllerRequest for $name {
                type Response = $answer;

                fn response(response: Response) -> $answer {
                    match response {
                        Response::$name(response) => response,
                        _ => unreachable!("a response is of the same kind as its request"),
                    }
                }
            }

            impl From<$name> for Request {
                fn from(request: $name) -> Self {
                    Self::$name(request)
                }
            }
        )*

        /// Any request, on its way from one member to another. Its position is its number there, so
        /// new ones come last.
        #[derive(Clone, Debug, Serialize, Deserialize)]
        pub(crate) enum Request {
            $($(#[$doc])* $name($name),)*
        }

        /// The response to any request, so that the code that proposes and forwards requests is
        /// compiled only once. Between members it has no number: the request determines its kind.
        #[derive(Serialize)]
        #[serde(untagged)]
        pub(crate) enum Response {
            $($name($answer),)*
        }

        impl Request {
            /// Decides the request. That may happen again where another decision came first.
            pub(crate) fn decide(
                &self,
                image: &MetadataImage,
                environment: Environment<'_>,
            ) -> Decision<Response> {
                match self {
                    $(Self::$name(request) => {
                        let decide: Decide<$name, $answer> = $decide;
                        let Decision { records, answer } = decide(request, image, environment);
                        Decision { records, answer: Response::$name(answer) }
                    })*
                }
            }

            /// Whether the decision makes the metadata larger. A full disk then refuses it.
            pub(crate) fn grows(&self) -> bool {
                match self {
                    $($(Self::$name(request) => {
                        let grows: fn(&$name) -> bool = $grows;
                        grows(request)
                    })?)*
                    _ => false,
                }
            }

            /// Whether the request may be decided twice, and so be retried after a lost leader.
            pub(crate) fn repeats(&self) -> bool {
                match self {
                    $($(Self::$name(_) => $repeats,)?)*
                    _ => false,
                }
            }

            /// Parses what the leader has sent back for this request.
            pub(crate) fn parse_response(&self, bytes: &[u8]) -> Parsed<Decided<Response>> {
                match self {
                    $(Self::$name(_) => parse_response(bytes, Response::$name),)*
                }
            }
        }
    };
}

requests! {
    /// Creates topics.
    CreateTopics { topics: Vec<NewTopic>, validate_only: bool }
        -> Vec<Result<CreatedTopic, ApiError>>,
        |request, image, environment| {
            decisions::create_topics(image, environment, &request.topics, request.validate_only)
        },
        grows |request| !request.validate_only;
    /// Deletes topics.
    DeleteTopics { topics: Vec<TopicRef> } -> Vec<Result<(TopicName, TopicId), ApiError>>,
        |request, image, _| decisions::delete_topics(image, &request.topics);
    /// Gives topics more partitions.
    CreatePartitions { topics: Vec<NewPartitions>, validate_only: bool }
        -> Vec<Result<(), ApiError>>,
        |request, image, _| {
            decisions::create_partitions(image, &request.topics, request.validate_only)
        },
        grows |request| !request.validate_only;
    /// Changes settings.
    AlterConfigs { alterations: Vec<ConfigAlteration>, validate_only: bool }
        -> Vec<Result<(), ApiError>>,
        |request, image, environment| {
            let alterations = &request.alterations;
            decisions::alter_configs(image, environment, alterations, request.validate_only)
        };
    /// Gives out producer ids.
    AllocateProducerIds { broker: NodeId } -> ProducerIdBlock,
        |request, image, environment| {
            decisions::allocate_producer_ids(image, environment, request.broker)
        },
        repeats true;
    /// Registers a broker.
    RegisterBroker { registration: BrokerRegistration } -> Result<BrokerEpoch, ApiError>,
        |request, image, environment| {
            decisions::register_broker(image, environment, &request.registration)
        },
        repeats true;
    /// A broker is ready to serve, or wants to shut down.
    Heartbeat { heartbeat: BrokerHeartbeat } -> Result<BrokerHeartbeatResult, ApiError>,
        |request, image, environment| decisions::heartbeat(image, environment, &request.heartbeat),
        repeats true;
    /// Takes everything from a broker that is gone.
    FenceBroker { broker: NodeId } -> (),
        |request, image, environment| decisions::fence_broker(image, environment, request.broker);
    /// Forgets a broker permanently.
    UnregisterBroker { broker: NodeId } -> Result<(), ApiError>,
        |request, image, environment| {
            decisions::unregister_broker(image, environment, request.broker)
        };
    /// Changes in-sync replicas.
    AlterIsr { request: AlterPartitions }
        -> Result<Vec<Result<PartitionState, ApiError>>, ApiError>,
        |request, image, environment| {
            decisions::alter_partitions(image, environment, &request.request)
        };
    /// Elects leaders of some partitions, or of all.
    ElectLeaders { kind: ElectionKind, partitions: Option<Vec<TopicPartition>> }
        -> Vec<(TopicPartition, Result<(), ApiError>)>,
        |request, image, environment| {
            let partitions = request.partitions.as_deref();
            decisions::elect_leaders(image, environment, request.kind, partitions)
        };
    /// Moves partitions to other brokers.
    AlterReassignments { wanted: Vec<Reassignment>, allow_factor_change: bool }
        -> Vec<Result<(), ApiError>>,
        |request, image, environment| {
            decisions::alter_reassignments(
                image,
                environment,
                &request.wanted,
                request.allow_factor_change,
            )
        };
    /// Gives partitions back to their preferred leaders, some at a time; whether more are left.
    BalanceLeaders { most: usize } -> bool,
        |request, image, environment| decisions::balance_leaders(image, environment, request.most);
    /// Adds replicas to partitions below their target replication factor, at most `most` at a time.
    /// Returns how many are not done.
    RaiseReplication { most: usize } -> usize,
        |request, image, environment| {
            decisions::raise_replication(image, environment, request.most)
        };
    /// Brings the finalized features to what this version writes, and creates the balancer's state.
    FinalizeFeatures {} -> (),
        |_, image, environment| {
            let mut decision = decisions::finalize_features(image, decisions::FEATURES);
            decision.records.extend(decisions::create_balancer(image, environment).records);
            decision
        },
        repeats true;
    /// Remembers which word a node's number stands for.
    NameNode { node: NodeId, name: String } -> (),
        |request, image, _| decisions::name_node(image, request.node, &request.name);
    /// A broker cannot use replicas any more whose log directory has failed.
    LoseReplicas {
        broker: NodeId,
        epoch: BrokerEpoch,
        partitions: Vec<(TopicId, PartitionIndex)>,
    } -> Result<(), ApiError>,
        |request, image, environment| {
            let broker = (request.broker, request.epoch);
            decisions::lose_replicas(image, environment, broker, &request.partitions)
        };
    /// A broker has no space for more records of some partitions, or its network is too slow.
    StepAside {
        broker: NodeId,
        epoch: BrokerEpoch,
        partitions: Vec<(TopicId, PartitionIndex)>,
    } -> Result<(), ApiError>,
        |request, image, environment| {
            let broker = (request.broker, request.epoch);
            decisions::step_aside(image, environment, broker, &request.partitions)
        };
    /// Gives out no producer id up to one that a log knows.
    SkipProducerIds { broker: NodeId, seen: ProducerId } -> (),
        |request, image, _| decisions::skip_producer_ids(image, request.broker, request.seen),
        repeats true;
    /// Raises leader epochs above those in the logs.
    SkipLeaderEpochs { seen: Vec<(TopicId, PartitionIndex, LeaderEpoch)> } -> (),
        |request, image, _| decisions::skip_leader_epochs(image, &request.seen),
        repeats true;
    /// Keeps passwords of users, or forgets them.
    AlterUsers { changes: Vec<UserChange> } -> Vec<Result<(), ApiError>>,
        |request, image, environment| {
            decisions::alter_users(image, environment, &request.changes)
        },
        grows |request| request.changes.iter().any(|change| change.credential.is_some());
    /// Adds ACLs; whether each is new.
    CreateAcls { acls: Vec<Acl> } -> Vec<Result<bool, ApiError>>,
        |request, image, environment| decisions::create_acls(image, environment, &request.acls),
        grows |_| true;
    /// Deletes ACLs, and returns them.
    DeleteAcls { filters: Vec<AclFilter> } -> Vec<Result<Vec<Acl>, ApiError>>,
        |request, image, _| decisions::delete_acls(image, &request.filters);
    /// Sets quotas of clients, or takes them away.
    AlterQuotas { alterations: Vec<QuotaAlteration>, validate_only: bool }
        -> Vec<Result<(), ApiError>>,
        |request, image, _| {
            decisions::alter_quotas(image, &request.alterations, request.validate_only)
        },
        grows |request| {
            let mut values = request.alterations.iter().flat_map(|it| &it.values);
            !request.validate_only && values.any(|(_, value)| value.is_some())
        };
    /// Keeps earlier releases out from now on.
    RaiseSecurityFeature {} -> (),
        |_, image, _| decisions::raise_security_feature(image),
        repeats true;
    /// Changes the cluster's CAs, certificates or join tokens.
    ChangeTrust { change: TrustChange } -> Result<(), ApiError>,
        |request, image, _| decisions::change_trust(image, &request.change),
        repeats true;
    /// Follows changes of the members, unless the metadata has changed since it was `seen`: the
    /// members may differ by then.
    ReviewTrust { members: Vec<Uuid>, now: TimestampMs, seen: Offset } -> (),
        |request, image, _| {
            let mut decision = decisions::review_trust(image, &request.members, request.now);
            decision.records.retain(|_| image.offset == request.seen);
            decision
        };
    /// Changes where a broker is reached.
    SetEndpoints { broker: NodeId, epoch: BrokerEpoch, endpoints: Vec<Endpoint> }
        -> Result<(), ApiError>,
        |request, image, _| {
            decisions::set_endpoints(image, (request.broker, request.epoch), &request.endpoints)
        },
        repeats true;
    /// Creates, renews or expires a delegation token, and returns its expiry time.
    AlterToken { change: TokenChange } -> Result<TimestampMs, ApiError>,
        |request, image, environment| decisions::alter_token(image, environment, &request.change),
        grows |request| matches!(request.change, TokenChange::Create { .. });
    /// Sets levels of features, all or none.
    UpdateFeatures { updates: Vec<FeatureUpdate> } -> Result<(), ApiError>,
        |request, image, _| decisions::update_features(image, &request.updates),
        repeats true;
    /// Turns on the comparison of logs and of metadata, if all brokers support it.
    RaiseRecoveryFeature {} -> (),
        |_, image, _| decisions::raise_recovery_feature(image),
        repeats true;
    /// Elects the replicas with the longest logs; whether each partition has got a leader.
    ElectByLogs { comparisons: Vec<LogComparison>, is_forced: bool } -> Vec<bool>,
        |request, image, environment| {
            decisions::elect_by_logs(image, environment, &request.comparisons, request.is_forced)
        },
        repeats true;
    /// Restores topics that were lost in a rollback of the metadata; whether each exists now.
    RestoreTopics { topics: Vec<LostTopic> } -> Vec<bool>,
        |request, image, environment| {
            decisions::restore_topics(image, environment, &request.topics)
        },
        repeats true;
    /// Changes the balancer's state; how many moves have started.
    ChangeBalancer { change: BalancerChange } -> Result<usize, ApiError>,
        |request, image, environment| {
            decisions::change_balancer(image, environment, &request.change)
        };
    /// Changes the metadata of tiered storage.
    ChangeTiering { changes: Vec<TieringChange> } -> Vec<Result<(), ApiError>>,
        |request, image, environment| {
            decisions::change_tiering(image, environment, &request.changes)
        },
        repeats true;
    /// Marks a broker as slow and takes it out of these ISRs, or removes the mark. Only the active
    /// controller asks for this, so no member of an earlier release gets the request.
    SetSlow { broker: NodeId, epoch: BrokerEpoch, partitions: Option<Vec<PartitionId>> } -> (),
        |request, image, environment| {
            let broker = (request.broker, request.epoch);
            decisions::set_slow(image, environment, broker, request.partitions.as_deref())
        };
    /// Changes a mirror.
    ChangeMirror { name: String, change: gofka_mirror::Change } -> Result<Vec<String>, ApiError>,
        |request, image, environment| {
            decisions::change_mirror(image, environment, &request.name, &request.change)
        },
        grows |request| matches!(request.change, gofka_mirror::Change::Follow(..));
}
