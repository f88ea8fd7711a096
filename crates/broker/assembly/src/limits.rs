//! The process's resource limits: raises the limit of open files and divides it between logs and
//! connections, and finds the memory limit.

use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// More are never needed.
const ENOUGH: u64 = 65_536;
/// macOS starts with 256, and may refuse more than this although its hard limit is infinite.
const OPEN_MAX: u64 = 10_240;
/// What logs may use where the limit is high; sealed segments beyond are opened again when read.
const FOR_LOGS_MAX: usize = 8_192;

/// What neither logs nor connections use: the metadata, locks, standard streams.
const FOR_OTHERS: usize = 32;
/// The logs leave a third of their share, up to this many, to the connections between nodes, to
/// HTTP, and to files that are open only briefly.
const RESERVE_MAX: usize = 256;

/// The memory of the machine, or what the process's control group allows of it. Without `/proc`
/// there is no limit: it only lowers defaults, on machines with less memory than any Mac has.
pub fn memory_bytes() -> usize {
    let machine = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let files = memory_limit_files(&groups).into_iter();
    let group = files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min();
    total_memory(&machine).into_iter().chain(group).min().unwrap_or(usize::MAX)
}

/// `MemTotal: 1234 kB`, in bytes.
fn total_memory(meminfo: &str) -> Option<usize> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: usize = line.split_whitespace().next()?.parse().ok()?;
    kib.checked_mul(1024)
}

/// Where the limits of the process's control group and of those around it stand: version 2 of the
/// kernel's interface, or the memory controller of version 1. A container sees its own as `/`.
fn memory_limit_files(groups: &str) -> Vec<String> {
    let mut files = Vec::new();
    for line in groups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (fields.next(), fields.next()) else { continue };
        let (root, file) = if controllers.is_empty() {
            ("/sys/fs/cgroup", "memory.max")
        } else if controllers.split(',').any(|name| name == "memory") {
            ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
        } else {
            continue;
        };
        let mut path = path.trim_end_matches('/');
        loop {
            files.push(format!("{root}{path}/{file}"));
            let Some((outer, _)) = path.rsplit_once('/') else { break };
            path = outer;
        }
    }
    files
}

/// The connections' share of open files, once the limit is raised.
pub fn open_files_for_connections() -> usize {
    divide(raise_open_files()).connections
}

/// Raises the limit, and returns how many files the logs may keep open.
pub fn open_files_for_logs() -> usize {
    divide(raise_open_files()).logs
}

struct OpenFiles {
    logs: usize,
    connections: usize,
}

/// Connections get the larger part, because a log can close a file and open it again.
fn divide(limit: usize) -> OpenFiles {
    let share = (limit / 3).clamp(16, FOR_LOGS_MAX);

    OpenFiles {
        logs: share - RESERVE_MAX.min(share / 3),
        connections: limit.saturating_sub(FOR_OTHERS + share).max(16),
    }
}

/// Returns the new limit.
fn raise_open_files() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let allowed = limit.maximum.unwrap_or(u64::MAX).min(ENOUGH);
    let mut current = limit.current.unwrap_or(ENOUGH);
    for wanted in [allowed, allowed.min(OPEN_MAX)] {
        let raised = Rlimit { current: Some(wanted), maximum: limit.maximum };
        if current < wanted && setrlimit(Resource::Nofile, raised).is_ok() {
            current = wanted;
        }
    }
    usize::try_from(current).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_are_divided_as_the_guide_says() {
        for (limit, logs, connections) in [
            (1_024, 228, 651),
            (4_096, 1_109, 2_699),
            (16_384, 5_205, 10_891),
            (65_536, 7_936, 57_312),
        ] {
            let files = divide(limit);
            assert_eq!((files.logs, files.connections), (logs, connections));
        }
    }

    #[test]
    fn limits_of_memory_are_looked_for_in_every_group_around() {
        let version_2 = "0::/a/b\n";
        let expected = [
            "/sys/fs/cgroup/a/b/memory.max",
            "/sys/fs/cgroup/a/memory.max",
            "/sys/fs/cgroup/memory.max",
        ];
        assert_eq!(memory_limit_files(version_2), expected);
        let version_1 = "5:cpu,cpuacct:/x\n3:memory:/\n";
        assert_eq!(memory_limit_files(version_1), ["/sys/fs/cgroup/memory/memory.limit_in_bytes"]);
        assert_eq!(total_memory("MemTotal:       1000 kB\nMemFree: 1 kB\n"), Some(1_024_000));
        assert!(memory_bytes() > 1 << 20);
    }
}
