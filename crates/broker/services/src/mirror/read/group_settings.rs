//! Reads the settings that the source's groups have of their own, such as a dead-letter topic.

use std::collections::BTreeMap;

use gofka_client::Client;
use gofka_mirror::source_state::{Settings, SourceGroup, Unread};
use gofka_raft::ResourceKind;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ListConfigResourcesRequest};

use super::settings;
use crate::mirror::problem::Problem;
use crate::mirror::run::Run;

/// `DYNAMIC_GROUP_CONFIG` in DescribeConfigs.
const SET_ON_GROUP: i8 = 8;

pub(super) async fn read(
    run: &Run,
    client: &mut Client,
    groups: &BTreeMap<String, SourceGroup>,
) -> Result<BTreeMap<String, Result<Settings, Unread>>, Problem> {
    // Groups have settings since Kafka 4.0, which also added this version.
    if run.definition.groups.include.is_empty()
        || !client.any().supports::<ConsumerGroupDescribeRequest>(1)
    {
        return Ok(BTreeMap::new());
    }
    let listed = groups_with_settings(client).await;
    let mut names = match run.recover(client, listed).await? {
        Ok(Some(names)) => names,
        _ => groups.keys().cloned().collect(),
    };
    names.retain(|name| run.definition.groups.matches(name));
    let mut all = settings::read(run, client, ResourceKind::Group, &names, own_settings).await?;
    all.retain(|_, settings| !settings.as_ref().is_ok_and(Settings::is_empty));
    Ok(all)
}

/// `None` before Kafka 4.1, and without DescribeConfigs permission on the cluster.
async fn groups_with_settings(client: &mut Client) -> Result<Option<Vec<String>>, Problem> {
    if !client.any().supports::<ListConfigResourcesRequest>(1) {
        return Ok(None);
    }
    let request =
        ListConfigResourcesRequest::default().with_resource_types(vec![ResourceKind::Group as i8]);
    let response = client.any().send(1, &request).await?;
    let names = response.config_resources.iter().map(|group| group.resource_name.to_string());
    Ok((response.error_code == 0).then(|| names.collect()))
}

fn own_settings(all: &[DescribeConfigsResourceResult]) -> Settings {
    let mut own = Settings::new();
    for setting in all.iter().filter(|setting| setting.config_source == SET_ON_GROUP) {
        if let Some(value) = &setting.value {
            own.insert(setting.name.to_string(), value.to_string());
        }
    }
    own
}
