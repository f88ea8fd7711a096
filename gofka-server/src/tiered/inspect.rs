//! The looks at the object store that an operator asks for: the probe of `gofka doctor`, and the
//! clusters that `gofka storage take-over` would affect.

use gofka_raft::MetadataImage;
use gofka_tiered::StoreError;
use gofka_tiered::owner::Owner;
use gofka_tiered::probe::{Probe, Problem, REPLACE};
use gofka_tiered::store::Location;
use gofka_tiered::upload::Runtime;
use gofka_wire::storage::{Check, CheckResult, Owners};

use super::ownership;
use super::shared::Shared;

/// Tries each operation on the store, and brings the status of the ownership up to date.
pub(super) async fn probe(shared: &Shared) -> Vec<Check> {
    let _turn = shared.probe_turn.lock().await;
    let (image, node) = (shared.options.controller.image(), shared.options.partitions.node());
    let other_nodes: Vec<_> = image.brokers.keys().copied().filter(|id| *id != node).collect();
    let probe = Probe {
        store: shared.bucket().store(),
        cluster: &image.cluster_id,
        node,
        other_nodes: &other_nodes,
        random: shared.random(),
    };
    let settings = shared.options.config.object_store.as_ref();
    let is_directory = settings.is_some_and(|it| matches!(it.location, Location::Directory(_)));
    let check = |(operation, result): (&str, Result<(), Problem>)| {
        let result = match result {
            Ok(()) => CheckResult::Passed,
            Err(Problem::ConditionIgnored) if is_directory && operation == REPLACE => {
                CheckResult::NotInDirectory
            }
            Err(Problem::ConditionIgnored) => CheckResult::ConditionIgnored,
            Err(Problem::Failed(why)) => CheckResult::Failed(why),
        };
        Check { operation: operation.to_owned(), result }
    };
    let results = probe.run().await;
    let can_write = results.first().is_some_and(|(_, result)| result.is_ok());
    let mut checks: Vec<Check> = results.into_iter().map(check).collect();
    // The status reports another owner, but not an object that cannot be read.
    if can_write
        && let Err(why) = ownership::check_now(shared).await
        && shared.ownership.lock().problem.is_none()
    {
        checks.push(check(("reading the owner object", Err(Problem::Failed(why)))));
    }
    checks
}

/// Reads the `owner` objects of all directories that this cluster uses.
pub(super) async fn owners(shared: &Shared) -> Result<Owners, String> {
    let image = shared.options.controller.image();
    let mut others = Vec::new();
    for cluster in image.lineage().iter() {
        let taken_over_by = match Owner::read(shared.bucket(), cluster).await {
            Ok(found) => found.and_then(|(owner, _)| owner.taken_over_by),
            // A take-over replaces a corrupt object.
            Err(StoreError::Corrupt { .. }) => None,
            Err(error) => return Err(error.to_string()),
        };
        if !is_taken_over(&image, taken_over_by.as_deref()) {
            others.push(cluster.clone());
        }
        others.extend(taken_over_by);
    }
    others.retain(|other| **other != *image.cluster_id);
    others.sort_unstable();
    others.dedup();
    Ok(Owners { others, problem: ownership::check_now(shared).await.err() })
}

/// Whether the cluster of `image` has completed the take-over of a directory.
fn is_taken_over(image: &MetadataImage, taken_over_by: Option<&str>) -> bool {
    image.bucket.has_taken_over && taken_over_by == Some(&*image.cluster_id)
}
