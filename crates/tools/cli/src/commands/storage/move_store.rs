//! `gofka storage move`: has a broker move the cluster to another object store.

use clap::Args;
use gofka_admin::List;
use gofka_client::blocking::Client;
use gofka_core::config::broker_setting;
use gofka_wire::storage::{Job, Moved};

use super::job::run_job;
use crate::commands::config;
use crate::{Output, Stop, progress};

/// Where to move.
#[derive(Args, Debug)]
pub(crate) struct Move {
    /// The new remote.storage.url
    #[arg(value_name = "URL")]
    url: String,
    /// Another setting of the new location, such as remote.storage.endpoint or
    /// remote.storage.region; can be repeated. Those of the old location are not kept
    #[arg(long, value_name = "KEY=VALUE", value_parser = config::pair)]
    set: Vec<(String, String)>,
    /// Move although the new store lacks objects; only what the disks have is uploaded again
    #[arg(long)]
    force: bool,
}

impl Move {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let Self { url, set, force } = self;
        let all =
            set.into_iter().chain([(broker_setting::REMOTE_STORAGE_URL.name().to_owned(), url)]);
        let location = all.map(|(name, value)| (name, value.trim().to_owned())).collect();
        let moved: Moved = run_job(client.any(), Job::Move { location, force }, "copying objects")?;
        let mut list =
            List::new(&["former_url", "copied_objects", "copied_bytes", "missing_objects"]);
        list.push([
            moved.former_url.into(),
            moved.copied_objects.into(),
            moved.copied_bytes.into(),
            moved.missing_objects.into(),
        ]);
        output.print(&list)?;
        if let Some(why) = moved.source_error {
            progress::say(&format!("gofka: warning: the old store could not be read: {why}"));
        }
        if let Some(why) = moved.notice_error {
            progress::say(&format!(
                "gofka: warning: the old store could not be marked as outdated, so a restore from \
                 it will give no warning: {why}"
            ));
        }
        progress::say("gofka: before you delete the old store, run gofka storage verify --content");
        Ok(())
    }
}
