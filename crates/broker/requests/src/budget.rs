//! Limits the size of a response when a small request can ask for a lot of stored data: the same
//! item many times, or very many items at once.
//!
//! Called by the describe handlers. An item that does not fit is replaced by an error, so that the
//! client still receives the rest of the response.

use tokio::sync::{Semaphore, SemaphorePermit};

/// Bytes that one response may take, as a decoded message and on the wire together.
const ANSWER_BYTES_MAX: usize = 32 << 20;
/// The memory that one codec structure takes, including its encoded form.
const STRUCTURE_BYTES: usize = 200;

/// The error message for a request that asks for too much at once.
pub const TOO_MUCH: &str = "The response would be too large. Request fewer items at a time.";

/// How many parts are built before the task yields.
const PARTS_PER_TURN: usize = 64;

/// The size above which a response counts as large.
const SMALL_BYTES: usize = 1 << 20;
/// Limits how many large responses are built at a time, across all connections.
static MAKING: Semaphore = Semaphore::const_new(2);

/// The remaining budget of one response.
#[derive(Debug)]
pub struct ResponseLimit {
    left: usize,
    parts: usize,
    spent: bool,
    making: Option<SemaphorePermit<'static>>,
}

impl Default for ResponseLimit {
    fn default() -> Self {
        Self { left: ANSWER_BYTES_MAX, parts: 0, spent: false, making: None }
    }
}

impl ResponseLimit {
    /// Reserves space for a part with `structures` messages and `bytes` of strings or blobs in
    /// total. Returns false if the part does not fit; nothing fits after that.
    pub fn take(&mut self, structures: usize, bytes: usize) -> bool {
        // Strings and blobs exist twice: decoded and encoded.
        let cost = structures * STRUCTURE_BYTES + bytes * 2;
        self.spent |= cost > self.left;
        if !self.spent {
            self.left -= cost;
        }
        !self.spent
    }

    /// Whether a part did not fit, so that later parts need not be looked up.
    pub fn is_spent(&self) -> bool {
        self.spent
    }

    /// Called before each part of a response that is built in stage one, so that a request for very
    /// many items does not block other tasks. Also limits concurrent large responses.
    pub async fn turn(&mut self) {
        self.parts += 1;
        let large = self.parts >= PARTS_PER_TURN || ANSWER_BYTES_MAX - self.left > SMALL_BYTES;
        if large && self.making.is_none() {
            self.making = MAKING.acquire().await.ok();
        } else if self.parts.is_multiple_of(PARTS_PER_TURN) {
            tokio::task::yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_fits_once_something_did_not() {
        let mut budget = ResponseLimit::default();
        assert!(budget.take(1, ANSWER_BYTES_MAX / 2 - 1000));
        assert!(budget.take(1, 100));
        assert!(!budget.is_spent());
        assert!(!budget.take(1, 2000));
        assert!(budget.is_spent() && !budget.take(0, 1));
    }
}
