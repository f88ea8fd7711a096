//! The label sets of the families. Values come from names that the controller or a coordinator
//! has accepted and from fixed tables, so that their number is bounded; the encoder escapes them.

use std::sync::Arc;

use gofka_auth::authorizer::ResourceType;
use gofka_core::ids::TopicName;
use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue, LabelValueEncoder};

/// A topic's name as a label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct TopicLabel(pub TopicName);

impl EncodeLabelValue for TopicLabel {
    fn encode(&self, encoder: &mut LabelValueEncoder) -> std::fmt::Result {
        self.0.as_str().encode(encoder)
    }
}

/// `{topic,partition}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct PartitionLabels {
    /// The topic.
    pub topic: TopicLabel,
    /// The partition of it.
    pub partition: i32,
}

/// `{topic,partition,group}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ConsumedLabels {
    pub topic: TopicLabel,
    pub partition: i32,
    pub group: Arc<str>,
}

/// `{group,topic,partition}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct LagLabels {
    pub group: Arc<str>,
    pub topic: TopicLabel,
    pub partition: i32,
}

/// `{log_dir}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct LogDirLabels {
    pub log_dir: Arc<str>,
}

/// `{dir}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct DirLabels {
    pub dir: Arc<str>,
}

/// `{version}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct BuildLabels {
    pub version: &'static str,
}

/// `{group}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct GroupLabels {
    pub group: Arc<str>,
}

/// `{group,reason}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct RebalanceLabels {
    pub group: Arc<str>,
    pub reason: &'static str,
}

/// `{state}`: of a transaction, as Kafka calls it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct StateLabels {
    pub state: &'static str,
}

/// `{result}`: how a transaction ended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ResultLabels {
    pub result: &'static str,
}

/// `{result,mechanism}`: how a login ended, and how the client wanted to show who it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct LoginLabels {
    pub result: &'static str,
    pub mechanism: &'static str,
}

/// A type of resources as a label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct ResourceLabel(pub ResourceType);

impl EncodeLabelValue for ResourceLabel {
    fn encode(&self, encoder: &mut LabelValueEncoder) -> std::fmt::Result {
        format!("{:?}", self.0).encode(encoder)
    }
}

/// `{resource}`: its type, as ACLs call it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ResourceLabels {
    pub resource: ResourceLabel,
}

/// `{listener}`: by its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ListenerLabels {
    pub listener: Arc<str>,
}

/// `{replica}`: a broker.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ReplicaLabels {
    pub replica: i32,
}

/// `{topic}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct TopicLabels {
    pub topic: TopicLabel,
}

/// `{api_key}`: the API's name, as the protocol calls it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ApiLabels {
    pub api_key: Arc<str>,
}

/// `{api_key,stage}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ApiStageLabels {
    pub api_key: Arc<str>,
    pub stage: &'static str,
}

/// `{api_key,api_version}`
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ApiVersionLabels {
    pub api_key: Arc<str>,
    pub api_version: i16,
}

/// `{quota}`: what it limits, as Kafka calls it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct QuotaLabels {
    pub quota: &'static str,
}

/// `{api_key,error_code}`: the error's name, as the protocol spells it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct ApiErrorLabels {
    pub api_key: Arc<str>,
    pub error_code: &'static str,
}
