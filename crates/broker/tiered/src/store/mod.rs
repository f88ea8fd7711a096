//! The operations that Gofka needs from an object store. `client.rs` implements them for real
//! stores, and `memory.rs` for tests and the simulator.
//!
//! No upload has several parts, so a crash never leaves an open multipart upload.

mod client;
mod deadline;
mod directory;
mod memory;
mod settings;

use std::fmt::Debug;
use std::ops::Range;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};

pub use client::Client;
pub use memory::{Fault, MemoryStore, Request};
pub use settings::{Credentials, Location, Provider, StoreSettings};

use crate::error::StoreError;

/// The result of a request.
pub type Response<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// The keys of objects, each with its size in bytes.
pub type Listing = BoxStream<'static, Result<(String, u64), StoreError>>;

/// One state of an object, for a conditional write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// The `ETag` header.
    pub tag: Option<String>,
    /// Google Cloud Storage's generation.
    pub generation: Option<String>,
}

/// What must be true for a write to happen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// Nothing.
    None,
    /// The object does not exist.
    Absent,
    /// The object still has this version. A directory store cannot check that, and writes anyway.
    Unchanged(Version),
}

/// A download that has begun.
pub struct Download {
    /// The version of the object.
    pub version: Version,
    /// The bytes.
    pub body: BoxStream<'static, Result<Bytes, StoreError>>,
}

/// An object store. Keys are relative to `remote.storage.url`, and use `/` between directories.
/// Every request ends within a time limit.
pub trait Store: Debug + Send + Sync {
    /// Writes `parts`, one after the other, as one object.
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: Condition) -> Response<'a, ()>;

    /// Reads an object, or a range of its bytes.
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Response<'a, Download>;

    /// The keys of all objects below `directory`. The objects of one directory come together.
    fn list(&self, directory: &str) -> BoxStream<'static, Result<String, StoreError>> {
        self.list_with_sizes(directory).map_ok(|(key, _)| key).boxed()
    }

    /// The same, with the size of each object.
    fn list_with_sizes(&self, directory: &str) -> Listing;

    /// The names of the directories at the top of the store.
    fn directories(&self) -> Response<'_, Vec<String>>;

    /// Deletes objects. An object that does not exist is no error.
    fn delete(&self, keys: Vec<String>) -> Response<'_, ()>;
}
