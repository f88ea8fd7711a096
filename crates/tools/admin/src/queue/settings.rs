//! The names and defaults of the settings that make a share group a queue.

pub const BACKOFF: &str = "share.retry.backoff.ms";
pub const COPY: &str = "errors.deadletterqueue.copy.record.enable";
pub const DELIVERY_LIMIT: &str = "share.delivery.count.limit";
pub const RESET: &str = "share.auto.offset.reset";
pub const BACKOFF_MS: &str = "30000";
pub const TAKES_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";
