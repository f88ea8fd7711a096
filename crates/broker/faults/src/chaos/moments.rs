//! The requests that chaos aims at, and the faults for each.

use std::ops::Range;

use gofka_core::error::ErrorCode;
use gofka_wire::ApiKey;

use super::limits::Kind;
use crate::messages::{Effect, REGISTRY_API};

pub(super) type Choice = (Kind, Effect);

/// The name in a request by which chaos counts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Topic,
    Group,
    Transaction,
    /// All requests to the schema registry count together.
    Registry,
}

/// The faults for one API.
#[derive(Debug)]
pub(super) struct Moment {
    pub(super) api: i16,
    pub(super) target: Target,
    /// The first requests for each name get one fault of each list, so a short test meets them.
    /// At most two of the lists make a client retry: Sarama retries three times, KafkaJS five.
    pub(super) opening: &'static [&'static [Choice]],
    /// Later requests get one of these, or one of the opening.
    pub(super) others: &'static [Choice],
    /// The pause before each later fault. Clients have finished their retries by then.
    pub(super) pause_ms: Range<i64>,
}

const fn error(kind: Kind, code: ErrorCode) -> Choice {
    (kind, Effect::Error(code))
}

const LOST_RESPONSE: Choice = (Kind::LostAck, Effect::LoseResponse);
const DISCONNECT: Choice = (Kind::Disconnect, Effect::Disconnect);
const DELAY: Choice = (Kind::Delay, Effect::Delay(400));
const THROTTLE: Choice = (Kind::Delay, Effect::Throttle(200));
const NOT_LEADER: Choice = error(Kind::Error, ErrorCode::NotLeaderOrFollower);
const LOADING: Choice = error(Kind::Error, ErrorCode::CoordinatorLoadInProgress);
/// After a rebalance, the member's next commit would succeed and hide the failed one. After an
/// expulsion, the records are always delivered again.
const OF_COMMITS: &[&[Choice]] =
    &[&[error(Kind::Expel, ErrorCode::UnknownMemberId)], &[(Kind::Rebalance, Effect::Rebalance)]];

/// When the connection closes, the broker releases the records that were to be acknowledged.
const fn of_share_group(api: ApiKey) -> Moment {
    Moment {
        api: api as i16,
        target: Target::Group,
        opening: &[&[DISCONNECT]],
        others: &[LOST_RESPONSE, DELAY],
        pause_ms: 3_000..8_000,
    }
}

pub(super) static MOMENTS: [Moment; 8] = [
    Moment {
        api: ApiKey::Produce as i16,
        target: Target::Topic,
        opening: &[
            &[error(Kind::RejectedWrite, ErrorCode::InvalidRecord)],
            &[
                error(Kind::LostAck, ErrorCode::RequestTimedOut),
                error(Kind::LostAck, ErrorCode::NotEnoughReplicasAfterAppend),
                LOST_RESPONSE,
            ],
            &[NOT_LEADER, error(Kind::Error, ErrorCode::NotEnoughReplicas), DISCONNECT],
        ],
        others: &[DELAY, THROTTLE],
        pause_ms: 1_500..4_000,
    },
    Moment {
        api: ApiKey::Fetch as i16,
        target: Target::Topic,
        opening: &[],
        // KafkaJS can keep its process alive if a fetch loses its connection during a shutdown.
        others: &[NOT_LEADER, DELAY, THROTTLE],
        pause_ms: 2_000..8_000,
    },
    Moment {
        api: ApiKey::OffsetCommit as i16,
        target: Target::Group,
        opening: OF_COMMITS,
        others: &[
            error(Kind::Rebalance, ErrorCode::RebalanceInProgress),
            LOST_RESPONSE,
            LOADING,
            DELAY,
        ],
        pause_ms: 3_000..8_000,
    },
    Moment {
        api: ApiKey::TxnOffsetCommit as i16,
        target: Target::Group,
        opening: OF_COMMITS,
        others: &[LOST_RESPONSE, LOADING, DELAY],
        pause_ms: 3_000..8_000,
    },
    Moment {
        api: ApiKey::EndTxn as i16,
        target: Target::Transaction,
        opening: &[
            &[error(Kind::Fence, ErrorCode::ProducerFenced)],
            &[LOST_RESPONSE, error(Kind::Error, ErrorCode::ConcurrentTransactions)],
        ],
        others: &[error(Kind::Error, ErrorCode::NotCoordinator), DISCONNECT, DELAY],
        pause_ms: 1_500..4_000,
    },
    of_share_group(ApiKey::ShareFetch),
    of_share_group(ApiKey::ShareAcknowledge),
    Moment {
        api: REGISTRY_API,
        target: Target::Registry,
        opening: &[&[(Kind::Registry, Effect::Status(500)), (Kind::Registry, Effect::Status(503))]],
        others: &[],
        pause_ms: 1_500..4_000,
    },
];
