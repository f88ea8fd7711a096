//! Scenarios in phases, with something that happens to the broker between them or in their midst.
//! All clients go through a phase together, so that it happens once a phase and not once a client.

use std::collections::BTreeMap;

use crate::broker::Kind;
use crate::driver::{DRIVERS, Driver, Running};
use crate::judge::{Outcomes, complaints};
use crate::kafka_baseline::or_baseline;

/// The outcomes of each client.
pub type ByClient = BTreeMap<&'static str, Outcomes>;

/// Some clients, at work.
#[derive(Debug)]
pub struct RunningClients(Vec<(&'static str, Running)>);

impl RunningClients {
    /// Starts every client on some phases.
    pub fn start(bootstrap: &str, phases: &[&str]) -> Self {
        Self::start_of(DRIVERS, bootstrap, phases)
    }

    /// Starts the clients of `drivers` on some phases.
    pub fn start_of(drivers: &[Driver], bootstrap: &str, phases: &[&str]) -> Self {
        let start = |it: &Driver| (it.client, it.start(bootstrap, it.client, phases));
        Self(drivers.iter().map(start).collect())
    }

    /// Waits until every client says that it can be disturbed.
    pub fn wait_until_ready(&mut self) {
        for (_, running) in &mut self.0 {
            running.wait_until_ready();
        }
    }

    /// Waits for the end of the phases, and adds what came of them.
    pub fn finish(self, seen: &mut ByClient) {
        for (client, running) in self.0 {
            seen.entry(client).or_default().extend(running.finish());
        }
    }
}

/// Installs what all clients need.
pub fn ensure_tools() {
    for driver in DRIVERS {
        driver.tool.ensure();
    }
}

/// Everything that is wrong with what the clients saw on each kind of broker.
pub fn all_complaints(seen: &[(Kind, ByClient)]) -> Vec<String> {
    complaints_of(DRIVERS, seen)
}

/// The same for the clients of `drivers`.
pub fn complaints_of(drivers: &[Driver], seen: &[(Kind, ByClient)]) -> Vec<String> {
    let of = |kind, client| seen.iter().find(|(k, _)| *k == kind).and_then(|(_, c)| c.get(client));
    let found = |client| {
        let kafka = or_baseline(client, of(Kind::Kafka, client).cloned());
        complaints(client, Some(&kafka), of(Kind::Gofka, client))
    };
    drivers.iter().flat_map(|driver| found(driver.client)).collect()
}
