//! `cargo xtask node-sim` and `cargo xtask sim`: build and run `gofka-node-sim` and `gofka-sim`.

use clap::Args;

use crate::{builds, step};

#[derive(Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Options {
    /// For the simulator: --help lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    build_and_run("gofka-sim", &[], options)
}

pub(crate) fn run_nodes(options: &Options) -> Result<(), String> {
    build_and_run("gofka-node-sim", &["--bin", "gofka"], options)
}

fn build_and_run(name: &str, other_targets: &[&str], options: &Options) -> Result<(), String> {
    // With the whole workspace selected, the libraries are those of `cargo run`.
    let build = [&["build", "--quiet", "--workspace", "--bin", name], other_targets].concat();
    step::cargo("build", &build, &[])?;

    let program = builds::target().join("debug").join(name).display().to_string();
    let arguments: Vec<&str> = options.arguments.iter().map(String::as_str).collect();
    step::run("simulation", &program, &arguments, &[])
}
