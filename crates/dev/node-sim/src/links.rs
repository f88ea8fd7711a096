//! The hosts, and how long bytes take from one to another.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use fastrand::Rng;

/// Hosts `0..NODES` run the nodes.
pub(crate) const NODES: usize = 3;
pub(crate) const CLIENT: usize = NODES;
/// It restores a backup, and then runs a node on it.
pub(crate) const RESTORED: usize = NODES + 1;
pub(crate) const HOSTS: usize = NODES + 2;

const FULL_BYTES_PER_SECOND: u64 = 1_000_000_000;
const LATE_MS_MAX: u64 = 20_000;

pub(crate) fn address_of(host: usize, subnet: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, subnet, host as u8 + 1)
}

pub(crate) fn host_at(address: SocketAddrV4) -> Option<usize> {
    (0..HOSTS).find(|host| address_of(*host, address.ip().octets()[2]) == *address.ip())
}

/// The `port` at the first address of each node, with commas between them.
pub(crate) fn nodes_at(port: u16) -> String {
    let addresses: Vec<_> =
        (0..NODES).map(|node| format!("{}:{port}", address_of(node, 0))).collect();
    addresses.join(",")
}

pub(crate) struct Links {
    random: Rng,
    latency_max: Duration,
    /// How many faults hold back the bytes from one host to another.
    cuts: [[u32; HOSTS]; HOSTS],
    /// The rate from the other nodes to each one, if it is limited.
    limits: [Option<u64>; HOSTS],
    /// Until when each of those limited links is busy.
    busy_until: [Duration; HOSTS],
    /// One in so many packets from the other nodes to each one is late.
    late_odds: [Option<u32>; HOSTS],
}

impl Links {
    pub(crate) fn new(mut random: Rng) -> Self {
        Self {
            latency_max: Duration::from_micros(random.u64(200..5_000)),
            random,
            cuts: Default::default(),
            limits: Default::default(),
            busy_until: Default::default(),
            late_odds: Default::default(),
        }
    }

    /// When `bytes` that are sent `now` arrive, unless the link is cut.
    pub(crate) fn arrival(
        &mut self,
        from: usize,
        to: usize,
        bytes: usize,
        now: Duration,
    ) -> Duration {
        let time_at = |rate: u64| Duration::from_nanos(bytes as u64 * 1_000_000_000 / rate);
        let mut latency = self.latency_max.mul_f64(0.5 + self.random.f64() / 2.0);

        let is_between_nodes = from < NODES && from != to;
        if is_between_nodes && self.late_odds[to].is_some_and(|odds| self.random.u32(..odds) == 0) {
            latency += Duration::from_millis(self.random.u64(..LATE_MS_MAX));
        }

        match self.limits[to] {
            Some(rate) if is_between_nodes => {
                self.busy_until[to] = self.busy_until[to].max(now) + time_at(rate);
                self.busy_until[to] + latency
            }
            _ => now + time_at(FULL_BYTES_PER_SECOND) + latency,
        }
    }

    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cuts[from][to] > 0
    }

    pub(crate) fn change_cut(&mut self, from: usize, to: usize, begins: bool) {
        let cuts = &mut self.cuts[from][to];
        *cuts = if begins { *cuts + 1 } else { *cuts - 1 };
    }

    pub(crate) fn delay_some(&mut self, to: usize, odds: Option<u32>) {
        self.late_odds[to] = odds;
    }

    pub(crate) fn limit(&mut self, to: usize, bytes_per_second: Option<u64>) {
        self.limits[to] = bytes_per_second;
    }
}
