//! Fetch, versions 0-3: converts the batches of the response to messages of format 0 or 1.
//!
//! An old consumer advances only past messages. If a partition gives none, because its next
//! offsets are markers or were compacted, the fetch is repeated behind that gap. So the consumer is
//! not stuck, and waits for new records as it does at the end of a log.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::record::{OldFetch, messages_from_batches};
use gofka_node::wire::topic_name;
use gofka_requests::{Outcome, Reply, UndecodableBody, decode};
use gofka_wire::Part;
use gofka_wire::messages::old::fetch::{
    FetchRequest, FetchResponse, RequestPartition, ResponsePartition,
};
use gofka_wire::messages::{Body, Records};
use kafka_protocol::messages::TopicName;
use tokio::time::timeout;

use super::call::Call;
use super::stuck::Place;
use super::workspace::{self, Workspace};

const FORMAT_1_SINCE: i16 = 2;
/// Once a response has this many bytes of messages, its other partitions get none.
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// After this wait for memory, the response has only the messages so far, and the client retries.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(5);
/// The messages of one partition wait this long for the gaps of others.
const GAP_WAIT_MAX: Duration = Duration::from_secs(1);
/// Some clients repeat a fetch at once after an error that they do not know.
const ERROR_DELAY_MAX: Duration = Duration::from_millis(500);

type Key = (TopicName, i32);

/// Reads only in stage two, which does not run while the connection has many unsent responses.
pub(super) fn handle(call: Call, body: Bytes) -> Result<Outcome, UndecodableBody> {
    let request = decode(call.old_version, body)?;
    Ok(Outcome::later(async move { respond(call, request).await.unwrap_or_else(Reply::close) }))
}

async fn respond(mut call: Call, request: FetchRequest) -> Option<Reply> {
    let outcome = call.send_encoded(call.encode(&request).ok()?).await.ok()?;
    let mut reply = outcome.into_reply().await;
    let waits = reply.waits();
    let mut permit = reply.take_permit().unwrap_or_else(|| call.context.reply_memory.permit());

    let max_wait_ms = request.max_wait_ms;
    let mut conversion = Conversion::new(request, Workspace::new(&mut permit, 0));
    let (mut response, mut gaps) = conversion.convert(&call, reply).await?;

    while !gaps.is_empty() {
        let waited = call.context.broker.clock.monotonic().since(call.context.now.monotonic);
        if conversion.message_bytes == 0 {
            let waited_ms = i32::try_from(waited.as_millis()).unwrap_or(i32::MAX);
            conversion.request.max_wait_ms = max_wait_ms.saturating_sub(waited_ms);
            conversion.workspace.start_over(call.context.reply_memory.permit());
        } else if waited > GAP_WAIT_MAX || !conversion.keep_only(&gaps) {
            break;
        }

        let reply = call.send_further(call.encode(&conversion.request)).await;
        let (further, further_gaps) = conversion.convert(&call, reply).await?;
        merge(&mut response, further);
        gaps = further_gaps;
    }
    conversion.hide_last_gaps(&mut response);

    if conversion.has_failed && conversion.message_bytes == 0 {
        conversion.workspace.start_over(call.context.reply_memory.permit());
        let max_wait = Duration::from_millis(max_wait_ms.try_into().unwrap_or(0));
        tokio::time::sleep(max_wait.min(ERROR_DELAY_MAX)).await;
    }

    let reply = Reply::parts(response.parts(call.old_version)).with_errors(conversion.errors);
    let reply = reply.after(waits);
    permit.release_to(reply.len());

    // Without a permit, the response waits for memory in the connection's queue.
    Some(if permit.try_hold(reply.len()) { reply.with_permit(permit) } else { reply })
}

/// The partitions that had batches without messages, and whether records follow those.
type Gaps = HashMap<Key, bool>;

/// The conversion of the responses to one old request.
struct Conversion<'a> {
    /// Its offsets move past the gaps.
    request: FetchRequest,
    workspace: Workspace<'a>,
    message_bytes: usize,
    /// The offsets that each partition has passed without a message.
    passed: HashMap<Key, Range<i64>>,
    errors: Vec<ErrorCode>,
    /// Whether a partition could not be converted.
    has_failed: bool,
}

impl<'a> Conversion<'a> {
    fn new(request: FetchRequest, workspace: Workspace<'a>) -> Self {
        Self {
            request,
            workspace,
            message_bytes: 0,
            passed: HashMap::new(),
            errors: Vec::new(),
            has_failed: false,
        }
    }

    /// Lets a partition end before its last gap, because a consumer recognizes the end by its own
    /// offset, which cannot pass that gap.
    fn hide_last_gaps(&self, response: &mut FetchResponse) {
        for topic in &mut response.responses {
            for partition in &mut topic.partitions {
                let key = (topic.topic.clone(), partition.partition_index);
                if let Some(gap) = self.passed.get(&key)
                    && gap.end == partition.high_watermark
                {
                    partition.high_watermark = gap.start;
                }
            }
        }
    }

