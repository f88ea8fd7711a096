//! Lets `apache-avro` validate each definition, and interprets logical types.
//!
//! The library sees one definition at a time, without the types inside it. On a whole schema it
//! refuses what Java accepts (`error` types, namespaces with hyphens, invalid defaults, references
//! that are not named types), and its time for aliases and defaults is not linear.

use std::fmt::Write;

use apache_avro::Schema;
use serde_json::{Value, json};

use super::decimal::Decimal;
use super::json::{Json, shorten};
use super::limits::DECIMAL_DIGITS_MAX;
use super::model::{Kind, Logical};
use super::name::Name;
use super::time::Temporal;
use crate::types::InvalidSchema;

/// Checks the name of a named type, its field names or symbols, and the default of an enum.
pub(super) fn definition(name: &Name, kind: &Kind, json: &Json) -> Result<(), InvalidSchema> {
    let name = ascii(name.short());
    let outline = match kind {
        Kind::Record(record) => {
            let fields = record.fields.iter();
            let fields = fields.map(|field| json!({"name": ascii(&field.name), "type": "null"}));
            json!({"type": "record", "name": name, "fields": fields.collect::<Value>()})
        }
        Kind::Enum(definition) => {
            let symbols: Value = definition.symbols.iter().map(|symbol| ascii(symbol)).collect();
            let mut outline = json!({"type": "enum", "name": name, "symbols": symbols});
            if let Some(default) = json.string("default") {
                outline["default"] = ascii(default).into();
            }
            outline
        }
        _ => json!({"type": "fixed", "name": name, "size": json.count("size")}),
    };
    match Schema::parse(outline) {
        Ok(_) => Ok(()),
        Err(error) => {
            let why = shorten(&error.to_string(), 300).replace(char::is_control, " ");
            Err(InvalidSchema::Malformed(why))
        }
    }
}

/// Java allows letters and digits of every script in a name, and the library only those of ASCII.
fn ascii(name: &str) -> String {
    let mut out = String::with_capacity(name.len());
    for character in name.chars() {
        if character.is_ascii() || !character.is_alphanumeric() {
            out.push(character);
        } else {
            _ = write!(out, "_u{:x}_", u32::from(character));
        }
    }
    out
}

/// The logical type of a primitive or fixed type. One that is unknown or invalid is ignored. The
/// library is not asked, because it writes a warning to the log for each invalid one.
pub(super) fn logical_type(json: &Json) -> Option<Logical> {
    let (logical_type, base) = (json.string("logicalType")?, json.string("type")?);
    let size = json.count("size").filter(|_| base == "fixed");
    let temporal = match (logical_type, base) {
        ("decimal", "bytes" | "fixed") => {
            let scale = if json.get("scale").is_some() { json.count("scale")? } else { 0 };
            let decimal = Decimal { precision: json.count("precision")?, scale };
            let is_usable = (scale.max(1)..=DECIMAL_DIGITS_MAX).contains(&decimal.precision)
                && size.is_none_or(|size| size <= DECIMAL_DIGITS_MAX && decimal.fits_in(size));
            return is_usable.then_some(Logical::Decimal(decimal));
        }
        ("uuid", "fixed") if size == Some(16) => return Some(Logical::Uuid),
        ("date", "int") => Temporal::Date,
        ("time-millis", "int") => Temporal::Time(3),
        ("time-micros", "long") => Temporal::Time(6),
        ("timestamp-millis", "long") => Temporal::Timestamp(3),
        ("timestamp-micros", "long") => Temporal::Timestamp(6),
        ("timestamp-nanos", "long") => Temporal::Timestamp(9),
        ("local-timestamp-millis", "long") => Temporal::LocalTimestamp(3),
        ("local-timestamp-micros", "long") => Temporal::LocalTimestamp(6),
        ("local-timestamp-nanos", "long") => Temporal::LocalTimestamp(9),
        _ => return None,
    };
    Some(Logical::Temporal(temporal))
}
