//! What Helm and Kubernetes do with the rendered objects: the hook, the StatefulSet's pods with
//! their retained volumes and probes, and the Services. Network policies are not enforced.
//!
//! Services and probes do not use DNS, so they reach a pod at the fixed address of its host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use compat_tests::cluster::network::{Network, run};
use compat_tests::process::eventually;
use compat_tests::wire;
use serde_json::Value;
use tempfile::TempDir;

use super::chart::{Release, number, optional};
use super::dns::{CLIENT_LAG_SECONDS, Dns, POD_LAG_SECONDS};
use super::pod::{Data, Placement, Pod};
use crate::packages::containers::forward;
use crate::packages::{CLUSTER_IP, LIMIT, text};

/// The hook runs on the host after theirs.
const NODES_MAX: usize = 4;
/// Has the node ports, under the name `machine.example`.
pub(super) const MACHINE: Ipv4Addr = Ipv4Addr::new(10, 97, 0, 1);

/// The load balancer of a node, which has the name `gofka-NODE.example`.
fn load_balancer(node: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 98, 0, 1 + node as u8)
}

pub(super) struct Kubernetes {
    pub(super) pods: BTreeMap<usize, Pod>,
    /// The zones of the machines, by the index of the pod that runs there.
    pub(super) zones: Vec<&'static str>,
    pub(super) release: Release,
    pub(super) dns: Dns,
    data: Data,
    /// The addresses at which Services listen.
    served: BTreeSet<SocketAddr>,
    _network: Network,
    /// Has the persistent volumes, and the files of clients.
    dir: TempDir,
}

impl Kubernetes {
    /// A namespace that has only the cluster secret.
    pub(super) fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let network = Network::of(NODES_MAX + 1);
        let mut dns = Dns::new(dir.path(), NODES_MAX + 1);
        dns.add_name("machine.example", MACHINE);
        for node in 0..NODES_MAX {
            dns.add_name(&format!("gofka-{node}.example"), load_balancer(node));
        }
        for address in (0..NODES_MAX).map(load_balancer).chain([CLUSTER_IP, MACHINE]) {
            run(&format!("ip addr add {address}/32 dev lo"));
        }
        let mut kubernetes = Self {
            pods: BTreeMap::new(),
            zones: Vec::new(),
            release: Release(Vec::new()),
            dns,
            data: Data::new(),
            served: BTreeSet::new(),
            _network: network,
            dir,
        };
        kubernetes.set("Secret", "gofka", "cluster.secret", "known to all nodes of this test");
        kubernetes
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Sets one key of a Secret or a ConfigMap, also in the volumes of running pods.
    pub(super) fn set(&mut self, kind: &'static str, name: &str, key: &str, value: &str) {
        let object = self.data.entry((kind, name.to_owned())).or_default();
        object.insert(key.to_owned(), value.to_owned());
        for pod in self.pods.values() {
            pod.update_volumes(&self.data);
        }
    }

    /// As `helm install --wait`.
    pub(super) fn install(&mut self, values: &Value) {
        self.apply(Release::render(&values.to_string()));
        self.reconcile();
        self.run_hook(&self.release, "post-install").unwrap_or_else(|log| panic!("{log}"));
    }

    /// As `helm upgrade --wait`. A hook that fails ends it, and the error is its log.
    pub(super) fn upgrade(&mut self, values: &Value) -> Result<(), String> {
        let release = Release::render(&values.to_string());
        self.run_hook(&release, "pre-upgrade")?;
        self.apply(release);
        self.reconcile();
        self.run_hook(&self.release, "post-upgrade")
    }

    /// Runs the hook of this event, if the release has one.
    pub(super) fn run_hook(&self, release: &Release, event: &str) -> Result<(), String> {
        let Some(job) = release.hook(event) else { return Ok(()) };
        let placement = self.placement(text(&job["metadata"]["name"]), NODES_MAX);
        let mut pod = Pod::start(&job["spec"]["template"], placement, &self.data);
        if pod.wait() { Ok(()) } else { Err(pod.log()) }
    }

    /// Creates the ConfigMap and the Services, but no pods.
    pub(super) fn apply(&mut self, release: Release) {
        let map = release.the("ConfigMap");
        for (key, value) in map["data"].as_object().expect("keys") {
            self.set("ConfigMap", &text(&map["metadata"]["name"]), key, &text(value));
        }
        for service in release.all("Service") {
            let spec = &service["spec"];
            if spec["clusterIP"] == "None" {
                continue;
            }

            if spec["type"].is_null() {
                let name = text(&service["metadata"]["name"]);
                self.dns.add_name(&name, CLUSTER_IP);
                self.dns.add_name(&format!("{name}.default.svc.cluster.local"), CLUSTER_IP);
            }
            // Node 0 stands for all ready nodes, because the tests never remove it.
            let index = spec["selector"]["apps.kubernetes.io/pod-index"].as_str();
            let node = index.map_or(0, |index| index.parse().expect("a number"));
            for port in optional(&spec["ports"]) {
                let address = SocketAddr::from(match spec["type"].as_str() {
                    Some("NodePort") => (MACHINE, number(&port["nodePort"])),
                    Some("LoadBalancer") => (load_balancer(node), number(&port["port"])),
                    _ => (CLUSTER_IP, number(&port["port"])),
                });
                let target = (Network::address(node), release.port(&port["targetPort"]));
                if self.served.insert(address) {
                    forward(address, vec![target.into()]);
                }
            }
        }
        self.release = release;
    }

