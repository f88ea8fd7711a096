//! `gofka schema delete`: soft and permanent deletion of a subject or a version.

use clap::Args;
use gofka_admin::fail;
use gofka_admin::registry::{Registry, about, escape};
use serde::de::IgnoredAny;

use crate::{Stop, confirm, progress};

#[derive(Args, Debug)]
pub(super) struct Delete {
    /// The subject
    subject: String,
    /// Delete only this version [default: all versions]
    #[arg(long = "version", value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    number: Option<i32>,
    /// Delete permanently; records that use these schemas can then no longer be decoded
    #[arg(long)]
    permanent: bool,
    /// Do not ask for confirmation; required when there is no terminal
    #[arg(short, long)]
    yes: bool,
}

impl Delete {
    pub(super) fn run(self, registry: &Registry) -> Result<(), Stop> {
        let Self { subject, number, permanent, yes } = self;
        // Fails for a wrong name before the user is asked.
        let versions = registry.versions(&subject, true).map_err(about(&subject))?;
        let (what, path) = match number {
            Some(number) if !versions.contains(&number) => {
                return fail!(
                    "subject {subject} has no version {number}; run gofka schema list {subject}"
                );
            }
            Some(number) => {
                (format!("version {number} of subject {subject}"), format!("/versions/{number}"))
            }
            None => (format!("all versions of subject {subject}"), String::new()),
        };
        let target = format!("/subjects/{}{path}", escape(&subject));
        let delete = |target: &str| registry.call::<IgnoredAny>("DELETE", target, None).map(drop);
        if !permanent {
            confirm::risk(yes, &format!("this hides {what} from producers"))?;
            return Ok(delete(&target).map_err(about(&subject))?);
        }
        confirm::deletion(yes, || {
            Ok(format!("Permanently delete {what}? Records that need it cannot be decoded then."))
        })?;
        // A permanent delete must follow a soft one, which may have happened earlier.
        let was_visible = match delete(&target) {
            Err(error) if error.is_not_found() => false,
            hidden => hidden.map(|()| true).map_err(about(&subject))?,
        };
        let deleted = delete(&format!("{target}?permanent=true"));
        if was_visible && deleted.is_err() {
            progress::say(&format!("gofka: soft-deleted {what}, but the permanent delete failed"));
        }
        Ok(deleted.map_err(about(&subject))?)
    }
}
