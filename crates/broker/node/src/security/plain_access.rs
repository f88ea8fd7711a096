//! Which anonymous clients are admitted, with or without TLS, as set by `gofka listener close`.
//!
//! Checked once per connection, which gets a cancellation token that closes it. Requests need no
//! further check.

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// The cancellation tokens that close anonymous connections.
#[derive(Debug)]
pub struct PlainGate {
    /// Ends all connections.
    aborting: CancellationToken,
    /// For remote clients, and for local ones.
    ends: Mutex<[CancellationToken; 2]>,
}

impl PlainGate {
    /// Starts by admitting all clients.
    pub fn new(aborting: &CancellationToken) -> Self {
        let ends = Mutex::new([(); 2].map(|()| aborting.child_token()));
        Self { aborting: aborting.clone(), ends }
    }

    /// The token that closes a new connection, or `None` if the client is rejected.
    pub fn admit(&self, is_same_machine: bool) -> Option<CancellationToken> {
        Some(self.ends.lock()[usize::from(is_same_machine)].clone()).filter(|it| !it.is_cancelled())
    }

    /// Ends the connections that are no longer allowed. `admits` is asked for clients on other
    /// machines (`false`) and on this one (`true`).
    pub fn set(&self, admits: impl Fn(bool) -> bool) {
        let allowed = [false, true].map(admits);
        for (end, is_allowed) in self.ends.lock().iter_mut().zip(allowed) {
            if !is_allowed {
                end.cancel();
            } else if end.is_cancelled() {
                *end = self.aborting.child_token();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closing_ends_the_connections_that_it_is_about_and_no_others() {
        let gate = PlainGate::new(&CancellationToken::new());
        let [far, near] = [false, true].map(|is_near| gate.admit(is_near).unwrap());
        let admits = || [false, true].map(|is_near| gate.admit(is_near).is_some());
        gate.set(|is_near| is_near);
        assert!(far.is_cancelled() && !near.is_cancelled() && admits() == [false, true]);
        gate.set(|_| false);
        assert!(near.is_cancelled() && admits() == [false, false]);
        gate.set(|_| true);
        assert_eq!(admits(), [true, true]);
    }
}
