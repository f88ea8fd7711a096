//! Server-sent events. A stream runs on its connection's task, and ends with that connection.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use gofka_core::containment::contain_future;
use gofka_node::clock::timer_now;
use gofka_rest_format::cursor::Cursor;
use gofka_rest_format::render::{KEEP_ALIVE, STREAM_START, cursor_event, failure_event};
use gofka_rest_format::{Error, Result};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::reader::Reader;
use crate::responses;

/// Half of the time after which nginx and AWS's load balancers close a silent connection.
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(30);
/// After this time, even an idle stream notices that its token has expired.
const WATCH_TIME: Duration = Duration::from_secs(300);
const CHUNK_BYTES: usize = 256 << 10;

struct Events {
    reader: Reader,
    /// Held by the chunk that the socket has not taken yet, so a slow client has only one.
    turn: Arc<Semaphore>,
}

/// Reads once before it responds, so that a bad position gets its status.
pub(super) async fn open(mut reader: Reader) -> Result<Response> {
    reader.client.start_waiting(&mut reader.waiting)?;
    let cursor = reader.cursor.clone();
    let mut events = Box::new(Events { reader, turn: Semaphore::new(1).into() });
    let first = match events.next(Duration::ZERO).await {
        Err(error) if error.is_temporary() => return Ok(try_again(&cursor, &error)),
        first => first?,
    };
    let rest = stream::unfold(Some(events), |events| async {
        let mut events = events?;
        Some(match contain_future(events.next(WATCH_TIME)).await {
            Ok(chunk) => (chunk, Some(events)),
            Err(error) => (failure_event(&error).into(), None),
        })
    });
    // A keep-alive leaves the watches at the leaders in place.
    let rest = stream::unfold(Box::pin(rest), |mut rest| async {
        let next = timeout(KEEP_ALIVE_EVERY, rest.next()).await;
        Some((next.unwrap_or(Some(KEEP_ALIVE.into()))?, rest))
    });
    // Without a first ID, a reconnection would find `from=end` anew, and skip records.
    let start = Bytes::from([STREAM_START, &cursor_event(&cursor)].concat());
    let chunks = stream::iter([start, first]).chain(rest);
    Ok(responses::events(Body::from_stream(chunks.map(Ok::<_, Infallible>))))
}

/// A stream that ends at once, so that its client comes back with `cursor`.
pub(super) fn try_again(cursor: &Cursor, error: &Error) -> Response {
    responses::events([STREAM_START, &cursor_event(cursor), &failure_event(error)].concat().into())
}

impl Events {
    async fn next(&mut self, wait: Duration) -> Result<Bytes> {
        let turn = self.turn.clone().acquire_owned().await.ok();
        let reader = &mut self.reader;
        let before = reader.cursor.clone();
        let bytes = reader.client.gateway.limits.page_bytes(CHUNK_BYTES);
        // Each event has a cursor, whose size grows with the number of partitions.
        let partitions = reader
            .client
            .image()
            .topic_by_id(before.topic)
            .map_or(1, |topic| topic.partitions.len());
        let records = bytes.div_ceil(48 + 4 * before.only().map_or(partitions, |_| 1));
        let found = reader.next(records, bytes, timer_now() + wait).await?;
        let text = if !found.items.is_empty() {
            reader.render(found, |renderer, items, next| renderer.events(items, before, next)).await
        } else if before != reader.cursor {
            cursor_event(&reader.cursor)
        } else {
            KEEP_ALIVE.to_owned()
        };
        reader.client.count_response(text, turn)
    }
}
