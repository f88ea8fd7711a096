//! One fault of the node that leads a partition and coordinates its groups, and the time until each
//! client works again. The fault lasts until the clients have recovered or the limit has passed.

use std::time::Duration;

use super::clients::{LIBRARIES, Probe};
use super::drive::FileSystem;
use super::history::{Success, recovery_time, works_after};
use super::poll;
use super::test_bed::{DriveUse, Layout, TestBed};
use super::writer::Writer;
use crate::batch::now_ms;
use crate::cluster::NODES;
use crate::time_limits::HANG;

/// The topic of the clients.
pub const TOPIC: &str = "load";
/// Five seconds of records. A younger franz-go client would delay its next Metadata request.
const WARM_UP_RECORDS: usize = 100;
/// If the victim keeps leading, clients must still work this long after the fault. It is more than
/// Kafka needs to elect a new controller and then fence a broker.
const OBSERVATION_MS: i64 = 20_000;

/// What happens to the victim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL.
    Kill,
    /// SIGSTOP. Its kernel still accepts connections.
    Freeze,
    /// All packets between it and the other nodes are dropped. Clients still reach it.
    CutOff,
    /// A firewall refuses all connections between it and the other nodes.
    Rejected,
    /// Only the packets from the other nodes to it are dropped.
    OneWayCut,
    /// The drive of its only log directory hangs.
    HungDataDisk,
    /// The drive of its metadata log hangs while it is the active controller.
    HungMetadataDisk,
    /// All nodes restart at new addresses, and the victim gets another node's old one. Names are
    /// stale at first, and times count from when they are correct.
    ChangedAddress,
}

impl Fault {
    pub const ALL: [Self; 8] = [
        Self::Kill,
        Self::Freeze,
        Self::CutOff,
        Self::Rejected,
        Self::OneWayCut,
        Self::HungDataDisk,
        Self::HungMetadataDisk,
        Self::ChangedAddress,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Freeze => "freeze",
            Self::CutOff => "cut-off",
            Self::Rejected => "rejected",
            Self::OneWayCut => "one-way-cut",
            Self::HungDataDisk => "hung-data-disk",
            Self::HungMetadataDisk => "hung-metadata-disk",
            Self::ChangedAddress => "changed-address",
        }
    }

    /// The layout that this fault needs. Only disk faults use `file_system`.
    pub fn layout(self, file_system: FileSystem) -> Layout {
        let drive = match self {
            Self::HungDataDisk => Some((DriveUse::Data, file_system)),
            Self::HungMetadataDisk => Some((DriveUse::Metadata, file_system)),
            _ => None,
        };
        Layout {
            drive,
            uses_names: self == Self::ChangedAddress,
            controller_fails: self == Self::HungMetadataDisk,
            ..Layout::default()
        }
    }
}

/// The times from the fault until things work again. `None` means not within the limit.
#[derive(Clone, Debug)]
pub struct Recovery {
    /// Some node accepts writes. After a hung metadata disk, CreateTopics must also work.
    pub cluster: Option<Duration>,
    /// In the order of [`LIBRARIES`].
    pub clients: Vec<ClientRecovery>,
}

/// The times of one library.
#[derive(Clone, Debug)]
pub struct ClientRecovery {
    pub library: &'static str,
    pub producer: Option<Duration>,
    pub consumer: Option<Duration>,
}

impl Recovery {
    pub fn is_complete(&self) -> bool {
        let mut times = self.clients.iter().flat_map(|client| [client.producer, client.consumer]);
        self.cluster.is_some() && times.all(|time| time.is_some())
    }
}

/// A cluster with running clients.
#[derive(Debug)]
pub struct Case {
    fault: Fault,
    probes: Vec<Probe>,
    writer: Writer,
    pub bed: TestBed,
}

impl Case {
    /// Starts the cluster and the clients, and waits until all of them work.
    pub fn start(fault: Fault, layout: Layout) -> Self {
        let bed = TestBed::start(layout);
        let writer = bed.create_topic(TOPIC, NODES);
        let bootstrap = match fault {
            Fault::Kill | Fault::Freeze => bed.bootstrap(&bed.node_ids()),
            _ => bed.bootstrap(&[bed.victim]),
        };
        let probes = LIBRARIES.map(|library| Probe::start(&bed, library, &bootstrap, TOPIC));
        let mut case = Self { fault, probes: probes.into(), writer, bed };
        case.wait_for_clients(1);
        case
    }

