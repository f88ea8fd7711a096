//! Three nodes in network namespaces. One of them, the victim, is going to fail.

use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::drive::{Drive, FileSystem};
use super::history::Success;
use super::names::{Names, host_name};
use super::poll;
use super::writer::Writer;
use crate::batch::now_ms;
use crate::broker::{Broker, Kind, NodeAddress, behind, gofka_command, with_hosts_file};
use crate::cluster::admin_client::{AdminClient, Partition};
use crate::cluster::network::Network;
use crate::cluster::{Cluster, Environment, NODES, kill_all, node_address};
use crate::faults::namespace;
use crate::raw;
use crate::time_limits::HANG;

/// Nodes can move to the spare hosts.
const HOSTS: usize = NODES + 2;
/// How long names point to the old addresses after the nodes have moved.
pub const STALE_NAMES: Duration = Duration::from_secs(10);

/// What each node keeps on a drive that can hang. The rest is on the machine's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DriveUse {
    /// Its only log directory, with `fsync` durability.
    Data,
    /// The second of two log directories, with `fsync` durability.
    SecondData,
    /// The metadata log.
    Metadata,
    /// Its only log directory and the metadata log, with `fsync` durability.
    Everything,
}

/// How the nodes are set up.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub kind: Kind,
    /// The worker threads of a Gofka node.
    pub threads: usize,
    pub drive: Option<(DriveUse, FileSystem)>,
    /// Whether nodes and clients know the nodes by name, as with the Helm chart.
    pub uses_names: bool,
    /// Whether the victim is the active controller.
    pub controller_fails: bool,
}

impl Default for Layout {
    fn default() -> Self {
        Self {
            kind: Kind::Gofka,
            threads: 2,
            drive: None,
            uses_names: false,
            controller_fails: false,
        }
    }
}

/// The cluster, with its drives and names.
#[derive(Debug)]
pub struct TestBed {
    /// The id of the node that is going to fail.
    pub victim: usize,
    pub names: Names,
    layout: Layout,
    /// Every node has one, because the controller is not known in advance.
    drives: Vec<Drive>,
    /// Dropped last, because its network has the directory of the names and drives.
    pub cluster: Cluster,
}

impl TestBed {
    /// Starts the cluster and chooses the victim.
    pub fn start(layout: Layout) -> Self {
        let mut bed = Self::prepare(layout);
        if layout.uses_names {
            bed.cluster.grow();
        } else {
            bed.cluster.form();
        }
        let controller = bed.wait_for("a controller", || bed.cluster.controller());
        bed.victim = if layout.controller_fails { controller } else { (controller + 1) % NODES };
        bed
    }

    /// A cluster whose nodes do not run yet.
    pub fn prepare(layout: Layout) -> Self {
        assert!(namespace::is_private(), "the network would be visible on the whole machine");
        let network = Network::of(HOSTS);
        let names = Names::new(&network);
        let mut drives = Vec::new();
        let mut nodes = Vec::new();
        for id in 0..NODES {
            drives.extend(layout.drive.map(|(_, file_system)| Drive::new(&network, file_system)));
            let mut node = prepare_node(layout, id, drives.last());
            node.use_hosts_file(&names.file(Some(id)));
            nodes.push(node);
        }
        let cluster =
            Cluster { disks: Vec::new(), second_disks: Vec::new(), nodes, network: Some(network) };
        let bed = Self { victim: 0, names, layout, drives, cluster };
        bed.correct_names();
        bed
    }

    pub fn network(&self) -> &Network {
        self.cluster.network.as_ref().expect("the nodes have hosts")
    }

    pub fn victim_node(&self) -> &Broker {
        &self.cluster.nodes[self.victim]
    }

    /// The victim's drive.
    pub fn drive(&mut self) -> &mut Drive {
        &mut self.drives[self.victim]
    }

    /// The drives of all nodes.
    pub fn drives(&mut self) -> &mut [Drive] {
        &mut self.drives
    }

    /// The ids of all nodes, starting with the victim.
    pub fn node_ids(&self) -> [usize; NODES] {
        std::array::from_fn(|index| (self.victim + index) % NODES)
    }

    /// The bootstrap addresses of these nodes.
    pub fn bootstrap(&self, nodes: &[usize]) -> String {
        let mut addresses = Vec::new();
        for &id in nodes {
            let NodeAddress { host, port, .. } = self.cluster.nodes[id].node_address();
            let host = if self.layout.uses_names { host_name(id) } else { host.to_string() };
            addresses.push(format!("{host}:{port}"));
        }
        addresses.join(",")
    }

    /// `command` with the clients' view of the names.
    pub(super) fn client_command(&self, command: &Command) -> Command {
        with_hosts_file(&self.names.file(None), command)
    }

    /// Waits until `check` returns a value. Otherwise panics with the nodes' logs.
    #[track_caller]
    pub fn wait_for<T>(&self, what: &str, mut check: impl FnMut() -> Option<T>) -> T {
        let mut found = None;
        poll(HANG, || {
            found = check();
            found.is_some()
        });
        let Some(found) = found else {
            panic!(
                "timed out waiting for {what}; victim {}\n{}",
                self.victim,
                self.cluster.output()
            )
        };
        found
    }

