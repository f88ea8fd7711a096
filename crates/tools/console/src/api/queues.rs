//! The console's list of a share group's jobs, and the change that sends dead letters back.

use gofka_admin::Result;
use gofka_admin::queue::{jobs, redrive};
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings};

/// The jobs that are listed of each state.
const JOBS_MAX: usize = 100;

/// The rows of `gofka queue jobs`.
pub(crate) fn list(settings: &ClientSettings, group: &str) -> Result<Value> {
    let jobs = jobs::first(&mut settings.connect()?, group, JOBS_MAX)?;
    Ok(json!({"jobs": jobs.to_json(), "limit": JOBS_MAX}))
}

/// Does what `gofka queue redrive` does, and returns its rows.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Redrive {
    group: String,
    #[serde(default)]
    dry_run: bool,
    #[serde(default)]
    skip_missing: bool,
}

impl Change for Redrive {
    fn describe(&self) -> String {
        format!("send the dead letters of group {} back", self.group)
    }

    fn is_preview(&self) -> bool {
        self.dry_run
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let (Self { group, dry_run, skip_missing }, mut client) = (self, settings.connect()?);
        let redrive = redrive::Redrive { group, dry_run, skip_missing, ..Default::default() };
        let plan = redrive.plan(&mut client)?;
        Ok(match plan.question {
            Some(_) => redrive.send(&mut client, &plan, &|| false)?.to_json(),
            None => plan.list.to_json(),
        })
    }
}
