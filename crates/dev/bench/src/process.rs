//! What a process costs, read from `/proc`, and the state of the machine before measuring.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use rustix::fs::Advice;
use rustix::process::{Resource, getrlimit, setrlimit};
use rustix::time::ClockId;

/// Kernel ticks a second: fixed at 100 in what `/proc` shows on Linux.
const TICKS_PER_SECOND: f64 = 100.0;
const SETTLE: Duration = Duration::from_secs(5);

/// User and system time of `pid` since it started.
pub(super) fn cpu_seconds(pid: u32) -> Result<f64, String> {
    let stat = read(&format!("/proc/{pid}/stat"))?;
    // The command's name may hold spaces; what follows its parenthesis does not.
    let fields: Vec<&str> =
        stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    let ticks: f64 = fields[11..=12].iter().filter_map(|field| field.parse::<f64>().ok()).sum();
    Ok(ticks / TICKS_PER_SECOND)
}

/// Measures the CPU time of processes over a short period. It misses threads that end meanwhile.
pub(super) struct CpuTimer {
    pids: Vec<u32>,
    before: BTreeMap<PathBuf, u64>,
}

impl CpuTimer {
    pub(super) fn start(pids: &[u32]) -> Self {
        Self { pids: pids.to_vec(), before: thread_times(pids) }
    }

    /// The CPU time since the start.
    pub(super) fn seconds(&self) -> f64 {
        let used = |(thread, now): (PathBuf, u64)| now - self.before.get(&thread).unwrap_or(&0);
        thread_times(&self.pids).into_iter().map(used).sum::<u64>() as f64 / 1e9
    }
}

/// The CPU time that the JIT compilers of these processes have taken; 0 without a JVM.
pub(super) fn compiler_seconds(pids: &[u32]) -> f64 {
    let is_compiler = |thread: &Path| {
        fs::read_to_string(thread.join("comm")).is_ok_and(|name| name.contains("CompilerThre"))
    };
    let threads = thread_times(pids).into_iter();
    threads.filter(|(thread, _)| is_compiler(thread)).map(|(_, time)| time).sum::<u64>() as f64
        / 1e9
}

/// The nanoseconds that each thread has run. The kernel's sum for a process is too coarse.
fn thread_times(pids: &[u32]) -> BTreeMap<PathBuf, u64> {
    let threads = pids.iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")));
    let time = |thread: PathBuf| {
        let text = fs::read_to_string(thread.join("schedstat")).ok()?;
        Some((thread, text.split(' ').next()?.parse().ok()?))
    };
    threads.flatten().flatten().filter_map(|thread| time(thread.path())).collect()
}

/// Resident memory of `pid`.
pub(super) fn resident_bytes(pid: u32) -> Result<f64, String> {
    field(&format!("/proc/{pid}/status"), "VmRSS:").map(|kb| kb * 1024.0)
}

/// What is resident of `pid` and no part of a file.
pub(super) fn anonymous_bytes(pid: u32) -> Result<f64, String> {
    field(&format!("/proc/{pid}/status"), "RssAnon:").map(|kb| kb * 1024.0)
}

/// The most that was ever resident of `pid`.
pub(super) fn most_resident_bytes(pid: u32) -> Result<f64, String> {
    field(&format!("/proc/{pid}/status"), "VmHWM:").map(|kb| kb * 1024.0)
}

/// The share of one core that these processes use together over a while in which nothing is asked
/// of them.
pub(super) fn over_a_while(pids: &[u32], seconds: u64) -> Result<f64, String> {
    let before = sum(pids, cpu_seconds)?;
    pause(Duration::from_secs(seconds));
    Ok((sum(pids, cpu_seconds)? - before) / seconds as f64)
}

/// What `of` gives for these processes together.
pub(super) fn sum(pids: &[u32], of: fn(u32) -> Result<f64, String>) -> Result<f64, String> {
    pids.iter().map(|pid| of(*pid)).sum()
}

/// What all cores have done since the machine started, in ticks.
pub(super) struct Times {
    all: f64,
    stolen: f64,
}

impl Times {
    pub(super) fn now() -> Result<Self, String> {
        let stat = read("/proc/stat")?;
        // User, nice, system, idle, iowait, irq, softirq, steal.
        let fields = stat.split_whitespace().skip(1).take(8);
        let ticks: Vec<f64> = fields.filter_map(|field| field.parse().ok()).collect();
        let stolen = *ticks.get(7).ok_or("/proc/stat: no steal time")?;
        Ok(Self { all: ticks.iter().sum(), stolen })
    }