    /// The same for a condition.
    #[track_caller]
    pub fn wait_until(&self, what: &str, mut condition: impl FnMut() -> bool) {
        self.wait_for(what, || condition().then_some(()));
    }

    /// Waits until a new record is acknowledged, and returns the node that did so.
    #[track_caller]
    pub fn wait_for_write(&self, writer: &Writer) -> usize {
        let start_ms = now_ms();
        self.wait_for(&format!("a write to {}", writer.topic), || writer.leader_after(start_ms))
    }

    /// A connection to a node other than the victim.
    pub fn admin(&self) -> Option<AdminClient> {
        AdminClient::connect(self.cluster.nodes[self.node_ids()[1]].address()).ok()
    }

    /// The only partition of `topic`, as that node sees it.
    pub fn partition(&self, topic: &str) -> Option<Partition> {
        self.admin()?.view(&[topic]).ok()?.partitions.pop()
    }

    /// Creates a topic with one partition that the victim leads, and starts to write to it.
    pub fn create_topic(&self, topic: &str, replicas: usize) -> Writer {
        self.wait_for("a new topic", || {
            self.admin()?.create(topic, &self.node_ids()[..replicas]).ok()?;
            self.partition(topic)
        });
        self.make_victim_lead(topic, replicas);
        let writer = Writer::start(&self.cluster.nodes, topic);
        self.wait_for_write(&writer);
        writer
    }

    /// Waits until all `replicas` are in sync, and moves the leadership to the victim if needed.
    pub fn make_victim_lead(&self, topic: &str, replicas: usize) {
        self.wait_for("the victim to be in sync and lead", || {
            let partition =
                self.partition(topic).filter(|state| state.in_sync.len() == replicas)?;
            if partition.leader == self.victim as i32 {
                return Some(());
            }
            let address = self.cluster.nodes[self.node_ids()[1]].address();
            raw::Client::connect(address).elect_preferred(topic, 0);
            None
        });
    }

    /// If the layout needs the victim as controller, forces elections until it is. On a busy
    /// machine, the controller can change while the clients start.
    pub fn restore_controller(&self) {
        if !self.layout.controller_fails {
            return;
        }
        self.wait_for("the victim to be the controller", || {
            let controller = self.cluster.controller()?;
            if controller == self.victim {
                return Some(());
            }
            self.cluster.nodes[controller].pause();
            self.cluster.wait_until_missed(controller);
            self.cluster.nodes[controller].wake();
            self.cluster.wait_until_whole();
            None
        });
    }

    /// Tries once to create another topic, without a replica on the victim.
    pub fn can_create_topic(&self) -> bool {
        let Some(mut admin) = self.admin() else { return false };
        let topic = format!("new-{}", now_ms());
        admin.create(&topic, &self.node_ids()[1..]).is_ok_and(|error| error == raw::NONE)
    }

    /// The name of a group that the victim coordinates, which is the worst case for a consumer.
    pub(super) fn group_on_victim(&self, prefix: &str) -> String {
        self.wait_for("a group coordinator on the victim", || {
            let mut admin = self.admin()?;
            for number in 0..100 {
                let group = format!("{prefix}-{number}");
                if admin.coordinator(&group).ok()?? == self.victim {
                    return Some(group);
                }
            }
            // On a busy machine, the victim may have lost its leaderships.
            let mut client = raw::Client::connect(self.cluster.nodes[self.node_ids()[1]].address());
            for partition in 0..10 {
                client.elect_preferred("__consumer_offsets", partition);
            }
            None
        })
    }

    /// The current addresses of the nodes.
    pub fn addresses(&self) -> Vec<Ipv4Addr> {
        self.cluster.nodes.iter().map(|node| node.node_address().host).collect()
    }

    /// Lets all names resolve to the current addresses.
    pub fn correct_names(&self) {
        self.names.publish(&self.cluster.nodes, &self.addresses());
    }

    /// Kills all nodes and starts node `n` on `hosts[n]`. At first, node `n` is on host `n`, and
    /// hosts 3 and 4 are free. Returns after [`STALE_NAMES`], when it has corrected the names.
    pub fn move_nodes(&mut self, hosts: [usize; NODES]) {
        let old_addresses = self.addresses();
        kill_all(&mut self.cluster.nodes);
        for (node, host) in self.cluster.nodes.iter_mut().zip(hosts) {
            node.move_to(Network::address(host), Network::namespace(host));
        }
        self.network().heal();
        for unused in (0..HOSTS).filter(|host| !hosts.contains(host)) {
            self.network().pull(unused);
        }
        self.names.publish(&self.cluster.nodes, &old_addresses);
        self.cluster.nodes.iter_mut().for_each(Broker::launch);
        poll(STALE_NAMES, || false);
        self.correct_names();
    }

