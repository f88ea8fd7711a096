//! The object store with what every user of it needs: counted requests, uploads that are read
//! back, and a small cache of indexes and manifests.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use parking_lot::Mutex;

use crate::counters::{Counters, Operation};
use crate::error::StoreError;
use crate::store::{Condition, Listing, Store, Version};

/// The size of one of the two generations of cached indexes and manifests.
const CACHE_GENERATION_BYTES: usize = 2 << 20;
/// A size comes from an object that may be corrupt, so larger buffers grow as the bytes arrive.
const ALLOCATED_AHEAD_MAX: usize = 128 << 20;
/// S3 deletes this many objects with one request.
const DELETE_KEYS_MAX: usize = 1_000;

/// A cheap handle; clones share the counters and the cache.
#[derive(Clone, Debug)]
pub struct Bucket {
    store: Arc<dyn Store>,
    counters: Arc<Counters>,
    cache: Arc<Mutex<Cache>>,
}

/// Keeps what was used in this generation or the last one.
#[derive(Debug, Default)]
struct Cache {
    current: HashMap<String, Bytes>,
    current_bytes: usize,
    previous: HashMap<String, Bytes>,
}

/// An open download, which is read in pieces of known sizes.
pub(crate) struct Body {
    key: String,
    chunks: BoxStream<'static, Result<Bytes, StoreError>>,
    rest: Bytes,
    counters: Arc<Counters>,
}

impl Body {
    /// The next `len` bytes, which must have this CRC-32C.
    pub(crate) async fn take(&mut self, len: usize, checksum: u32) -> Result<Bytes, StoreError> {
        let taken = self.take_unchecked(len).await.and_then(|bytes| {
            if crc32c::crc32c(&bytes) == checksum {
                return Ok(bytes);
            }
            Err(StoreError::corrupt(&self.key, "a checksum does not match"))
        });
        self.counters.note(Operation::Download, taken)
    }

    /// The next `len` bytes.
    pub(crate) async fn take_unchecked(&mut self, len: usize) -> Result<Bytes, StoreError> {
        let mut bytes = Vec::with_capacity(len.min(ALLOCATED_AHEAD_MAX));
        while bytes.len() < len {
            if self.rest.is_empty() {
                let next = self.chunks.try_next().await?;
                self.rest =
                    next.ok_or_else(|| StoreError::corrupt(&self.key, "it is too short"))?;
            }
            let count = self.rest.len().min(len - bytes.len());
            bytes.extend_from_slice(&self.rest[..count]);
            self.rest.advance(count);
        }
        self.counters.note_bytes(Operation::Download, len);
        Ok(bytes.into())
    }
}

