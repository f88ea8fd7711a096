//! The probe of `gofka doctor`: what the store supports, and whether the cluster owns its objects.

use gofka_tiered::probe::{Probe, Problem, REPLACE};
use gofka_tiered::upload::Runtime;
use gofka_wire::storage::{Check, CheckResult};

use crate::tiered::ownership;
use crate::tiered::shared::Shared;

/// Tries each operation on the store, and brings the status of the ownership up to date.
pub(in crate::tiered) async fn probe(shared: &Shared) -> Vec<Check> {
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
    let is_directory = shared.connection().is_directory();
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
        checks.push(check(("reading the owner object", Err(Problem::Failed(why.into())))));
    }
    checks
}
