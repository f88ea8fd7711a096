//! `gofka restore`: describes a backup in an object store, asks, and prepares a node from it.
//!
//! The server's `restore/` does the work. This crate does not depend on the broker's crates, so
//! that work is passed in as [`Find`].

use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use gofka_admin::{List, clock, fail, list, offset_spec};
use gofka_core::time::TimestampMs;
use indicatif::HumanBytes;
use serde_json::Value;

use crate::output::{self, Format};
use crate::{Output, Stop, confirm, progress};

const IDLE: &str = "A cluster writes no new backup while nothing changes, so an old backup can be \
                    complete.";

/// Looks for the backup that `request` names. It changes nothing.
pub type Find = fn(request: &Request) -> Result<Found, String>;

/// Which backup to restore, and where to.
#[derive(clap::Args, Debug)]
pub struct Request {
    /// The original cluster's remote.storage.url
    #[arg(value_name = "URL")]
    pub url: String,
    /// The data directory of the new node, which must be missing or empty [default: as for a
    /// broker]
    #[arg(long = "log.dir", value_name = "DIR")]
    pub log_dir: Option<String>,
    /// The ID of the cluster to restore, if the store has backups of several
    #[arg(long, value_name = "ID")]
    pub cluster: Option<String>,
    /// Restore the last backup up to this time (2026-01-31T12:00:00Z) or age (2h) [default: the
    /// newest complete backup]
    #[arg(long, value_name = "TIME", value_parser = offset_spec::past_time)]
    pub at: Option<TimestampMs>,
    /// Restore this topic without its records, for example because one of its objects is lost; can
    /// be repeated
    #[arg(long, value_name = "NAME")]
    pub skip_topic: Vec<String>,
    /// Restore a backup although objects are missing; reads of their offsets fail, or their
    /// partitions end earlier
    #[arg(long)]
    pub accept_missing: bool,
    /// A settings file of a broker, for example with the store's endpoint and credentials
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Set a broker setting; can be repeated. `--KEY=VALUE` and GOFKA_* variables work too
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
}

/// What the store has.
pub enum Found {
    /// The one backup that the request can mean.
    One(Box<Restore>),
    /// The backups of several clusters.
    Several(Vec<Summary>),
}

/// The content of a backup.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// The cluster's ID.
    pub cluster: String,
    /// The cluster that it was itself restored from.
    pub restored_from: Option<String>,
    /// When the backup was made.
    pub taken_at: TimestampMs,
    /// The partition whose state is the oldest, with its time, if any is older than the backup.
    pub oldest_partition: Option<(String, TimestampMs)>,
    /// The number of topics, without the internal ones.
    pub topics: usize,
    /// The number of their partitions.
    pub partitions: usize,
    /// The size of all records.
    pub size_bytes: u64,
    /// The size of the records that a restore downloads.
    pub download_bytes: u64,
    /// The number of users.
    pub users: usize,
    /// The number of ACLs.
    pub acls: usize,
    /// The topics that are restored without records.
    pub empty_topics: Vec<String>,
}

/// Performs a restore. It reports the size of each download, and returns the new cluster's ID.
pub type Run = Box<dyn FnOnce(&dyn Fn(u64)) -> Result<String, String>>;

/// A prepared restore.
pub struct Restore {
    /// The backup.
    pub summary: Summary,
    /// Sentences that the user should read before the restore.
    pub notes: Vec<String>,
    /// Why the restore lacks records that the request asks for, if it does.
    pub warning: Option<String>,
    /// The command that starts the restored node.
    pub start_command: String,
    /// The work.
    pub run: Run,
}

/// Prepare a new cluster from the backup in an object store
///
/// The command checks that the store has all objects of the backup, describes it, and asks before
/// it writes to the directory. The result is one node with a new cluster ID, which other nodes can
/// join. Neither the command nor the new cluster changes the original's objects, so you can
/// rehearse a restore while the original is running.
///
/// Example: gofka restore file:///mnt/backups --log.dir=/var/lib/gofka
#[derive(Parser, Debug)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    request: Request,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    output: Output,
}

