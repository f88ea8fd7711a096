//! The variables that the simulator sets for a process.

use std::net::Ipv4Addr;
use std::str::FromStr;
use std::sync::LazyLock;

pub(crate) struct Settings {
    pub(crate) seed: u64,
    /// The simulated time at the start, in nanoseconds.
    pub(crate) started_at: u64,
    pub(crate) host: Ipv4Addr,
    /// Begins the name of each socket, so that simulations can run side by side.
    pub(crate) network: String,
    /// The file that lists the finished syncs.
    pub(crate) syncs: String,
}

pub(crate) static SETTINGS: LazyLock<Settings> = LazyLock::new(|| Settings {
    seed: variable("SIMULATION_SEED"),
    started_at: variable("SIMULATION_NOW"),
    host: variable("SIMULATION_HOST"),
    network: variable("SIMULATION_NETWORK"),
    syncs: variable("SIMULATION_SYNCS"),
});

fn variable<T: FromStr>(name: &str) -> T {
    match std::env::var(name).map(|value| value.parse()) {
        Ok(Ok(value)) => value,
        _ => panic!("{name} is missing or invalid: only gofka-node-sim may load this library"),
    }
}
