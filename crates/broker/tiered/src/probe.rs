//! Tries each operation that Gofka needs on a real store, for `gofka doctor`.
//!
//! Stores that claim to be compatible with S3 differ, above all in conditional writes. A probe uses
//! two small objects below `CLUSTER/probe/NODE/`. Its requests are not counted in the metrics,
//! because some of them have to fail.

use std::ops::Range;

use bytes::Bytes;
use futures_util::TryStreamExt;
use gofka_core::ids::NodeId;

use crate::error::StoreError;
use crate::layout;
use crate::store::{Condition, Store, Version};

/// The name of the operation that a directory store cannot do.
pub const REPLACE: &str = "replace-if-unchanged";

const OBJECT_BYTES: usize = 4_096;
const RANGE: Range<usize> = 1_000..2_001;

/// Why an operation has not passed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// The store made a write whose condition was false.
    ConditionIgnored,
    /// A request failed, or had a wrong result.
    Failed(String),
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        Self::Failed(error.to_string())
    }
}

/// One probe. A node runs one at a time.
pub struct Probe<'a> {
    /// The store.
    pub store: &'a dyn Store,
    /// The id of the cluster.
    pub cluster: &'a str,
    /// The node that runs the probe.
    pub node: NodeId,
    /// The cluster's other nodes, whose probes may be running. The objects of all other probes are
    /// leftovers, and are deleted.
    pub other_nodes: &'a [NodeId],
    /// Makes the names of the objects unique.
    pub random: u64,
}

/// Writes and deletes one small object. After a failure the object may remain, until a call with
/// the same `random` succeeds or a sweep finds it.
pub async fn write_one(
    store: &dyn Store,
    cluster: &str,
    node: NodeId,
    random: u64,
) -> Result<(), StoreError> {
    let key = layout::write_test(cluster, node, random);
    store.put(&key, vec![content(1)], Condition::None).await?;
    store.delete(vec![key]).await
}

impl Probe<'_> {
    /// The name and the result of each operation. If the first write fails, nothing else is tried.
    pub async fn run(&self) -> Vec<(&'static str, Result<(), Problem>)> {
        let keys = ["a", "b"]
            .map(|name| format!("{}{:016x}-{name}", self.directory_of(self.node), self.random));
        let [first, second] = &keys;
        if let Err(error) = self.put(first, 1, Condition::None).await {
            return vec![("write", Err(error.into()))];
        }
        vec![
            ("write", Ok(())),
            ("read", self.expect(first, 1, None).await.map(drop)),
            ("range read", self.expect(first, 1, Some(RANGE)).await.map(drop)),
            ("create-if-absent", self.create(second).await),
            (REPLACE, self.replace(first).await),
            ("listing", self.find(first).await),
            ("deletion", self.clean_up(&keys).await),
        ]
    }

    fn directory(&self) -> String {
        layout::probes(self.cluster)
    }

    fn directory_of(&self, node: NodeId) -> String {
        format!("{}/{node}/", self.directory())
    }

    async fn put(&self, key: &str, seed: u8, when: Condition) -> Result<(), StoreError> {
        self.store.put(key, vec![content(seed)], when).await
    }

    /// Reads an object, or a range of it, and compares it with what was written.
    async fn expect(
        &self,
        key: &str,
        seed: u8,
        range: Option<Range<usize>>,
    ) -> Result<Version, Problem> {
        let expected = content(seed).slice(range.clone().unwrap_or(0..OBJECT_BYTES));
        let range = range.map(|range| range.start as u64..range.end as u64);
        let (mut download, mut bytes) = (self.store.get(key, range).await?, Vec::new());
        while bytes.len() <= OBJECT_BYTES
            && let Some(chunk) = download.body.try_next().await?
        {
            bytes.extend_from_slice(&chunk);
        }
        require(bytes == expected, "the store returned other bytes than were written")?;
        Ok(download.version)
    }

    async fn create(&self, key: &str) -> Result<(), Problem> {
        self.put(key, 2, Condition::Absent).await?;
        self.is_rejected(key, 2, Condition::Absent).await
    }

    async fn replace(&self, key: &str) -> Result<(), Problem> {
        let version = self.expect(key, 1, None).await?;
        self.put(key, 3, Condition::Unchanged(version.clone())).await?;
        self.is_rejected(key, 3, Condition::Unchanged(version)).await
    }

    /// Makes a write whose condition is false. The object has to keep the content of `seed`.
    async fn is_rejected(&self, key: &str, seed: u8, when: Condition) -> Result<(), Problem> {
        match self.put(key, 4, when).await {
            Ok(()) => Err(Problem::ConditionIgnored),
            Err(StoreError::Conflict(_)) => self.expect(key, seed, None).await.map(drop),
            Err(error) => Err(error.into()),
        }
    }

    /// The objects of this probe, and the leftovers of earlier ones.
    async fn list(&self) -> Result<Vec<String>, StoreError> {
        let mut keys: Vec<String> = self.store.list(&self.directory()).try_collect().await?;
        let others: Vec<_> = self.other_nodes.iter().map(|node| self.directory_of(*node)).collect();
        keys.retain(|key| !others.iter().any(|other| key.starts_with(other)));
        Ok(keys)
    }

    async fn find(&self, key: &str) -> Result<(), Problem> {
        let is_listed = self.list().await?.iter().any(|listed| listed == key);
        require(is_listed, "the listing lacks an object that was just written")
    }

    async fn clean_up(&self, own: &[String; 2]) -> Result<(), Problem> {
        // `find` has reported a listing that fails.
        let mut keys = self.list().await.unwrap_or_default();
        keys.retain(|key| !own.contains(key));
        keys.extend_from_slice(own);
        self.store.delete(keys).await?;
        match self.store.get(&own[0], None).await {
            Err(StoreError::NotFound(_)) => Ok(()),
            Err(error) => Err(error.into()),
            Ok(_) => require(false, "an object can still be read after its deletion"),
        }
    }
}

