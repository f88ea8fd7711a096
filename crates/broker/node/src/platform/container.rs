//! Whether another process runs in this one's container.
//!
//! The feature `portable` changes nothing here, because Linux has PID namespaces in every build.

/// A sidecar, or a container in the host's network, has its own root and its own PID namespace: its
/// process has no PID here, or more PIDs than this process. Kernels before 5.5 reveal only the
/// first case.
#[cfg(target_os = "linux")]
pub fn is_in_this_container(pid: i32) -> bool {
    use std::os::fd::AsRawFd;

    use rustix::io::Errno;
    use rustix::process::{Pid, PidfdFlags, pidfd_open};

    let Some(pid) = Pid::from_raw(pid) else { return false };
    let ids = |file: &str| {
        let text = std::fs::read_to_string(file).ok()?;
        Some(text.lines().find_map(|line| line.strip_prefix("NSpid:"))?.split_whitespace().count())
    };
    // By a descriptor: systemd's unit hides the processes of other users in /proc.
    let process = pidfd_open(pid, PidfdFlags::empty());
    if process.as_ref().is_err_and(|error| *error == Errno::SRCH) {
        return false;
    }
    let theirs = process.ok().and_then(|it| ids(&format!("/proc/self/fdinfo/{}", it.as_raw_fd())));
    theirs.is_none_or(|theirs| ids("/proc/self/status") == Some(theirs))
}

/// Containers on macOS run in a virtual machine, so every local process is in this one's.
#[cfg(not(target_os = "linux"))]
pub fn is_in_this_container(_pid: i32) -> bool {
    true
}
