//! `gofka apply-agent`: waits and retries around `gofka apply`, for the image and the Helm chart.
//!
//! Only their scripts run this command, so the help, the manual and the completions omit it.

#![expect(clippy::disallowed_methods, reason = "the agents poll, and pause between attempts")]

mod attempt;
mod chart;
mod hook;
mod mounted;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser;
use gofka_core::user_messages;

pub(crate) const NAME: &str = "apply-agent";

/// Apply a cluster file for the container image or the Helm chart
#[derive(Parser, Debug)]
#[command(name = NAME)]
enum Agent {
    /// Apply the file that is mounted in a container, and try again until that succeeds
    Mounted(mounted::Mounted),
    /// Keep the chart's apply.file applied, in the pod of node 0
    Chart(chart::Chart),
    /// Ask node 0 to apply the chart's apply.file now, and fail if it cannot
    Hook(hook::Hook),
}

/// `arguments` begin with the command's name.
pub(crate) fn run(arguments: &[OsString]) -> ExitCode {
    let outcome = match Agent::parse_from(arguments) {
        Agent::Mounted(mounted) => mounted.run(),
        Agent::Chart(chart) => chart.run(),
        Agent::Hook(hook) => hook.run(),
    };

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => user_messages::fail(&[error.message]),
    }
}
