//! A [`Store`] in memory that fails on demand, for tests and the simulator.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;

use super::{Condition, Download, Listing, Response, Store, Version};
use crate::error::StoreError;

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// [`Store::put`]
    Put,
    /// [`Store::get`]
    Get,
    /// [`Store::list`] or [`Store::directories`]
    List,
    /// [`Store::delete`]
    Delete,
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It succeeds.
    None,
    /// It fails and has no effect.
    Rejected,
    /// The store responds 403, as for an archived object.
    Refused,
    /// It has its effect, but fails.
    ResponseLost,
    /// It seems to succeed. A put stores a changed byte, a get returns one, a listing leaves out
    /// every other key, and a deletion does nothing.
    Corrupted,
}

/// Decides the fault of each request from its kind and its key. The request waits for the result.
type Faults = Box<dyn Fn(Request, &str) -> BoxFuture<'static, Fault> + Send + Sync>;

/// Objects in a map. Clones share them.
#[derive(Clone)]
pub struct MemoryStore {
    objects: Arc<Mutex<BTreeMap<String, Bytes>>>,
    faults: Arc<Faults>,
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.keys()).finish()
    }
}

impl Default for MemoryStore {
    /// An empty store that never fails.
    fn default() -> Self {
        let faults: Faults = Box::new(|_, _| async { Fault::None }.boxed());
        Self { objects: Arc::default(), faults: Arc::new(faults) }
    }
}

impl MemoryStore {
    /// The same objects, seen through `faults`.
    pub fn with_faults(
        &self,
        faults: impl Fn(Request, &str) -> BoxFuture<'static, Fault> + Send + Sync + 'static,
    ) -> Self {
        Self { objects: self.objects.clone(), faults: Arc::new(Box::new(faults)) }
    }

    /// The keys of all objects, in order.
    pub fn keys(&self) -> Vec<String> {
        self.objects.lock().keys().cloned().collect()
    }

    /// Runs `effect`, which is told whether to corrupt something.
    async fn run<T>(
        &self,
        request: Request,
        key: &str,
        effect: impl FnOnce(&mut BTreeMap<String, Bytes>, bool) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let failed = || StoreError::Failed(format!("{request:?} of {key} was made to fail"));
        match (self.faults)(request, key).await {
            Fault::Rejected => Err(failed()),
            Fault::Refused => Err(StoreError::Refused(key.to_owned())),
            Fault::ResponseLost => effect(&mut self.objects.lock(), false).and(Err(failed())),
            fault => effect(&mut self.objects.lock(), fault == Fault::Corrupted),
        }
    }
}

fn version_of(bytes: &[u8]) -> Version {
    Version { tag: Some(crc32c::crc32c(bytes).to_string()), generation: None }
}

fn changed_if(is_corrupted: bool, mut bytes: Vec<u8>) -> Bytes {
    let middle = bytes.len() / 2;
    if let Some(byte) = bytes.get_mut(middle).filter(|_| is_corrupted) {
        *byte ^= 1;
    }
    bytes.into()
}

impl Store for MemoryStore {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: Condition) -> Response<'a, ()> {
        let put = self.run(Request::Put, key, move |objects, is_corrupted| {
            let present = objects.get(key).map(|bytes| version_of(bytes));
            let is_allowed = match when {
                Condition::None => true,
                Condition::Absent => present.is_none(),
                Condition::Unchanged(version) => present == Some(version),
            };
            if !is_allowed {
                return Err(StoreError::Conflict(key.to_owned()));
            }
            objects.insert(key.to_owned(), changed_if(is_corrupted, parts.concat()));
            Ok(())
        });
        put.boxed()
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Response<'a, Download> {
        let get = self.run(Request::Get, key, move |objects, is_corrupted| {
            let all = objects.get(key).ok_or_else(|| StoreError::NotFound(key.to_owned()))?;
            let [start, end] = range.map_or([0, u64::MAX], |range| [range.start, range.end]);
            let [start, end] = [start, end].map(|at| at.min(all.len() as u64) as usize);
            let bytes = changed_if(is_corrupted, all[start..end].to_vec());
            Ok(Download { version: version_of(all), body: stream::iter([Ok(bytes)]).boxed() })
        });
        get.boxed()
    }

    fn list_with_sizes(&self, directory: &str) -> Listing {
        let (store, prefix) = (self.clone(), format!("{directory}/"));
        let keys = async move {
            let listed = store.run(Request::List, &prefix, |objects, is_corrupted| {
                let keys = objects.iter().filter(|(key, _)| key.starts_with(&prefix));
                let keys = keys.map(|(key, bytes)| (key.clone(), bytes.len() as u64));
                Ok(keys.step_by(1 + usize::from(is_corrupted)).map(Ok).collect())
            });
            stream::iter(listed.await.unwrap_or_else(|error| vec![Err(error)]))
        };
        keys.flatten_stream().boxed()
    }

    fn directories(&self) -> Response<'_, Vec<String>> {
        let list = self.run(Request::List, "", |objects, _| {
            let names = objects.keys().filter_map(|key| Some(key.split_once('/')?.0.to_owned()));
            Ok(names.collect::<BTreeSet<_>>().into_iter().collect())
        });
        list.boxed()
    }

    fn delete(&self, keys: Vec<String>) -> Response<'_, ()> {
        let delete = self.run(Request::Delete, "", move |objects, is_corrupted| {
            for key in keys.iter().filter(|_| !is_corrupted) {
                objects.remove(key);
            }
            Ok(())
        });
        delete.boxed()
    }
}
