//! `gofka COMMAND`: the commands of `gofka-cli`, with what they need of the broker's crates.
//!
//! Called by `cli/mod.rs`. Without the feature `commands`, `no_commands.rs` stands in its place.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::CommandFactory as _;
use gofka_cli::{Export, restore};
pub(super) use gofka_cli::{overview, unknown};
use gofka_config::{Inputs, Role};
use gofka_core::config::broker_setting;
use gofka_core::ids::{Offset, TopicPartition};
use gofka_core::tiered::StoredKind;
use gofka_core::user_messages::fail;

use super::args;

/// Runs the command that the arguments of this process name, if they do.
pub(super) fn run() -> Option<ExitCode> {
    let name = std::env::args().nth(1)?;
    gofka_cli::is_command(&name).then(|| match arguments(&name) {
        Ok(arguments) => gofka_cli::run(arguments, flags, prepare, find_backup),
        Err(why) => fail(&[why]),
    })
}

/// The arguments of this process. `gofka restore` takes any setting as a flag, as a broker does.
fn arguments(command: &str) -> Result<Vec<OsString>, String> {
    if command != "restore" {
        return Ok(std::env::args_os().collect());
    }
    let texts: Result<Vec<String>, _> = std::env::args_os().map(OsString::into_string).collect();
    let texts = texts.map_err(|_| "an argument is not valid UTF-8")?;
    let declared = |name: &str| ["cluster", "config", "log.dir", "output", "set"].contains(&name);
    let normal = args::normalise(texts.into_iter(), declared, super::is_setting);
    // The URL and -y may follow a secret.
    let is_expected = |it: &String| it == "-y" || (!it.starts_with('-') && it.contains("://"));
    args::check_quoting(&normal.iter().filter(|it| !is_expected(it)).cloned().collect::<Vec<_>>())?;
    Ok(normal.into_iter().map(OsString::from).collect())
}

/// `gofka restore`, as [`restore::Find`] says.
fn find_backup(request: &restore::Request) -> Result<restore::Found, String> {
    let mut flags = super::set_flags(&request.set)?;
    super::set(&mut flags, broker_setting::REMOTE_STORAGE_URL.name(), request.url.clone());
    if let Some(dir) = &request.log_dir {
        super::set(&mut flags, broker_setting::LOG_DIR.name(), dir.clone());
    }
    let (file, environment) = (request.config.clone(), super::environment());
    let inputs = Inputs { role: Role::Combined, file, environment, flags };
    crate::restore::find(&inputs, request)
}

/// The broker's flags, for manual pages and shells.
fn flags() -> Vec<clap::Arg> {
    let command = super::CombinedCommand::command();
    command.get_arguments().filter(|flag| !flag.is_positional()).cloned().collect()
}

/// `gofka log export`, as [`gofka_cli::Prepare`] says.
fn prepare(
    from: &[PathBuf],
    to: &[PathBuf],
    wanted: &dyn Fn(&TopicPartition) -> bool,
) -> Result<Export, String> {
    let export = gofka_storage::Export::prepare(from, to, wanted);
    let export = export.map_err(|error| error.to_string())?;
    Ok(Export {
        tiered_starts: tiered_starts(from, &export.partitions()),
        partitions: export.partitions(),
        is_in_place: export.is_in_place(),
        copy: Box::new(move |index| export.copy(index).map_err(|error| error.to_string())),
    })
}

/// See [`Export::tiered_starts`]. Damaged metadata must not prevent the export of the records.
fn tiered_starts(
    from: &[PathBuf],
    partitions: &[TopicPartition],
) -> Option<BTreeMap<TopicPartition, Offset>> {
    let image = from.iter().find_map(|dir| gofka_raft::read_stopped(dir).ok()?)?;
    let start = |name: &TopicPartition| {
        let stored = image.stored_log((image.topic(name.topic.as_str())?.id, name.partition))?;
        let is_tiered = stored.kind == StoredKind::Tiered && stored.has_records();
        is_tiered.then(|| (name.clone(), stored.start))
    };
    Some(partitions.iter().filter_map(start).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_and_flags_go_together() {
        gofka_cli::program(flags()).debug_assert();
    }
}
