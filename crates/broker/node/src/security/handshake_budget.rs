//! Limits the connections that are in their TLS handshake or authentication, in total and per
//! address.
//!
//! Called by `net/listener.rs`; `net/connection.rs` releases the slot once the client is admitted.
//! A full budget does not simply reject the next client, because stalled connections could then
//! block everybody. It evicts the oldest connection of the address that has the most. But while
//! handshakes wait for this node, old connections are not stalled, and are the next to finish.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::transport::handshake_pace::machine;

/// The budget is `max.connections` divided by this, and one address may use half of it.
const PART: usize = 4;
const TOTAL_MIN: usize = 2;
const TOTAL_MAX: usize = 4096;
/// For this long, a connection is not evicted by others from its address. Otherwise many legitimate
/// clients that connect at once would evict each other, and none would succeed.
const GRACE: Duration = Duration::from_secs(2);

/// The unauthenticated connections of all listeners. Clones share them.
#[derive(Clone, Default)]
pub struct HandshakeBudget(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// By address, then by the connection's id: the oldest is first.
    places: HashMap<IpAddr, BTreeMap<u64, (MonotonicMs, CancellationToken)>>,
    total: usize,
}

/// One connection's slot, released on drop.
pub struct HandshakeSlot {
    budget: HandshakeBudget,
    address: IpAddr,
    id: u64,
    /// Cancelled when another connection takes the slot, or the broker stops.
    pub lost: CancellationToken,
    /// The address of the connection that was evicted for this one.
    pub taken_from: Option<IpAddr>,
}

impl HandshakeBudget {
    /// A slot for the new connection `id`, if available. `lost` must be unique to this connection.
    /// `has_backlog` says that handshakes are waiting for this node, not for their clients.
    pub fn enter(
        &self,
        (id, address): (u64, IpAddr),
        connections_max: usize,
        has_backlog: bool,
        now: MonotonicMs,
        lost: CancellationToken,
    ) -> Option<HandshakeSlot> {
        let address = machine(address);
        let total_max = (connections_max / PART).clamp(TOTAL_MIN, TOTAL_MAX);
        let mut state = self.0.lock();
        let own = state.places.get(&address).map_or(0, BTreeMap::len);
        let crowded = if own >= total_max / 2 {
            state.places.get_key_value(&address)
        } else if state.total >= total_max {
            state.places.iter().max_by_key(|(_, places)| places.len())
        } else {
            None
        };
        let taken_from = crowded.map(|(address, _)| *address);
        if let Some((&other, places)) = crowded {
            let (&oldest, (since, ending)) = places.first_key_value()?;
            let is_stalled = !has_backlog && now.since(*since) >= GRACE;
            if !is_stalled && places.len() <= own + 1 {
                return None;
            }
            ending.cancel();
            state.remove(other, oldest);
        }
        state.places.entry(address).or_default().insert(id, (now, lost.clone()));
        state.total += 1;
        Some(HandshakeSlot { budget: self.clone(), address, id, lost, taken_from })
    }
}

impl State {
    fn remove(&mut self, address: IpAddr, id: u64) {
        let Some(places) = self.places.get_mut(&address) else { return };
        self.total -= usize::from(places.remove(&id).is_some());
        if places.is_empty() {
            self.places.remove(&address);
        }
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        self.budget.0.lock().remove(self.address, self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A budget of four, and two for an address.
    #[derive(Default)]
    struct Door {
        budget: HandshakeBudget,
        places: Vec<HandshakeSlot>,
        has_backlog: bool,
    }

    impl Door {
        fn enter(&mut self, address: &str, at_ms: u64) -> bool {
            let connection = (self.places.len() as u64, address.parse().unwrap());
            let lost = CancellationToken::new();
            let place =
                self.budget.enter(connection, 16, self.has_backlog, MonotonicMs(at_ms), lost);
            place.map(|place| self.places.push(place)).is_some()
        }

        fn thrown_out(&self) -> Vec<u64> {
            self.places.iter().filter(|it| it.lost.is_cancelled()).map(|it| it.id).collect()
        }
    }

    #[test]
    fn an_address_has_half_and_its_stalled_connections_make_room() {
        let mut door = Door::default();
        assert!(door.enter("2001:db8::1", 0) && door.enter("2001:db8::2", 1));
        assert!(!door.enter("2001:db8::3", 1_999), "it is the same network");
        assert!(door.enter("2001:db8:0:1::1", 1_999) && door.thrown_out().is_empty());
        assert!(door.enter("2001:db8::3", 2_000));
        assert_eq!(door.thrown_out(), [0]);
        door.places.clear();
        let state = door.budget.0.lock();
        assert!(state.places.is_empty() && state.total == 0);
    }

    #[test]
    fn connections_that_wait_for_the_node_yield_only_to_another_address() {
        let mut door = Door { has_backlog: true, ..Door::default() };
        for address in ["10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.3"] {
            assert!(door.enter(address, 0), "{address}");
        }

        assert!(!door.enter("10.0.0.1", 20_000) && door.thrown_out().is_empty());
        assert!(door.enter("10.0.0.4", 20_000));
        assert_eq!(door.thrown_out(), [0]);
    }

    #[test]
    fn the_address_with_most_slots_loses_one_to_a_new_address() {
        let mut door = Door::default();
        for address in ["10.0.0.1", "10.0.0.2", "10.0.0.2", "10.0.0.3", "10.0.0.4"] {
            assert!(door.enter(address, 0), "{address}");
        }
        assert_eq!(door.thrown_out(), [1]);
        assert!(!door.enter("10.0.0.5", 1_999), "nobody has more than one");
        assert!(door.enter("10.0.0.5", 2_000));
        assert_eq!(door.thrown_out().len(), 2);
    }
}
