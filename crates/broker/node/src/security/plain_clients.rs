//! Tracks the remote clients of plaintext listeners, which closing these listeners would cut off.
//!
//! Written by each such connection, with one atomic store per request, and read for
//! `gofka user add` and `gofka listener`.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gofka_core::security::PlainClient;
use gofka_core::time::{MonotonicMs, Now, TimestampMs};
use gofka_wire::ApiKey;
use parking_lot::Mutex;

use crate::audit;

/// The maximum number of tracked clients. Disconnected clients are evicted for new ones.
const CLIENTS_MAX: usize = 1_000;
/// The low bits of a last-request value are the API key; the higher bits are the time.
const KEY_BITS: u32 = 16;

type LastRequest = Arc<AtomicU64>;

/// Clients by their address and client id.
#[derive(Debug, Default)]
pub struct PlainClients(Mutex<HashMap<(IpAddr, String), LastRequest>>);

/// Records the requests of one connection.
#[derive(Debug)]
pub struct PlainConnection<'a> {
    all: &'a PlainClients,
    address: IpAddr,
    last: Option<LastRequest>,
}

impl PlainClients {
    /// For a connection from `address`.
    pub fn connection(&self, address: IpAddr) -> PlainConnection<'_> {
        PlainConnection { all: self, address, last: None }
    }

    /// All of them, the one with the latest request first.
    pub fn list(&self, now: Now) -> Vec<PlainClient> {
        let shown = |((address, client_id), last): (&(IpAddr, String), &LastRequest)| {
            let last = last.load(Relaxed);
            let ago = now.monotonic.since(MonotonicMs(last >> KEY_BITS));
            let api = ApiKey::of(last as i16).map(|api| format!("{api:?}"));
            PlainClient {
                address: *address,
                client_id: client_id.clone(),
                last_request: api.unwrap_or_default(),
                at: TimestampMs(now.wall.0 - ago.as_millis() as i64),
            }
        };
        let mut all: Vec<PlainClient> = self.0.lock().iter().map(shown).collect();
        all.sort_by_key(|client| std::cmp::Reverse(client.at));
        all
    }

    fn entry(&self, address: IpAddr, client_id: &str) -> LastRequest {
        let (mut all, client) = (self.0.lock(), (address, audit::shown(client_id).to_owned()));
        if all.len() >= CLIENTS_MAX && !all.contains_key(&client) {
            let left = all.iter().filter(|(_, last)| Arc::strong_count(last) == 1);
            let oldest = left.min_by_key(|(_, last)| last.load(Relaxed));
            let Some(oldest) = oldest.map(|(client, _)| client.clone()) else {
                return LastRequest::default();
            };
            all.remove(&oldest);
        }
        all.entry(client).or_default().clone()
    }
}

impl PlainConnection<'_> {
    /// Records a request to the API `key`. A connection keeps the client id of its first request.
    pub fn note(&mut self, client_id: Option<&str>, key: i16, now: MonotonicMs) {
        // Do not list the command that requests this list.
        let asks = [ApiKey::ApiVersions, ApiKey::AlterUserScramCredentials].map(|api| api as i16);
        if asks.contains(&key) && client_id == Some("gofka") {
            return;
        }
        let first = || self.all.entry(self.address, client_id.unwrap_or_default());
        let last = self.last.get_or_insert_with(first);
        last.store((now.0 << KEY_BITS) | u64::from(key as u16), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_that_have_left_make_room_and_connected_ones_stay() {
        let (all, address) = (PlainClients::default(), IpAddr::from([10, 0, 0, 1]));
        let mut stays = all.connection(address);
        stays.note(Some("stays"), ApiKey::Fetch as i16, MonotonicMs(0));
        for number in 1..=2 * CLIENTS_MAX as u64 {
            let id = number.to_string();
            all.connection(address).note(Some(&id), ApiKey::Produce as i16, MonotonicMs(number));
        }
        let list = all.list(Now { monotonic: MonotonicMs(3_000), wall: TimestampMs(10_000) });
        let shown = |it: &PlainClient| format!("{} {} {}", it.client_id, it.last_request, it.at);
        assert_eq!(list.len(), CLIENTS_MAX);
        assert_eq!(shown(&list[0]), "2000 Produce 9000");
        assert_eq!(shown(&list[CLIENTS_MAX - 1]), "stays Fetch 7000");
    }
}