/// Bytes that differ for each `seed`, and in which a wrong range shows.
fn content(seed: u8) -> Bytes {
    (0..OBJECT_BYTES).map(|at| (at % 251) as u8 ^ seed).collect()
}

fn require(is_true: bool, otherwise: &str) -> Result<(), Problem> {
    if is_true { Ok(()) } else { Err(Problem::Failed(otherwise.to_owned())) }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::store::{Fault, MemoryStore, Request};

    /// The operations that do not pass if every request of one kind has `fault`.
    fn failures(store: &MemoryStore, kind: Request, fault: Fault) -> Vec<&'static str> {
        let store = store.with_faults(move |request, _| {
            async move { if request == kind { fault } else { Fault::None } }.boxed()
        });
        let (node, other_nodes) = (NodeId(1), &[NodeId(10)]);
        let probe = Probe { store: &store, cluster: "c", node, other_nodes, random: 7 };
        let results = probe.run().now_or_never().expect("the store never waits");
        results.into_iter().filter(|(_, result)| result.is_err()).map(|(name, _)| name).collect()
    }

    #[test]
    fn a_probe_deletes_leftovers_but_not_the_objects_of_other_nodes() {
        let store = MemoryStore::default();
        for key in ["c/owner", "c/probe/1/old-a", "c/probe/10/running-a", "c/probe/2/removed-a"] {
            store.put(key, vec![content(0)], Condition::None).now_or_never().unwrap().unwrap();
        }
        assert_eq!(failures(&store, Request::Put, Fault::None), [""; 0]);
        assert_eq!(store.keys(), ["c/owner", "c/probe/10/running-a"]);
    }

    #[test]
    fn each_fault_of_the_store_fails_its_operations() {
        let reads = ["read", "range read", "create-if-absent", REPLACE];
        for (kind, fault, expected) in [
            (Request::Put, Fault::Rejected, &["write"][..]),
            (Request::Get, Fault::Corrupted, &reads[..]),
            (Request::List, Fault::Rejected, &["listing"][..]),
            (Request::Delete, Fault::Corrupted, &["deletion"][..]),
        ] {
            assert_eq!(failures(&MemoryStore::default(), kind, fault), expected, "{kind:?}");
        }
    }
}
