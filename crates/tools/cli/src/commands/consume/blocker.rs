//! The open transaction that blocks consumers of a partition: its ID, and whether it will end.
//!
//! Used by `committed.rs` while it waits. Old brokers do not report this information.

use gofka_admin::Result;
use gofka_admin::list::time;
use gofka_client::blocking::Client;
use kafka_protocol::messages::ListTransactionsRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde_json::Value;

use crate::commands::transaction::{Producer, described, hanging, listed, partitions, producers};

/// An open transaction, as far as the brokers report it.
#[derive(Debug)]
pub(crate) struct Blocker {
    producer_id: i64,
    /// The transactional id, and when it began in ms since 1970; `None` where no coordinator knows
    /// of it.
    owner: Option<(String, i64)>,
    /// The timestamp of its newest record in the partition.
    newest_ms: i64,
}

impl Blocker {
    /// The transaction open at `offset` of the only partition in `topic`; `None` if it has ended.
    pub(crate) fn find(
        client: &mut Client,
        topic: &MetadataResponseTopic,
        offset: i64,
    ) -> Result<Option<Self>> {
        let topic = std::slice::from_ref(topic);
        let is_it = |it: &Producer| it.state.current_txn_start_offset == offset;
        let Some(found) = producers(client, topic)?.into_iter().find(is_it) else {
            return Ok(None);
        };
        let producer_id = found.state.producer_id;
        let newest_ms = found.state.last_timestamp;
        let its = ListTransactionsRequest::default().with_producer_id_filters(vec![producer_id]);
        for (_, listed) in listed(client, &its)? {
            let id = listed.transactional_id.as_str();
            let described = described(client, id)?;
            if partitions(&described).any(|name| name == found.name()) {
                let owner = Some((id.to_owned(), described.transaction_start_time_ms));
                return Ok(Some(Self { producer_id: producer_id.0, owner, newest_ms }));
            }
        }
        let hangs = hanging(client, topic, i64::MAX)?.iter().any(is_it);
        Ok(hangs.then_some(Self { producer_id: producer_id.0, owner: None, newest_ms }))
    }

    /// Whether the transaction is hanging, so that it will never end by itself.
    pub(crate) fn hangs(&self) -> bool {
        self.owner.is_none()
    }
}

impl std::fmt::Display for Blocker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { producer_id, owner, newest_ms } = self;
        let shown = |ms| match time(ms) {
            Value::String(time) => time,
            _ => "an unknown time".to_owned(),
        };
        match owner {
            Some((id, began_ms)) => write!(
                f,
                "a transaction of {id} (producer ID {producer_id}) has been open since {}",
                shown(*began_ms)
            ),
            None => write!(
                f,
                "a transaction of producer ID {producer_id} is hanging; its newest record was \
                 written at {}",
                shown(*newest_ms)
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_is_named_as_far_as_it_is_known() {
        let owner = Some(("pays".to_owned(), 1_769_860_800_000));
        let open = Blocker { producer_id: 7, owner, newest_ms: 0 };
        let shown =
            "a transaction of pays (producer ID 7) has been open since 2026-01-31T12:00:00Z";
        assert_eq!((open.to_string().as_str(), open.hangs()), (shown, false));
        let lost = Blocker { producer_id: 7, owner: None, newest_ms: -1 };
        let shown = "a transaction of producer ID 7 is hanging; its newest record was written at \
                     an unknown time";
        assert_eq!((lost.to_string().as_str(), lost.hangs()), (shown, true));
    }
}
