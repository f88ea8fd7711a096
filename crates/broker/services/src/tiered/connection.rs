//! A broker's client of the object store. It is replaced when the cluster moves to another store,
//! and when a file with credentials changes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::SystemTime;

use arc_swap::ArcSwap;
use bytes::Bytes;
use futures_util::stream::{self};
use futures_util::{FutureExt, StreamExt};
use gofka_core::config::{STORE_LOCATION, StaticConfig, broker_setting};
use gofka_raft::image::BucketState;
use gofka_tiered::StoreError;
use gofka_tiered::store::{
    Client, Condition, Credentials, Download, Listing, Location, Response, Store, StoreSettings,
};

use super::connect::open_client;

/// Settings by name.
pub(super) type Settings = BTreeMap<String, String>;

const URL: &str = broker_setting::REMOTE_STORAGE_URL.name();
const NO_STORE: &str = "this broker has no remote.storage.url";

/// Passes each request to the current client.
#[derive(Debug)]
pub struct Connection {
    state: ArcSwap<State>,
}

#[derive(Debug)]
struct State {
    /// The cluster's location that the client was opened for.
    location: Settings,
    inputs: Inputs,
    client: Result<Arc<Client>, String>,
}

/// What a client is made from: the settings, and when their service account file has changed.
type Inputs = (Result<StoreSettings, String>, Option<SystemTime>);

/// The values of [`STORE_LOCATION`] in `fixed`; empty without a URL.
pub fn location_in(fixed: &StaticConfig) -> Settings {
    let value = |name: &&str| Some(((*name).to_owned(), fixed.0.get(*name)?.trim().to_owned()));
    let mut location: Settings = STORE_LOCATION.iter().filter_map(value).collect();
    location.retain(|_, value| !value.is_empty());
    if location.contains_key(URL) { location } else { Settings::new() }
}

/// The URL in `location`, in the spelling in which URLs are compared.
pub(super) fn url_of(location: &Settings) -> Option<&str> {
    location.get(URL).map(|url| url.trim().trim_end_matches('/')).filter(|url| !url.is_empty())
}

/// The settings with which a node that was started with `fixed` uses the store at `location`. The
/// URL is the cluster's. The node may reach that store by its own endpoint, unless the cluster has
/// moved away from that endpoint.
pub(super) fn settings_at(
    fixed: &StaticConfig,
    location: &Settings,
    former: &Settings,
) -> Settings {
    let mut settings = fixed.0.clone();
    if location.is_empty() {
        return settings;
    }
    let is_same_store = url_of(&settings).is_none_or(|own| Some(own) == url_of(location));
    for name in STORE_LOCATION {
        let is_own =
            |own: &String| name != URL && former.get(name).is_none_or(|it| it != own.trim());
        let own = settings.remove(name).filter(|own| is_same_store && is_own(own));
        settings
            .extend(own.or_else(|| location.get(name).cloned()).map(|it| (name.to_owned(), it)));
    }
    settings
}

/// Checks `settings`, which must have a URL. Reads the file with credentials.
pub(super) fn read_settings(settings: Settings) -> Result<StoreSettings, String> {
    StoreSettings::read(settings).map_err(|error| error.message)?.ok_or_else(|| NO_STORE.to_owned())
}

fn with_file_time(settings: Result<StoreSettings, String>) -> Inputs {
    let changed_at = match settings.as_ref().map(|settings| &settings.location) {
        Ok(Location::Cloud { credentials: Credentials::ServiceAccount(file), .. }) => {
            file.metadata().and_then(|metadata| metadata.modified()).ok()
        }
        _ => None,
    };
    (settings, changed_at)
}

impl Connection {
    /// The client for a node's own `settings`. Fails if they cannot be used.
    pub(super) fn open(settings: Option<&StoreSettings>) -> Result<Self, String> {
        let client = settings.map(open_client).transpose()?.ok_or_else(|| NO_STORE.to_owned());
        let inputs = with_file_time(settings.cloned().ok_or_else(|| NO_STORE.to_owned()));
        Ok(Self {
            state: ArcSwap::from_pointee(State { location: Settings::new(), inputs, client }),
        })
    }

    /// Whether the client was opened for the location in `bucket`.
    pub(super) fn is_at(&self, bucket: &BucketState) -> bool {
        self.state.load().location == bucket.location
    }

    /// Reads the settings again, and replaces the client if they have changed. Returns whether it
    /// now uses another store.
    pub(super) fn refresh(&self, fixed: &StaticConfig, bucket: &BucketState) -> bool {
        let settings = settings_at(fixed, &bucket.location, &bucket.former_location);
        let (inputs, old) = (with_file_time(read_settings(settings)), self.state.load());
        let client = match &inputs.0 {
            Ok(_) if inputs == old.inputs && old.client.is_ok() => old.client.clone(),
            Ok(settings) => open_client(settings),
            Err(why) => Err(why.clone()),
        };
        let place = |(settings, _): &Inputs| {
            settings.as_ref().ok().map(|it| (it.url.clone(), it.endpoint.clone()))
        };
        let has_moved = place(&inputs) != place(&old.inputs);
        self.state.store(Arc::new(State { location: bucket.location.clone(), inputs, client }));
        has_moved
    }

    /// The current client, or why there is none.
    pub(super) fn client(&self) -> Result<Arc<Client>, String> {
        self.state.load().client.clone()
    }

    /// Whether the store is a directory.
    pub(super) fn is_directory(&self) -> bool {
        let state = self.state.load();
        state.inputs.0.as_ref().is_ok_and(|it| matches!(it.location, Location::Directory(_)))
    }

    fn store(&self) -> Result<Arc<Client>, StoreError> {
        self.client().map_err(StoreError::Failed)
    }
}

impl Store for Connection {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: Condition) -> Response<'a, ()> {
        async move { self.store()?.put(key, parts, when).await }.boxed()
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Response<'a, Download> {
        async move { self.store()?.get(key, range).await }.boxed()
    }

    fn list_with_sizes(&self, directory: &str) -> Listing {
        match self.store() {
            Ok(store) => store.list_with_sizes(directory),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }

    fn directories(&self) -> Response<'_, Vec<String>> {
        async move { self.store()?.directories().await }.boxed()
    }

    fn delete(&self, keys: Vec<String>) -> Response<'_, ()> {
        async move { self.store()?.delete(keys).await }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> Settings {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (format!("remote.storage.{name}"), value.to_owned())).collect()
    }

    #[test]
    fn a_node_chooses_its_endpoint_but_not_the_store() {
        let cluster = "url=s3://b endpoint=new";
        for (own, expected) in [
            ("", cluster),
            ("url= secret.key=k", "url=s3://b endpoint=new secret.key=k"),
            ("url=s3://b/ endpoint=proxy", "url=s3://b endpoint=proxy"),
            ("url=s3://b endpoint=old", cluster),
            ("url=s3://other endpoint=proxy region=r", cluster),
        ] {
            let former = settings("url=s3://b endpoint=old");
            let used = settings_at(&StaticConfig::new(settings(own)), &settings(cluster), &former);
            assert_eq!(used, settings(expected), "{own}");
        }
    }
}