    /// Deletes and creates pods until they match the StatefulSet, and waits until all are ready.
    pub(super) fn reconcile(&mut self) {
        let replicas = number(&self.release.the("StatefulSet")["spec"]["replicas"]).into();
        for node in (0..NODES_MAX).rev() {
            match (node < replicas, self.pods.contains_key(&node)) {
                (true, false) => self.create_pod(node),
                (false, true) => self.delete_pod(node),
                _ => {}
            }
        }
        self.wait_until_ready();
        self.update_pods(|_, _| {});
        self.dns.advance_clock(CLIENT_LAG_SECONDS);
        // Node 0 may learn of another node a moment after that node has become ready.
        let online = || self.gofka("cluster status --output tsv").matches("in service").count();
        assert!(eventually(LIMIT, || online() == replicas), "{} nodes are online", online());
    }

    /// Replaces each outdated pod as soon as the previous one is ready, and calls `while_stopped`
    /// with its node. Like Kubernetes 1.28 for a `Parallel` set, this ignores `minReadySeconds`.
    pub(super) fn update_pods(&mut self, mut while_stopped: impl FnMut(&Self, usize)) {
        for node in (0..self.pods.len()).rev() {
            if self.pods[&node].template != *self.release.pod() {
                self.delete_pod(node);
                while_stopped(self, node);
                self.create_pod(node);
                // The node starts while its peers still resolve its old address.
                assert!(eventually(LIMIT, || self.probe(node, "livenessProbe") == Some(200)));
                self.wait_until_ready();
            }
        }
    }

    fn placement(&self, name: String, index: usize) -> Placement {
        let zone = self.zones.get(index).copied().unwrap_or_default().to_owned();
        let address = (index < NODES_MAX).then(|| self.dns.address(index));
        let hosts_file = self.dns.hosts_file(index);
        Placement { name, index, zone, address, hosts_file, claims: self.dir.path().to_owned() }
    }

    pub(super) fn create_pod(&mut self, node: usize) {
        self.dns.assign_address(node, self.release.host(node));
        let placement = self.placement(format!("{}-{node}", self.release.name()), node);
        self.pods.insert(node, Pod::start(self.release.pod(), placement, &self.data));
    }

    pub(super) fn pod(&mut self, node: usize) -> &mut Pod {
        self.pods.get_mut(&node).expect("the pod exists")
    }

    /// Sends SIGTERM to process 1, which must then end with success. The volume stays.
    pub(super) fn delete_pod(&mut self, node: usize) {
        // Process 1 ignores signals until it has a handler.
        let mut is_live = false;
        assert!(eventually(LIMIT, || {
            is_live = self.probe(node, "livenessProbe") == Some(200);
            is_live || !self.pod(node).process().is_running()
        }));
        if is_live {
            self.pods[&node].exec(["sh", "-c", "kill 1"]);
            assert!(self.pod(node).wait(), "node {node} did not stop cleanly");
        }
        self.pods.remove(&node);
    }

    pub(super) fn restart_container(&mut self, node: usize) {
        self.pods.get_mut(&node).expect("the pod exists").start_container(&self.data);
    }

    /// The HTTP status of a probe, or `None` if the node does not respond.
    pub(super) fn probe(&self, node: usize, name: &str) -> Option<u16> {
        let request = &self.release.container()[name]["httpGet"];
        let address = (Network::address(node), self.release.port(&request["port"]));
        let response = wire::get(address.into(), &text(&request["path"]), LIMIT).ok()?;
        response.split(' ').nth(1)?.parse().ok()
    }

    /// A container that ends with success meanwhile is restarted, and a failure ends the test.
    fn wait_until_ready(&mut self) {
        // A node may need its peers to find it before it can be ready.
        self.dns.advance_clock(self.release.readiness_delay_seconds().max(POD_LAG_SECONDS));
        for node in self.pods.keys().copied().collect::<Vec<_>>() {
            let is_ready = eventually(LIMIT, || {
                if !self.pod(node).process().is_running() {
                    assert!(self.pod(node).wait(), "node {node} has failed");
                    self.restart_container(node);
                }
                self.probe(node, "readinessProbe") == Some(200)
            });
            assert!(is_ready, "node {node} is not ready");
        }
    }

    /// Waits until the log of a pod has `line` that many times.
    pub(super) fn wait_for_log(&self, node: usize, line: &str, count: usize) {
        let has_logged =
            eventually(LIMIT, || self.pods[&node].log().matches(line).count() >= count);
        assert!(has_logged, "node {node} did not log: {line}");
    }

    /// The standard output of `kubectl exec gofka-0 -- gofka LINE`, which must succeed.
    pub(super) fn gofka(&self, line: &str) -> String {
        let words = ["gofka"].into_iter().chain(line.split(' ')).chain(["-b", "127.0.0.1:9092"]);
        let output = self.pods[&0].exec(words);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}
