//! Runs tiered storage and backups on a broker that has `remote.storage.url`.
//!
//! Each broker uploads the partitions that it leads (`uploads.rs`). The live broker with the lowest
//! id is also the keeper, which writes the cluster's `owner` object and its metadata backups
//! (`keeper.rs`) and deletes unused objects (`sweeper.rs`). [`Tiering`] owns all these tasks. Reads
//! are in `partition/read.rs`.

mod commits;
mod connect;
mod inspect;
mod keeper;
mod ownership;
mod shared;
mod status;
mod sweeper;
mod uploads;

use std::sync::Arc;
use std::time::Duration;

use gofka_wire::storage::{Check, Owners};

pub use connect::{open_bucket, open_store};
pub use shared::TieringOptions;
pub use status::{KeeperStatus, PartitionStatus, TieringStatus};

use self::shared::Shared;

/// A cheap handle. Without an object store it has no tasks.
#[derive(Clone, Debug, Default)]
pub struct Tiering {
    shared: Option<Arc<Shared>>,
}

impl Tiering {
    /// Starts the tasks.
    pub fn start(options: TieringOptions) -> Self {
        let (shared, commits) = Shared::new(options);
        shared.spawn(commits::run(shared.clone(), commits));
        shared.spawn(uploads::run(shared.clone()));
        shared.spawn(keeper::run(shared.clone()));
        shared.spawn(sweeper::run(shared.clone()));
        shared.spawn(shared.clone().follow_settings());
        Self { shared: Some(shared) }
    }

    /// `remote.fetch.max.wait.ms`
    pub fn fetch_wait(&self) -> Duration {
        self.shared.as_ref().map_or(Duration::ZERO, |shared| shared.fetch_wait())
    }

    /// What this broker knows of the object store; `None` if it has none.
    pub fn status(&self) -> Option<TieringStatus> {
        self.shared.as_ref().map(|shared| shared.status())
    }

    /// The object store, if the broker has one.
    pub fn bucket(&self) -> Option<&gofka_tiered::Bucket> {
        self.shared.as_ref().map(|shared| shared.bucket())
    }

    /// Tries each operation on the store, and reads the `owner` object again.
    pub async fn probe(&self) -> Result<Vec<Check>, String> {
        Ok(inspect::probe(self.shared()?).await)
    }

    /// The clusters that [`Self::take_over`] would take objects from.
    pub async fn owners(&self) -> Result<Owners, String> {
        inspect::owners(self.shared()?).await
    }

    /// Makes this cluster the owner of its own directory in the store, and of the directories of
    /// the clusters that it was restored from. Those clusters can no longer upload or delete
    /// objects.
    pub async fn take_over(&self) -> Result<(), String> {
        ownership::take_over(self.shared()?).await
    }

    fn shared(&self) -> Result<&Shared, &'static str> {
        self.shared.as_deref().ok_or("this broker has no remote.storage.url")
    }

    /// Ends the tasks. An upload that is under way is abandoned.
    pub async fn stop(&self) {
        if let Some(shared) = &self.shared {
            shared.stop().await;
        }
    }
}
