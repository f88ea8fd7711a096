//! Object stores for the tests of tiered storage: a directory, or a real server on loopback with
//! static keys. A [`Proxy`] in front of a server counts requests and makes them fail.
//!
//! Keys are relative to `remote.storage.url`. The tests reach a store without the product's client.

mod azurite;
mod directory;
mod http;
mod minio;
mod proxy;
mod s3;
mod seaweedfs;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::path::Path;

pub use http::{Operation, Request};
pub use proxy::{Action, Proxy};

/// Broker settings, by name.
pub type Settings = Vec<(String, String)>;

/// The settings in the form that `Broker::start` takes.
pub fn borrowed(settings: &Settings) -> Vec<(&str, &str)> {
    settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

/// What each kind of store provides. A failure ends the test.
trait Backend: Debug + Send + Sync {
    /// The value of `remote.storage.url`.
    fn url(&self) -> String;
    /// Where its server listens for plain HTTP, if it does.
    fn address(&self) -> Option<SocketAddr>;
    /// The settings other than the URL, for a broker that reaches the server at `proxy`, if given.
    fn access(&self, proxy: Option<SocketAddr>) -> Settings;
    /// All keys, with the sizes of their objects.
    fn list(&self) -> BTreeMap<String, u64>;
    fn read(&self, key: &str) -> Vec<u8>;
    fn write(&self, key: &str, bytes: &[u8]);
    fn delete(&self, key: &str);
}

/// An empty store. Dropping it stops its server and removes its data.
#[derive(Debug)]
pub struct TestStore(Box<dyn Backend>);

/// The content that an object had before a test damaged it.
#[derive(Debug)]
pub struct Original {
    key: String,
    bytes: Vec<u8>,
}

impl TestStore {
    /// A `file://` store in a temporary directory.
    pub fn directory() -> Self {
        Self::directory_in(&std::env::temp_dir())
    }

    /// The same below `parent`.
    pub fn directory_in(parent: &Path) -> Self {
        Self(Box::new(directory::Directory::new(parent)))
    }

    /// An `s3://` store in a MinIO of its own.
    pub fn minio() -> Self {
        Self(Box::new(minio::start(None)))
    }

    /// A MinIO that uses HTTPS. `certificates` contains `public.crt` for 127.0.0.1, `private.key`
    /// and `ca.crt`. The settings include `remote.storage.ca.file`.
    pub fn minio_with_tls(certificates: &Path) -> Self {
        Self(Box::new(minio::start(Some(certificates))))
    }

    /// An `s3://` store in a SeaweedFS of its own.
    pub fn seaweedfs() -> Self {
        Self(Box::new(seaweedfs::start()))
    }

    /// An `az://` store in an Azurite of its own.
    pub fn azurite() -> Self {
        Self(Box::new(azurite::start()))
    }

    /// The value of `remote.storage.url`.
    pub fn url(&self) -> String {
        self.0.url()
    }

    /// The settings with which a broker uses this store.
    pub fn settings(&self) -> Settings {
        self.settings_for(None)
    }

    /// Starts a proxy in front of this store's server.
    pub fn proxy(&self) -> Proxy {
        Proxy::start(self.0.address().expect("a proxy needs a store with a plain HTTP server"))
    }

    /// The settings with which a broker uses this store through `proxy`.
    pub fn settings_through(&self, proxy: &Proxy) -> Settings {
        self.settings_for(Some(proxy.address()))
    }

    fn settings_for(&self, proxy: Option<SocketAddr>) -> Settings {
        [vec![("remote.storage.url".to_owned(), self.url())], self.0.access(proxy)].concat()
    }

    /// All keys, with the sizes of their objects.
    pub fn list(&self) -> BTreeMap<String, u64> {
        self.0.list()
    }

    /// The keys that contain `part`, in order.
    pub fn keys(&self, part: &str) -> Vec<String> {
        self.list().into_keys().filter(|key| key.contains(part)).collect()
    }

    pub fn read(&self, key: &str) -> Vec<u8> {
        self.0.read(key)
    }

    pub fn write(&self, key: &str, bytes: &[u8]) {
        self.0.write(key, bytes);
    }

    /// Deletes an object.
    pub fn remove(&self, key: &str) -> Original {
        let bytes = self.read(key);
        self.0.delete(key);
        Original { key: key.to_owned(), bytes }
    }

    /// Replaces an object with what `change` makes of it.
    pub fn change(&self, key: &str, change: impl FnOnce(&mut Vec<u8>)) -> Original {
        let bytes = self.read(key);
        let mut changed = bytes.clone();
        change(&mut changed);
        self.write(key, &changed);
        Original { key: key.to_owned(), bytes }
    }

    /// Undoes [`Self::remove`] or [`Self::change`].
    pub fn restore(&self, original: &Original) {
        self.write(&original.key, &original.bytes);
    }
}

/// The text of each `<name>` element in an XML response.
fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let (open, close) = (format!("<{name}>"), format!("</{name}>"));
    xml.split(&open).skip(1).filter_map(|rest| Some(rest.split_once(&close)?.0)).collect()
}