    /// Injects the fault, and returns as soon as all clients work again, or after `limit`.
    pub fn run(&mut self, limit: Duration) -> Recovery {
        self.wait_for_clients(WARM_UP_RECORDS);
        self.bed.restore_controller();
        self.bed.make_victim_lead(TOPIC, NODES);
        self.wait_for_clients(WARM_UP_RECORDS);
        self.inject();
        let fault_ms = now_ms();
        let mut settled_ms = fault_ms + OBSERVATION_MS.min(limit.as_millis() as i64 / 2);
        // An idle controller writes nothing, so it would not notice its disk without a change.
        let mut controller_time = (self.fault != Fault::HungMetadataDisk).then_some(Duration::ZERO);
        let mut has_failed_over = false;
        poll(limit, || {
            if controller_time.is_none() && self.bed.can_create_topic() {
                controller_time = Some(Duration::from_millis(now_ms().abs_diff(fault_ms)));
            }
            if !has_failed_over
                && let Some(leader) = self.writer.leader_after(fault_ms)
                && (leader != self.bed.victim || self.fault == Fault::ChangedAddress)
            {
                has_failed_over = true;
                settled_ms = now_ms();
            }
            self.all_work_after(settled_ms) && controller_time.is_some()
        });
        let clients = self.probes.iter().map(|probe| ClientRecovery {
            library: probe.library,
            producer: settled_time(&probe.produced, fault_ms, settled_ms),
            consumer: settled_time(&probe.consumed, fault_ms, settled_ms),
        });
        let write_time = settled_time(&self.writer.history(), fault_ms, settled_ms);
        let cluster = write_time.zip(controller_time).map(|(write, create)| write.max(create));
        Recovery { cluster, clients: clients.collect() }
    }

    /// Injects the fault, and panics unless all clients recover while it lasts.
    #[track_caller]
    pub fn assert_recovery(&mut self) {
        // librdkafka waits a minute for a frozen node. franz-go can ask that node for metadata
        // three times in a row, and wait a minute for two of them (docs/design/durability.md).
        let limit = if self.fault == Fault::Freeze { 5 * HANG } else { 2 * HANG };
        let recovery = self.run(limit);
        assert!(recovery.is_complete(), "{recovery:?}\n{}", self.logs());
    }

    /// Ends the fault, and panics unless the victim can lead again and has all records.
    #[track_caller]
    pub fn assert_victim_returns(&mut self) {
        self.heal();
        if self.fault == Fault::Kill {
            self.bed.cluster.start_again();
        }
        self.bed.make_victim_lead(TOPIC, NODES);
        self.wait_for_clients(1);
        assert_eq!(self.count_lost(HANG), Some(0), "lost records\n{}", self.logs());
    }

    /// Ends the fault. A killed node stays down.
    pub fn heal(&mut self) {
        match self.fault {
            Fault::Kill | Fault::ChangedAddress => {}
            Fault::Freeze => self.bed.victim_node().wake(),
            Fault::CutOff | Fault::Rejected | Fault::OneWayCut => self.bed.network().heal(),
            Fault::HungDataDisk | Fault::HungMetadataDisk => self.bed.drive().resume(),
        }
    }

    /// How many acknowledged records are lost, or `None` if the topic is unusable for `limit`.
    pub fn count_lost(&mut self, limit: Duration) -> Option<usize> {
        let mut acknowledged = self.writer.history();
        for probe in &mut self.probes {
            probe.update();
            acknowledged.extend_from_slice(&probe.produced);
        }
        // Only a new acknowledgement shows that the high watermark has passed all of these.
        let start_ms = now_ms();
        if !poll(limit, || self.writer.leader_after(start_ms).is_some()) {
            return None;
        }
        self.bed.count_lost(TOPIC, &acknowledged, limit)
    }

    /// The last lines that the clients and the nodes have logged.
    pub fn logs(&self) -> String {
        let clients: String = self.probes.iter().map(Probe::errors).collect();
        format!("The victim is node {}.\n{clients}{}", self.bed.victim, self.bed.cluster.output())
    }

    fn inject(&mut self) {
        let [victim, second, third] = self.bed.node_ids();
        match self.fault {
            Fault::Kill => self.bed.cluster.nodes[victim].kill(),
            Fault::Freeze => self.bed.victim_node().pause(),
            Fault::CutOff => self.bed.network().isolate(victim),
            Fault::Rejected => self.bed.network().reject(victim),
            Fault::OneWayCut => {
                self.bed.network().silence(second, victim);
                self.bed.network().silence(third, victim);
            }
            Fault::HungDataDisk | Fault::HungMetadataDisk => self.bed.drive().hang(),
            Fault::ChangedAddress => {
                let mut hosts = [0; NODES];
                hosts[victim] = third;
                hosts[second] = NODES;
                hosts[third] = NODES + 1;
                self.bed.move_nodes(hosts);
                self.writer.reconnect(&self.bed.cluster.nodes);
            }
        }
    }

    /// Waits until every client works, and every producer has written this many `records`.
    fn wait_for_clients(&mut self, records: usize) {
        let start_ms = now_ms();
        let all_work = poll(2 * HANG, || {
            self.all_work_after(start_ms)
                && self.probes.iter().all(|probe| probe.produced.len() >= records)
        });
        assert!(all_work, "a client does not work on a healthy cluster\n{}", self.logs());
    }

    fn all_work_after(&mut self, time_ms: i64) -> bool {
        self.probes.iter_mut().for_each(Probe::update);
        let mut histories = self.probes.iter().flat_map(|probe| [&probe.produced, &probe.consumed]);
        histories.all(|history| works_after(history, time_ms))
            && self.writer.leader_after(time_ms).is_some()
    }
}

/// The recovery time of a client that works after the fault has taken its full effect. Later pauses
/// do not count, so the result does not depend on how long other clients take.
fn settled_time(history: &[Success], fault_ms: i64, settled_ms: i64) -> Option<Duration> {
    let end = history.iter().position(|success| success.created_ms > settled_ms)?;
    recovery_time(&history[..=end], fault_ms)
}
