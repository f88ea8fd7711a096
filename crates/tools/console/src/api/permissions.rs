//! Which actions the user lacks the permission for, so that a page can hide their buttons. The
//! brokers still authorize each change.

use gofka_admin::Result;
use gofka_auth::authorizer::Operation::{self, Alter, AlterConfigs, Create, Delete, Read, Write};
use gofka_client::{Target, group_id, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    DescribeClusterRequest, DescribeGroupsRequest, DescribeGroupsResponse, MetadataRequest,
};
use serde::Deserialize;
use serde_json::Value;

use super::request::ClientSettings;

/// What a page is about. Without a topic, the topic actions concern any topic that the user sees.
#[derive(Deserialize)]
pub(crate) struct Subject {
    topic: Option<String>,
    group: Option<String>,
}

/// Whether Kafka's set of authorized `operations` lacks `operation`. A negative set is unknown.
const fn lacks(operations: i32, operation: Operation) -> bool {
    operations >= 0 && operations & (1 << operation as i8) == 0
}

/// The names of the denied actions, such as `topic-delete`.
pub(crate) fn denied(settings: &ClientSettings, subject: &Subject) -> Result<Value> {
    let mut client = settings.connect()?;
    let request =
        DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
    let cluster = client.any().call(0, &request)?.cluster_authorized_operations;
    let mut actions = vec![
        ("cluster-alter", lacks(cluster, Alter)),
        ("cluster-configure", lacks(cluster, AlterConfigs)),
    ];
    if let Some(group) = &subject.group {
        let request = DescribeGroupsRequest::default()
            .with_groups(vec![group_id(group)])
            .with_include_authorized_operations(true);
        let codes =
            |it: &DescribeGroupsResponse| it.groups.iter().map(|it| it.error_code).collect();
        // Version 5 also responds for the groups of other types.
        let groups = client.send(Target::Group(group), 5, &request, codes)?.groups;
        let lacks = |operation| {
            groups.iter().any(|group| {
                group.error_code == ErrorCode::GroupAuthorizationFailed.code()
                    || lacks(group.authorized_operations, operation)
            })
        };
        actions.extend([("group-read", lacks(Read)), ("group-delete", lacks(Delete))]);
    } else {
        let named =
            |name: &String| vec![MetadataRequestTopic::default().with_name(Some(topic(name)))];
        let request = MetadataRequest::default()
            .with_topics(subject.topic.as_ref().map(named))
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(true);
        let topics = client.any().call(12, &request)?.topics;
        let all_lack = |operation| {
            !topics.is_empty()
                && topics.iter().all(|topic| {
                    topic.error_code == ErrorCode::TopicAuthorizationFailed.code()
                        || lacks(topic.topic_authorized_operations, operation)
                })
        };
        actions.extend([
            ("topic-create", lacks(cluster, Create) && all_lack(Create)),
            ("topic-write", all_lack(Write)),
            ("topic-alter", all_lack(Alter)),
            ("topic-configure", all_lack(AlterConfigs)),
            ("topic-delete", all_lack(Delete)),
        ]);
    }
    Ok(actions.into_iter().filter(|(_, is_denied)| *is_denied).map(|(name, _)| name).collect())
}
