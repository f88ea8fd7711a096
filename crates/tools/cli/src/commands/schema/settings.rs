//! `gofka schema compatibility` and `gofka schema mode`: settings of a subject or of the registry.

use clap::Args;
use gofka_admin::List;
use gofka_admin::registry::{LEVELS, Registry, RegistryError, escape};
use serde_json::{Value, json};

use crate::{Output, Stop};

const MODES: [&str; 3] = ["READWRITE", "READONLY", "IMPORT"];

#[derive(Args, Debug)]
pub(super) struct Compatibility {
    /// The subject [default: the whole registry]
    subject: Option<String>,
    /// The new level
    #[arg(long, value_name = "LEVEL", value_parser = LEVELS, ignore_case = true)]
    set: Option<String>,
    /// Remove the subject's own compatibility settings, so that those of the registry apply
    #[arg(long, conflicts_with = "set", requires = "subject")]
    reset: bool,
}

#[derive(Args, Debug)]
pub(super) struct Mode {
    /// The subject [default: the whole registry]
    subject: Option<String>,
    /// The new mode
    #[arg(long, value_name = "MODE", value_parser = MODES, ignore_case = true)]
    set: Option<String>,
    /// Remove the subject's own mode, so that the registry's mode applies
    #[arg(long, conflicts_with = "set", requires = "subject")]
    reset: bool,
}

impl Compatibility {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let subject = self.subject.as_deref();
        let target = path("config", subject);
        if let Some(level) = self.set {
            let body = json!({"compatibility": level.to_ascii_uppercase()});
            registry.call::<Value>("PUT", &target, Some(&body))?;
        } else if self.reset {
            remove(registry, &target)?;
        }
        print(output, "compatibility", subject, registry.compatibility(subject)?.into())
    }
}

impl Mode {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let subject = self.subject.as_deref();
        let target = path("mode", subject);
        if let Some(mode) = self.set {
            let body = json!({"mode": mode.to_ascii_uppercase()});
            registry.call::<Value>("PUT", &target, Some(&body))?;
        } else if self.reset {
            remove(registry, &target)?;
        }
        let response: Value = registry.get(&format!("{target}?defaultToGlobal=true"))?;
        print(output, "mode", subject, response["mode"].clone())
    }
}

/// The path of the `config` or the `mode` of a subject, of a context, or of the registry.
pub(super) fn path(setting: &str, scope: Option<&str>) -> String {
    scope.map_or_else(|| format!("/{setting}"), |scope| format!("/{setting}/{}", escape(scope)))
}

/// Removes the setting at `target`, if there is one.
pub(super) fn remove(registry: &Registry, target: &str) -> Result<(), RegistryError> {
    match registry.call::<Value>("DELETE", target, None) {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}

fn print(
    output: Output,
    setting: &'static str,
    subject: Option<&str>,
    value: Value,
) -> Result<(), Stop> {
    let mut list = List::new(&["subject", setting]);
    list.push([subject.into(), value]);
    output.print(&list)
}
