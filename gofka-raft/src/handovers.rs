//! Compares this node's symptoms with those of the other brokers, for `gofka_core::handover`.
//!
//! One task, owned by the controller, asks the other brokers. It sleeps while this node is well.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::handover::{Handover, HandoverPolicy, Peer};
use gofka_core::ids::NodeId;
use gofka_core::time::{MonotonicMs, Now};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};

use crate::drain_requests::{DrainRequest, DrainRequests};
use crate::image::BrokerImage;
use crate::network::QUESTION_TIMEOUT;
use crate::network::peers::PeerApi;
use crate::node::Node;
use crate::raft::ANSWER_LIMIT;

const SURVEY_PAUSE: Duration = Duration::from_millis(500);
/// The position of [`Handovers::busy_for`] in a response, after the symptoms.
const BUSY_POSITION: usize = 2;
/// The queue of a full link outlasts the load.
const BUSY_LASTS: Duration = Duration::from_secs(5);
/// A link that brings this many bytes of records is not broken.
const BUSY_BYTES_PER_SECOND: f64 = 250_000.0;
const RATE_PERIOD: Duration = Duration::from_secs(1);

/// A problem that only the node itself can see. The number is its position in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// A write or a sync does not finish.
    Disk = 0,
    /// No thread serves requests.
    Threads = 1,
}

/// The symptoms of this node and of the others. Its lock is never held while a disk is used.
pub struct Handovers {
    clock: Arc<dyn Fn() -> Now + Send + Sync>,
    state: Mutex<State>,
    noted: Notify,
    leader_return: Notify,
    pub(crate) drains: DrainRequests,
    /// Since [`State::counted_since`].
    replicated_bytes: AtomicU64,
}

struct State {
    /// By [`Symptom`].
    policies: [HandoverPolicy; 2],
    busy_until: MonotonicMs,
    counted_since: MonotonicMs,
    /// `None` until the live brokers have been asked.
    peers: Option<Vec<(NodeId, Severities)>>,
}

/// By [`Symptom`]; `None` if the broker has not responded.
type Severities = Option<Vec<Duration>>;

impl fmt::Debug for Handovers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handovers").finish_non_exhaustive()
    }
}

impl Handovers {
    pub fn new(node: NodeId, clock: Arc<dyn Fn() -> Now + Send + Sync>) -> Self {
        let policies = [HandoverPolicy::new(node); 2];
        let state = State {
            policies,
            busy_until: MonotonicMs(0),
            counted_since: MonotonicMs(0),
            peers: None,
        };
        Self {
            clock,
            state: Mutex::new(state),
            noted: Notify::new(),
            leader_return: Notify::new(),
            drains: DrainRequests::default(),
            replicated_bytes: AtomicU64::new(0),
        }
    }

    /// To be called at least once a second, from well before a handover is wanted.
    pub fn note(&self, symptom: Symptom, severity: Duration) {
        self.state.lock().policies[symptom as usize].note(severity, self.now());
        self.noted.notify_one();
    }

    /// To be called when the symptom is bad enough for a handover.
    pub fn decide(&self, symptom: Symptom) -> Handover {
        let mut state = self.state.lock();
        let Some(surveyed) = &state.peers else { return Handover::Later };

        let mut peers = Vec::new();
        for (node, severities) in surveyed {
            let severity = severities
                .as_ref()
                .map(|severities| severities.get(symptom as usize).copied().unwrap_or_default());
            peers.push(Peer { node: *node, severity });
        }
        state.policies[symptom as usize].decide(&peers, self.now())
    }

    /// Waits until the active controller wants this broker to return partitions to their preferred
    /// leaders.
    pub async fn leader_return_requested(&self) {
        self.leader_return.notified().await;
    }

    /// The partitions that the active controller is about to take from this broker.
    pub fn drain_requests(&self) -> mpsc::Receiver<DrainRequest> {
        self.drains.subscribe()
    }

    pub(crate) fn request_leader_return(&self) {
        self.leader_return.notify_one();
    }

