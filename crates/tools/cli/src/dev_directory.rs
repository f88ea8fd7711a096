//! The temporary directory of a `gofka dev`, and how `gofka fault` finds the ones that are running.
//!
//! Asking a broker would not do: a test may have killed or paused all of them.

use std::fs::{self, File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use gofka_admin::Result;
use gofka_faults::DEV_DIRECTORY_PREFIX;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// It is locked for as long as its `gofka dev` runs.
const ADDRESSES_FILE: &str = "addresses.json";

/// Where a running `gofka dev` listens.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Addresses {
    /// The URL of the fault API.
    pub(crate) faults: String,
    /// The Kafka address of each node.
    pub(crate) servers: Vec<String>,
}

/// A new directory that only its owner can read.
pub(crate) fn create() -> Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix(DEV_DIRECTORY_PREFIX).permissions(Permissions::from_mode(0o700));
    Ok(builder.tempdir().map_err(|error| {
        let (parent, why) = (std::env::temp_dir(), io::Error::from(error.kind()));
        format!("cannot create a directory in {}: {why}; set TMPDIR", parent.display())
    })?)
}

/// Lets [`running`] find `addresses` until the returned file is closed.
pub(crate) fn announce(directory: &Path, addresses: &Addresses) -> io::Result<File> {
    let file = File::create_new(directory.join(ADDRESSES_FILE))?;
    file.lock()?;
    serde_json::to_writer(&file, addresses)?;
    Ok(file)
}

/// The running `gofka dev` that the first of the bootstrap `servers` belongs to.
pub(crate) fn running_at(servers: &str) -> Option<Addresses> {
    let first = servers.split(',').next()?.trim().replace("localhost:", "127.0.0.1:");
    running().into_iter().find(|dev| dev.servers.contains(&first))
}

/// Each `gofka dev` of this user that is running with this process's `TMPDIR`.
pub(crate) fn running() -> Vec<Addresses> {
    let entries = fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten();
    let found = entries.filter_map(|entry| {
        entry.file_name().to_str().filter(|name| name.starts_with(DEV_DIRECTORY_PREFIX))?;
        entry.metadata().ok().filter(|it| it.uid() == rustix::process::geteuid().as_raw())?;
        let file = File::open(entry.path().join(ADDRESSES_FILE)).ok()?;
        let is_running = matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
        serde_json::from_reader(io::BufReader::new(file)).ok().filter(|_| is_running)
    });
    found.collect()
}
