//! Before a leader appends transactional records, it adds the partition to the transaction or
//! verifies that it was added (KIP-890). Otherwise records could arrive after the marker and leave
//! a hanging transaction.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicPartition;
use gofka_core::txn::{Add, Command, Reply};
use gofka_node::clock::timer_now;

use super::{TransactionCoordinator, TransactionReporter, wire};

/// For the coordinator's answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// Why partitions are not part of a transaction; all others are.
pub type Excluded = BTreeMap<TopicPartition, ErrorCode>;

impl TransactionCoordinator {
    /// Asks the coordinator of a transaction, wherever that is. `see` tells where the transaction
    /// stands in the partitions; what it saw before it was asked holds for who appends.
    pub async fn include<Seen: PartialEq>(
        &self,
        add: Add,
        see: impl Fn() -> Seen,
    ) -> (Seen, Excluded) {
        let TransactionReporter { pause, retry_timeout, .. } = *self.reporter();
        let mut waited = Duration::ZERO;
        loop {
            let seen = see();
            let asked_at = timer_now();
            let excluded = self.include_once(&add).await;
            // The producer begins its next transaction while the last one is still being ended: its
            // marker may come now, and be none of this one's.
            let is_early = excluded.values().any(|code| *code == ErrorCode::ConcurrentTransactions);
            let is_over = if is_early { waited >= retry_timeout } else { see() == seen };
            if is_over || add.only_asks {
                return (seen, excluded);
            }
            if is_early {
                // The coordinator has held the request for this time, unless its release is older.
                tokio::time::sleep_until(asked_at + pause).await;
            }
            waited += pause;
        }
    }

    async fn include_once(&self, add: &Add) -> Excluded {
        let refuse = |code| add.partitions.iter().map(|name| (name.clone(), code)).collect();
        let leader = match self.find(add.id.as_str()).await {
            Ok(leader) => leader,
            Err(error) => return refuse(error),
        };
        let TransactionReporter { options, links, .. } = self.reporter();
        if leader != options.node {
            let body = wire::encode_add(add);
            let answer = links.call(leader, wire::ADD, body, ANSWER_LIMIT).await;
            let Some(mut outcomes) = answer.ok().and_then(wire::decode_added) else {
                return refuse(ErrorCode::NetworkException);
            };
            outcomes.retain(|_, code| *code != ErrorCode::None);
            return outcomes;
        }
        let (id, command) = (add.id.as_str(), Command::Add(add.clone()));
        match self.submit(id, options.clock.now(), command).reply().await {
            Reply::Missing(Ok(missing)) => {
                missing.into_iter().map(|name| (name, ErrorCode::TransactionAbortable)).collect()
            }
            Reply::Missing(Err(error)) | Reply::Unavailable(error) => refuse(error),
            _ => refuse(ErrorCode::UnknownServerError),
        }
    }
}
