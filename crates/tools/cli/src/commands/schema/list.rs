//! `gofka schema list`: subjects and versions.

use clap::Args;
use gofka_admin::List;
use gofka_admin::registry::{Registry, RegistryError, Version, about};

use crate::{Output, Stop, progress};

#[derive(Args, Debug)]
pub(super) struct ListSchemas {
    /// List all versions of this subject
    subject: Option<String>,
    /// Include soft-deleted subjects and versions
    #[arg(long)]
    deleted: bool,
}

impl ListSchemas {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let mut list = List::new(&["subject", "version", "id", "format", "deleted"]);
        let mut push = |version: Version, is_deleted: bool| {
            let (format, Version { subject, number, id, .. }) =
                (version.definition.format_name().into(), version);
            list.push([subject.into(), number.into(), id.into(), format, is_deleted.into()]);
        };
        if let Some(subject) = &self.subject {
            let versions = registry.versions(subject, self.deleted).map_err(about(subject))?;
            let live = registry.live_versions(subject)?;
            for number in progress::over("versions", versions) {
                push(registry.stored(subject, Some(number), true)?, !live.contains(&number));
            }
        } else {
            for subject in progress::over("subjects", registry.subjects(self.deleted)?) {
                match self.latest(registry, &subject) {
                    Ok((version, is_deleted)) => push(version, is_deleted),
                    // The subject was deleted after it was listed.
                    Err(error) if error.is_not_found() => {}
                    Err(error) => return Err(about(&subject)(error).into()),
                }
            }
        }
        output.print_or(&list, "there are no schemas; add one with gofka schema register")
    }

    /// The latest version of a subject, and whether the subject is soft-deleted.
    fn latest(&self, registry: &Registry, subject: &str) -> Result<(Version, bool), RegistryError> {
        match registry.stored(subject, None, false) {
            Err(error) if error.is_not_found() && self.deleted => {
                let last = registry.versions(subject, true)?.pop();
                Ok((registry.stored(subject, last, true)?, true))
            }
            found => Ok((found?, false)),
        }
    }
}
