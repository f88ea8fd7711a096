//! `gofka schema show`: the text of one schema.

use std::io::{self, IsTerminal as _};

use clap::Args;
use gofka_admin::registry::{Definition, Registry, RegistryError, about};
use serde_json::{Value, json};

use crate::output::{self, Format};
use crate::{Output, Stop};

#[derive(Args, Debug)]
pub(super) struct Show {
    /// The subject, such as orders-value for the values of topic orders
    #[arg(required_unless_present = "id", conflicts_with = "id")]
    subject: Option<String>,
    /// The version, which may be soft-deleted [default: the latest]
    #[arg(long = "version", value_name = "N", conflicts_with = "id")]
    number: Option<i32>,
    /// Print the schema with this id
    #[arg(long, value_name = "N")]
    id: Option<i32>,
}

impl Show {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let subject = self.subject.as_deref().unwrap_or_default();
        let (definition, mut object): (Definition, Value) = if let Some(id) = self.id {
            (registry.get(&format!("/schemas/ids/{id}"))?, json!({"id": id}))
        } else {
            let found = registry.stored(subject, self.number, self.number.is_some());
            let found = found.map_err(about(subject))?;
            let (version, id, guid) = (found.number, found.id, found.guid);
            let place = json!({"subject": subject, "version": version, "id": id, "guid": guid});
            (found.definition, place)
        };
        if output.format() != Format::Json {
            return print_text(&readable(registry, &definition, subject)?);
        }
        object["format"] = definition.format_name().into();
        object["references"] = json!(definition.references);
        object["schema"] = definition.schema.into();
        object["metadata"] = definition.metadata.into();
        object["rule_set"] = definition.rule_set.into();
        output::write(&format!("{object}\n"))
    }
}

/// The text of a schema with indentation and a final line break. A schema that only another
/// registry can parse is returned as it is stored.
pub(super) fn readable(
    registry: &Registry,
    definition: &Definition,
    subject: &str,
) -> Result<String, RegistryError> {
    let text = match registry.parse(definition, subject) {
        Ok(parsed) => parsed.schema.readable(),
        Err(RegistryError::Invalid(_)) => definition.schema.clone(),
        Err(error) => return Err(error),
    };
    Ok(format!("{}\n", text.trim_end()))
}

/// Writes to stdout. A terminal gets no control characters from a schema.
pub(super) fn print_text(text: &str) -> Result<(), Stop> {
    if !io::stdout().is_terminal() {
        return output::write(text);
    }
    let is_unsafe = |it: char| it.is_control() && !matches!(it, '\n' | '\t');
    output::write(&text.replace(is_unsafe, "\u{fffd}"))
}
