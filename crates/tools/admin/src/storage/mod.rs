//! Sends Gofka's requests about the object store, in a tagged field of DescribeCluster.

pub mod lists;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::{Client, wait};
use gofka_client::{Connection, name_of};
use gofka_core::error::ErrorCode;
use gofka_wire::storage::{Job, Partition, Request, Response, STORAGE, Status, StoredSizes};
use kafka_protocol::messages::DescribeClusterRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde::de::DeserializeOwned;

use crate::{Result, check_operation, fail, first_errors};

pub const NO_STORE: &str =
    "no broker reports an object store; set remote.storage.url, which needs Gofka 0.3.0 or later";

/// How long a command waits for the status of a node.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(20);

/// The broker's response; `None` if the broker has no object store, or is not Gofka.
pub fn try_request<T: DeserializeOwned>(
    connection: &mut Connection,
    request: &Request,
) -> Result<Option<T>> {
    wait(exchange(connection, request))
}

async fn exchange<T: DeserializeOwned>(
    connection: &mut Connection,
    request: &Request,
) -> Result<Option<T>> {
    if !connection.supports::<DescribeClusterRequest>(0) {
        return Ok(None);
    }
    let json = serde_json::to_vec(request).expect("names and numbers");
    let carrier = DescribeClusterRequest::default().with_unknown_tagged_field(STORAGE, json.into());
    let response = connection.send(0, &carrier).await?;
    let Some(json) = response.unknown_tagged_fields.get(&STORAGE) else { return Ok(None) };
    let response: Response<T> = serde_json::from_slice(json)
        .map_err(|_| format!("cannot parse the response from {}", connection.address()))?;
    let (what, operation) = match request {
        Request::Status | Request::Sizes(_) => ("the object store's status", Operation::Describe),
        Request::Backups | Request::Job { job: Job::TopicHistory(_), .. } => {
            ("cannot list the backups", Operation::Describe)
        }
        Request::Probe => ("cannot test the object store", Operation::Alter),
        Request::TakeOver { .. } | Request::Job { job: Job::TakeOver { .. }, .. } => {
            ("cannot take over the objects", Operation::Alter)
        }
        Request::Job { job: Job::Verify { .. }, .. } => {
            ("cannot verify the objects", Operation::Alter)
        }
        Request::Job { job: Job::Move { .. }, .. } => ("cannot move the objects", Operation::Alter),
        Request::Job { .. } => ("cannot restore the topic", Operation::Alter),
    };
    // The permission for a move is more than an ACL, and the broker explains it.
    let is_move = matches!(request, Request::Job { job: Job::Move { .. }, .. });
    response.or_else(|(code, message)| match message {
        Some(why) if is_move || code != ErrorCode::ClusterAuthorizationFailed.code() => {
            fail!("{what}: {why}")
        }
        _ => check_operation(operation, what, code, None).map(|()| None),
    })
}

/// The request that starts `job`, and that asks for its result when it is repeated.
pub fn job_request(job: Job) -> Request {
    Request::Job { id: RandomState::new().hash_one(()), job }
}

/// The sizes of tiered topics in the object store.
#[derive(Debug, Default)]
pub struct Stored(StoredSizes);

impl Stored {
    /// The sizes only add to other output, so they are empty if the broker does not report them.
    pub fn query(client: &mut Client, topics: &[MetadataResponseTopic]) -> Self {
        let request = Request::Sizes(topics.iter().map(|it| name_of(it).to_owned()).collect());
        Self(try_request(client.any(), &request).ok().flatten().unwrap_or_default())
    }

    /// Whether none of the topics is tiered.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn of_topic(&self, topic: &str) -> Option<u64> {
        Some(self.0.get(topic)?.iter().sum())
    }

    pub fn of_partition(&self, topic: &str, index: i32) -> Option<u64> {
        self.0.get(topic)?.get(usize::try_from(index).ok()?).copied()
    }
}

/// What the live brokers report.
#[derive(Debug, Default)]
pub struct Reports {
    /// The brokers that have an object store.
    pub with_store: BTreeMap<i32, Status>,
    /// The brokers that have none.
    pub without_store: Vec<i32>,
    /// Why the other brokers have not reported.
    pub failures: BTreeMap<i32, String>,
}

impl Reports {
    /// Asks all live brokers. Fails if the user lacks the permission.
    pub fn query(client: &mut Client, timeout: Duration) -> Result<Self> {
        let mut reports = Self::default();
        let responses =
            client.on_each_node(timeout, async |it| exchange(it, &Request::Status).await);
        for (id, response) in wait(responses)? {
            match response {
                Ok(Some(status)) => drop(reports.with_store.insert(id, status)),
                Ok(None) => reports.without_store.push(id),
                Err(why) if why.is_denial() => return Err(why),
                Err(why) => drop(reports.failures.insert(id, why.message)),
            }
        }
        Ok(reports)
    }

    /// Like `query`, for a command that needs an object store.
    pub fn require(client: &mut Client) -> Result<Self> {
        let reports = Self::query(client, STATUS_TIMEOUT)?;
        if !reports.with_store.is_empty() {
            return Ok(reports);
        }
        reports.check_complete()?;
        Err(NO_STORE.into())
    }

    /// The broker that writes the backups, or else any that has an object store.
    pub fn keeper(&self) -> Option<i32> {
        let mut all = self.with_store.iter();
        all.clone().find(|(_, status)| status.keeper.is_some()).or(all.next()).map(|(id, _)| *id)
    }

    /// Fails if a broker has not reported.
    pub fn check_complete(&self) -> Result<()> {
        first_errors(self.failures.iter().map(|(id, why)| fail!("node {id}: {why}")))
    }

    /// All partitions in the order of their names, each with its leader.
    pub fn partitions(&self) -> Vec<(i32, &Partition)> {
        let mut all = Vec::new();
        for (id, status) in &self.with_store {
            all.extend(status.partitions.iter().map(|partition| (*id, partition)));
        }
        all.sort_by(|(_, a), (_, b)| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        all
    }

    /// Which brokers use which store, if they do not all use the same.
    pub fn disagreement(&self) -> Option<String> {
        let mut by_url: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let urls = self.with_store.iter().map(|(id, it)| (id, it.url.trim_end_matches('/')));
        for (id, url) in urls.chain(self.without_store.iter().map(|id| (id, "not set"))) {
            by_url.entry(url).or_default().push(format!("node {id}"));
        }
        let uses = by_url.iter().map(|(url, nodes)| format!("{url} on {}", nodes.join(", ")));
        let uses = uses.collect::<Vec<_>>().join(", and ");
        let why = format!("remote.storage.url is {uses}; set the same value on all brokers");
        (by_url.len() > 1).then_some(why)
    }
}
