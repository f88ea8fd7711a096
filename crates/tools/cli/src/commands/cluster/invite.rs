//! `gofka cluster invite`: creates a token that lets one new node join.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use gofka_admin::security;
use gofka_admin::users::client_files::create;
use gofka_client::blocking::Client;
use gofka_core::security::SecurityRequest;
use gofka_core::time::parse_duration;
use gofka_core::user_messages::plain;

use crate::{Stop, output};

/// The lifetime and destination of the token.
#[derive(Args, Debug)]
pub(crate) struct Invite {
    /// How long the token is valid, up to 30 days
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
    valid: Duration,
    /// Write the token to this new file, readable only by you, instead of printing it
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
}

impl Invite {
    pub(crate) fn run(&self, client: &mut Client) -> Result<(), Stop> {
        if let Some(path) =
            self.token_file.as_ref().filter(|path| fs::exists(path).unwrap_or(false))
        {
            let why =
                format!("{} already exists; choose another path for --token-file", path.display());
            return Err(Stop::from(why));
        }
        let valid_ms = i64::try_from(self.valid.as_millis()).unwrap_or(i64::MAX);
        let status = security::query(client, &SecurityRequest::Invite { valid_ms })?;
        let line = format!("{}\n", status.token.unwrap_or_default());
        let Some(path) = &self.token_file else { return output::write(&line) };
        create(path, &line).map_err(|error| format!("{}: {}", path.display(), plain(&error)).into())
    }
}
