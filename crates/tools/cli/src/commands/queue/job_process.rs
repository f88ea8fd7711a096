//! Runs the user's command for one job, directly and never through a shell.
//!
//! Each command has its own process group, so that Ctrl-C in a terminal lets it finish.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{env, thread};

use gofka_admin::queue::session::Verdict;
use gofka_filter::hex;
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process_group};

use super::delivery::{Job, Outcome, StartError};
use super::guard::{self, Event, Guard};
use crate::platform;

const PREFIX: &str = "GOFKA_JOB_";
/// The limit for all variables of a job. Linux accepts no single variable above 128 KiB.
const ENVIRONMENT_BYTES_MAX: usize = 100_000;

/// The variables of one job, without their common prefix.
type Variables = BTreeMap<String, Vec<u8>>;

/// The user's command, and its running processes.
#[derive(Clone)]
pub(super) struct JobCommand {
    words: Vec<OsString>,
    /// The worker's stdout is reserved for its own output.
    writes_to_stderr: bool,
    timeout: Option<Duration>,
    reject_status: i32,
    running: Arc<Mutex<HashSet<Pid>>>,
    guard: Arc<Guard>,
}

impl JobCommand {
    /// Fails if the program does not exist, before a job can use up its deliveries on that.
    pub(super) fn new(
        words: Vec<OsString>,
        writes_to_stderr: bool,
        timeout: Option<Duration>,
        reject_status: i32,
    ) -> Result<Self, String> {
        let program = Path::new(&words[0]);
        let mut places: Vec<PathBuf> = vec![program.to_owned()];
        if !words[0].as_bytes().contains(&b'/') {
            let path = env::var_os("PATH").unwrap_or("/bin:/usr/bin".into());
            places = env::split_paths(&path).map(|directory| directory.join(program)).collect();
        }
        let is_executable = |place: &PathBuf| {
            place.is_file() && rustix::fs::access(place, rustix::fs::Access::EXEC_OK).is_ok()
        };
        if !places.iter().any(is_executable) {
            return Err(format!(
                "{} is not an executable program; to use shell syntax, write -- sh -c 'SCRIPT'",
                program.display()
            ));
        }
        let guard = Guard::start().map_err(|error| format!("cannot start a process: {error}"))?;
        Ok(Self {
            words,
            writes_to_stderr,
            timeout,
            reject_status,
            running: Arc::default(),
            guard: guard.into(),
        })
    }

    /// Starts the command for `job`, and calls `ended` from another thread.
    pub(super) fn start(
        &self,
        job: &Job<'_>,
        ended: impl FnOnce(Outcome) + Send + 'static,
    ) -> Result<(), StartError> {
        let variables = variables(job).map_err(|why| StartError::ThisJob(why.into()))?;
        let value = job.record.value.as_deref().unwrap_or_default();
        self.spawn(variables, value, ended).map_err(|why| StartError::EveryJob(why.into()))
    }

    fn spawn(
        &self,
        variables: Variables,
        value: &[u8],
        ended: impl FnOnce(Outcome) + Send + 'static,
    ) -> Result<(), String> {
        let mut command = Command::new(&self.words[0]);
        let input = file_with(value).map_err(|error| format!("cannot store a job: {error}"))?;
        command.args(&self.words[1..]).stdin(input);
        if self.writes_to_stderr {
            command.stdout(io::stderr());
        }
        // The worker may itself run for a job.
        for (name, _) in env::vars_os().filter(|it| it.0.as_bytes().starts_with(PREFIX.as_bytes()))
        {
            command.env_remove(name);
        }
        for (name, value) in variables {
            command.env(format!("{PREFIX}{name}"), OsString::from_vec(value));
        }
        let mut child = self.guard.spawn(command).map_err(|error| {
            let (program, why) =
                (self.words[0].display(), gofka_core::user_messages::plain(&error));
            format!("cannot run {program}: {why}")
        })?;
        let (pid, this) = (Pid::from_child(&child), self.clone());
        self.running.lock().insert(pid);
        thread::spawn(move || {
            let (has_ended, end) = mpsc::sync_channel::<()>(0);
            let timer =
                this.timeout.map(|limit| thread::spawn(move || end_if_late(pid, limit, &end)));
            let status = child.wait();
            drop(has_ended);
            let late = timer.and_then(|timer| timer.join().ok().flatten());
            this.running.lock().remove(&pid);
            this.guard.tell(Event::Ended, pid);
            ended(this.outcome(&late.map_or(status, Err)));
        });
        Ok(())
    }

