//! `gofka schema register` and `gofka schema check`: send a file to the registry.

use std::path::PathBuf;

use clap::Args;
use gofka_admin::registry::{Definition, Registry, RegistryError, Version, about, escape};
use gofka_admin::{List, fail};
use serde::Deserialize;
use serde_json::json;

use super::file::FileFlags;
use crate::{Output, Stop};

#[derive(Args, Debug)]
pub(super) struct Register {
    /// The subject, such as orders-value for the values of topic orders
    subject: String,
    /// The file with the schema; - means standard input
    file: PathBuf,
    #[command(flatten)]
    flags: FileFlags,
    /// Normalize the schema, so that order and notation without meaning make no new version
    #[arg(long)]
    normalize: bool,
}

#[derive(Args, Debug)]
pub(super) struct Check {
    #[command(flatten)]
    candidate: Register,
    /// Compare only with this version [default: those that the compatibility level requires]
    #[arg(long = "version", value_name = "N")]
    number: Option<i32>,
}

/// The response to a registration. Older registries leave out the version.
#[derive(Deserialize)]
struct Registered {
    id: i32,
    version: Option<i32>,
}

#[derive(Deserialize)]
struct Verdict {
    is_compatible: bool,
    messages: Option<Vec<String>>,
}

impl Register {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let Self { subject, normalize, .. } = &self;
        let body = json!(self.flags.read(&self.file, registry, subject)?);
        let path = format!("/subjects/{}", escape(subject));
        let query = if *normalize { "?normalize=true" } else { "" };
        let registered = registry.call("POST", &format!("{path}/versions{query}"), Some(&body));
        let Registered { id, version } = registered.map_err(|error| self.refused(&error))?;
        // The schema is registered, so a failed look-up only leaves the version unknown.
        let look_up = || registry.call::<Version>("POST", &format!("{path}{query}"), Some(&body));
        let version = version.or_else(|| look_up().ok().map(|found| found.number));
        let mut list = List::new(&["subject", "version", "id"]);
        list.push([subject.as_str().into(), version.into(), id.into()]);
        output.print(&list)
    }

    fn refused(&self, error: &RegistryError) -> String {
        format!("{}: {}", self.file.display(), about(&self.subject)(error.clone()))
    }
}

impl Check {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let Register { subject, file, flags, .. } = &self.candidate;
        let definition = flags.read(file, registry, subject)?;
        let is_new = self.number.is_none() && registry.live_versions(subject)?.is_empty();
        let verdict = if is_new {
            // Some registries do not even parse the schema in this case.
            registry.parse(&definition, subject).map(|_| None)
        } else {
            self.verdict(registry, &definition).map(Some)
        };
        let verdict = verdict.map_err(|error| self.candidate.refused(&error))?;
        let (file, mut list) = (file.display(), List::new(&["incompatibility"]));
        match verdict {
            None => output.print_or(&list, &format!("{file} is valid, and {subject} is new")),
            Some(Verdict { is_compatible: true, .. }) => {
                output.print_or(&list, &format!("{file} is compatible with {subject}"))
            }
            Some(Verdict { messages, .. }) => {
                // Confluent's registry appends the old schema and its own settings.
                let is_extra = |it: &str| {
                    ["{oldSchema", "{validateFields", "{compatibility"]
                        .iter()
                        .any(|start| it.starts_with(start))
                };
                for message in messages.into_iter().flatten().filter(|it| !is_extra(it)) {
                    list.push([message.into()]);
                }
                // The exit code must show the verdict, even if nobody reads the list.
                let _ = output.print_or(&list, "the registry gives no details");
                fail!(
                    "{file} is not compatible with subject {subject}; change the schema, or the \
                     level with gofka schema compatibility"
                )
            }
        }
    }

    fn verdict(&self, registry: &Registry, schema: &Definition) -> Result<Verdict, RegistryError> {
        let Register { subject, normalize, .. } = &self.candidate;
        let query = |version: &str| {
            let path = format!("/compatibility/subjects/{}/versions{version}", escape(subject));
            let query = if *normalize { "&normalize=true" } else { "" };
            registry.call("POST", &format!("{path}?verbose=true{query}"), Some(&json!(schema)))
        };
        match self.number {
            Some(number) => query(&format!("/{number}")),
            None => match query("") {
                // Karapace has no route without a version.
                Err(error) if matches!(error.status(), Some(404 | 405)) => query("/latest"),
                verdict => verdict,
            },
        }
    }
}
