//! A broker is one member of a share group for all its HTTP workers of a topic.
//!
//! That initializes the group's state, and refuses a reset while workers are active. The task of a
//! membership leaves the group once no request has used it for the duration of a lock.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{TopicId, Uuid};
use gofka_node::clock::timer_now;
use gofka_node::tasks::Tasks;
use gofka_node::wire::topic_name;
use gofka_raft::TopicImage;
use gofka_rest_format::{Error, Result};
use kafka_protocol::messages::{GroupId, ShareGroupHeartbeatRequest};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::Admitted;
use crate::backoff::Backoff;
use crate::client::{Client, check_code};

const MEMBERSHIPS_MAX: usize = 10_000;
const JOIN_LIMIT: Duration = Duration::from_secs(15);
const LEAVE_LIMIT: Duration = Duration::from_millis(500);
/// The heartbeat interval until the coordinator has assigned all partitions.
const SOON: Duration = Duration::from_millis(50);
const JOINING: i32 = 0;
const LEAVING: i32 = -1;

type Key = (String, TopicId);

/// The memberships of one broker.
#[derive(Default)]
pub(crate) struct Queues {
    memberships: Mutex<HashMap<Key, Arc<Membership>>>,
    tasks: Tasks,
}

pub(super) struct Membership {
    /// Random. It tells leaders that the group may have been reset since an earlier membership.
    pub(super) number: i32,
    /// Only one worker waits at the leaders, so that a job does not wake all of them.
    pub(super) watching: tokio::sync::Mutex<()>,
    last_used: Mutex<Instant>,
    joined: watch::Sender<Option<Result<()>>>,
}

/// A request's hold on a membership.
pub(super) struct InUse(pub(super) Arc<Membership>);

impl Drop for InUse {
    fn drop(&mut self) {
        *self.0.last_used.lock() = timer_now();
    }
}

impl Queues {
    /// Joins `group` if necessary, and stays at least while the result is held.
    pub(super) fn keep(
        self: &Arc<Self>,
        client: &Client,
        group: &str,
        topic: &TopicImage,
    ) -> Result<InUse> {
        let key = (group.to_owned(), topic.id);
        let mut memberships = self.memberships.lock();
        if let Some(membership) = memberships.get(&key) {
            return Ok(InUse(membership.clone()));
        }
        if memberships.len() >= MEMBERSHIPS_MAX {
            return Err(Error::new(
                503,
                format!("this broker already serves {MEMBERSHIPS_MAX} queues over HTTP"),
            ));
        }
        let id = Uuid::new_v4();
        let membership = Arc::new(Membership {
            number: id.as_u128() as i32,
            watching: tokio::sync::Mutex::default(),
            last_used: Mutex::new(timer_now()),
            joined: watch::Sender::new(None),
        });
        memberships.insert(key.clone(), membership.clone());
        // Heartbeats return no records, and ACLs apply to each of them.
        let admitted = Admitted {
            caller: client.admitted.caller.clone(),
            slot: None,
            is_valid: Box::new(|_| false),
        };
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(group.to_owned().into()))
            .with_member_id(id.to_string().into())
            .with_subscribed_topic_names(Some(vec![topic_name(topic.name.as_str())]));
        let client = Client::new(client.gateway.clone(), admitted);
        self.tasks.spawn(
            Member { queues: self.clone(), key, membership: membership.clone(), client, request }
                .run(),
        );
        Ok(InUse(membership))
    }

    pub(crate) async fn join(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}

impl Membership {
    /// Waits until the group's state for the topic exists.
    pub(super) async fn joined(&self) -> Result<()> {
        let mut joined = self.joined.subscribe();
        let _ = timeout(JOIN_LIMIT, joined.wait_for(Option::is_some)).await;
        joined.borrow().clone().unwrap_or_else(|| Err(ErrorCode::CoordinatorNotAvailable.into()))
    }
}

/// The task of a membership.
struct Member {
    queues: Arc<Queues>,
    key: Key,
    membership: Arc<Membership>,
    client: Client,
    request: ShareGroupHeartbeatRequest,
}

impl Member {
    async fn run(mut self) {
        let draining = self.client.gateway.draining.clone();
        let ended = draining.run_until_cancelled(self.stay()).await;
        if let Err(error) =
            ended.unwrap_or_else(|| Err(Error::new(503, "this broker is stopping. Try again")))
        {
            // The next lease joins again, as its own user.
            self.queues.memberships.lock().remove(&self.key);
            self.membership.joined.send_modify(|joined| {
                joined.get_or_insert(Err(error));
            });
        }
        if self.request.member_epoch != JOINING {
            self.request.member_epoch = LEAVING;
            let _ = timeout(LEAVE_LIMIT, self.heartbeat()).await;
        }
    }

    async fn stay(&mut self) -> Result<()> {
        let mut backoff = Backoff::default();
        while !self.retire_if_idle() {
            let image = self.client.image();
            let topic = image.topic_by_id(self.key.1).ok_or(ErrorCode::UnknownTopicId)?;
            let (interval, assigned) = match self.heartbeat().await {
                Ok(response) => response,
                Err(error) => {
                    backoff.retry(error).await?;
                    continue;
                }
            };
            backoff = Backoff::default();
            if assigned > 0 {
                self.membership.joined.send_replace(Some(Ok(())));
            }
            tokio::select! {
                () = sleep(if assigned < topic.partitions.len() { SOON } else { interval }) => {}
                () = self.client.gateway.changed(&image, topic.name.as_str()) => {}
            }
        }
        Ok(())
    }

    fn retire_if_idle(&self) -> bool {
        let lock_duration =
            self.client.gateway.broker.shares.lock_duration(&self.key.0.as_str().into());
        let mut memberships = self.queues.memberships.lock();
        // The table and this task have one reference each.
        let is_idle = Arc::strong_count(&self.membership) == 2
            && *self.membership.last_used.lock() + lock_duration < timer_now();
        if is_idle {
            memberships.remove(&self.key);
        }
        is_idle
    }

    /// Returns the heartbeat interval, and the number of assigned partitions.
    async fn heartbeat(&mut self) -> Result<(Duration, usize)> {
        let coordinator = self.client.gateway.broker.groups.find(&self.key.0).await?;
        let response = self.client.call(coordinator, 1, &self.request).await?;
        if matches!(
            response.error_code.into(),
            ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch
        ) {
            self.request.member_epoch = JOINING;
        }
        check_code(response.error_code, response.error_message.as_ref())?;
        self.request.member_epoch = response.member_epoch;
        let topics = response.assignment.iter().flat_map(|assignment| &assignment.topic_partitions);
        let assigned = topics.map(|topic| topic.partitions.len()).sum();
        Ok((Duration::from_millis(response.heartbeat_interval_ms.max(0) as u64), assigned))
    }
}
