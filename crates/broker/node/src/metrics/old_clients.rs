//! The clients that send request versions which Kafka 4 has removed (KIP-896).
//!
//! Written for each such request, and read by the metrics and by `gofka doctor`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher, Hash};
use std::net::IpAddr;
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use gofka_wire::ApiKey;
use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;

use super::series::Series;

/// Further clients are counted without their ID.
const SERIES_MAX: usize = 500;
/// A further client replaces the one that has been quiet for longest.
const CLIENTS_MAX: usize = 100;
/// A client is reported for this long after its last old request.
const PERIOD: Duration = Duration::from_secs(3_600);
/// A client is reported as stuck for this long after its last fetch that showed it.
const STUCK_PERIOD: Duration = Duration::from_secs(60);
/// Many consumers may share a client ID. Only the log names their further partitions.
const STUCK_MAX: usize = 5;
/// A consumer that asks this often for the same missing offset does not accept what follows it.
const REPEATS_OF_STUCK: u8 = 10;
/// The counts of fetches at gaps are forgotten when there are this many.
const GAPS_MAX: usize = 50_000;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
struct Labels {
    client_id: String,
    api_key: String,
    api_version: i16,
}

/// The old requests of all clients.
#[derive(Debug)]
pub struct OldClients {
    requests: Series<Labels, Counter>,
    /// By client ID.
    recent: Mutex<BTreeMap<String, Client>>,
    /// The number of fetches at each gap, by the hash of connection, partition and offset.
    gaps: Mutex<HashMap<u64, u8>>,
}

#[derive(Debug)]
struct Client {
    last_address: IpAddr,
    last_request: MonotonicMs,
    is_refused: bool,
    /// Such as `Fetch 3`, or `OffsetFetch 0 refused`.
    requests: BTreeSet<String>,
    /// Where and why it cannot get past an offset, and when that was last seen.
    stuck: BTreeMap<String, MonotonicMs>,
}

impl OldClients {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let requests = Series::new(Counter::default as fn() -> Counter);
        let help = "Requests in a version that Kafka 4 has removed, by client ID, API and version";
        registry.register("old_requests", help, requests.clone());

        Self { requests, recent: Mutex::default(), gaps: Mutex::default() }
    }

    /// Counts a request in an old version. The caller limits the length of the client ID.
    pub fn note_served(&self, client: (&str, IpAddr), request: (ApiKey, i16), now: MonotonicMs) {
        self.note(client, request, false, now);
    }

    /// The same for a request that the node does not serve.
    pub fn note_refused(&self, client: (&str, IpAddr), request: (ApiKey, i16), now: MonotonicMs) {
        self.note(client, request, true, now);
    }

    /// Counts a fetch that got only later records, and returns whether its consumer is stuck.
    pub fn note_gap(&self, fetch: impl Hash) -> bool {
        let mut gaps = self.gaps.lock();
        if gaps.len() >= GAPS_MAX {
            gaps.clear();
        }

        let hash = gaps.hasher().hash_one(fetch);
        let count = gaps.entry(hash).or_default();
        *count = count.saturating_add(1);
        *count >= REPEATS_OF_STUCK
    }

    /// Notes where and why a client whose request was counted cannot continue.
    pub fn note_stuck(&self, client_id: &str, problem: String, now: MonotonicMs) {
        if let Some(client) = self.recent.lock().get_mut(client_id) {
            client.forget_old_problems(now);
            if client.stuck.len() < STUCK_MAX || client.stuck.contains_key(&problem) {
                client.stuck.insert(problem, now);
            }
        }
    }

    fn note(
        &self,
        (client_id, address): (&str, IpAddr),
        (api, api_version): (ApiKey, i16),
        is_refused: bool,
        now: MonotonicMs,
    ) {
        let labels = |client_id: &str| Labels {
            client_id: client_id.to_owned(),
            api_key: format!("{api:?}"),
            api_version,
        };
        self.requests.with_at_most(SERIES_MAX, labels(client_id), || labels("")).inc();

        let mut recent = self.recent.lock();
        let mut client = recent.remove(client_id).unwrap_or_else(|| Client {
            last_address: address,
            last_request: now,
            is_refused,
            requests: BTreeSet::new(),
            stuck: BTreeMap::new(),
        });
        client.last_address = address;
        client.last_request = now;
        client.is_refused |= is_refused;
        let outcome = if is_refused { " refused" } else { "" };
        client.requests.insert(format!("{api:?} {api_version}{outcome}"));

        if recent.len() >= CLIENTS_MAX
            && let Some((quietest, _)) = recent.iter().min_by_key(|(_, known)| known.last_request)
        {
            let quietest = quietest.clone();
            recent.remove(&quietest);
        }
        recent.insert(client_id.to_owned(), client);
    }

    /// Each client of the last hour, such as `"sarama" at 10.0.0.1 (Fetch 3, Produce 2)`.
    /// Those that are stuck or have refused requests come first.
    pub fn describe(&self, now: MonotonicMs) -> Vec<String> {
        let mut recent = self.recent.lock();
        recent.retain(|_, client| now.since(client.last_request) <= PERIOD);
        for client in recent.values_mut() {
            client.forget_old_problems(now);
        }

        let mut clients: Vec<_> = recent.iter().collect();
        clients.sort_by_key(|(_, client)| (client.stuck.is_empty(), !client.is_refused));
        clients.into_iter().map(|(id, client)| client.describe(id)).collect()
    }
}

