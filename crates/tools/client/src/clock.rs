//! The only module of this crate that reads a clock.

#[expect(clippy::disallowed_methods, reason = "it gives the time to everything else")]
pub(crate) fn now() -> tokio::time::Instant {
    tokio::time::Instant::now()
}
