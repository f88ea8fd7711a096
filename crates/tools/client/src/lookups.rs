//! Looks up leaders and coordinators.
//!
//! A broker that is cut off from its cluster never learns who has taken over. If the bootstrap
//! server cannot help, other brokers are asked, and the first one that can help replaces it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::{FindCoordinatorRequest, MetadataRequest, MetadataResponse};
use kafka_protocol::protocol::Request;
use tokio::time::timeout;

use crate::names::{address, name_of, text};
use crate::retry::Retry;
use crate::{Client, Connection, Error, clock};

/// The pause between searches, and the time that a broker gets to name a coordinator.
const SEARCH_PAUSE: Duration = Duration::from_millis(500);
/// The longest that silent brokers can delay a lookup.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
const SEARCH_BROKERS_MAX: usize = 3;

impl Client {
    /// Sends a Metadata request. Moves to another broker if the bootstrap server has closed the
    /// connection, leaves itself out, or lacks a leader that the other broker knows.
    pub async fn metadata(&mut self, request: &MetadataRequest) -> Result<MetadataResponse, Error> {
        let response = self.look_up(12, request).await?;
        let brokers = response.brokers.iter();
        self.last_seen = brokers.map(|broker| address(&broker.host, broker.port)).collect();
        // The address alone proves nothing, because a broker may have several.
        let is_left_out = !self.last_seen.iter().any(|known| known == self.bootstrap.address())
            && omits_in_sync_broker(&response);
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        if !is_left_out && partitions.all(|partition| partition.leader_id.0 >= 0) {
            return Ok(response);
        }
        let better = self
            .search(12, request, |other| {
                other.cluster_id == response.cluster_id
                    && (is_left_out || has_newer_leader(other, &response))
            })
            .await;
        Ok(better.unwrap_or(response))
    }

    pub(crate) async fn find_coordinator(
        &mut self,
        key_type: i8,
        name: &str,
    ) -> Result<i32, Error> {
        let request =
            FindCoordinatorRequest::default().with_key_type(key_type).with_key(text(name));
        let retry = Retry::start();
        let started = clock::now();
        loop {
            // Version 3 is the newest that asks for one coordinator.
            let response = self.look_up(3, &request).await?;
            let code = response.error_code;
            if code == ErrorCode::CoordinatorNotAvailable.code()
                && started.elapsed() >= SEARCH_PAUSE
            {
                if self.last_seen.is_empty() {
                    self.ids().await?;
                }
                if let Some(found) = self.search(3, &request, |other| other.error_code == 0).await {
                    return Ok(found.node_id.0);
                }
            }
            if !retry.after_codes(vec![code]).await {
                let message = response.error_message.as_ref();
                Error::check(&format!("the coordinator of {name}"), code, message, None)?;
                return Ok(response.node_id.0);
            }
        }
    }

    /// Asks the bootstrap server, or other brokers if its connection is lost.
    async fn look_up<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
    ) -> Result<R::Response, Error> {
        let error = match self.bootstrap.send(newest, request).await {
            Err(error @ Error::NoResponse { .. }) => error,
            result => return result,
        };
        self.searched_at = None;
        self.search(newest, request, |_| true).await.ok_or(error)
    }

    /// Asks a few other brokers at once. The first whose response `helps` replaces the bootstrap
    /// server.
    async fn search<R: Request>(
        &mut self,
        newest: i16,
        request: &R,
        helps: impl Fn(&R::Response) -> bool,
    ) -> Option<R::Response> {
        if self.searched_at.is_some_and(|time| time.elapsed() < SEARCH_PAUSE) {
            return None;
        }
        let config = &self.config;
        let mut attempts = FuturesUnordered::new();
        for other in &self.last_seen {
            if other != self.bootstrap.address() && attempts.len() < SEARCH_BROKERS_MAX {
                attempts.push(timeout(SEARCH_TIMEOUT, async move {
                    let mut connection = Connection::open(config, other, true).await.ok()?;
                    let response = connection.send(newest, request).await.ok()?;
                    Some((connection, response))
                }));
            }
        }
        while let Some(attempt) = attempts.next().await {
            if let Ok(Some((connection, response))) = attempt
                && helps(&response)
            {
                self.bootstrap = connection;
                return Some(response);
            }
        }
        self.searched_at = Some(clock::now());
        None
    }
}

/// Whether a partition with a leader has an in-sync replica that is not in the list of brokers.
fn omits_in_sync_broker(response: &MetadataResponse) -> bool {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions
        .filter(|partition| partition.leader_id.0 >= 0)
        .flat_map(|partition| &partition.isr_nodes)
        .any(|id| response.brokers.iter().all(|broker| broker.node_id != *id))
}

/// Whether `other` has a leader of a later epoch for a partition that has none in `known`.
fn has_newer_leader(other: &MetadataResponse, known: &MetadataResponse) -> bool {
    let mut leaderless = BTreeMap::new();
    for topic in &known.topics {
        for partition in topic.partitions.iter().filter(|partition| partition.leader_id.0 < 0) {
            leaderless.insert((name_of(topic), partition.partition_index), partition.leader_epoch);
        }
    }
    other.topics.iter().any(|topic| {
        topic.partitions.iter().any(|partition| {
            let epoch = leaderless.get(&(name_of(topic), partition.partition_index));
            partition.leader_id.0 >= 0 && epoch.is_some_and(|epoch| partition.leader_epoch > *epoch)
        })
    })
}
