//! A sorted map whose copies share most of their memory.
//!
//! The store is copied whenever it changes while a request holds a snapshot. A copy of this map
//! takes one pointer for each chunk of entries, and a change then copies one chunk.

use std::borrow::Borrow;
use std::sync::Arc;

/// A chunk is split when it reaches this many entries.
const CHUNK_MAX: usize = 256;

/// Entries in ascending order of their keys. Without values, it is a set.
#[derive(Clone, Debug)]
pub(super) struct SharedMap<K, V = ()> {
    /// No chunk is empty.
    chunks: Vec<Arc<Vec<(K, V)>>>,
    len: usize,
}

/// The index of a chunk, and an index within that chunk.
type Position = (usize, usize);

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    /// The entries from the first key for which `is_before` is false.
    pub(super) fn starting_at<'a>(
        &'a self,
        is_before: &dyn Fn(&K) -> bool,
    ) -> impl Iterator<Item = &'a (K, V)> + use<'a, K, V> {
        let (chunk, at) = self.position(is_before);
        let mut chunks = self.chunks[chunk..].iter();
        let first = chunks.next().map_or(&[][..], |entries| &entries[at..]);
        first.iter().chain(chunks.flat_map(|entries| entries.iter()))
    }

    pub(super) fn entry<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&(K, V)>
    where
        K: Borrow<Q>,
    {
        self.search(key).ok().map(|(chunk, at)| &self.chunks[chunk][at])
    }

    pub(super) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entry(key).map(|(_, value)| value)
    }

    pub(super) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (chunk, at) = self.search(key).ok()?;
        Some(&mut Arc::make_mut(&mut self.chunks[chunk])[at].1)
    }

    pub(super) fn insert(&mut self, key: K, value: V) {
        let (chunk, at) = match self.search(&key) {
            Ok((chunk, at)) => {
                Arc::make_mut(&mut self.chunks[chunk])[at].1 = value;
                return;
            }
            Err(position) => position,
        };
        if self.chunks.is_empty() {
            self.chunks.push(Arc::default());
        }
        let entries = Arc::make_mut(&mut self.chunks[chunk]);
        entries.insert(at, (key, value));
        self.len += 1;
        if entries.len() == CHUNK_MAX {
            let upper = entries.split_off(CHUNK_MAX / 2);
            entries.shrink_to_fit();
            self.chunks.insert(chunk + 1, Arc::new(upper));
        }
    }

    pub(super) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q)
    where
        K: Borrow<Q>,
    {
        let Ok((chunk, at)) = self.search(key) else { return };
        self.len -= 1;
        if self.chunks[chunk].len() == 1 {
            self.chunks.remove(chunk);
        } else {
            Arc::make_mut(&mut self.chunks[chunk]).remove(at);
        }
    }

    /// The position of `key`, or else the position at which it belongs.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        let (chunk, at) = self.position(|other| other.borrow() < key);
        let found = self.chunks.get(chunk).and_then(|entries| entries.get(at));
        if found.is_some_and(|(other, _)| other.borrow() == key) {
            Ok((chunk, at))
        } else {
            Err((chunk, at))
        }
    }

    /// The first key for which `is_before` is false, or else the end of the last chunk.
    fn position(&self, is_before: impl Fn(&K) -> bool) -> Position {
        let Some((_, others)) = self.chunks.split_last() else { return (0, 0) };
        let chunk = others.partition_point(|entries| is_before(&entries[entries.len() - 1].0));
        (chunk, self.chunks[chunk].partition_point(|(key, _)| is_before(key)))
    }
}
