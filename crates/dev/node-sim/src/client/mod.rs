//! The simulated process that uses the cluster during the faults, and then checks it.
//!
//! Each workload has a file, whose header states its invariant. The world fails a client that
//! retries for ever.

mod cluster;
mod compaction;
mod consumers;
mod group;
mod operator;
mod orders;
mod queue;
mod reader;
mod retention;
mod schemas;
mod tiering;
mod topics;
mod transactions;
mod waiting;
mod writer;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use crate::scenario::{Scenario, Workload};
pub(crate) use orders::ORDERS;
pub(crate) use transactions::PAYMENTS;
use waiting::LoadTime;

pub(crate) fn run(scenario: &Scenario) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;

    runtime.block_on(async {
        let time = LoadTime::start(scenario.load_time);
        let orders = orders::run(scenario, time);
        let others = scenario.workloads.iter().map(async |workload| {
            run_workload(*workload, scenario, time).await.with_context(|| format!("{workload:?}"))
        });

        let (orders, others) = tokio::try_join!(orders, try_join_all(others))?;
        println!("{orders} records, {} other operations", others.iter().sum::<usize>());
        Ok(())
    })
}

/// Returns the number of operations that the cluster has confirmed.
async fn run_workload(workload: Workload, scenario: &Scenario, time: LoadTime) -> Result<usize> {
    match workload {
        Workload::Consumers => consumers::run(time).await,
        Workload::Topics => topics::run(time).await,
        Workload::Schemas => schemas::run(time).await,
        Workload::Tiering => tiering::run(time).await,
        Workload::Transactions => transactions::run(time, scenario.has(Workload::Backups)).await,
        Workload::Backups => Ok(0),
        Workload::Group(protocol) => group::run(protocol, time).await,
        Workload::Queue => queue::run(time, scenario.changes.is_empty()).await,
        Workload::Compaction => compaction::run(time).await,
        Workload::Retention => retention::run(time).await,
        Workload::Elections => Ok(operator::elect(time).await),
        Workload::Moves => Ok(operator::move_partitions(time).await),
    }
}
