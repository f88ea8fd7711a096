//! Files, pipes and signals, with Linux's own interfaces.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;

use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::fs::{MemfdFlags, memfd_create};
use tokio::signal::unix::SignalKind;

/// An empty file without a name, in memory.
pub(crate) fn anonymous_file() -> io::Result<File> {
    Ok(memfd_create("gofka-job", MemfdFlags::CLOEXEC)?.into())
}

/// Whether `output` is a pipe whose reader has closed it.
pub(crate) fn is_broken_pipe(output: &impl AsFd) -> bool {
    let mut looked_at = [PollFd::new(output, PollFlags::empty())];
    let now = Timespec { tv_sec: 0, tv_nsec: 0 };
    rustix::event::poll(&mut looked_at, Some(&now)).is_ok_and(|found| found > 0)
        && looked_at[0].revents().contains(PollFlags::ERR)
}

/// Whether this process ignores the signal; `None` without `/proc`.
pub(crate) fn is_ignored(signal: SignalKind) -> Option<bool> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    let ignored = u128::from_str_radix(mask.trim(), 16).ok()?;
    Some((ignored >> (signal.as_raw_value() - 1)) & 1 == 1)
}
