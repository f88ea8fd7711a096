//! `cargo xtask`: the project's habits as commands. Checks read; only `fix` writes.
//!
//! Run by developers and by `.ci/run`. Each step is a child process. On macOS, only `dist` exists.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "`dist` shares only some helpers"))]

#[cfg(target_os = "linux")]
pub mod benchmarks;
pub mod builds;
#[cfg(target_os = "linux")]
pub mod callgrind;
#[cfg(target_os = "linux")]
mod check;
#[cfg(target_os = "linux")]
mod code_size;
mod dist;
#[cfg(target_os = "linux")]
pub mod document;
#[cfg(target_os = "linux")]
mod faults;
#[cfg(target_os = "linux")]
mod fuzz;
#[cfg(target_os = "linux")]
mod guard;
#[cfg(target_os = "linux")]
mod linux_commands;
#[cfg(target_os = "linux")]
mod newcomer;
#[cfg(target_os = "linux")]
mod recorded;
#[cfg(target_os = "linux")]
mod sim;
#[cfg(target_os = "linux")]
mod site;
pub mod step;
#[cfg(target_os = "linux")]
mod test;
#[cfg(target_os = "linux")]
mod tidy;
#[cfg(target_os = "linux")]
mod upgrade;
mod venv;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

#[derive(Parser)]
#[command(name = "cargo xtask", about = "The habits of the project, as commands")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[cfg(target_os = "linux")]
    #[command(flatten)]
    Linux(Box<linux_commands::Command>),
    /// Build and test the archives, wheels, npm packages and Debian package of a release
    Dist(dist::Options),
    /// Write the licences of the binary's dependencies on this platform, for the container image
    Licences { file: PathBuf },
}

/// The root of the workspace.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask lies in the root").to_path_buf()
}

fn command_line() -> clap::Command {
    let command = Arguments::command();
    #[cfg(target_os = "linux")]
    let command = command.subcommands(benchmarks::subcommands());
    command
}

/// Runs the command that the process's arguments name.
pub fn main() -> ExitCode {
    let matches = command_line().get_matches();
    #[cfg(target_os = "linux")]
    if matches.subcommand_name().is_some_and(|name| benchmarks::COMMANDS.contains(&name)) {
        return step::exit_code(benchmarks::run());
    }
    let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match arguments.command {
        #[cfg(target_os = "linux")]
        Command::Linux(command) => linux_commands::run(*command),
        Command::Dist(options) => step::exit_code(dist::run(&options)),
        Command::Licences { file } => step::exit_code(dist::write_licences(&file)),
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn what_the_documents_tell_to_type_is_understood() {
        let commands = document::xtask_commands();
        assert!(commands.len() > 30, "{commands:?}");
        for (page, words) in commands {
            if let Err(error) = command_line().try_get_matches_from(&words) {
                panic!("{}: {words:?}: {error}", page.display());
            }
        }
    }
}
