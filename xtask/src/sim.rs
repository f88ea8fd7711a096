//! `cargo xtask sim`: runs simulated clusters, thousands of them, until one does not hold.
//!
//! The worlds are those of `gofka-sim`; its tests run the first two hundred.

use clap::Args;

use crate::{builds, step};

#[derive(Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Options {
    /// For `gofka-sim`: --help lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    // With the whole workspace selected, the libraries are those of `cargo run`.
    step::cargo("build", &["build", "--quiet", "--workspace", "--bin", "gofka-sim"], &[])?;
    let program = builds::target().join("debug/gofka-sim").display().to_string();
    let arguments: Vec<&str> = options.arguments.iter().map(String::as_str).collect();
    step::run("simulation", &program, &arguments, &[])
}
