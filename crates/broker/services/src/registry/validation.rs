//! `schema.validation`: rejects batches with records whose schema is not registered for their
//! topic.
//!
//! Called by Produce, only for topics with that setting. Only the schema id of a record is checked,
//! not its data. A registration is remembered for a short time, and beyond that while the registry
//! is unavailable, so that producers do not depend on the registry's leader.

use std::collections::HashMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use gofka_core::error::ErrorCode;
use gofka_core::record::{Batch, BatchRejection, RecordError, RecordWalk, split};
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_schema::framing::{self, SchemaId};
use parking_lot::Mutex;
use uuid::Uuid;

use super::messages::{Query, Registration};
use super::router::Router;

/// How long a schema is still accepted after it was deleted.
const REMEMBERED: Duration = Duration::from_secs(10);
/// The registrations that are remembered. One more makes the broker forget them all.
const REMEMBERED_MAX: usize = 100_000;
/// How long a Produce request waits for the registry, for all of its batches together.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// The wait for the registry's answer about an id that was registered before.
const RENEWAL_LIMIT: Duration = Duration::from_millis(200);
/// The size of a batch after decompression.
const DECOMPRESSED_MAX: usize = 64 << 20;

/// Checks the batches that one broker receives.
#[derive(Debug)]
pub struct Validator {
    router: Router,
    clock: Clock,
    /// When each registration has to be confirmed again.
    confirmed: Mutex<HashMap<Registration, MonotonicMs>>,
}

/// Whether it is a key, the schema id, and the position of the first record that has it.
type Found = (bool, SchemaId, i32);

impl Validator {
    pub(super) fn new(router: Router, clock: Clock) -> Self {
        Self { router, clock, confirmed: Mutex::default() }
    }

    /// When a Produce request that arrives now stops waiting for the registry.
    pub fn deadline(&self) -> MonotonicMs {
        self.clock.monotonic().after(REQUEST_LIMIT)
    }

    /// Checks the `keys` and the `values` in `records`, which a producer has sent to `topic`.
    pub async fn check(
        &self,
        topic: &str,
        records: Bytes,
        (keys, values): (bool, bool),
        deadline: MonotonicMs,
    ) -> Result<(), BatchRejection> {
        // The append rejects a request with more than one batch.
        let Some(batch) = split(records)?.into_iter().next() else { return Ok(()) };
        batch.check_crc()?;
        for (is_key, id, index) in schema_ids(&batch, keys, values)? {
            let registration = Registration { topic: topic.to_owned(), is_key, id };
            if !self.is_registered(registration, deadline).await? {
                let part = part(is_key);
                let id = match id {
                    SchemaId::Id(id) => format!("id {id}"),
                    SchemaId::Guid(guid) => format!("GUID {}", Uuid::from_bytes(guid)),
                };
                let why = format!(
                    "the {part} has the schema {id}, which is not registered for this topic. \
                     Register the schema under the subject {topic}-{part}"
                );
                return Err(invalid_record(index, why));
            }
        }
        Ok(())
    }

    async fn is_registered(
        &self,
        registration: Registration,
        deadline: MonotonicMs,
    ) -> Result<bool, BatchRejection> {
        let now = self.clock.monotonic();
        let mut limit = deadline.since(now);
        if let Some(until) = self.confirmed.lock().get_mut(&registration) {
            if now < *until {
                return Ok(true);
            }
            // Other batches are accepted while this one asks.
            *until = now.after(REMEMBERED);
            limit = limit.min(RENEWAL_LIMIT);
        }
        self.ask_registry(registration, limit).await
    }

    fn ask_registry(
        &self,
        registration: Registration,
        limit: Duration,
    ) -> BoxFuture<'_, Result<bool, BatchRejection>> {
        Box::pin(async move {
            let now = self.clock.monotonic();
            let reply = self.router.ask(&Query::Registration(registration.clone()), limit).await;
            let mut confirmed = self.confirmed.lock();
            match reply.response.status {
                200 => {
                    if confirmed.len() >= REMEMBERED_MAX {
                        confirmed.clear();
                    }
                    confirmed.insert(registration, now.after(REMEMBERED));
                    Ok(true)
                }
                404 => {
                    confirmed.remove(&registration);
                    Ok(false)
                }
                503 => Err(BatchRejection::new(
                    ErrorCode::InvalidRecord,
                    "the topic has schema.validation, but _schemas does not belong to Gofka's \
                     schema registry. Hand that topic over, or set schema.validation=none",
                )),
                _ if confirmed.contains_key(&registration) => Ok(true),
                // Producers retry this error, and know that nothing was appended.
                _ => Err(BatchRejection::new(
                    ErrorCode::NotEnoughReplicas,
                    "the schema id cannot be validated, because _schemas has no available leader",
                )),
            }
        })
    }
}

/// The different schemas of a batch, in the order of their first records.
fn schema_ids(batch: &Batch, keys: bool, values: bool) -> Result<Vec<Found>, BatchRejection> {
    let payload = batch.view().uncompressed(DECOMPRESSED_MAX)?;
    let mut walk = RecordWalk::new(&payload, batch.header.record_count);
    let (mut first, mut last) = (HashMap::new(), [None; 2]);
    let mut index = 0;
    while let Some(record) = walk.next_record()? {
        for (is_key, is_checked, data) in [(true, keys, record.key), (false, values, record.value)]
        {
            let Some(data) = data.filter(|_| is_checked) else { continue };
            let header = framing::find_header(is_key, record.headers());
            let Some((id, _)) = framing::split(header.unwrap_or(data)) else {
                let why = format!(
                    "the {} has no schema id, but the topic has schema.validation. Use a \
                     serializer that works with the schema registry",
                    part(is_key)
                );
                return Err(invalid_record(index, why));
            };
            if last[usize::from(is_key)].replace(id) != Some(id) {
                first.entry((is_key, id)).or_insert(index);
            }
        }
        index += 1;
    }
    let mut found: Vec<Found> =
        first.into_iter().map(|((is_key, id), at)| (is_key, id, at)).collect();
    found.sort_by_key(|(is_key, _, at)| (*at, !is_key));
    Ok(found)
}

const fn part(is_key: bool) -> &'static str {
    if is_key { "key" } else { "value" }
}

fn invalid_record(batch_index: i32, message: String) -> BatchRejection {
    let record_errors = vec![RecordError { batch_index, message: message.clone() }];
    BatchRejection { error: ErrorCode::InvalidRecord, message, record_errors }
}