    /// The share of the time that the host has taken.
    pub(super) fn stolen_since(&self, before: &Self) -> f64 {
        (self.stolen - before.stolen) / (self.all - before.all).max(1.0)
    }
}

/// Lets the work of starting end.
pub(super) fn settle() {
    pause(SETTLE);
}

/// The clock that the loads print, so that both ends of a duration agree.
pub(super) fn monotonic_seconds() -> f64 {
    seconds_of(ClockId::Monotonic)
}

fn seconds_of(clock: ClockId) -> f64 {
    let now = rustix::time::clock_gettime(clock);
    now.tv_sec as f64 + now.tv_nsec as f64 / 1e9
}

/// Writes and deletes a file nearly as large as free memory: the first touch of a page costs
/// several times as much as the next, and whoever runs first would pay for it.
pub(super) fn touch_free_memory() -> Result<(), String> {
    touch_memory(f64::INFINITY)
}

/// The same with at most so many bytes, which are the next that the kernel gives out.
pub(super) fn touch_memory(bytes: f64) -> Result<(), String> {
    let dir = std::env::temp_dir();
    let disk = rustix::fs::statvfs(&dir).map_err(|cause| format!("{}: {cause}", dir.display()))?;
    let room = disk.f_bavail as f64 * disk.f_frsize as f64 * 0.5;
    let free = (field("/proc/meminfo", "MemFree:")? * 1024.0 * 0.9).min(room).min(bytes);
    let path = dir.join(format!("touch-{}", std::process::id()));
    let block = vec![1_u8; 16 << 20];
    let written = File::create(&path).and_then(|mut file| {
        (0..(free as usize / block.len())).try_for_each(|_| file.write_all(&block))
    });
    fs::remove_file(&path).ok();
    written.map_err(|cause| format!("{}: {cause}", path.display()))
}

/// The same right before so many bytes are written: a virtual machine gives free memory back
/// within seconds. Half as much again is for the client.
pub(super) fn touch_memory_for(bytes: f64) -> Result<(), String> {
    touch_memory(bytes * 1.5)
}

/// Has the kernel write what earlier work left to it, so that later work does not pay for it.
pub(super) fn write_dirty_pages() {
    rustix::fs::sync();
}

/// Has the kernel forget the older `share` of a partition's log, none of whose pages is dirty.
pub(super) fn forget_log(dir: &Path, share: f64) -> Result<(), String> {
    let mut left = (bytes_of(dir, "log")? * share) as u64;
    for path in files_of(dir, "log")? {
        let Some(length) = NonZeroU64::new(left) else { break };
        let forget = |file: File| {
            rustix::fs::fadvise(&file, 0, Some(length), Advice::DontNeed)?;
            Ok(file.metadata()?.len())
        };
        let size = File::open(&path).and_then(forget);
        left = left.saturating_sub(size.map_err(|cause| format!("{}: {cause}", path.display()))?);
    }
    Ok(())
}

/// As many open files as the machine permits, for the brokers and clients that are started.
pub(super) fn allow_many_files() -> Result<(), String> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit).map_err(|cause| format!("open files: {cause}"))
}

/// Bytes of the files of a folder with this extension.
pub(super) fn bytes_of(dir: &Path, extension: &str) -> Result<f64, String> {
    // A file may go between being listed and being looked at.
    let size = |path: &PathBuf| fs::metadata(path).map_or(0, |data| data.len());
    Ok(files_of(dir, extension)?.iter().map(size).sum::<u64>() as f64)
}

/// The files of a folder with this extension, in the order of their names.
fn files_of(dir: &Path, extension: &str) -> Result<Vec<PathBuf>, String> {
    let failed = |cause: std::io::Error| format!("{}: {cause}", dir.display());
    let mut paths = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.extension().is_some_and(|found| found == extension) {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

#[expect(clippy::disallowed_methods, reason = "a measurement over time has to let time pass")]
pub(super) fn pause(duration: Duration) {
    thread::sleep(duration);
}

/// The number on the line that begins with `name`.
fn field(path: &str, name: &str) -> Result<f64, String> {
    let text = read(path)?;
    let line = text.lines().find(|line| line.starts_with(name));
    let value = line.and_then(|line| line.split_whitespace().nth(1));
    value.and_then(|v| v.parse().ok()).ok_or_else(|| format!("{path}: no {name}"))
}

fn read(path: &str) -> Result<String, String> {
    fs::read_to_string(path).map_err(|cause| format!("{path}: {cause}"))
}
