//! `gofka restore`: prepares the directories of one node from a backup in the object store.
//!
//! Called through `gofka-cli`, which prints and asks. The steps are: choose the backup
//! (`backups.rs`), download the records that must be local (`logs.rs`), fit the groups to them
//! (`groups.rs`), create a CA (`security.rs`), and write the settings (`settings.rs`) and the
//! metadata. Nothing here writes to the store.
//! Until the last step has been synced, [`RestoreTarget`] keeps a node from starting.

mod backups;
mod groups;
mod logs;
mod security;
mod settings;

use std::path::PathBuf;

use gofka_assembly::limits;
use gofka_cli::restore::{Found, Request, Restore};
use gofka_config::{Inputs, Role, ServerConfig};
use gofka_core::config::{ConfigKey, key_of_broker_or_listener};
use gofka_core::ids::NodeId;
use gofka_core::secrets::holds_secret;
use gofka_node::clock::Clock;
use gofka_raft::Identity;
use gofka_raft::decisions::{Environment, restored_metadata};
use gofka_services::tiered;
use gofka_storage::{DirOptions, LogDirs, RestoreTarget};
use gofka_tiered::Bucket;
use tokio::runtime::Runtime;

use self::backups::Candidate;
use self::logs::Downloader;
use self::security::Access;
use self::settings::Settings;

/// The threads that close the logs. They mostly wait for the disk.
const CLOSING_THREADS: usize = 16;

/// Everything that a restore needs once the user has agreed.
struct Job {
    runtime: Runtime,
    config: ServerConfig,
    bucket: Bucket,
    backup: Candidate,
    access: Option<Access>,
    settings: Settings,
}

/// Finds the backup that `request` names, or else all backups, for a node with these `inputs`.
pub(crate) fn find(inputs: &Inputs, request: &Request) -> Result<Found, String> {
    let config = ServerConfig::load(inputs).map_err(|problems| problems.0.join("\n"))?;
    if config.role != Role::Combined {
        return Err("a restored cluster begins as one node that is both broker and controller. \
                    Remove process.roles from the settings"
            .to_owned());
    }
    let store = config.object_store.as_ref().ok_or("the URL of the object store is empty")?;
    RestoreTarget::check(&directories(&config)).map_err(|error| error.to_string())?;
    let runtime = Runtime::new().map_err(|error| format!("cannot start threads: {error}"))?;
    let bucket = tiered::open_bucket(store)?;
    let mut found = runtime.block_on(backups::find(&bucket, &store.url, request))?;
    if found.len() > 1 {
        return Ok(Found::Several(found.iter().map(Candidate::summary).collect()));
    }
    let backup = runtime.block_on(found.remove(0).choose(&bucket, request))?;
    let settings = Settings::of(&backup.snapshot, &config);
    let loaded = ServerConfig::load_restored(settings.for_file(), inputs);
    let config = loaded.map_err(|problems| problems.0.join("\n"))?;
    let access = Access::of(&backup, &config)?;
    let mut notes = [backup.notes(), settings.notes()].concat();
    notes.extend(access.iter().flat_map(Access::notes));
    let secrets = inputs.flags.iter().filter(|(name, value)| is_secret(name, value));
    notes.extend(
        secrets.map(|(name, _)| format!("The start command omits the secret {name}. Add it.")),
    );
    let summary = backup.summary();
    let warnings: Vec<_> = backup.warning().into_iter().chain(backup.unfinished_topics()).collect();
    let warning = (!warnings.is_empty()).then(|| warnings.join("; "));
    let start_command = start_command(inputs, settings.flag());
    let job = Job { runtime, config, bucket, backup, access, settings };
    Ok(Found::One(Box::new(Restore {
        summary,
        notes,
        warning,
        start_command,
        run: Box::new(move |downloaded| job.run(downloaded)),
    })))
}

/// The log directories, followed by the metadata directory if it is not one of them.
fn directories(config: &ServerConfig) -> Vec<PathBuf> {
    let own = Some(&config.raft_dir).filter(|dir| !config.log_dirs.contains(dir));
    config.log_dirs.iter().chain(own).cloned().collect()
}

