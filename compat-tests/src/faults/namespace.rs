//! Private mounts and a private network that end with their process, which runs itself again in new
//! namespaces.

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::Duration;
use std::{env, thread};

use tempfile::TempDir;

use super::disk::DiskError;
use crate::process::{Process, passes};
use crate::setup::Tool;
use crate::skip;

/// Set where the process runs in its own mount namespace.
const INSIDE: &str = "COMPAT_MOUNTS_ARE_PRIVATE";

/// Whether this process has mounts of its own.
pub fn is_private() -> bool {
    env::var_os(INSIDE).is_some()
}

/// Runs this program again with `arguments`, where it has a network of its own besides, with
/// nothing in it but loopback.
pub fn rerun_with_network(
    arguments: &[OsString],
    limit: Duration,
) -> Result<ExitStatus, DiskError> {
    rerun_with_variables(arguments, &[], limit)
}

/// The same with more environment variables.
pub fn rerun_with_variables(
    arguments: &[OsString],
    variables: &[(&str, &Path)],
    limit: Duration,
) -> Result<ExitStatus, DiskError> {
    let mut inside = Command::new("unshare");
    inside.envs(variables.iter().copied());
    inside.args(["--net", "--mount", "--propagation", "private"]);
    inside.args(["sh", "-c", "ip link set lo up && exec \"$@\"", "sh"]);
    inside.arg(env::current_exe().expect("a binary")).args(arguments).env(INSIDE, "1");
    let failed = |what: &str| DiskError::Failed { command: "unshare".into(), output: what.into() };
    let mut inside = Process::spawn(&mut inside, None).map_err(|e| failed(&e.to_string()))?;
    inside.wait(limit).ok_or_else(|| failed("it does not end"))
}

/// Installs `tools` and runs the calling test again in such namespaces. The test fails here if it
/// fails there, and is skipped for every user but root.
pub fn test_again(tools: &[Tool], limit: Duration) {
    skip::unless_root();
    for tool in tools.iter().chain(&[Tool::Network]) {
        tool.ensure();
    }
    // The test harness names each thread after its test.
    let name = thread::current().name().expect("the thread of a test").to_owned();
    // A name that matches no test would pass.
    let mut list = Command::new(env::current_exe().expect("a binary"));
    let listed = passes(list.args([&name, "--exact", "--list"]));
    assert!(listed.starts_with(&format!("{name}: test")), "{name} is not a test: {listed}");
    let status = rerun_with_network(&[name.into(), "--exact".into(), "--nocapture".into()], limit);
    let status = status.unwrap_or_else(|error| panic!("{error}"));
    assert!(status.success(), "{status}");
}

/// The same for a test that mounts disk images, which is also skipped without loop devices.
pub fn test_again_with_disks(tools: &[Tool], limit: Duration) {
    skip::unless_root();
    match requirements() {
        Ok(()) => test_again(tools, limit),
        Err(error @ DiskError::NoLoopDevice(_)) => skip::because(&error.to_string()),
        Err(error) => panic!("{error}"),
    }
}

/// A file system in memory that has all temporary directories of this process. Its free space does
/// not depend on the machine's disk.
#[derive(Debug)]
pub struct TemporaryFileSystem(TempDir);

impl TemporaryFileSystem {
    /// Mounts it. Only for a test that [`test_again`] has started, which has its own process.
    pub fn mount() -> Self {
        assert!(is_private(), "the mount would be visible on the whole machine");
        let dir = tempfile::tempdir().expect("a temporary directory");
        passes(Command::new("mount").args(["-t", "tmpfs", "none"]).arg(dir.path()));
        tempfile::env::override_temp_dir(dir.path()).expect("it is mounted once");
        Self(dir)
    }
}

impl Drop for TemporaryFileSystem {
    fn drop(&mut self) {
        // The directory cannot be removed while it is a mount point.
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

/// What a disk that loses its power takes: root, loop devices and ext4.
pub fn requirements() -> Result<(), DiskError> {
    if !rustix::process::geteuid().is_root() {
        return Err(DiskError::NotRoot);
    }
    for device in ["/dev/loop-control", "/dev/loop0"] {
        if !Path::new(device).exists() {
            return Err(DiskError::NoLoopDevice(device));
        }
    }
    for (program, package) in
        [("mkfs.ext4", "e2fsprogs"), ("unshare", "util-linux"), ("mount", "mount")]
    {
        if Command::new(program).arg("-V").output().is_err() {
            return Err(DiskError::Missing { program, package });
        }
    }
    Ok(())
}
