//! `cargo xtask`: the project's habits as commands. Checks read; only `fix` writes.
//!
//! Run by developers and by `.ci/run`. Each step is a child process. On macOS, only `dist` exists.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "`dist` shares only some helpers"))]

#[cfg(target_os = "linux")]
mod bench;
mod builds;
#[cfg(target_os = "linux")]
mod check;
mod dist;
#[cfg(target_os = "linux")]
mod document;
#[cfg(target_os = "linux")]
mod faults;
#[cfg(target_os = "linux")]
mod fuzz;
#[cfg(target_os = "linux")]
mod linux_commands;
#[cfg(target_os = "linux")]
mod newcomer;
#[cfg(target_os = "linux")]
mod sim;
mod step;
#[cfg(target_os = "linux")]
mod sync_cost;
#[cfg(target_os = "linux")]
mod test;
#[cfg(target_os = "linux")]
mod tidy;
#[cfg(target_os = "linux")]
mod upgrade;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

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
}

/// The root of the workspace.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask lies in the root").to_path_buf()
}

fn main() -> ExitCode {
    match Arguments::parse().command {
        #[cfg(target_os = "linux")]
        Command::Linux(command) => linux_commands::run(*command),
        Command::Dist(options) => step::exit_code(dist::run(&options)),
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn what_the_documents_tell_to_type_is_understood() {
        let mut understood = 0;
        for (document, text) in compat_tests::document::all() {
            for line in text.split("cargo xtask ").skip(1) {
                // Up to the end of the code, a comment, or what may be added.
                let line = line.split(['`', '#', '[', '\n']).next().unwrap_or_default();
                let words = ["cargo xtask"].into_iter().chain(line.split_whitespace());
                if let Err(wrong) = Arguments::try_parse_from(words) {
                    panic!("{}: {line}: {wrong}", document.display());
                }
                understood += 1;
            }
        }
        assert!(understood > 30, "{understood}");
    }
}
