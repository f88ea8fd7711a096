//! The partitions whose next batch does not fit in `--memory`. Their fetcher leaves them out.
//!
//! A response above the limit is never read, so it does not say which partition is the cause. Each
//! partition that is behind is therefore asked for one batch, on a separate connection.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use gofka_client::{Config, Connection, Error, PartitionName};
use gofka_node::clock::timer_now;
use tokio::time::{Instant, sleep_until};

use super::fetch_request::{Assignment, Key};
use super::problem::Problem;
use super::run::Run;
use super::source::{EARLIEST, LATEST, list_offsets};

/// One partition is tried again this often, because the source may have deleted the batch.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// What a partition without records adds to a response, besides the name of its topic.
const PARTITION_HEADER_BYTES: usize = 100;

pub(super) struct Oversized<'a> {
    run: &'a Run,
    broker: i32,
    /// In the order in which they are tried again.
    partitions: VecDeque<Key>,
    retry_at: Instant,
}

impl<'a> Oversized<'a> {
    pub(super) fn new(run: &'a Run, broker: i32) -> Self {
        Self { run, broker, partitions: VecDeque::new(), retry_at: timer_now() }
    }

    /// Returns the partitions of `assignment` that can be fetched, and gives the others the reason.
    pub(super) fn exclude_from(&mut self, assignment: &Arc<Assignment>) -> Arc<Assignment> {
        self.partitions.retain(|key| assignment.partitions.contains_key(key));
        let mut rest = assignment.clone();
        for key in &self.partitions {
            Arc::make_mut(&mut rest).partitions.remove(key);
            let copy = &assignment.partitions[key].copy;
            let why = format!(
                "the batch at offset {} does not fit in the mirror's memory limit; raise the limit \
                 with gofka mirror alter {} --memory {}MiB",
                copy.position().0,
                self.run.name,
                (self.run.definition.memory >> 20) * 4
            );
            copy.progress.lock().set_problem(why, self.run.now());
        }
        rest
    }

    /// Looks for the cause of a response above the limit, and fails if no partition is the cause.
    pub(super) async fn find(&mut self, assignment: &Assignment) -> Result<(), Problem> {
        let mut connection = self.connect(assignment).await?;
        let names: Vec<_> = assignment.partitions.keys().map(name_of).collect();
        let ends = list_offsets(&mut connection, &names, LATEST).await?;
        let known = self.partitions.len();
        for (key, assigned) in &assignment.partitions {
            let is_at_end = ends.get(&name_of(key)) == Some(&assigned.copy.position().0);
            if is_at_end || self.partitions.contains(key) {
                continue;
            }
            if connection.is_lost {
                connection = self.connect(assignment).await?;
            }
            if self.is_oversized(&mut connection, assignment, key).await? {
                self.partitions.push_back(key.clone());
            }
        }
        if self.partitions.len() == known {
            return Err(Error::TooLarge(connection.address().to_owned()).into());
        }
        // The first retry reports their lag.
        self.retry_at = timer_now();
        Ok(())
    }

    /// Tries one partition again if that is due. Returns whether it can be fetched now.
    pub(super) async fn retry(&mut self, assignment: &Assignment) -> Result<bool, Problem> {
        if self.partitions.is_empty() || timer_now() < self.retry_at {
            return Ok(false);
        }
        self.retry_at = timer_now() + RETRY_INTERVAL;
        let mut connection = self.connect(assignment).await?;
        self.update_lag(&mut connection, assignment).await?;
        if self.is_oversized(&mut connection, assignment, &self.partitions[0]).await? {
            self.partitions.rotate_left(1);
            return Ok(false);
        }
        self.partitions.pop_front();
        Ok(true)
    }

    /// No fetch response has the source's offsets of these partitions.
    async fn update_lag(
        &self,
        connection: &mut Connection,
        assignment: &Assignment,
    ) -> Result<(), Problem> {
        let names: Vec<_> = self.partitions.iter().map(name_of).collect();
        let starts = list_offsets(connection, &names, EARLIEST).await?;
        let ends = list_offsets(connection, &names, LATEST).await?;
        for (key, name) in self.partitions.iter().zip(&names) {
            if let Some(start) = starts.get(name)
                && let Some(end) = ends.get(name)
            {
                assignment.partitions[key].copy.progress.lock().source = Some(*start..*end);
            }
        }
        Ok(())
    }

    /// A batch that passes this connection's limit also fits in a response for all partitions.
    async fn connect(&self, assignment: &Assignment) -> Result<Connection, Problem> {
        let memory = self.run.definition.memory as usize;
        let keys = assignment.partitions.keys();
        let headers: usize = keys.map(|key| PARTITION_HEADER_BYTES + key.0.as_str().len()).sum();
        let response_bytes_max = memory - headers.min(memory / 2);
        let config = Config { response_bytes_max, ..self.run.client_config()? };
        Ok(self.run.connect_with(config).await?.into_node(self.broker).await?)
    }

    async fn is_oversized(
        &self,
        connection: &mut Connection,
        assignment: &Assignment,
        key: &Key,
    ) -> Result<bool, Problem> {
        let offset = assignment.partitions[key].copy.position().0;
        let sent = timer_now();
        let bytes = match connection.fetch_up_to(&name_of(key), offset.0, false, 1).await {
            Ok(fetched) => fetched.records.len(),
            Err(Error::TooLarge(_)) => return Ok(true),
            // The fetcher handles the errors of a partition.
            Err(Error::Refused { .. }) => return Ok(false),
            Err(error) => return Err(error.into()),
        };
        let resume_at = self.run.rate.lock().count(bytes, self.run.definition.rate, sent);
        sleep_until(resume_at).await;
        Ok(false)
    }
}

fn name_of(key: &Key) -> PartitionName {
    (key.0.to_string(), key.1)
}