impl Client {
    fn forget_old_problems(&mut self, now: MonotonicMs) {
        self.stuck.retain(|_, time| now.since(*time) <= STUCK_PERIOD);
    }

    fn describe(&self, id: &str) -> String {
        let requests: Vec<&str> = self.requests.iter().map(String::as_str).collect();
        let client = format!("{id:?} at {} ({})", self.last_address, requests.join(", "));

        if self.stuck.is_empty() {
            return client;
        }
        let problems: Vec<&str> = self.stuck.keys().map(String::as_str).collect();
        let more = if problems.len() == STUCK_MAX { ". The log may name more" } else { "" };
        format!("{client}, which {}{more}", problems.join(". It "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_recent_clients_are_reported_for_an_hour() {
        let clients = OldClients::register(&mut Registry::default());
        let address = IpAddr::from([10, 0, 0, 1]);
        for number in 0..1_000 {
            clients.note_served(
                (&number.to_string(), address),
                (ApiKey::Fetch, 3),
                MonotonicMs(number),
            );
        }
        clients.note_refused(("999", address), (ApiKey::Produce, 2), MonotonicMs(2_000));

        assert_eq!(clients.describe(MonotonicMs(2_000)).len(), CLIENTS_MAX);
        let last = clients.describe(MonotonicMs(2_000).after(PERIOD));
        assert_eq!(last, [r#""999" at 10.0.0.1 (Fetch 3, Produce 2 refused)"#]);
        assert_eq!(clients.requests.sum(Counter::get), 1_001);
    }

    #[test]
    fn a_stuck_client_comes_first_until_it_has_continued() {
        let clients = OldClients::register(&mut Registry::default());
        let now = MonotonicMs(0);
        for id in ["a", "b"] {
            clients.note_served((id, IpAddr::from([10, 0, 0, 1])), (ApiKey::Fetch, 1), now);
        }

        assert!((0..100).all(|offset| !clients.note_gap(("t", offset))));
        assert_eq!((1..100).position(|_| clients.note_gap(("t", 100))), Some(9));
        for problem in ["is stuck at 1", "is stuck at 2", "is stuck at 1"] {
            clients.note_stuck("b", problem.to_owned(), now);
        }

        assert_eq!(
            clients.describe(now)[0],
            r#""b" at 10.0.0.1 (Fetch 1), which is stuck at 1. It is stuck at 2"#
        );
        assert_eq!(
            clients.describe(now.after(2 * STUCK_PERIOD))[1],
            r#""b" at 10.0.0.1 (Fetch 1)"#
        );
    }
}