    /// Runs `gofka ARGUMENTS` with the victim as its only address. Returns its exit code, which is
    /// 124 if it hangs, and all that it printed.
    pub fn run_gofka(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut gofka = gofka_command();
        gofka.args(arguments).args(["-b", &self.bootstrap(&[self.victim])]);
        let output = self.client_command(&behind(&["timeout", "90"], &gofka)).output();
        let output = output.expect("gofka starts");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.code(), text)
    }

    /// How many `acknowledged` records `topic` lacks, or `None` if it is unreadable for `limit`.
    pub fn count_lost(
        &self,
        topic: &str,
        acknowledged: &[Success],
        limit: Duration,
    ) -> Option<usize> {
        let mut kcat = Command::new("timeout");
        kcat.args(["15", "kcat", "-C", "-e", "-q", "-o", "beginning", "-t", topic]);
        kcat.args(["-b", &self.bootstrap(&self.node_ids()[1..])]);
        // kcat ends at an empty response, which a waiting fetch never gets while producers run.
        kcat.args(["-X", "fetch.wait.max.ms=0"]);
        let mut lost = None;
        // The high watermark of a new leader can lag for a moment.
        poll(limit, || {
            let output = self.client_command(&kcat).output().expect("kcat starts");
            if output.status.success() {
                let text = String::from_utf8_lossy(&output.stdout);
                let stored: HashSet<&str> = text.lines().collect();
                let missing = acknowledged.iter().filter(|record| !stored.contains(&*record.value));
                lost = Some(missing.count());
            }
            lost == Some(0)
        });
        lost
    }

    /// Panics unless the topic has every record that was acknowledged to `writer`.
    #[track_caller]
    pub fn assert_nothing_lost(&self, writer: &Writer) {
        let lost = self.count_lost(&writer.topic, &writer.history(), HANG);
        assert_eq!(lost, Some(0), "lost records of {}\n{}", writer.topic, self.cluster.output());
    }
}

impl Drop for TestBed {
    fn drop(&mut self) {
        // A process that waits for a hung drive cannot be killed.
        self.drives.iter_mut().for_each(Drive::resume);
        self.cluster.nodes.clear();
    }
}

fn prepare_node(layout: Layout, id: usize, drive: Option<&Drive>) -> Broker {
    let members: Vec<_> = (0..NODES).map(|id| node_address(id, Environment::Hosts)).collect();
    let mut settings = Vec::new();
    if layout.kind == Kind::Kafka {
        // Gofka's default for three replicas.
        settings.push(("min.insync.replicas", "2".to_owned()));
    }
    if let (Some((usage, _)), Some(drive)) = (layout.drive, drive) {
        settings.extend(drive_settings(layout.kind, usage, &drive.path()));
    }
    if layout.uses_names {
        settings.extend(name_settings(layout.kind, &members[id]));
    }
    let settings: Vec<_> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let mut node = if layout.uses_names && layout.kind == Kind::Gofka {
        // With other members, the node would get one's address in `--join`.
        Broker::in_cluster(layout.kind, &settings, &members[id..=id], 0)
    } else {
        Broker::in_cluster(layout.kind, &settings, &members, id)
    };
    node.set_variable("TOKIO_WORKER_THREADS", Path::new(&layout.threads.to_string()));
    node
}

/// Relative paths are in the node's temporary directory.
fn drive_settings(kind: Kind, usage: DriveUse, drive: &Path) -> Vec<(&'static str, String)> {
    let drive = drive.display().to_string();
    let fsync = match kind {
        Kind::Gofka => ("durability", "fsync".to_owned()),
        Kind::Kafka => ("log.flush.interval.messages", "1".to_owned()),
    };
    match usage {
        DriveUse::Data => vec![fsync, ("log.dirs", drive), ("metadata.log.dir", "metadata".into())],
        DriveUse::SecondData => vec![fsync, ("log.dirs", format!("data,{drive}"))],
        DriveUse::Metadata => vec![("metadata.log.dir", drive)],
        DriveUse::Everything => vec![fsync, ("log.dirs", drive)],
    }
}

fn name_settings(kind: Kind, node: &NodeAddress) -> Vec<(&'static str, String)> {
    let NodeAddress { id, port, side_port, raft_port, .. } = node;
    let name = host_name(*id);
    let advertised = ("advertised.listeners", format!("PLAINTEXT://{name}:{port}"));
    let members = (0..NODES).map(|id| match kind {
        Kind::Gofka => format!("{}:{raft_port}", host_name(id)),
        Kind::Kafka => format!("{id}@{}:{side_port}", host_name(id)),
    });
    let members = members.collect::<Vec<_>>().join(",");
    match kind {
        Kind::Gofka => vec![
            advertised,
            ("node.id", id.to_string()),
            ("cluster.secret", "heron".to_owned()),
            ("raft.addr", format!("{name}:{raft_port}")),
            ("peers", members),
        ],
        Kind::Kafka => vec![
            advertised,
            ("listeners", format!("PLAINTEXT://{name}:{port},CONTROLLER://{name}:{side_port}")),
            ("controller.quorum.voters", members),
        ],
    }
}