    /// Limits the request to the records behind `gaps`, and returns whether there are any.
    fn keep_only(&mut self, gaps: &Gaps) -> bool {
        for topic in &mut self.request.topics {
            let has_more = |index| gaps.get(&(topic.topic.clone(), index)) == Some(&true);
            topic.partitions.retain(|target| has_more(target.partition));
        }
        self.request.topics.retain(|topic| !topic.partitions.is_empty());
        self.request.max_wait_ms = 0;

        !self.request.topics.is_empty()
    }

    /// Decodes and converts a response of the handler.
    async fn convert(&mut self, call: &Call, reply: Reply) -> Option<(FetchResponse, Gaps)> {
        let reply_bytes = reply.len();
        self.errors.extend(reply.errors());
        if timeout(MEMORY_WAIT_MAX, self.workspace.reserve(reply_bytes)).await.is_err() {
            // A throttled client gets the same response without partitions.
            return Some(Default::default());
        }
        self.workspace.keep(reply_bytes);

        let body = workspace::run(reply_bytes, || reply.into_body())?;
        let mut response = decode(call.context.api_version, body).ok()?;
        let gaps = self.convert_partitions(call, &mut response).await;
        self.workspace.release(reply_bytes);
        Some((response, gaps))
    }

    async fn convert_partitions(&mut self, call: &Call, response: &mut FetchResponse) -> Gaps {
        let magic = i8::from(call.old_version >= FORMAT_1_SINCE);
        let wanted = usize::try_from(self.request.max_bytes).unwrap_or(0);
        let mut response_bytes_max = wanted.clamp(1, RESPONSE_BYTES_MAX);
        let mut targets = targets_by_partition(&mut self.request);
        let mut gaps = Gaps::new();

        for topic in &mut response.responses {
            // A slice would keep the unconverted records in memory.
            topic.topic = topic_name(topic.topic.as_str());

            for partition in &mut topic.partitions {
                let records = take_records(partition);
                let room = response_bytes_max.saturating_sub(self.message_bytes);
                if records.is_empty() || room == 0 || self.workspace.is_spent() {
                    continue;
                }
                let key = (topic.topic.clone(), partition.partition_index);
                let Some(target) = targets.get_mut(&key) else { continue };

                let max_bytes = usize::try_from(target.partition_max_bytes).unwrap_or(0).min(room);
                let fetch = OldFetch { magic, from: Offset(target.fetch_offset), max_bytes };
                let conversion = |limit| messages_from_batches(&records, fetch, limit);
                let converted = self.workspace.convert(records.len(), conversion);
                let Ok(converted) = timeout(MEMORY_WAIT_MAX, converted).await else {
                    response_bytes_max = 0;
                    continue;
                };

                let offset = self.passed.get(&key).map_or(fetch.from, |gap| Offset(gap.start));
                let place = Place { topic: topic.topic.as_str(), partition: key.1, offset };
                match place.check(&call.context, converted) {
                    Ok(set) if !set.bytes.is_empty() => {
                        self.workspace.keep(set.bytes.len());
                        self.message_bytes += set.bytes.len();
                        partition.records = Some(Records(vec![Bytes::from(set.bytes).into()]));
                    }
                    Ok(set) if set.next_offset > fetch.from => {
                        target.fetch_offset = set.next_offset.0;
                        let passed = self.passed.entry(key.clone()).or_insert(fetch.from.0..0);
                        passed.end = set.next_offset.0;
                        gaps.insert(key, set.next_offset.0 < partition.high_watermark);
                    }
                    Ok(_) => {}
                    Err(code) => {
                        partition.error_code = code.code();
                        partition.high_watermark = -1;
                        self.errors.push(code);
                        self.has_failed = true;
                    }
                }
            }
        }
        gaps
    }
}

fn targets_by_partition(request: &mut FetchRequest) -> HashMap<Key, &mut RequestPartition> {
    let mut targets = HashMap::new();
    for topic in &mut request.topics {
        for target in &mut topic.partitions {
            targets.insert((topic.topic.clone(), target.partition), target);
        }
    }
    targets
}

/// Replaces the partitions of `response` that `further` has too.
fn merge(response: &mut FetchResponse, further: FetchResponse) {
    response.throttle_time_ms = response.throttle_time_ms.max(further.throttle_time_ms);

    let mut newer = HashMap::new();
    for topic in further.responses {
        for partition in topic.partitions {
            newer.insert((topic.topic.clone(), partition.partition_index), partition);
        }
    }

    for topic in &mut response.responses {
        for partition in &mut topic.partitions {
            if let Some(newer) = newer.remove(&(topic.topic.clone(), partition.partition_index)) {
                *partition = newer;
            }
        }
    }
}

/// Leaves an empty field, because some clients refuse a null.
fn take_records(partition: &mut ResponsePartition) -> Bytes {
    let records = partition.records.replace(Records::default());
    match records.and_then(|mut records| records.0.pop()) {
        Some(Part::Bytes(bytes)) => bytes,
        _ => Bytes::new(),
    }
}
