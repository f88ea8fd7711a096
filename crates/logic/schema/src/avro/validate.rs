//! Checks the names in a definition, and interprets logical types.

use std::collections::HashSet;

use super::decimal::Decimal;
use super::json::{Json, quote, shorten};
use super::limits::DECIMAL_DIGITS_MAX;
use super::model::{Kind, Logical};
use super::name::Name;
use super::time::Temporal;
use crate::types::InvalidSchema;

/// Checks the name of a named type, its field names or symbols, and the default of an enum. As in
/// Java, a namespace may contain other characters than a name.
pub(super) fn definition(name: &Name, kind: &Kind, json: &Json) -> Result<(), InvalidSchema> {
    names("type name", [name.short()])?;
    match kind {
        Kind::Record(record) => names("field name", record.fields.iter().map(|it| &*it.name)),
        Kind::Enum(definition) => {
            names("enum symbol", definition.symbols.iter().map(String::as_str))?;
            match json.string("default") {
                Some(default) if !definition.positions.contains_key(default) => {
                    let why = format!("the default {} is not one of the symbols", quote(default));
                    Err(InvalidSchema::Malformed(why))
                }
                _ => Ok(()),
            }
        }
        _ => Ok(()),
    }
}

/// Checks that each name is valid and occurs once. `what` says what they name.
fn names<'a>(what: &str, names: impl IntoIterator<Item = &'a str>) -> Result<(), InvalidSchema> {
    let mut seen = HashSet::new();
    for name in names {
        if !is_valid(name) {
            return Err(InvalidSchema::Malformed(format!(
                "the {what} {} is invalid. Use letters, digits and _, but no digit at the start",
                quote(name)
            )));
        }
        if !seen.insert(name) {
            let why = format!("Duplicate {what} {}", shorten(name, 100));
            return Err(InvalidSchema::Malformed(why));
        }
    }
    Ok(())
}

/// Java allows the letters and digits of every script, and not only those of the specification.
fn is_valid(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|it| it.is_alphanumeric() || it == '_')
}

/// The logical type of a primitive or fixed type. One that is unknown or invalid is ignored.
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
