//! The running nodes of a scenario, each in its own cgroups.

use std::fs;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, SHIPPED_JVM};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::paths;
use compat_tests::recovery::drive::FileSystem;
use compat_tests::recovery::poll;
use compat_tests::recovery::test_bed::{DriveUse, Layout, TestBed};
use compat_tests::secured::Secured;

use super::cgroup::Cgroup;

const QUORUM_LIMIT: Duration = Duration::from_secs(60);

/// Three nodes, each on its own host.
pub(super) struct ThreeNodes {
    pub(super) bed: TestBed,
    pub(super) cgroups: Vec<Cgroup>,
}

impl ThreeNodes {
    /// With `has_drives`, each node has all its files on a drive, and syncs before it acknowledges.
    pub(super) fn start(kind: Kind, has_drives: bool) -> Result<Self, String> {
        let drive = has_drives.then_some((DriveUse::Everything, FileSystem::Ext4));
        let mut bed = TestBed::prepare(Layout { kind, drive, ..Layout::default() });

        let nodes = std::mem::take(&mut bed.cluster.nodes);
        bed.cluster.nodes = nodes.into_iter().map(|node| node.in_jvm(SHIPPED_JVM)).collect();
        let cgroups = bed.cluster.nodes.iter_mut().map(Cgroup::create).collect::<Result<_, _>>()?;

        let mut started = Self { bed, cgroups };
        started.bed.cluster.form();
        Ok(started)
    }
}

/// One node with TLS and SCRAM.
pub(super) struct SecuredNode {
    pub(super) secured: Secured,
    pub(super) cgroup: Cgroup,
}

impl SecuredNode {
    pub(super) fn start(kind: Kind) -> Result<Self, String> {
        let mut node = Broker::prepare(kind, &[]).in_jvm(SHIPPED_JVM);
        let cgroup = Cgroup::create(&mut node)?;

        Ok(Self { secured: Secured::start_prepared(node, false), cgroup })
    }
}

/// The term of the metadata quorum, which each election raises.
pub(super) fn term(node: &Broker) -> Result<i32, String> {
    let mut quorum = None;
    poll(QUORUM_LIMIT, || {
        let client = AdminClient::connect(node.address());
        quorum = client.and_then(|mut client| client.quorum()).ok().flatten();
        quorum.is_some()
    });

    let quorum = quorum.ok_or_else(|| format!("node {} knows no active controller", node.id()))?;
    Ok(quorum.term)
}

/// Stores the logs of `nodes` in `target/results/overload`. Fails if one of the nodes has ended.
pub(super) fn keep_logs(scenario: &str, nodes: &mut [Broker]) -> Result<(), String> {
    let dir = paths::target().join("results/overload");
    fs::create_dir_all(&dir).map_err(|cause| format!("{}: {cause}", dir.display()))?;

    for node in &*nodes {
        let path = dir.join(format!("{scenario}-{:?}-{}.log", node.kind(), node.id()));
        fs::write(&path, node.output()).map_err(|cause| format!("{}: {cause}", path.display()))?;
    }

    match nodes.iter_mut().position(|node| !node.is_running()) {
        Some(id) => Err(format!("node {id} has ended; its log is in {}", dir.display())),
        None => Ok(()),
    }
}