impl RestoreArgs {
    pub(crate) fn run(&self, find: Find) -> Result<(), Stop> {
        let Restore { summary, notes, warning, start_command, run } = match find(&self.request)? {
            Found::One(restore) => *restore,
            Found::Several(all) => return self.ask_to_choose(&all),
        };
        let notes = [vec![IDLE.to_owned()], notes].concat();
        let mut found = list(std::slice::from_ref(&summary));
        found.add_column("notes", vec![notes.clone().into()]);
        match self.print(&found, &describe(&summary, &notes)) {
            // A closed pipe must not make a restore that has never run look successful.
            Ok(()) | Err(Stop::ReaderGone) => {}
            failed => return failed,
        }
        if let Some(warning) = warning {
            progress::say(&format!("gofka: warning: {warning}"));
        }
        confirm::restoring(self.yes)?;
        progress::start_bytes();
        let (done, total) = (std::cell::Cell::new(0), summary.download_bytes);
        let cluster = run(&|bytes| {
            done.set(total.min(done.get() + bytes));
            progress::set_bytes(done.get(), total, "downloading".to_owned());
        })?;
        let text = format!("Restored as cluster {cluster}. Start it with:\n  {start_command}\n");
        let mut result = List::new(&["new_cluster", "start_command"]);
        result.push([cluster.into(), start_command.into()]);
        self.print(&result, &text)
    }

    fn ask_to_choose(&self, all: &[Summary]) -> Result<(), Stop> {
        let mut found = list(all);
        if self.output.is_table() {
            found.leave_out(&["age_seconds", "download_bytes", "empty_topics"]);
        }
        match self.output.print(&found) {
            Ok(()) | Err(Stop::ReaderGone) => {}
            failed => return failed,
        }
        let names: Vec<&str> = all.iter().map(|it| it.cluster.as_str()).collect();
        fail!(
            "the store has backups of {} clusters ({}). Choose one with --cluster ID",
            all.len(),
            names.join(", ")
        )
    }

    /// Prints one row for a program, or `text` for a person.
    fn print(&self, row: &List, text: &str) -> Result<(), Stop> {
        match self.output.format() {
            Format::Table => output::write(text),
            Format::Json | Format::Tsv => self.output.print(row),
        }
    }
}

/// The time of the oldest partition's state.
fn oldest(summary: &Summary) -> TimestampMs {
    summary.oldest_partition.as_ref().map_or(summary.taken_at, |(_, time)| *time)
}

fn age(time: TimestampMs) -> Duration {
    let ms = clock::now().0.saturating_sub(time.0);
    Duration::from_secs(u64::try_from(ms / 1000).unwrap_or(0))
}

fn time_and_age(time: TimestampMs) -> String {
    let (shown, age) = (list::time(time.0), list::duration(age(time)));
    format!("{}, {age} ago", shown.as_str().unwrap_or_default())
}

fn list(all: &[Summary]) -> List {
    let mut list = List::new(&[
        "cluster",
        "restored_from",
        "backup_time",
        "age_seconds",
        "topics",
        "partitions",
        "size_bytes",
        "download_bytes",
        "users",
        "acls",
        "empty_topics",
    ]);
    for summary in all {
        list.push([
            summary.cluster.as_str().into(),
            summary.restored_from.as_deref().map_or(Value::Null, Value::from),
            list::time(summary.taken_at.0),
            age(oldest(summary)).as_secs().into(),
            summary.topics.into(),
            summary.partitions.into(),
            summary.size_bytes.into(),
            summary.download_bytes.into(),
            summary.users.into(),
            summary.acls.into(),
            summary.empty_topics.clone().into(),
        ]);
    }
    list
}

fn describe(summary: &Summary, notes: &[String]) -> String {
    let Summary { cluster, topics, partitions, users, acls, .. } = summary;
    let origin = summary.restored_from.as_ref().map(|it| format!(", restored from {it}"));
    let oldest = match &summary.oldest_partition {
        None => String::new(),
        Some((name, TimestampMs(0))) => {
            format!("Oldest:      {name}, which no backup has had whole\n")
        }
        Some((name, time)) => format!("Oldest:      {name}, from {}\n", time_and_age(*time)),
    };
    let mut text = format!(
        "Cluster:     {cluster}{}\n\
         Backup:      {}\n\
         {oldest}\
         Topics:      {topics}\n\
         Partitions:  {partitions}\n\
         Records:     {}, of which {} will be downloaded\n\
         Users:       {users}\n\
         ACLs:        {acls}\n\n",
        origin.unwrap_or_default(),
        time_and_age(summary.taken_at),
        HumanBytes(summary.size_bytes),
        HumanBytes(summary.download_bytes),
    );
    if !summary.empty_topics.is_empty() {
        let _ = writeln!(
            text,
            "These topics will be EMPTY, because the backup has none of their records: {}",
            summary.empty_topics.join(", ")
        );
    }
    text + &notes.join("\n") + "\n"
}
