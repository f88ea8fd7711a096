//! The files of a node, and what a power cut or a rollback does to them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use fastrand::Rng;

use crate::machine::{DIRECTORY, run_tool};

const DISK_BYTES: u64 = 4 << 30;

pub(crate) fn log_dir(node: usize) -> String {
    format!("{DIRECTORY}/data-{node}")
}

/// Has the inode, the time and the size for each finished sync (`disk.rs` in `gofka-sim-preload`).
pub(crate) fn syncs_path(host: usize) -> String {
    format!("{DIRECTORY}/{host}.syncs")
}

pub(crate) fn output_path(host: usize) -> String {
    format!("{DIRECTORY}/{host}.log")
}

/// What the processes of `host` have printed.
pub(crate) fn output(host: usize) -> String {
    fs::read_to_string(output_path(host)).unwrap_or_default()
}

fn bucket() -> PathBuf {
    Path::new(DIRECTORY).join("bucket")
}

pub(crate) fn bucket_url() -> String {
    format!("file://{}", bucket().display())
}

pub(crate) fn has_backup() -> Result<bool> {
    let objects = if bucket().exists() { files_below(&bucket())? } else { Vec::new() };
    Ok(objects.iter().any(|object| object.extension().is_some_and(|kind| kind == "backup")))
}

pub(crate) fn set_store_read_only(is_read_only: bool) -> Result<()> {
    let bucket = bucket().display().to_string();
    if !is_read_only {
        return run_tool("umount", &["--lazy", &bucket]);
    }

    fs::create_dir_all(&bucket)?;
    run_tool("mount", &["--bind", "--read-only", &bucket, &bucket])
}

/// Gives the node a file system of its own, which can then fill up.
pub(crate) fn create_disk(node: usize) -> Result<()> {
    let (log_dir, size) = (log_dir(node), format!("size={DISK_BYTES}"));

    fs::create_dir(&log_dir)?;
    run_tool("mount", &["-t", "tmpfs", "-o", &size, "disk", &log_dir])
}

pub(crate) fn limit_space(node: usize, free_bytes: Option<u64>) -> Result<()> {
    let log_dir = log_dir(node);
    let space = rustix::fs::statvfs(&log_dir)?;
    let used = (space.f_blocks - space.f_bfree) * space.f_frsize;

    let size = free_bytes.map_or(DISK_BYTES, |free| used + free);
    run_tool("mount", &["-o", &format!("remount,size={size}"), &log_dir])
}

pub(crate) fn copy_path(node: usize) -> String {
    format!("{DIRECTORY}/copy-{node}")
}

/// Each file loses a random part of what it has gained since its last sync, or has zeros there.
pub(crate) fn cut_power(node: usize, now: Duration, random: &mut Rng) -> Result<()> {
    let synced = synced_sizes(node)?;
    for path in files_below(Path::new(&log_dir(node)))? {
        let file = File::options().write(true).open(path)?;
        let metadata = file.metadata()?;
        let size = metadata.len();
        let synced = synced.get(&metadata.ino()).map_or(0, |(_, synced)| size.min(*synced));

        file.set_len(if random.bool() { synced } else { random.u64(synced..=size) })?;
        if random.u8(..4) == 0 {
            file.set_len(size)?;
        }
    }

    reboot(node, now)
}

pub(crate) fn save_copy(node: usize) -> Result<()> {
    run_tool("cp", &["--archive", &log_dir(node), &copy_path(node)])
}

/// Replaces the files by those of [`save_copy`].
pub(crate) fn restore_copy(node: usize, now: Duration) -> Result<()> {
    let log_dir = PathBuf::from(log_dir(node));
    for path in sorted_entries(&log_dir)? {
        if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
    }

    run_tool("cp", &["--archive", "-T", &copy_path(node), &log_dir.to_string_lossy()])?;
    fs::remove_dir_all(copy_path(node))?;
    reboot(node, now)
}

/// Notes all files as synced. The new mount tells the node that its page cache is gone.
fn reboot(node: usize, now: Duration) -> Result<()> {
    let log_dir = log_dir(node);
    let mut syncs = File::options().create(true).append(true).open(syncs_path(node))?;
    for path in files_below(Path::new(&log_dir))? {
        let metadata = path.metadata()?;
        let entry = [metadata.ino(), now.as_nanos() as u64, metadata.len()].map(u64::to_ne_bytes);
        syncs.write_all(entry.as_flattened())?;
    }

    run_tool("mount", &["--bind", &log_dir, &log_dir])
}

/// The time and the size of the last sync of each inode.
fn synced_sizes(node: usize) -> Result<BTreeMap<u64, (u64, u64)>> {
    let bytes = fs::read(syncs_path(node))?;
    let mut sizes = BTreeMap::new();

    for entry in bytes.as_chunks::<8>().0.as_chunks::<3>().0 {
        let [inode, at, size] = entry.map(u64::from_ne_bytes);
        let last = sizes.entry(inode).or_insert((at, size));
        *last = (at, size).max(*last);
    }
    Ok(sizes)
}

pub(crate) fn files_below(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in sorted_entries(directory)? {
        if path.is_dir() {
            files.extend(files_below(&path)?);
        } else if path.is_file() {
            files.push(path);
        }
    }
    Ok(files)
}

pub(crate) fn sorted_entries(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory)? {
        paths.push(entry?.path());
    }

    paths.sort_unstable();
    Ok(paths)
}
