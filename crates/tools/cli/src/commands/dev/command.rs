//! Runs the user's command against the cluster.

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;

use gofka_core::user_messages::{plain, say};
use rustix::process::Signal;
use tokio::process::Command;

use super::nodes::send;
use super::report::Report;
use super::stop_signals::StopSignals;
use crate::profile_store;

/// A shell's exit statuses.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;
const SIGNALLED: i32 = 128;

/// The exit status that a shell reports for a process that `signal` has ended.
pub(super) fn status_of(signal: Signal) -> u8 {
    (SIGNALLED + signal.as_raw()) as u8
}

/// Returns the command's exit status. The cluster stays up while the command handles a signal.
pub(super) async fn run(
    program: &OsString,
    arguments: &[OsString],
    report: &Report,
    profile: &Path,
    signals: &mut StopSignals,
) -> u8 {
    if io::stderr().is_terminal() {
        say(&format!(
            "gofka dev: Kafka on {}, console on {}",
            report.bootstrap_servers, report.http
        ));
    }
    let mut command = Command::new(program);
    command.args(arguments).envs(report.variables());
    // The user's own profile and registry may be those of production.
    command.env(profile_store::VARIABLE, profile).env_remove("GOFKA_REGISTRY");
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            say(&format!("gofka: cannot run {}: {}", program.display(), plain(&error)));
            return if error.kind() == io::ErrorKind::NotFound {
                NOT_FOUND
            } else {
                NOT_EXECUTABLE
            };
        }
    };
    loop {
        tokio::select! {
            status = child.wait() => {
                let Ok(status) = status else { return 1 };
                let of_signal = status.signal().map(|it| SIGNALLED + it);
                return status.code().or(of_signal).unwrap_or(1) as u8;
            }
            signal = signals.next() => {
                // A terminal sends Ctrl-C to the command too.
                if signal != Signal::INT || !io::stdin().is_terminal() {
                    send(&child, signal);
                }
            }
        }
    }
}
