//! What all console requests share: the connection, the form of a change, and input errors.

use std::collections::BTreeMap;

use gofka_admin::log_dirs::SHORT_WAIT;
use gofka_admin::registry::Registry;
use gofka_admin::{ConnectionSettings, Error, Result};
use gofka_client::Config;
use gofka_client::blocking::{Client, wait};
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::CONSOLE;
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The console's connection settings and credentials, in `--command-config` form. Has no `Debug`,
/// because it may contain a password.
#[derive(Clone)]
pub struct ClientSettings(pub Vec<(&'static str, String)>);

impl ClientSettings {
    /// Connects as the browser's user. The node's owner socket is never used.
    pub(super) fn connect(&self) -> Result<Client> {
        Ok(Client::connect(Config {
            client_id: CONSOLE,
            ..ConnectionSettings::of_pairs(&self.0)?.config()
        })?)
    }
}

/// The body of a request that changes something.
pub(crate) trait Change: DeserializeOwned + Send + 'static {
    /// The maximum size of the body.
    const BODY_BYTES_MAX: usize = 64 << 10;

    /// The change in words, for the audit log. Contains no password, setting value or record data.
    fn describe(&self) -> String;

    /// Whether the request only asks what the change would do.
    fn is_preview(&self) -> bool {
        false
    }

    /// Makes the change, and returns the response.
    fn apply(self, settings: &ClientSettings) -> Result<Value>;

    /// The same on a node whose schema registry is enabled.
    fn apply_with(self, settings: &ClientSettings, _: &Registry) -> Result<Value> {
        self.apply(settings)
    }
}

/// Marks an error as caused by the request, unless it already names a broker's error code.
pub(crate) fn invalid(error: impl Into<Error>) -> Error {
    let error = error.into();
    if error.code.is_some() { error } else { Error::new(ErrorCode::InvalidRequest, error) }
}

/// The metadata of one topic.
pub(super) fn one_topic(client: &mut Client, name: &str) -> Result<MetadataResponseTopic> {
    let found = client.topics(Some(&[name.to_owned()]))?.pop();
    Ok(found.ok_or_else(|| format!("the broker returned no metadata for topic {name}"))?)
}

/// The brokers that count as live but do not respond to this user, each with the reason. Requests
/// for their partitions would wait for a timeout.
pub(super) fn silent_nodes(client: &mut Client) -> Result<BTreeMap<i32, String>> {
    // The only broker is the one that is already connected.
    if client.ids()?.len() == 1 {
        return Ok(BTreeMap::new());
    }
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    let responses = wait(client.on_each_node(SHORT_WAIT, async |it| it.send(12, &request).await))?;
    Ok(responses.into_iter().filter_map(|(id, it)| Some((id, it.err()?.to_string()))).collect())
}

/// Removes the partitions that cannot be read now from `topic`, and returns the reason for each.
pub(super) fn remove_unreadable(
    topic: &mut MetadataResponseTopic,
    silent: &BTreeMap<i32, String>,
) -> BTreeMap<i32, String> {
    let mut unreadable = BTreeMap::new();
    topic.partitions.retain(|partition| {
        let leader = partition.leader_id.0;
        let why = match silent.get(&leader) {
            Some(why) => format!("the leader, node {leader}, cannot be reached: {why}"),
            None if leader < 0 => "there is no leader".to_owned(),
            None => return true,
        };
        unreadable.insert(partition.partition_index, why);
        false
    });
    unreadable
}
