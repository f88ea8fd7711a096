//! `gofka man`: writes a man page for `gofka` and one for each command.

use std::path::Path;

use gofka_core::user_messages::plain;

use crate::Stop;

pub(crate) fn run(program: clap::Command, dir: &Path) -> Result<(), Stop> {
    let written =
        std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(program, dir));
    Ok(written.map_err(|error| format!("{}: {}", dir.display(), plain(&error)))?)
}
