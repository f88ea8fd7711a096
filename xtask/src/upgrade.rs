//! `cargo xtask upgrade`: builds an earlier release from the repository, and has one node and three
//! go from it to today's program under load.
//!
//! The runs and their judge are in `compat_tests::cluster::upgrade`; a bounded part is one of its
//! tests.

use std::process::Command;

use clap::Args;
use compat_tests::cluster::upgrade::{self, Programs};
use compat_tests::setup::{LAST_RELEASE, Tool, released};

use crate::builds::{release_binary, release_build};
use crate::root;

#[derive(Args)]
pub(crate) struct Options {
    /// The earlier release: a commit, a tag or a branch
    #[arg(long, value_name = "REV", default_value = LAST_RELEASE)]
    from: String,
    /// How often each cluster is upgraded
    #[arg(long, default_value_t = 1)]
    rounds: usize,
}

/// Upgrades each size of cluster; an error where clients have something to complain of.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    for tool in [Tool::Go, Tool::Python, Tool::Java] {
        tool.install().map_err(|error| error.to_string())?;
    }
    let commit = commit(&options.from)?;
    println!("== the binary of {commit}");
    let earlier = released(&commit).map_err(|error| error.to_string())?;
    let named = crate::builds::given_binary();
    if named.is_none() {
        release_build()?;
    }
    let later = named.unwrap_or_else(release_binary);
    let programs = Programs { release: &commit, earlier: &earlier, later: &later };
    let mut wrong = 0;
    for nodes in upgrade::SIZES.repeat(options.rounds) {
        let report = upgrade::run(programs, nodes);
        wrong += usize::from(!report.as_ref().is_ok_and(|report| report.complaints.is_empty()));
        match report {
            Ok(report) => println!("{report}"),
            Err(error) => println!("{error}"),
        }
    }
    if wrong > 0 { Err(format!("{wrong} upgrades are wrong")) } else { Ok(()) }
}

/// The whole name of a commit.
fn commit(revision: &str) -> Result<String, String> {
    let mut git = Command::new("git");
    git.current_dir(root()).args(["rev-parse", "--verify", "--quiet", "--end-of-options"]);
    let found = git.arg(format!("{revision}^{{commit}}")).output();
    let found = found.map_err(|error| format!("git: {error}"))?;
    if !found.status.success() {
        return Err(format!("the repository has no release {revision}"));
    }
    Ok(String::from_utf8_lossy(&found.stdout).trim().to_owned())
}