    /// Counts records that have arrived from a leader. They tell a full link from a broken one.
    pub fn note_replicated(&self, bytes: usize) {
        self.replicated_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// To be called several times a second. The node is busy while `producers_wait` for records
    /// that are being committed, or while many records arrive. Its link may then be slow only
    /// because it is full.
    pub fn note_load(&self, producers_wait: bool) {
        let now = self.now();
        let mut state = self.state.lock();

        let mut is_busy = producers_wait;
        let period = now.since(state.counted_since);
        if period >= RATE_PERIOD {
            state.counted_since = now;
            let bytes = self.replicated_bytes.swap(0, Ordering::Relaxed);
            is_busy |= bytes as f64 >= BUSY_BYTES_PER_SECOND * period.as_secs_f64();
        }

        if is_busy {
            state.busy_until = now.after(BUSY_LASTS);
        }
    }

    /// For how much longer this node counts as busy.
    pub(crate) fn busy_for(&self) -> Duration {
        self.state.lock().busy_until.since(self.now())
    }

    /// The response to [`PeerApi::Symptoms`].
    pub(crate) fn report(&self) -> Vec<Duration> {
        let mut report = self.severities();
        report.insert(BUSY_POSITION, self.busy_for());
        report
    }

    fn severities(&self) -> Vec<Duration> {
        let now = self.now();
        self.state.lock().policies.iter().map(|policy| policy.severity(now)).collect()
    }

    fn now(&self) -> MonotonicMs {
        (self.clock)().monotonic
    }
}

/// Asks the other brokers for their symptoms while this node has one.
pub(crate) async fn run(node: Arc<Node>) {
    let handovers = &node.handovers;
    loop {
        handovers.noted.notified().await;

        while handovers.severities().iter().any(|severity| !severity.is_zero()) {
            survey(&node).await;
            tokio::time::sleep(SURVEY_PAUSE).await;
        }
        handovers.state.lock().peers = None;
    }
}

async fn survey(node: &Node) {
    let image = node.image();
    let others = image.live_brokers().filter(|broker| broker.id != node.id);
    let responses = join_all(others.map(|broker| ask(node, broker, ANSWER_LIMIT))).await;

    node.handovers.state.lock().peers = Some(responses);
}

/// Whether `broker` says that it is busy (see [`Handovers::note_load`]).
pub(crate) async fn is_busy(node: &Node, broker: &BrokerImage) -> bool {
    let (_, report) = ask(node, broker, QUESTION_TIMEOUT).await;
    report.unwrap_or_default().get(BUSY_POSITION).is_some_and(|time| !time.is_zero())
}

async fn ask(node: &Node, broker: &BrokerImage, limit: Duration) -> (NodeId, Severities) {
    if !broker.coordinates_handovers() {
        return (broker.id, Some(Vec::new()));
    }
    let Some(member) = node.member(broker.id) else { return (broker.id, None) };

    match node.peers.call(broker.id, &member, PeerApi::Symptoms, &(), limit).await {
        Ok(Ok(severities)) => (broker.id, Some(severities)),
        Ok(Err(_)) | Err(_) => (broker.id, None),
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::time::TimestampMs;

    use super::*;

    #[test]
    fn a_follower_is_busy_while_many_records_arrive() {
        let time = Arc::new(AtomicU64::new(0));
        let read = time.clone();
        let clock = move || Now {
            monotonic: MonotonicMs(read.load(Ordering::Relaxed)),
            wall: TimestampMs(0),
        };
        let handovers = Handovers::new(NodeId(1), Arc::new(clock));
        let is_busy_after = |bytes, at_ms| {
            handovers.note_replicated(bytes);
            time.store(at_ms, Ordering::Relaxed);
            handovers.note_load(false);
            !handovers.busy_for().is_zero()
        };

        assert!(!is_busy_after(400_000, 2_000));
        assert!(is_busy_after(300_000, 3_000));
        assert!(is_busy_after(0, 7_999));
        assert!(!is_busy_after(0, 8_000));
    }
}
