//! Reports an old consumer that cannot get past an offset, in the log and to `gofka doctor`.
//!
//! Such consumers say nothing themselves: they do not know the error code, or they drop records.

use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::record::{BatchError, MessageSet};
use gofka_requests::RequestContext;

const UPGRADE: &str = "Upgrade the client, or set its Kafka version to 2.1 or later";
const GAP: &str = "that offset is a transaction marker or was compacted, and the client drops the \
                   records after it. pykafka needs compacted_topic=True";

/// The offset that a consumer has asked for.
#[derive(Clone, Copy, Hash)]
pub(super) struct Place<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) offset: Offset,
}

impl Place<'_> {
    /// Returns the messages for this place, or the error code. Reports a consumer that is stuck.
    pub(super) fn check(
        self,
        context: &RequestContext,
        converted: Result<MessageSet, BatchError>,
    ) -> Result<MessageSet, ErrorCode> {
        let (code, reason) = match converted {
            Ok(set) if set.bytes.is_empty() && set.is_before_zstd => {
                (ErrorCode::UnsupportedCompressionType, "it is compressed with zstd".to_owned())
            }
            Ok(set) => {
                self.check_gap(context, &set);
                return Ok(set);
            }
            Err(error @ BatchError::TooLarge { .. }) => {
                (ErrorCode::MessageTooLarge, error.to_string())
            }
            Err(error) => (ErrorCode::CorruptMessage, error.to_string()),
        };

        let problem = format_args!(
            "cannot convert a batch of topic {} for client {:?}, which reads only formats from \
             before Kafka 0.11: {reason}. {UPGRADE}",
            self.topic,
            context.client_shown(),
        );
        context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
        self.note(context, &format!("its next batch cannot be converted: {reason}"));
        Err(code)
    }

    fn check_gap(self, context: &RequestContext, set: &MessageSet) {
        let is_gap = set.first_offset.is_some_and(|first| first > self.offset);
        if !is_gap || !context.broker.metrics.old_clients.note_gap((context.connection.id, self)) {
            return;
        }

        let problem = format_args!("client {:?} {}", context.client_shown(), self.describe(GAP));
        context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
        self.note(context, GAP);
    }

    fn note(self, context: &RequestContext, reason: &str) {
        let clients = &context.broker.metrics.old_clients;
        clients.note_stuck(context.client_shown(), self.describe(reason), context.now.monotonic);
    }

    fn describe(self, reason: &str) -> String {
        let Self { topic, partition, offset } = self;
        format!("is stuck at offset {offset} of {topic}-{partition}, because {reason}")
    }
}
