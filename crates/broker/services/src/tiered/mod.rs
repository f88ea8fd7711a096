//! Runs tiered storage and backups on a broker whose cluster has an object store.
//!
//! Each broker follows the store's location in the metadata (`access.rs`), and uploads
//! (`uploads.rs`) and checks (`scrubber.rs`) the partitions that it leads. One broker is also the
//! keeper (`keeper.rs`), which writes the `owner` object and the backups (`backup/`), and deletes
//! unused objects (`sweeper.rs`). `commands/` has what operators ask for. [`Tiering`] owns all
//! these tasks. Reads are in `partition/read.rs`.

mod access;
mod backup;
mod commands;
mod commits;
mod connect;
mod connection;
mod deletion_gate;
mod erasure;
mod keeper;
mod last_backup;
mod other_store;
mod ownership;
mod planning;
mod restore;
mod restored_groups;
mod scrubber;
mod shared;
mod snapshot;
mod state;
mod status;
mod sweeper;
mod tail_recovery;
mod uploads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub use connect::{open_bucket, open_store};
pub use connection::{Connection, location_in};
use futures_util::future::BoxFuture;
use gofka_core::error::ApiError;
use gofka_raft::TopicRef;
use gofka_replicas::partition::Partition;
use gofka_wire::storage::{BackupTime, Check, Job, JobState, Owners};
use gofka_wire::topic_restore::FillReport;
pub use last_backup::NoLastBackup;
pub use shared::TieringOptions;
pub use snapshot::{Snapshot, abort_markers, empty_batch, name_of, shown_time};
pub use state::{KeeperStatus, PartitionStatus};
pub use status::TieringStatus;
use tokio::sync::mpsc;

use self::shared::{LAST_BACKUPS_MAX, Shared};

/// A cheap handle. Without an object store, its only task waits for one.
#[derive(Clone, Debug)]
pub struct Tiering {
    shared: Arc<Shared>,
}

impl Tiering {
    /// Starts the tasks.
    pub fn start(options: TieringOptions) -> Self {
        let (sender, last_backups) = mpsc::channel(LAST_BACKUPS_MAX);
        let (shared, commits) = Shared::new(options, sender);
        shared.follow_location();
        let starting = shared.clone();
        shared.spawn(async move {
            let (shared, mut images) = (starting, None);
            while !shared.has_store() {
                let images = images.get_or_insert_with(|| shared.options.controller.subscribe());
                if !shared.has_store() && images.changed().await.is_err() {
                    return;
                }
            }
            shared.spawn(access::run(shared.clone()));
            shared.spawn(commits::run(shared.clone(), commits));
            shared.spawn(tail_recovery::run(shared.clone()));
            shared.spawn(uploads::run(shared.clone()));
            shared.spawn(scrubber::run(shared.clone()));
            shared.spawn(restore::fill::run(shared.clone()));
            shared.spawn(last_backup::run(shared.clone(), last_backups));
            shared.spawn(keeper::run(shared.clone()));
            shared.spawn(sweeper::run(shared.clone()));
            shared.follow_settings().await;
        });
        Self { shared }
    }

    /// Whether this broker or its cluster has an object store.
    pub fn has_store(&self) -> bool {
        self.shared.has_store()
    }

    /// `remote.fetch.max.wait.ms`
    pub fn fetch_wait(&self) -> Duration {
        self.shared.fetch_wait()
    }

    /// What this broker knows of the object store; `None` if there is none.
    pub fn status(&self) -> Option<TieringStatus> {
        self.has_store().then(|| status::of(&self.shared))
    }

    /// What is wrong with the object store, in a few words for each problem.
    pub fn problems(&self) -> Vec<String> {
        status::problems(&self.shared)
    }

    /// The object store.
    pub fn bucket(&self) -> &gofka_tiered::Bucket {
        self.shared.bucket()
    }

    /// Tries each operation on the store, and reads the `owner` object again.
    pub fn probe(&self) -> BoxFuture<'_, Vec<Check>> {
        Box::pin(async move { commands::probe(&self.shared).await })
    }

    /// The cluster's backups, the newest first.
    pub fn backups(&self) -> BoxFuture<'_, Result<Vec<BackupTime>, String>> {
        Box::pin(async move { commands::backups(&self.shared).await })
    }

    /// Makes this cluster the owner of its objects, unless that would lose a backup.
    pub fn take_over(&self, dry_run: bool) -> BoxFuture<'_, Result<Owners, String>> {
        Box::pin(async move { commands::take_over(&self.shared, dry_run, false).await })
    }

    /// Whether [`Self::run_job`] has started `job`, and has not returned its result yet.
    pub fn is_running(&self, id: u64, job: &Job) -> bool {
        self.shared.jobs.lock().contains_key(&(id, job.clone()))
    }

    /// Starts `job` unless `id` is running, and waits at most `limit` for its result.
    pub async fn run_job(
        &self,
        (id, job): (u64, Job),
        limit: Duration,
    ) -> Result<JobState<serde_json::Value>, ApiError> {
        commands::run_job(&self.shared, (id, job), limit).await
    }

    /// Has those of `topics` that are in backups backed up once more.
    pub fn before_deletion<'a>(
        &'a self,
        topics: &'a [TopicRef],
    ) -> BoxFuture<'a, Result<(), NoLastBackup>> {
        Box::pin(last_backup::request(&self.shared, topics))
    }

    /// What this broker has found while it restored topics, by topic ID.
    pub fn fill_reports(&self) -> BTreeMap<String, FillReport> {
        let mut reports = BTreeMap::new();
        reports.extend(
            self.shared.filled.lock().iter().map(|(id, report)| (id.to_string(), report.clone())),
        );
        reports
    }

    /// Waits at most `limit` until no backup needs the oldest records of `partitions`.
    pub fn before_deleting_records(
        &self,
        partitions: &[&Partition],
        limit: Duration,
    ) -> BoxFuture<'_, ()> {
        let backed_up = partitions.iter().filter(|partition| backup::is_backed_up(partition));
        let ids = backed_up.map(|partition| partition.id()).collect();
        Box::pin(self.shared.deletions.pass(ids, self.shared.options.clock.monotonic(), limit))
    }

    /// Responds to the keeper, see `backup/messages.rs`.
    pub fn respond<'a>(&'a self, request: &'a [u8]) -> BoxFuture<'a, Vec<u8>> {
        Box::pin(async move { backup::respond(&self.shared, request).await })
    }

    /// Ends the tasks. An upload that is under way is abandoned.
    pub async fn stop(&self) {
        self.shared.stop().await;
    }
}
