//! Limits the CPU and the memory of one node, with cgroups of version 1 or 2.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::recovery::poll;

const ROOT: &str = "/sys/fs/cgroup";
const MEMORY_BYTES: u64 = 128 << 20;
/// A tenth of the default period.
const CPU_QUOTA_MICROS: u64 = 10_000;

/// The cgroups of a node. Drop the node first.
pub(super) struct Cgroup {
    cpu: PathBuf,
    memory: PathBuf,
}

impl Cgroup {
    /// Puts a node that does not run yet into new cgroups. Gofka gets 128 MiB; a JVM needs more.
    pub(super) fn create(node: &mut Broker) -> Result<Self, String> {
        let name = format!("gofka-bench-{}-{}", std::process::id(), node.id());
        let [cpu, memory] = ["cpu", "memory"].map(|controller| {
            let hierarchy = if is_version_2() { "" } else { controller };
            Path::new(ROOT).join(hierarchy).join(&name)
        });
        let cgroup = Self { cpu, memory };

        for dir in [&cgroup.cpu, &cgroup.memory] {
            fs::create_dir_all(dir).map_err(|cause| format!("{}: {cause}", dir.display()))?;
            node.join_cgroup(dir);
        }
        if node.kind() == Kind::Gofka {
            let file = if is_version_2() { "memory.max" } else { "memory.limit_in_bytes" };
            write(&cgroup.memory.join(file), MEMORY_BYTES)?;
        }
        Ok(cgroup)
    }

    /// Leaves the node 0.1 cores.
    pub(super) fn limit_cpu(&self) -> Result<(), String> {
        let file = if is_version_2() { "cpu.max" } else { "cpu.cfs_quota_us" };
        write(&self.cpu.join(file), CPU_QUOTA_MICROS)
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        for dir in [&self.cpu, &self.memory] {
            // A killed process leaves its cgroup a moment later.
            poll(Duration::from_secs(10), || !dir.exists() || fs::remove_dir(dir).is_ok());
        }
    }
}

fn is_version_2() -> bool {
    Path::new(ROOT).join("cgroup.controllers").exists()
}

fn write(path: &Path, value: u64) -> Result<(), String> {
    fs::write(path, value.to_string()).map_err(|cause| format!("{}: {cause}", path.display()))
}