    fn outcome(&self, exit: &io::Result<ExitStatus>) -> Outcome {
        let status = exit.as_ref().ok().and_then(ExitStatus::code);
        let verdict = match status {
            Some(0) => Verdict::Accept,
            Some(code) if code == self.reject_status => Verdict::Reject,
            _ => Verdict::Release,
        };
        let description = exit.as_ref().map_or_else(ToString::to_string, ToString::to_string);
        Outcome { verdict, status, description, pause: Duration::ZERO }
    }

    /// Sends SIGTERM to all running commands and their children.
    pub(super) fn terminate(&self) {
        for pid in self.running.lock().iter() {
            // The command may have just ended.
            let _ = kill_process_group(*pid, Signal::TERM);
            self.guard.tell(Event::Terminated, *pid);
        }
    }
}

/// A file without a name. Unlike a pipe, it has the whole value even if the worker is killed.
fn file_with(value: &[u8]) -> io::Result<File> {
    let mut file = platform::anonymous_file()?;
    file.write_all(value)?;
    file.rewind()?;
    Ok(file)
}

/// Ends the process `group` unless `end` closes within `limit`, and then returns the reason.
fn end_if_late(group: Pid, limit: Duration, end: &mpsc::Receiver<()>) -> Option<io::Error> {
    (end.recv_timeout(limit) == Err(RecvTimeoutError::Timeout)).then(|| {
        let _ = kill_process_group(group, Signal::TERM);
        guard::kill_after_grace([group].into());
        io::Error::other(format!("timed out after {}", humantime::format_duration(limit)))
    })
}

/// The variables that describe a job, or why they do not fit into an environment.
fn variables(job: &Job<'_>) -> Result<Variables, String> {
    let Job { identity, partition, deliveries, record, .. } = job;
    let mut all = Variables::new();
    for (name, value) in [
        ("GROUP", identity.group.clone()),
        ("TOPIC", identity.topic.clone()),
        ("PARTITION", partition.to_string()),
        ("OFFSET", record.offset.0.to_string()),
        ("TIMESTAMP", record.timestamp.0.to_string()),
        ("DELIVERY_COUNT", deliveries.to_string()),
    ] {
        all.insert(name.to_owned(), value.into_bytes());
    }
    let letter = |byte: &u8| match byte.to_ascii_uppercase() {
        upper if upper.is_ascii_alphanumeric() => char::from(upper),
        _ => '_',
    };
    let headers = record.headers.iter().map(|(name, value)| {
        (format!("HEADER_{}", name.iter().map(letter).collect::<String>()), value)
    });
    // The last header of a name replaces the earlier ones.
    let named: BTreeMap<_, _> = headers.chain([("KEY".to_owned(), &record.key)]).collect();
    for (name, value) in named {
        match value {
            Some(value) if value.contains(&0) => {
                all.insert(format!("HEX_{name}"), hex(value).into())
            }
            Some(value) => all.insert(name, value.to_vec()),
            None => None,
        };
    }
    let bytes: usize =
        all.iter().map(|(name, value)| PREFIX.len() + name.len() + value.len()).sum();
    if bytes > ENVIRONMENT_BYTES_MAX {
        return Err(format!(
            "its key and headers need {bytes} bytes in the environment, and the limit is \
             {ENVIRONMENT_BYTES_MAX}"
        ));
    }
    Ok(all)
}
