//! Puts a time limit on every wait for the store.
//!
//! An HTTP request ends when it is dropped. A call on a directory does not: on a network drive that
//! hangs, it keeps its thread. Such calls are counted until they end, and no new ones begin while
//! there are too many, so that local reads always find a thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};

use super::Response;
use crate::error::StoreError;

const HANGING_CALLS_MAX: usize = 4;
/// An upload gets one more timeout for each multiple of this size.
const BYTES_PER_TIMEOUT: usize = 8 << 20;
/// A smaller upload fails because of the store, and not because of a full link.
const LARGE_UPLOAD_BYTES: usize = 1 << 20;
const DOUBLINGS_MAX: u32 = 4;

/// `remote.storage.timeout.ms`
#[derive(Clone, Debug)]
pub(super) struct Deadline {
    limit: Duration,
    /// The calls that have timed out and are still running; `None` for a cloud store.
    hanging: Option<Arc<AtomicUsize>>,
    /// How often the limit of large uploads has doubled.
    doublings: Arc<AtomicU32>,
}

impl Deadline {
    pub(super) fn new(limit: Duration, is_directory: bool) -> Self {
        Self { limit, hanging: is_directory.then(Arc::default), doublings: Arc::default() }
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
        let (Self { limit, hanging, .. }, mut request) = (self.clone(), request.boxed());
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

    /// The same for an upload of `bytes`. Its progress is not visible, and on a slow link every
    /// attempt would miss a fixed limit. So a late failure doubles the limit of the next ones.
    pub(super) fn upload_within(
        &self,
        bytes: usize,
        upload: impl Future<Output = Result<(), StoreError>> + Send + 'static,
    ) -> Response<'static, ()> {
        let usual = self.times(1 + (bytes / BYTES_PER_TIMEOUT) as u32);
        if bytes < LARGE_UPLOAD_BYTES {
            return usual.within(upload);
        }

        let doublings = self.doublings.load(Relaxed);
        let mut limited = usual.times(1 << doublings).within(upload);
        let judged = async move {
            if let Ok(result) = tokio::time::timeout(usual.limit / 2, &mut limited).await {
                return result.inspect(|()| usual.doublings.store(0, Relaxed));
            }

            let doubled = (doublings + 1).min(DOUBLINGS_MAX);
            limited.await.inspect_err(|_| usual.doublings.store(doubled, Relaxed))
        };
        judged.boxed()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn large_uploads_on_a_slow_link_succeed_after_a_few_attempts() {
        let deadline = Deadline::new(Duration::from_secs(10), false);
        let succeeds = async |bytes, seconds| {
            let upload = tokio::time::sleep(Duration::from_secs(seconds)).map(Ok);
            deadline.upload_within(bytes, upload).await.is_ok()
        };

        for expected in [false, false, true, true] {
            assert_eq!(succeeds(LARGE_UPLOAD_BYTES, 35).await, expected);
        }
        assert!(!succeeds(100, 35).await);

        assert!(succeeds(LARGE_UPLOAD_BYTES, 1).await);
        assert!(!succeeds(LARGE_UPLOAD_BYTES, 11).await);
    }
}
