//! A producer that needs no metadata: one thread for each node offers it ten records a second.
//!
//! It shows when the cluster itself accepts writes again, and gives consumers new records while the
//! libraries' producers are still stuck.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::Duration;

use super::history::Success;
use super::poll;
use crate::batch::now_ms;
use crate::broker::Broker;
use crate::cluster::admin_client::AdminClient;
use crate::raw;

/// The default of most clients.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Each acknowledgement, with the node that sent it.
type Acknowledgements = Mutex<Vec<(usize, Success)>>;

/// Writes to partition 0 of a topic with `acks=all`. When it is dropped, its threads end after
/// their current request. They are not joined, because that request may wait for a hung disk.
#[derive(Debug)]
pub struct Writer {
    pub topic: String,
    acknowledgements: Arc<Acknowledgements>,
}

impl Writer {
    pub fn start(nodes: &[Broker], topic: &str) -> Self {
        let acknowledgements = Arc::default();
        for (id, node) in nodes.iter().enumerate() {
            let address = node.address();
            let topic = topic.to_owned();
            let results = Arc::downgrade(&acknowledgements);
            thread::spawn(move || write_until_dropped(id, address, &topic, &results));
        }
        Self { topic: topic.to_owned(), acknowledgements }
    }

    /// Continues at the nodes' new addresses.
    pub fn reconnect(&mut self, nodes: &[Broker]) {
        let old = std::mem::replace(self, Self::start(nodes, &self.topic));
        let earlier = old.acknowledgements.lock().expect("no holder panics").clone();
        self.acknowledgements.lock().expect("no holder panics").splice(..0, earlier);
    }

    /// All acknowledged records.
    pub fn history(&self) -> Vec<Success> {
        let acknowledgements = self.acknowledgements.lock().expect("no holder panics");
        acknowledgements.iter().map(|(_, success)| success.clone()).collect()
    }

    /// The node that has last acknowledged a record that was created after `time_ms`.
    pub fn leader_after(&self, time_ms: i64) -> Option<usize> {
        let acknowledgements = self.acknowledgements.lock().expect("no holder panics");
        let last = acknowledgements.iter().rfind(|(_, success)| success.created_ms > time_ms);
        last.map(|(node, _)| *node)
    }
}

fn write_until_dropped(
    node: usize,
    address: SocketAddr,
    topic: &str,
    results: &Weak<Acknowledgements>,
) {
    poll(Duration::MAX, || {
        let result = write(node, address, topic);
        let Some(results) = results.upgrade() else { return true };
        if let Ok(Some(success)) = result {
            results.lock().expect("no holder panics").push((node, success));
        }
        false
    });
}

fn write(node: usize, address: SocketAddr, topic: &str) -> io::Result<Option<Success>> {
    let client = AdminClient::connect(address)?;
    let created_ms = now_ms();
    let value = format!("writer{node}@{created_ms}");
    let error = client.produce(topic, value.as_bytes(), REQUEST_TIMEOUT)?;
    Ok((error == raw::NONE).then(|| Success { value, created_ms, completed_ms: now_ms() }))
}
