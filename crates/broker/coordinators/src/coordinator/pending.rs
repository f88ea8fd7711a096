//! The reply to a command: it may not be decided yet, and may have to wait for a commit.
//!
//! Given to handlers, which await the reply in their second stage.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::coordinator::DecidedReply;
use gofka_core::error::ErrorCode;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::coordinator_type::CoordinatorType;
use super::shard::ShardRuntime;

/// The reply to one submitted command.
#[derive(Debug)]
pub struct Pending<C: CoordinatorType> {
    state: State<C>,
}

#[derive(Debug)]
enum State<C: CoordinatorType> {
    Refused(ErrorCode),
    Waiting {
        receiver: oneshot::Receiver<DecidedReply<C::Reply>>,
        shard: Arc<ShardRuntime<C>>,
        limit: Duration,
    },
    Decided {
        decided: DecidedReply<C::Reply>,
        shard: Arc<ShardRuntime<C>>,
        limit: Duration,
    },
}

impl<C: CoordinatorType> Pending<C> {
    pub(super) fn refused(error: ErrorCode) -> Self {
        Self { state: State::Refused(error) }
    }

    pub(super) fn waiting(
        receiver: oneshot::Receiver<DecidedReply<C::Reply>>,
        shard: Arc<ShardRuntime<C>>,
        limit: Duration,
    ) -> Self {
        Self { state: State::Waiting { receiver, shard, limit } }
    }

    /// The reply, if it is decided already, whether or not it may be seen: for its size.
    pub fn decided(&mut self) -> Option<&C::Reply> {
        if let State::Waiting { receiver, shard, limit } = &mut self.state {
            self.state = match receiver.try_recv() {
                Ok(decided) => State::Decided { decided, shard: shard.clone(), limit: *limit },
                Err(TryRecvError::Empty) => return None,
                Err(TryRecvError::Closed) => State::Refused(ErrorCode::NotCoordinator),
            };
        }
        match &self.state {
            State::Decided { decided, .. } => Some(&decided.reply),
            State::Refused(_) | State::Waiting { .. } => None,
        }
    }

    /// The reply once it may be seen, or that the shard cannot say.
    pub async fn reply(self) -> C::Reply {
        let (decided, shard, limit) = match self.state {
            State::Refused(error) => return C::unavailable(error),
            State::Decided { decided, shard, limit } => (decided, shard, limit),
            State::Waiting { receiver, shard, limit } => {
                let Ok(decided) = receiver.await else {
                    return C::unavailable(ErrorCode::NotCoordinator);
                };
                (decided, shard, limit)
            }
        };
        let Some(up_to) = decided.committed else { return decided.reply };
        let committed = shard.partition().committed_or_isolated(up_to, shard.epoch());
        match tokio::time::timeout(limit, committed).await {
            Ok(Ok(())) => decided.reply,
            // The shard stays valid if this broker turns out to be the leader still.
            Ok(Err(ErrorCode::NotLeaderOrFollower)) if shard.partition().may_be_outdated() => {
                C::unavailable(ErrorCode::NotCoordinator)
            }
            Ok(Err(error)) => {
                shard.fail(error);
                C::unavailable(coordinator_error(error))
            }
            Err(_) => C::unavailable(coordinator_error(ErrorCode::RequestTimedOut)),
        }
    }
}

/// What a client of the coordinator hears when its shard could not write.
pub(super) fn coordinator_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::NotEnoughReplicasAfterAppend
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge
        | ErrorCode::RecordListTooLarge
        | ErrorCode::InvalidFetchSize => ErrorCode::UnknownServerError,
        other => other,
    }
}