impl Job {
    /// Returns the new cluster's id.
    fn run(&self, downloaded: &dyn Fn(u64)) -> Result<String, String> {
        let (config, now) = (&self.config, Clock::start().now());
        let target = RestoreTarget::begin(&directories(config)).map_err(|it| it.to_string())?;
        let number = gofka_raft::node_number(&config.raft_dir, &config.node.to_string());
        let (node, name) = number.map_err(|error| error.to_string())?;
        let dirs = open(&config.log_dirs, node, None)?;
        let cluster_id = dirs.cluster_id().to_owned();
        let own_raft_dir = directories(config).split_off(config.log_dirs.len());
        let raft_dir = Some(own_raft_dir).filter(|dirs| !dirs.is_empty());
        let raft_dir = raft_dir.map(|dir| open(&dir, node, Some(&cluster_id))).transpose()?;

        let environment = Environment::new(node, &config.fixed, &gofka_storage::new_id);
        let mut image =
            restored_metadata(&self.backup.snapshot.image, self.backup.digest, environment);
        self.settings.apply(&mut image, &config.log_dirs[0])?;
        let (bucket, backup) = (&self.bucket, &self.backup.snapshot);
        let downloader = Downloader { bucket, backup, dirs: &dirs, now: now.wall, downloaded };
        let logs = self.runtime.block_on(downloader.restore_all(&image, environment))?;
        groups::fit_to_logs(&image, &logs, now.wall)?;

        let directory = gofka_storage::new_id();
        if let Some(access) = &self.access {
            image.trust = access.create_trust(config, directory, now.wall)?.into();
        }
        let identity =
            Identity { cluster_id, node, name, directory, internal_address: String::new() };
        gofka_raft::write_restored_metadata(&config.raft_dir, &identity, &image, now)
            .map_err(|error| error.to_string())?;
        for dirs in std::iter::once(&dirs).chain(&raft_dir) {
            let closed = dirs.close(|name| dirs.get(name).map(|log| log.log_end_offset()));
            closed.map_err(|error| error.to_string())?;
            check_online(dirs)?;
        }
        target.finish().map_err(|error| error.to_string())?;
        Ok(identity.cluster_id)
    }
}

/// Opens new directories. Without `cluster_id`, they get a new one.
fn open(paths: &[PathBuf], node: NodeId, cluster_id: Option<&str>) -> Result<LogDirs, String> {
    let options = DirOptions {
        node_id: node,
        cluster_id: cluster_id.map(str::to_owned),
        max_open_files: limits::open_files_for_logs(),
        recovery_threads: CLOSING_THREADS,
        min_free_bytes: 0,
    };
    LogDirs::open(paths, &options).map_err(|error| error.to_string())
}

/// A broker goes on without a failed directory, but a restore would lose partitions.
fn check_online(dirs: &LogDirs) -> Result<(), String> {
    let failed = dirs.describe().into_iter().find_map(|dir| Some((dir.path, dir.offline?)));
    failed.map_or(Ok(()), |(dir, why)| Err(format!("{} has failed: {why}", dir.display())))
}

fn is_secret(name: &str, value: &str) -> bool {
    key_of_broker_or_listener(name).is_some_and(ConfigKey::is_sensitive) || holds_secret(value)
}

/// The command line of a broker with the same file and flags, and with `more`. Secrets are left
/// out.
fn start_command(inputs: &Inputs, more: Option<(&'static str, String)>) -> String {
    let file = inputs.file.iter().map(|file| ("config", file.display().to_string()));
    let flags = inputs.flags.iter().filter(|(name, value)| !is_secret(name, value));
    let flags = flags.map(|(name, value)| (name.as_str(), value.clone()));
    let words =
        file.chain(flags).chain(more).map(|(name, value)| quoted(format!("--{name}={value}")));
    std::iter::once("gofka".to_owned()).chain(words).collect::<Vec<_>>().join(" ")
}

/// `word` as one argument for a POSIX shell.
fn quoted(word: String) -> String {
    if word.chars().all(|it| it.is_ascii_alphanumeric() || "-_=./:,@+".contains(it)) {
        return word;
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
