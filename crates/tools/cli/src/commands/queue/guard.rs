//! Ends the commands of a worker when the worker ends, even by SIGKILL.
//!
//! A second process, `gofka queue guard`, reads from a pipe which process groups are running. The
//! pipe closes when the worker ends.

use std::collections::HashSet;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use gofka_admin::clock;
use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};

/// How long a command may run after SIGTERM, before it gets SIGKILL.
const GRACE: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(50);

/// What has happened to a command. Each is the first character of a line.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Event {
    Started = b'+',
    /// The worker has sent SIGTERM itself.
    Terminated = b'!',
    Ended = b'-',
}

/// The worker's end of the pipe.
pub(super) struct Guard(Child);

impl Guard {
    pub(super) fn start() -> io::Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["queue", "guard"]).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    pub(super) fn tell(&self, event: Event, group: Pid) {
        let line = format!("{}{}\n", char::from(event as u8), group.as_raw_nonzero());
        // If somebody has killed the guard, the worker goes on without it.
        let _ = self.0.stdin.as_ref().map(|mut pipe| pipe.write_all(line.as_bytes()));
    }
}

/// The guard's process.
pub(super) fn run() {
    let (mut running, mut terminated) = (HashSet::new(), HashSet::new());
    for line in io::stdin().lines().map_while(Result::ok) {
        let number = line.get(1..).and_then(|digits| digits.parse().ok());
        let Some(group) = number.filter(|number| *number > 1).and_then(Pid::from_raw) else {
            continue;
        };
        match line.as_bytes()[0] {
            event if event == Event::Started as u8 => running.insert(group),
            event if event == Event::Terminated as u8 => terminated.insert(group),
            _ => running.remove(&group) | terminated.remove(&group),
        };
    }
    for group in running.difference(&terminated) {
        let _ = kill_process_group(*group, Signal::TERM);
    }
    kill_after_grace(running);
}

/// Waits for process groups that have got SIGTERM, and kills those that do not end.
pub(super) fn kill_after_grace(mut groups: HashSet<Pid>) {
    let since = clock::timer_now();
    while !groups.is_empty() && since.elapsed() < GRACE {
        std::thread::park_timeout(POLL_PAUSE);
        groups.retain(|group| test_kill_process_group(*group).is_ok());
    }
    for group in groups {
        let _ = kill_process_group(group, Signal::KILL);
    }
}
