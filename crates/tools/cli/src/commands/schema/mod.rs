//! `gofka schema`: manages the schemas in Gofka's registry, or in any other that has Confluent's
//! REST API.

mod delete;
mod diff;
pub(crate) mod file;
mod import;
mod list;
mod register;
mod settings;
mod show;

use clap::{Parser, Subcommand};

use crate::registry_connection::RegistryFlag;
use crate::{ClusterFlags, Output, Stop};

#[derive(Parser, Debug)]
pub(crate) struct SchemaArgs {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    registry: RegistryFlag,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// List the subjects with their latest versions, or all versions of one subject
    ///
    /// Example: gofka schema list orders-value
    List(list::ListSchemas),
    /// Print a schema
    ///
    /// With --output json, the command also prints the id, the references, the metadata and the
    /// rules.
    ///
    /// Example: gofka schema show orders-value --version 2
    Show(show::Show),
    /// Register a file as the next version of a subject
    ///
    /// If the subject already has this schema, the command prints the existing version.
    ///
    /// Example: gofka schema register orders-value order.avsc
    Register(register::Register),
    /// Check whether a file is compatible with a subject, without registering it
    ///
    /// The command lists every incompatibility, and exits with code 1 if there is any.
    ///
    /// Example: gofka schema check orders-value order.avsc
    Check(register::Check),
    /// Show the differences between two versions, or between a version and a file
    ///
    /// Without OLD and NEW, the command compares the last two versions. It compares a single
    /// version or file with the latest version.
    ///
    /// Example: gofka schema diff orders-value 1 order.avsc
    Diff(diff::Diff),
    /// Delete a subject or one of its versions
    ///
    /// Without --permanent, this is a soft delete: consumers can still fetch the schemas by id.
    ///
    /// Example: gofka schema delete orders-value --version 1
    Delete(delete::Delete),
    /// Copy another schema registry, with its ids
    ///
    /// The command copies all contexts, versions, GUIDs, references, metadata, rules, soft-deleted
    /// versions and compatibility settings. It checks for conflicts before it changes anything.
    /// While it writes, the registry is in IMPORT mode and rejects other registrations. Run it
    /// again to resume, or to copy newer versions.
    ///
    /// Example: gofka schema import http://old-registry:8081
    Import(import::Import),
    /// Show or set the compatibility level of a subject or of the registry
    ///
    /// Example: gofka schema compatibility orders-value --set FULL
    Compatibility(settings::Compatibility),
    /// Show or set whether a subject or the registry accepts changes
    ///
    /// Example: gofka schema mode --set READONLY
    Mode(settings::Mode),
}

impl SchemaArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let (registry, output) = (&self.registry.connect(&self.cluster.access()?)?, self.output);
        match self.action {
            Action::List(action) => action.run(registry, output),
            Action::Show(action) => action.run(registry, output),
            Action::Register(action) => action.run(registry, output),
            Action::Check(action) => action.run(registry, output),
            Action::Diff(action) => action.run(registry, output),
            Action::Delete(action) => action.run(registry),
            Action::Import(action) => action.run(registry, output),
            Action::Compatibility(action) => action.run(registry, output),
            Action::Mode(action) => action.run(registry, output),
        }
    }
}
