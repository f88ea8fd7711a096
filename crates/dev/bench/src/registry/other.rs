//! Runs another registry on the broker's `_schemas` topic, before that topic is handed over.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::Broker;
use compat_tests::process::{Process, eventually};
use compat_tests::registry::Client;
use compat_tests::wire;

use super::lookups::{self, Lookup};
use super::{Options, Table, settled_memory, wait_until_loaded, wait_until_served};
use crate::process;

const NAME: &str = "the other registry";
/// For the program to open its port.
const START_LIMIT: Duration = Duration::from_secs(900);

pub(super) struct OtherRegistry {
    address: SocketAddr,
    program: PathBuf,
}

impl OtherRegistry {
    pub(super) fn new(url: &str, program: &Path) -> Result<Self, String> {
        let host = url.strip_prefix("http://").map(|rest| rest.trim_end_matches('/'));
        let address = host.and_then(|host| host.to_socket_addrs().ok()?.next());
        let address = address.filter(|address| address.ip().is_loopback()).ok_or_else(|| {
            format!("--other-url must look like http://127.0.0.1:8081, but it is {url}")
        })?;
        Ok(Self { address, program: program.to_owned() })
    }

    /// Its memory while the topic is empty.
    pub(super) fn memory_when_empty(&self, broker: &Broker) -> Result<f64, String> {
        let running = self.start(broker)?;
        wait_until_served(self.client(), "/subjects")?;
        settled_memory(running.id())
    }

    /// Measures one start on the filled topic, and the lookups.
    pub(super) fn measure(
        &self,
        options: &Options,
        broker: &Broker,
        (empty_bytes, text_bytes): (f64, f64),
        table: &mut Table,
    ) -> Result<(), String> {
        let start = process::monotonic_seconds();
        let running = self.start(broker)?;
        wait_until_loaded(self.client(), options)?;
        let seconds = vec![process::monotonic_seconds() - start];
        table.add_load(NAME, seconds, &[settled_memory(running.id())? - empty_bytes], text_bytes);
        for lookup in [Lookup::ById, Lookup::Latest] {
            let rates = lookups::measure(options, lookup, &|| self.client(), &[running.id()])?;
            table.add(lookup.row(), NAME, rates);
        }
        Ok(())
    }

    /// Starts the program and waits for its port. Dropping the process kills it.
    fn start(&self, broker: &Broker) -> Result<Process, String> {
        let (program, address) = (self.program.display(), self.address);
        let listens = || wire::connect(address, START_LIMIT).is_ok();
        if listens() {
            return Err(format!("{address} is in use. Choose a free port in --other-url"));
        }
        let mut command = Command::new(&self.program);
        command.args([broker.bootstrap(), address.port().to_string()]);
        let mut running = Process::spawn(&mut command, None)
            .map_err(|cause| format!("cannot start {program}: {cause}"))?;
        if eventually(START_LIMIT, || !running.is_running() || listens()) && running.is_running() {
            return Ok(running);
        }
        Err(format!("{program} has exited, or does not listen on {address}"))
    }

    fn client(&self) -> Client {
        Client::new(self.address, "")
    }
}