impl Bucket {
    /// Wraps `store`.
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self { store, counters: Arc::default(), cache: Arc::default() }
    }

    /// The same store, reached through `store`. It shares the counters, and has an empty cache.
    #[must_use]
    pub fn through(&self, store: Arc<dyn Store>) -> Self {
        Self { store, counters: self.counters.clone(), cache: Arc::default() }
    }

    /// The same store with an empty cache, for a check of what the store has now.
    #[must_use]
    pub fn uncached(&self) -> Self {
        self.through(self.store.clone())
    }

    /// The store itself. Its requests are not counted.
    pub fn store(&self) -> &dyn Store {
        &*self.store
    }

    /// What was requested so far.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Writes an object and reads it back. `memory` is released before the object is read.
    pub async fn put_verified(
        &self,
        key: &str,
        parts: Vec<Bytes>,
        when: Condition,
        memory: impl Send,
    ) -> Result<(), StoreError> {
        let checksums = parts.iter().map(|part| crc32c::crc32c(part)).collect();
        self.put_with_checksums(key, (parts, checksums), when, memory).await
    }

    /// The same for parts whose CRC-32Cs are known, which spares the runtime's thread that work.
    pub(crate) async fn put_with_checksums(
        &self,
        key: &str,
        (parts, checksums): (Vec<Bytes>, Vec<u32>),
        when: Condition,
        memory: impl Send,
    ) -> Result<(), StoreError> {
        let written: Vec<(usize, u32)> = parts.iter().map(Bytes::len).zip(checksums).collect();
        self.counters.note_request(Operation::Upload);
        self.counters.note(Operation::Upload, self.store.put(key, parts, when).await)?;
        self.counters.note_bytes(Operation::Upload, written.iter().map(|(len, _)| len).sum());
        drop(memory);
        self.counters.note_request(Operation::Verify);
        self.counters.note(Operation::Verify, self.verify(key, &written).await)
    }

    /// Compares an object with the length and the CRC-32C of each of its parts.
    async fn verify(&self, key: &str, parts: &[(usize, u32)]) -> Result<(), StoreError> {
        let differs =
            || StoreError::corrupt(key, "the store returned other bytes than were just written");
        let (mut body, mut chunk) = (self.store.get(key, None).await?.body, Bytes::new());
        for &(len, checksum) in parts {
            let (mut left, mut read) = (len, 0);
            while left > 0 {
                if chunk.is_empty() {
                    chunk = body.try_next().await?.ok_or_else(differs)?;
                }
                let piece = chunk.split_to(left.min(chunk.len()));
                (left, read) = (left - piece.len(), crc32c::crc32c_append(read, &piece));
            }
            self.counters.note_bytes(Operation::Verify, len);
            if read != checksum {
                return Err(differs());
            }
        }
        while chunk.is_empty() {
            let Some(next) = body.try_next().await? else { return Ok(()) };
            chunk = next;
        }
        Err(differs())
    }

    /// Begins to download a range of an object.
    pub(crate) async fn open(&self, key: &str, range: Range<u64>) -> Result<Body, StoreError> {
        self.counters.note_request(Operation::Download);
        let download =
            self.counters.note(Operation::Download, self.store.get(key, Some(range)).await);
        let (key, counters) = (key.to_owned(), self.counters.clone());
        Ok(Body { key, chunks: download?.body, rest: Bytes::new(), counters })
    }

    /// A whole object of at most `bytes_max` bytes; `None` if it does not exist.
    pub async fn get(
        &self,
        key: &str,
        bytes_max: usize,
    ) -> Result<Option<(Vec<u8>, Version)>, StoreError> {
        let get = async {
            let mut download = match self.store.get(key, None).await {
                Err(StoreError::NotFound(_)) => return Ok(None),
                download => download?,
            };
            let mut bytes = Vec::new();
            while let Some(chunk) = download.body.try_next().await? {
                if bytes.len() + chunk.len() > bytes_max {
                    return Err(StoreError::corrupt(key, format!("it has over {bytes_max} bytes")));
                }
                bytes.extend_from_slice(&chunk);
            }
            self.counters.note_bytes(Operation::Download, bytes.len());
            Ok(Some((bytes, download.version)))
        };
        self.counters.note_request(Operation::Download);
        self.counters.note(Operation::Download, get.await)
    }

    /// The size of an object, which is downloaded for that.
    pub(crate) async fn size(&self, key: &str) -> Result<u64, StoreError> {
        self.counters.note_request(Operation::Download);
        let body = self.store.get(key, None).await?.body;
        body.try_fold(0, |size, chunk| async move { Ok(size + chunk.len() as u64) }).await
    }

    /// The keys of all objects below `directory`.
    pub fn list(&self, directory: &str) -> BoxStream<'static, Result<String, StoreError>> {
        self.list_with_sizes(directory).map_ok(|(key, _)| key).boxed()
    }

    /// The same, with the size of each object.
    pub(crate) fn list_with_sizes(&self, directory: &str) -> Listing {
        let counters = self.counters.clone();
        counters.note_request(Operation::List);
        self.store
            .list_with_sizes(directory)
            .map(move |key| counters.note(Operation::List, key))
            .boxed()
    }

    /// Deletes objects.
    pub async fn delete(&self, keys: &[String]) -> Result<(), StoreError> {
        for keys in keys.chunks(DELETE_KEYS_MAX) {
            self.counters.note_request(Operation::Delete);
            self.counters.note(Operation::Delete, self.store.delete(keys.to_vec()).await)?;
        }
        Ok(())
    }

    /// The index or the manifest of the object `key`, if it was used recently.
    pub(crate) fn cached(&self, key: &str) -> Option<Bytes> {
        let mut cache = self.cache.lock();
        if let Some(bytes) = cache.current.get(key) {
            return Some(bytes.clone());
        }
        let bytes = cache.previous.remove(key)?;
        cache.insert(key, bytes.clone());
        Some(bytes)
    }

    /// Keeps the verified index or manifest of the object `key`. Objects never change.
    pub(crate) fn cache(&self, key: &str, bytes: Bytes) {
        self.cache.lock().insert(key, bytes);
    }
}

impl Cache {
    fn insert(&mut self, key: &str, bytes: Bytes) {
        if self.current_bytes >= CACHE_GENERATION_BYTES {
            self.previous = std::mem::take(&mut self.current);
            self.current_bytes = 0;
        }
        self.current_bytes += key.len() + bytes.len() + size_of::<(String, Bytes)>();
        self.current.insert(key.to_owned(), bytes);
    }
}
