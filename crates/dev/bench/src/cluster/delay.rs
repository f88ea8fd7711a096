//! Links with delay between the nodes of a cluster on hosts. Clients reach each node without delay.
//!
//! `go/bench/delay.go` forwards the packets, because not every kernel has netem.

use compat_tests::cluster::network::Network;
use compat_tests::cluster::{Cluster, NODES};

use crate::load::{Load, Seen};

const ECHO_PORT: u16 = 7;

/// The links. They begin without delay, and end when this is dropped.
pub(crate) struct DelayedLinks {
    forwarder: Load,
    _echo: Load,
}

impl DelayedLinks {
    /// Connections that exist already keep their small packets.
    pub(crate) fn between(cluster: &Cluster) -> Result<Self, String> {
        let network = cluster.network.as_ref().ok_or("the nodes have no hosts of their own")?;
        let addresses: Vec<String> =
            (0..NODES).map(|host| Network::address(host).to_string()).collect();
        let mut forwarder = Load::spawn_go("delay", &addresses.join(","), &[])?;
        forwarder.line()?;
        for host in 0..NODES {
            network.route_through(host, &format!("far{host}"));
        }
        let mut echo = Load::spawn_go_at(&Network::namespace(1), "echo", &echo_address(), &[])?;
        echo.line()?;
        Ok(Self { forwarder, _echo: echo })
    }

    /// Sets the round-trip time, and returns what an echo measures, in ms.
    pub(crate) fn set_round_trip(&mut self, millis: u32) -> Result<f64, String> {
        self.forwarder.tell(&format!("{millis}ms"))?;
        self.forwarder.line()?;
        plain_tcp(&["--count", "25"])?.number("p50_ms")
    }
}

/// The MB/s of one TCP connection between two hosts.
pub(super) fn tcp_throughput(seconds: u64) -> Result<f64, String> {
    Ok(plain_tcp(&["--count", "1", "--seconds", &seconds.to_string()])?
        .number("bytes_per_second")?
        / 1e6)
}

fn plain_tcp(words: &[&str]) -> Result<Seen, String> {
    Load::spawn_go_at(&Network::namespace(0), "link", &echo_address(), words)?.seen()
}

fn echo_address() -> String {
    format!("{}:{ECHO_PORT}", Network::address(1))
}
