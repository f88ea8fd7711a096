//! The large responses that clients have not read yet. They share a memory budget, so a client that
//! has stopped reading loses its connection when another one needs the memory.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use gofka_node::transport::{FIRST_BYTES_GRACE, Slot};
use parking_lot::Mutex;

/// Clones share the responses.
#[derive(Clone, Default)]
pub(crate) struct UnsentResponses(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    next_id: u64,
    responses: HashMap<u64, Response>,
}

struct Response {
    slot: Arc<Slot>,
    client: IpAddr,
    bytes: usize,
}

/// Keeps a response in the list until it is dropped.
pub(crate) struct Listed {
    list: UnsentResponses,
    id: u64,
}

impl UnsentResponses {
    pub(crate) fn add(&self, slot: Arc<Slot>, client: IpAddr, bytes: usize) -> Listed {
        // The time in which the connection had nothing to send does not count.
        slot.keep_for(FIRST_BYTES_GRACE);

        let mut state = self.0.lock();
        state.next_id += 1;
        let id = state.next_id;
        state.responses.insert(id, Response { slot, client, bytes });
        Listed { list: self.clone(), id }
    }

    /// Closes the connections that have taken no byte for `time`. Returns the bytes that each
    /// client had held.
    pub(crate) fn close_stalled(&self, time: Duration) -> HashMap<IpAddr, usize> {
        let mut holders = HashMap::new();
        for response in self.0.lock().responses.values() {
            *holders.entry(response.client).or_default() += response.bytes;
            if response.slot.silent_for() > time {
                response.slot.evicted().cancel();
            }
        }
        holders
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.list.0.lock().responses.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use gofka_node::clock::Clock;
    use gofka_node::transport::ConnectionPool;

    use super::*;

    #[tokio::test]
    async fn only_a_connection_with_a_stalled_response_is_closed() {
        let pool = ConnectionPool::new(3, Clock::start());
        let slots = [pool.enter().await, pool.enter().await, pool.enter().await].map(Arc::new);
        let client = IpAddr::from([10, 0, 0, 1]);
        let unsent = UnsentResponses::default();
        let [_stalled, _reading, sent] = slots.clone().map(|slot| unsent.add(slot, client, 100));

        drop(sent);
        slots[1].keep_for(Duration::from_secs(3_600));
        while slots[2].silent_for().is_zero() {
            tokio::time::sleep(FIRST_BYTES_GRACE).await;
        }

        assert_eq!(unsent.close_stalled(Duration::ZERO), [(client, 200)].into());
        assert_eq!(slots.map(|slot| slot.evicted().is_cancelled()), [true, false, false]);
    }
}
