//! Files, pipes and signals, with what POSIX offers.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::process::{Command, Stdio};

use rustix::event::{PollFd, PollFlags, Timespec};
use tokio::signal::unix::SignalKind;

/// An empty file without a name, in the temporary directory. Only this user can open it.
pub(crate) fn anonymous_file() -> io::Result<File> {
    tempfile::tempfile()
}

/// Whether `output` is a pipe whose reader has closed it.
pub(crate) fn is_broken_pipe(output: &impl AsFd) -> bool {
    // macOS reports a hangup instead of an error, and only to a caller that asks for some event.
    let mut looked_at = [PollFd::new(output, PollFlags::OUT)];
    let now = Timespec { tv_sec: 0, tv_nsec: 0 };
    rustix::event::poll(&mut looked_at, Some(&now)).is_ok_and(|found| found > 0)
        && looked_at[0].revents().intersects(PollFlags::ERR | PollFlags::HUP)
}

/// Whether this process ignores the signal; `None` without a shell.
///
/// `sigaction` needs unsafe code. But a shell inherits an ignored signal, and cannot trap it.
pub(crate) fn is_ignored(signal: SignalKind) -> Option<bool> {
    const TRAPPED: i32 = 3;
    let number = signal.as_raw_value();
    let script = format!("trap 'exit {TRAPPED}' {number}; kill -{number} $$; exit 0");
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &script]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    match shell.status().ok()?.code()? {
        0 => Some(true),
        TRAPPED => Some(false),
        _ => None,
    }
}
