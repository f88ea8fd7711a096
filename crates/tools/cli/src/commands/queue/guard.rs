//! Ends the commands of a worker when the worker ends, even by SIGKILL.
//!
//! A second process, `gofka queue guard`, reads from a socket which process groups are running. The
//! socket closes when the worker ends.

use std::collections::HashSet;
use std::io::{self, BufRead, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use gofka_admin::clock;
use rustix::process::{Pid, Signal, getpid, kill_process_group, test_kill_process_group};

/// How long a command may run after SIGTERM, before it gets SIGKILL.
const GRACE: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(50);

/// What has happened to a command. Each is the first character of a line.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Event {
    /// The new process sends this. `Started` or `NotStarted` follows unless the worker is killed.
    Starting = b'?',
    NotStarted = b'x',
    Started = b'+',
    /// The worker has sent SIGTERM itself.
    Terminated = b'!',
    Ended = b'-',
}

/// The worker's end of the socket.
pub(super) struct Guard(Arc<UnixStream>);

impl Guard {
    pub(super) fn start() -> io::Result<Self> {
        let (near, far) = UnixStream::pair()?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["queue", "guard"]).process_group(0);
        command.stdin(OwnedFd::from(far)).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        Ok(Self(Arc::new(near)))
    }

    /// Starts `command` in its own process group. The new process announces itself before it runs
    /// the program, because the worker can be killed before it learns the process ID.
    #[expect(unsafe_code, reason = "no safe function runs code between fork and exec")]
    pub(super) fn spawn(&self, mut command: Command) -> io::Result<Child> {
        let socket = self.0.clone();
        let announce = move || {
            send(&socket, Event::Starting, getpid());
            Ok(())
        };
        // SAFETY: The closure calls only getpid and send, and neither allocates nor takes a lock.
        unsafe { command.pre_exec(announce) };
        let spawned = command.process_group(0).spawn();
        match &spawned {
            Ok(child) => self.tell(Event::Started, Pid::from_child(child)),
            Err(_) => drop((&*self.0).write_all(&[Event::NotStarted as u8, b'\n'])),
        }
        spawned
    }

    pub(super) fn tell(&self, event: Event, group: Pid) {
        send(&self.0, event, group);
    }
}

/// Runs between fork and exec too, so it must not allocate.
fn send(mut socket: &UnixStream, event: Event, group: Pid) {
    let mut line = [0; 16];
    let mut unused = &mut line[..];
    let _ = writeln!(unused, "{}{}", char::from(event as u8), group.as_raw_nonzero());
    let unused_bytes = unused.len();
    // If the guard was killed, the worker continues without it. A socket raises no SIGPIPE.
    let _ = socket.write_all(&line[..line.len() - unused_bytes]);
}

/// Reads all events, and returns the groups that still run and those that have got SIGTERM.
fn read_events(input: impl BufRead) -> (HashSet<Pid>, HashSet<Pid>) {
    let (mut running, mut terminated) = (HashSet::new(), HashSet::new());
    let mut starting = None;
    for line in input.lines().map_while(Result::ok) {
        let is = |event: Event| line.as_bytes().first() == Some(&(event as u8));
        let number = line.get(1..).and_then(|digits| digits.parse().ok());
        let group = number.filter(|number| *number > 1).and_then(Pid::from_raw);
        if is(Event::Starting) {
            starting = group;
        } else if is(Event::Started) || is(Event::NotStarted) {
            starting = None;
            running.extend(group);
        } else if is(Event::Terminated) {
            terminated.extend(group);
        } else if let Some(group) = group {
            running.remove(&group);
            terminated.remove(&group);
        }
    }
    running.extend(starting);
    (running, terminated)
}

/// The guard's process.
pub(super) fn run() {
    let (running, terminated) = read_events(io::stdin().lock());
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The process ID, and all that the guard would read.
    fn start(program: &str) -> (Option<Pid>, String) {
        let (near, far) = UnixStream::pair().unwrap();
        let spawned = Guard(Arc::new(near)).spawn(Command::new(program));
        let pid = spawned.ok().map(|mut child| {
            assert!(child.wait().unwrap().success());
            Pid::from_child(&child)
        });
        (pid, io::read_to_string(far).unwrap())
    }

    #[test]
    fn a_command_is_known_before_the_worker_reports_it() {
        let (pid, events) = start("true");
        let (before_the_report, _) = events.split_once('+').unwrap();
        assert_eq!(read_events(before_the_report.as_bytes()).0, [pid.unwrap()].into());
    }

    #[test]
    fn a_command_that_fails_to_start_is_forgotten() {
        let (pid, events) = start("/no/such/program");
        assert_eq!((pid, events.lines().count()), (None, 2));
        assert!(read_events(events.as_bytes()).0.is_empty());
    }

    #[test]
    fn a_command_runs_after_the_guard_was_killed() {
        let (near, _) = UnixStream::pair().unwrap();
        let mut child = Guard(Arc::new(near)).spawn(Command::new("true")).unwrap();
        assert!(child.wait().unwrap().success());
    }
}
