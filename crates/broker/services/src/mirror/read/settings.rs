//! Reads the settings of the source's topics or groups.

use std::collections::BTreeMap;

use gofka_client::{Client, text};
use gofka_mirror::source_state::Unread;
use gofka_raft::ResourceKind;
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use crate::mirror::problem::{Problem, refusal};
use crate::mirror::run::Run;

const RESOURCES_AT_ONCE: usize = 500;

/// Has an entry for each of `names`, with what `select` makes of its settings.
pub(super) async fn read<T>(
    run: &Run,
    client: &mut Client,
    kind: ResourceKind,
    names: &[String],
    select: impl Fn(&[DescribeConfigsResourceResult]) -> T,
) -> Result<BTreeMap<String, Result<T, Unread>>, Problem> {
    let mut all = BTreeMap::new();
    let mut unread = Unread::permanent("the source does not support DescribeConfigs requests");
    let is_supported = client.any().supports::<DescribeConfigsRequest>(1);
    for chunk in if is_supported { names } else { &[] }.chunks(RESOURCES_AT_ONCE) {
        let mut request = DescribeConfigsRequest::default();
        for name in chunk {
            let resource = DescribeConfigsResource::default().with_configuration_keys(None);
            request
                .resources
                .push(resource.with_resource_type(kind as i8).with_resource_name(text(name)));
        }
        let response = client.any().send(4, &request).await.map_err(Problem::from);
        let results = match run.recover(client, response).await? {
            Ok(response) => response.results,
            Err(why) => {
                unread = why;
                break;
            }
        };
        for result in results {
            let settings = match result.error_code {
                0 => Ok(select(&result.configs)),
                code => Err(refusal(code, "DescribeConfigs", &result.resource_name)),
            };
            all.insert(result.resource_name.to_string(), settings);
        }
    }
    for name in names {
        all.entry(name.clone()).or_insert_with(|| Err(unread.clone()));
    }
    Ok(all)
}
