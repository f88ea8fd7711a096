//! Puts a time limit on every wait for the store.
//!
//! An HTTP request ends when it is dropped. A call on a directory does not: on a network drive that
//! hangs, it keeps its thread. Such calls are counted until they end, and no new ones begin while
//! there are too many, so that local reads always find a thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};

use super::Response;
use crate::error::StoreError;

const HANGING_CALLS_MAX: usize = 4;

/// `remote.storage.timeout.ms`
#[derive(Clone, Debug)]
pub(super) struct Deadline {
    limit: Duration,
    /// The calls that have timed out and are still running; `None` for a cloud store.
    hanging: Option<Arc<AtomicUsize>>,
}

impl Deadline {
    pub(super) fn new(limit: Duration, is_directory: bool) -> Self {
        Self { limit, hanging: is_directory.then(Arc::default) }
    }

    /// The same with `factor` times the limit.
    pub(super) fn times(&self, factor: u32) -> Self {
        Self { limit: self.limit.saturating_mul(factor), ..self.clone() }
    }

    /// Fails if `request` takes too long.
    pub(super) fn within<T: 'static>(
        &self,
        request: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Response<'static, T> {
        let (Self { limit, hanging }, mut request) = (self.clone(), request.boxed());
        let limited = async move {
            if hanging.as_ref().is_some_and(|count| count.load(Relaxed) >= HANGING_CALLS_MAX) {
                return Err(StoreError::Failed(
                    "earlier calls on the directory still hang".to_owned(),
                ));
            }
            if let Ok(result) = tokio::time::timeout(limit, &mut request).await {
                return result;
            }
            if let Some(count) = hanging {
                count.fetch_add(1, Relaxed);
                // This task cannot be awaited, because it may never end.
                tokio::spawn(request.map(move |_| count.fetch_sub(1, Relaxed)));
            }
            let ms = limit.as_millis();
            Err(StoreError::Failed(format!(
                "no response within {ms} ms (remote.storage.timeout.ms)"
            )))
        };
        limited.boxed()
    }

    /// Fails if the next item of `items` takes too long.
    pub(super) fn each_within<T: Send + 'static>(
        &self,
        items: BoxStream<'static, Result<T, StoreError>>,
    ) -> BoxStream<'static, Result<T, StoreError>> {
        let deadline = self.clone();
        let next = move |mut items: BoxStream<'static, Result<T, StoreError>>| {
            deadline.within(async move { Ok(items.try_next().await?.map(|item| (item, items))) })
        };
        stream::try_unfold(items, next).boxed()
    }
}
