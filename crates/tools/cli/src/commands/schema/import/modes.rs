//! Puts a registry into IMPORT mode, and restores the modes that it had before.

use std::collections::BTreeSet;
use std::sync::Arc;

use gofka_admin::registry::{Registry, RegistryError, context_of, one_line};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::commands::schema::settings::{path, remove};
use crate::say;

const IMPORT: &str = "IMPORT";

/// A mode that the import has replaced.
struct Replaced {
    /// A subject or a context. `None` stands for the whole registry.
    scope: Option<String>,
    /// `None` if the scope had no mode of its own.
    mode: Option<String>,
}

/// The modes to restore. Clones share them, so that a signal handler can restore them.
#[derive(Clone)]
pub(super) struct Modes {
    registry: Registry,
    replaced: Arc<Mutex<Vec<Replaced>>>,
}

impl Modes {
    pub(super) fn new(registry: Registry) -> Self {
        Self { registry, replaced: Arc::default() }
    }

    /// Switches the contexts of these subjects, so that no other client takes an id meanwhile, and
    /// the subjects whose own mode would override that.
    pub(super) fn enter_import<'a>(
        &self,
        subjects: impl Iterator<Item = &'a str>,
    ) -> Result<(), String> {
        let subjects: BTreeSet<&str> = subjects.collect();
        let contexts: BTreeSet<&str> = subjects.iter().copied().map(context_of).collect();
        let contexts = contexts.into_iter().map(|it| (Some(it).filter(|it| !it.is_empty()), true));
        // All modes are read first, because some registries report an inherited mode.
        let mut changes = Vec::new();
        for (scope, is_context) in contexts.chain(subjects.iter().map(|it| (Some(*it), false))) {
            let mode = self.own_mode(scope)?;
            if mode.as_deref() == Some(IMPORT) {
                if is_context {
                    say(&format!(
                        "gofka: the mode was already IMPORT and stays so; to accept new schemas \
                         again, run {}",
                        command(scope, Some("READWRITE"))
                    ));
                }
            } else if is_context || mode.is_some() {
                changes.push(Replaced { scope: scope.map(str::to_owned), mode });
            }
        }
        for change in changes {
            let mut replaced = self.replaced.lock();
            let switched = self.set(change.scope.as_deref(), IMPORT);
            // After a timeout or a server error, the mode may have changed nevertheless.
            if !matches!(switched, Err(RegistryError::Refused { status: ..500, .. })) {
                replaced.push(change);
            }
            switched.map_err(|why| format!("cannot switch the registry to IMPORT mode: {why}"))?;
        }
        Ok(())
    }

    /// The error names the commands that restore the remaining modes.
    pub(super) fn restore(&self) -> Result<(), String> {
        let mut replaced = self.replaced.lock();
        let (mut commands, mut cause) = (Vec::new(), None);
        while let Some(Replaced { scope, mode }) = replaced.pop() {
            let (scope, mode) = (scope.as_deref(), mode.as_deref());
            let restored = match mode {
                Some(mode) => self.set(scope, mode),
                None => remove(&self.registry, &path("mode", scope)),
            };
            if let Err(error) = restored {
                commands.push(command(scope, mode));
                cause = Some(error);
            }
        }
        cause.map_or(Ok(()), |why| {
            let commands = commands.join(" and ");
            Err(format!("the registry may still be in IMPORT mode ({why}); run {commands}"))
        })
    }

    fn own_mode(&self, scope: Option<&str>) -> Result<Option<String>, RegistryError> {
        match self.registry.get::<Value>(&path("mode", scope)) {
            Err(error) if error.is_not_found() => Ok(None),
            response => Ok(response?["mode"].as_str().map(str::to_owned)),
        }
    }

    fn set(&self, scope: Option<&str>, mode: &str) -> Result<(), RegistryError> {
        let target = format!("{}?force=true", path("mode", scope));
        self.registry.call::<Value>("PUT", &target, Some(&json!({"mode": mode}))).map(drop)
    }
}

/// The command that gives a scope this mode, or removes its own mode.
fn command(scope: Option<&str>, mode: Option<&str>) -> String {
    let quoted = |name: &str| shlex::try_quote(&one_line(name)).unwrap_or_default().into_owned();
    let scope = scope.map(|name| format!(" {}", quoted(name))).unwrap_or_default();
    let flag = mode.map_or("--reset".to_owned(), |mode| format!("--set {}", quoted(mode)));
    format!("gofka schema mode{scope} {flag}")
}
