//! `gofka schema import`: copies another registry with its ids.
//!
//! The command reads both registries, plans what is missing, and only then writes. It keeps no
//! state of its own, so a second run continues where the first one stopped.

mod contents;
mod modes;
mod plan;

use std::path::PathBuf;

use clap::Args;
use gofka_admin::registry::{Registry, Version, escape, one_line};
use gofka_admin::{List, fail};
use serde_json::{Value, json};

use super::settings::path;
use crate::{
    Interrupt, Output, Stop, confirm, interrupt, progress, registry_connection, say, settings_file,
};
use contents::Contents;
use modes::Modes;
use plan::{Plan, Step};

#[derive(Args, Debug)]
pub(crate) struct Import {
    /// The URL of the registry to copy, which is only read
    url: String,
    /// A file with basic.auth.user.info and schema.registry.ssl settings for that registry, or the
    /// directory of a user of that Gofka cluster
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Do not copy this subject, but keep new schemas from taking its IDs; can be repeated
    #[arg(long = "skip", value_name = "SUBJECT")]
    skipped: Vec<String>,
    /// Check for conflicts and count what would be copied, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before compatibility settings of existing subjects are replaced
    #[arg(short, long)]
    yes: bool,
}

impl Import {
    pub(crate) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let access =
            settings_file::of_flag(None, "--source-config", self.source_config.as_deref())?;
        let source = registry_connection::connect(&access, Some(&self.url), "--source-config")?;
        let source = Contents::read(&source, &self.skipped)
            .map_err(|why| format!("cannot read the source registry: {why}"))?;
        let existing = Contents::read(registry, &[])?;
        let plan = Plan::new(&source, &existing);
        if !plan.conflicts.is_empty() {
            let mut list = List::new(&["subject", "version", "id", "conflict"]);
            for (Version { subject, number, id, .. }, why) in &plan.conflicts {
                let (subject, why) = (subject.as_str().into(), why.as_str().into());
                list.push([subject, (*number).into(), (*id).into(), why]);
            }
            // The exit code must show the failure, even if nobody reads the list.
            let _ = output.print(&list);
            let why = "nothing was imported, because the listed versions cannot be copied; delete \
                       the conflicting schemas here with gofka schema delete --permanent, or leave \
                       the subjects out with --skip";
            return Err(Stop::from(why));
        }
        if !self.dry_run {
            if !plan.replaced.is_empty() {
                let scopes = plan.replaced.iter().map(|scope| scope.unwrap_or("the registry"));
                let scopes = one_line(&scopes.collect::<Vec<_>>().join(", "));
                let risk = format!("the import replaces the compatibility settings of {scopes}");
                confirm::risk(self.yes, &risk)?;
            }
            apply(&plan, registry)?;
        }
        let mut list = List::new(&["imported", "already_present", "soft_deleted", "settings"]);
        let (imported, deleted) = (plan.count(Step::Register), plan.count(Step::SoftDelete));
        let counts = [imported, source.versions.len() - imported, deleted, plan.settings.len()];
        list.push(counts.map(Value::from));
        output.print(&list)
    }
}

/// Writes in IMPORT mode, and restores the modes however that ends.
fn apply(plan: &Plan<'_>, registry: &Registry) -> Result<(), Stop> {
    let modes = Modes::new(registry.clone());
    let interrupt = Interrupt::listen_with(
        || say("gofka: stopping the import and restoring the registry's mode"),
        || say("gofka: the registry may still be in IMPORT mode; check with gofka schema mode"),
    );
    let on_hangup = modes.clone();
    interrupt::on_hangup_or_quit(move || drop(on_hangup.restore()));
    let changed = plan.steps.iter().map(|(_, version)| version.subject.as_str());
    let changed = changed.chain(plan.reserved.iter().map(|(subject, _)| subject.as_str()));
    let written = modes.enter_import(changed).map_err(Stop::from);
    let written = written.and_then(|()| write(plan, registry, &interrupt));
    match (written, modes.restore()) {
        (Err(Stop::Failed(why)), Err(more)) => fail!("{why}; {more}"),
        (_, Err(why)) => Err(Stop::from(why)),
        (written, Ok(())) => written,
    }
}

fn write(plan: &Plan<'_>, registry: &Registry, interrupt: &Interrupt) -> Result<(), Stop> {
    let send = |what: String, method, target: String, body: Option<&Value>| {
        if interrupt.is_received() {
            return Err(Stop::Interrupted);
        }
        registry.call::<Value>(method, &target, body).map(drop).map_err(|why| {
            let what = one_line(&what);
            Stop::from(format!("cannot {what}: {why}; run the command again to resume"))
        })
    };
    for (step, version) in progress::over("changes", &plan.steps) {
        let Version { subject, number, id, guid, definition } = version;
        let (target, name) = (
            format!("/subjects/{}/versions", escape(subject)),
            format!("version {number} of {subject}"),
        );
        if *step == Step::SoftDelete {
            send(format!("soft-delete {name}"), "DELETE", format!("{target}/{number}"), None)?;
            continue;
        }
        let mut body = json!(definition);
        body["id"] = (*id).into();
        body["version"] = (*number).into();
        if let Some(guid) = guid {
            body["guid"] = guid.as_str().into();
        }
        send(format!("import {name}"), "POST", target, Some(&body))?;
    }
    for (subject, id) in &plan.reserved {
        let (what, target) =
            (format!("reserve the ID {id}"), format!("/subjects/{}", escape(subject)));
        let schema =
            json!({"type": "fixed", "name": format!("Skipped{id}"), "size": 1}).to_string();
        let body = json!({"schema": schema, "id": id, "version": 1});
        send(what.clone(), "POST", format!("{target}/versions"), Some(&body))?;
        send(what.clone(), "DELETE", target.clone(), None)?;
        send(what, "DELETE", format!("{target}?permanent=true"), None)?;
    }
    // Last, because deleting a subject removes its settings.
    for (scope, config) in &plan.settings {
        let what = format!("copy the settings of {}", scope.unwrap_or("the registry"));
        send(what, "PUT", path("config", *scope), Some(&json!(config)))?;
    }
    Ok(())
}
