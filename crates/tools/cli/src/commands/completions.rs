//! `gofka completions`: prints a shell completion script.

use crate::{Stop, output};

pub(crate) fn run(mut program: clap::Command, shell: clap_complete::Shell) -> Result<(), Stop> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, "gofka", &mut script);
    output::write(&String::from_utf8_lossy(&script))
}
