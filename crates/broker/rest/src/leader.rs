//! What a partition's leader does for an HTTP client of any broker.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_assembly::Broker;
use gofka_assembly::limits::memory_bytes;
use gofka_auth::principal::Principal;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, PartitionIndex, TopicId, Uuid};
use gofka_core::security::{REST_CLIENT_ID, REST_LISTENER};
use gofka_groups::group::TopicIdPartition;
use gofka_groups::share::ShareKey;
use gofka_node::transport::MemoryBudget;
use gofka_replicas::partition::{Delayed, DelayedGuard, Isolation, Partition};
use gofka_requests::{
    ConnectionInfo, Cost, Entry, ListenerInfo, ListenerKind, Outcome, RequestContext, counted,
};
use gofka_wire::ApiKey;
use serde::{Deserialize, Serialize};

use crate::Caller;

/// The memory for records that handlers load from disk.
const REPLY_BYTES: usize = 128 << 20;
/// How often a broker with waiting clients checks that it is not cut off.
const LEASE_CHECK: Duration = Duration::from_millis(500);

/// Finds an API in the table of the client listeners, which may inject faults.
pub(crate) type FindApi = fn(i16) -> Option<&'static Entry>;

/// A wait for something to fetch. It holds no records and no locks, so it can be dropped.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Watch {
    pub(crate) topic: Uuid,
    /// Each with the next offset that a reader needs.
    pub(crate) partitions: Vec<(i32, i64)>,
    /// To wait for jobs instead: the group, and the number of the broker's membership.
    pub(crate) queue: Option<(String, i32)>,
}

#[derive(Debug)]
pub(crate) struct Leader {
    broker: Arc<Broker>,
    find_api: FindApi,
    listener: Arc<ListenerInfo>,
    client_id: Arc<str>,
    reply_memory: MemoryBudget,
    /// Held by the one watch that checks the leader lease for all.
    lease_check: tokio::sync::Mutex<()>,
}

impl Leader {
    pub(crate) fn new(broker: Arc<Broker>, find_api: FindApi) -> Self {
        let listener =
            Arc::new(ListenerInfo { name: REST_LISTENER.to_owned(), kind: ListenerKind::Client });
        Self {
            broker,
            find_api,
            listener,
            client_id: REST_CLIENT_ID.into(),
            reply_memory: MemoryBudget::new(REPLY_BYTES.min(memory_bytes() / 16)),
            lease_check: tokio::sync::Mutex::default(),
        }
    }

    /// The connection that `caller` would have as a Kafka client.
    pub(crate) fn connection(&self, caller: &Caller) -> Arc<ConnectionInfo> {
        let local = SocketAddr::new(caller.local, 0);
        let connection = ConnectionInfo::new(0, caller.peer, local, self.listener.clone());
        if let Some(user) = &caller.user {
            let _ = connection.principal.set(Principal::user(user.clone()));
        }
        Arc::new(connection)
    }

    pub(crate) fn context(
        &self,
        connection: Arc<ConnectionInfo>,
        api_key: ApiKey,
        api_version: i16,
    ) -> RequestContext {
        RequestContext {
            broker: self.broker.clone(),
            connection,
            api_key,
            api_version,
            client_id: Some(self.client_id.clone()),
            now: self.broker.clock.now(),
            reply_memory: self.reply_memory.clone(),
            cost: None,
        }
    }

    /// The response to a Kafka request. `None` where a listener would close the connection.
    pub(crate) async fn handle(
        &self,
        connection: Arc<ConnectionInfo>,
        key: i16,
        version: i16,
        body: Bytes,
    ) -> Option<Bytes> {
        let entry = (self.find_api)(key).filter(|entry| entry.api.serves(version))?;
        let mut context = self.context(connection, entry.api.api_key(), version);
        context.cost = self.broker.client_quotas.are_set().then(|| Arc::new(Cost::new(body.len())));
        let handling = (entry.handler)(&context, body);
        let outcome = if let Some(cost) = &context.cost {
            let mut handling = Box::pin(counted(&context, cost, handling));
            let work_time = &context.connection.work_time;
            poll_fn(|task| work_time.count(self.broker.clock, || handling.as_mut().poll(task)))
                .await
        } else {
            handling.await
        };
        match outcome.ok()? {
            Outcome::Now(reply) => reply.into_body(),
            Outcome::Later(reply) => reply.await.into_body(),
            Outcome::Silent | Outcome::Close => None,
        }
    }

    /// Returns when a fetch would get records or an error.
    pub(crate) async fn watch(&self, watch: &Watch) {
        while self.wait_for_change(watch).await == Ok(false) {}
    }

    /// Returns when another broker may have taken over, which no event announces.
    async fn outdated(&self, partition: &Partition) {
        if partition.is_replicated() {
            let _turn = self.lease_check.lock().await;
            while !self.broker.partitions.may_be_replaced() {
                tokio::time::sleep(LEASE_CHECK).await;
            }
        }
        partition.outdated().await;
    }

    /// Returns true if there is something to fetch, or else false after the next change.
    async fn wait_for_change(&self, watch: &Watch) -> Result<bool, ErrorCode> {
        let waiting = DelayedGuard(Delayed::new(0));
        let topic = TopicId(watch.topic);
        let mut first = None;
        for &(index, offset) in &watch.partitions {
            let index = PartitionIndex(index);
            let partition = self.broker.partitions.get_by_id(topic, index)?;
            partition.check_leader_for_client(LeaderEpoch::NONE)?;
            let has_news = if let Some((group, membership)) = &watch.queue {
                let key = ShareKey {
                    group: group.as_str().into(),
                    partition: TopicIdPartition { topic, index },
                };
                let share = self.broker.shares.open_for_lease(&key, *membership)?;
                share.watch(&waiting.0);
                share.has_news()
            } else {
                let end = partition.readable_end(Isolation::ReadCommitted);
                end.0 > offset || !partition.watch(&waiting.0, Isolation::ReadCommitted, end)
            };
            if has_news {
                return Ok(true);
            }
            first.get_or_insert(partition);
        }
        let first = first.ok_or(ErrorCode::InvalidRequest)?;
        tokio::select! {
            () = waiting.0.completed() => Ok(false),
            () = self.outdated(&first) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }
}
