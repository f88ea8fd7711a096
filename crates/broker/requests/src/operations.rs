//! Authorized operations, as bit fields (KIP-430): what this client may do with a resource.
//!
//! Without an authorizer, a client may perform every operation of the resource type. Called by the
//! handlers of Metadata, DescribeCluster, DescribeTopicPartitions and DescribeGroups.

use gofka_auth::authorizer::{CLUSTER_NAME, Operation, ResourceType};

use crate::RequestContext;

/// The field's value if the client did not request it.
pub const NOT_ASKED: i32 = i32::MIN;

const OF_TOPICS: &[Operation] = &[
    Operation::Read,
    Operation::Write,
    Operation::Create,
    Operation::Delete,
    Operation::Alter,
    Operation::Describe,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
];

const OF_GROUPS: &[Operation] = &[
    Operation::Read,
    Operation::Delete,
    Operation::Describe,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
];

const OF_THE_CLUSTER: &[Operation] = &[
    Operation::Create,
    Operation::Alter,
    Operation::Describe,
    Operation::ClusterAction,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
    Operation::IdempotentWrite,
];

/// The authorized operations on a topic.
pub fn of_topic(context: &RequestContext, name: &str, asked: bool) -> i32 {
    if asked { allowed(context, OF_TOPICS, ResourceType::Topic, name) } else { NOT_ASKED }
}

/// The authorized operations on a group.
pub fn of_group(context: &RequestContext, name: &str, asked: bool) -> i32 {
    if asked { allowed(context, OF_GROUPS, ResourceType::Group, name) } else { NOT_ASKED }
}

/// The authorized operations on the cluster; none for a client that may not describe it.
pub fn of_cluster(context: &RequestContext, asked: bool) -> i32 {
    if !asked {
        return NOT_ASKED;
    }
    let found = allowed(context, OF_THE_CLUSTER, ResourceType::Cluster, CLUSTER_NAME);
    if found & bit(Operation::Describe) == 0 { 0 } else { found }
}

fn allowed(
    context: &RequestContext,
    known: &[Operation],
    resource: ResourceType,
    name: &str,
) -> i32 {
    let allowed = known.iter().filter(|it| context.is_allowed(**it, resource, name));
    allowed.fold(0, |bits, operation| bits | bit(*operation))
}

const fn bit(operation: Operation) -> i32 {
    1 << operation as i8
}
