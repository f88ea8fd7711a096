//! Parses a line of `gofka produce --input json`.

use std::borrow::Cow;
use std::ops::Range;

use gofka_admin::record_json::{Data, Members, Record};
use gofka_admin::written_time::WrittenTime;
use serde_json::value::RawValue;

/// As milliseconds, these times are before 1973. As seconds, they are after it.
const SECONDS: Range<i64> = 100_000_000..100_000_000_000;
const FIELDS: &str = "key, value, headers, timestamp and partition";

/// Which parts of a record are encoded with a schema, and therefore stay JSON text.
#[derive(Clone, Copy, Default)]
pub(crate) struct Encoded {
    pub(crate) key: bool,
    pub(crate) value: bool,
}

/// What errors tell the user to do, which depends on the command.
pub(crate) struct Advice {
    pub(crate) unknown_field: &'static str,
    pub(crate) key_schema: &'static str,
    pub(crate) schema: &'static str,
}

/// The fields of a record.
struct Fields<'a>(Vec<(String, &'a RawValue)>);

/// The record of `line`, and whether the line has the field `value`.
pub(crate) fn parse(line: &[u8], encoded: Encoded) -> Result<(Record<'static>, bool), String> {
    let advice = Advice {
        unknown_field: "To send each line as a value, leave out --input json",
        key_schema: "pass --key-schema",
        schema: "pass --schema",
    };
    parse_with(line, encoded, &advice)
}

pub(crate) fn parse_with(
    line: &[u8],
    encoded: Encoded,
    advice: &Advice,
) -> Result<(Record<'static>, bool), String> {
    let members: Members<'_> = serde_json::from_slice(line).map_err(|error| {
        format!("this line is not a valid JSON object (see column {})", error.column().max(1))
    })?;
    let members = Fields(members.0);
    members.check_names(advice.unknown_field)?;
    let offset = members.number("offset")?;
    let record = Record {
        topic: None,
        partition: members.number("partition")?,
        offset,
        timestamp: members
            .get("timestamp")
            .map(|it| timestamp(it, offset.is_some()))
            .transpose()?,
        key: members.data("key", encoded.key, advice.key_schema)?,
        value: members.data("value", encoded.value, advice.schema)?,
        headers: members.get("headers").map(headers).transpose()?.unwrap_or_default(),
    };
    Ok((record, members.0.iter().any(|(name, _)| name == "value")))
}

impl Fields<'_> {
    fn check_names(&self, advice: &str) -> Result<(), String> {
        for (at, (name, _)) in self.0.iter().enumerate() {
            if let Some(part @ ("key" | "value")) = name.strip_suffix("_decoded") {
                return Err(format!(
                    "the {part} was decoded, so its bytes would change; consume it without \
                     --{part}-as"
                ));
            }

            let part = name.strip_suffix("_schema_id").or(name.strip_suffix("_error"));
            let is_known = matches!(part.unwrap_or(name), "key" | "value")
                || ["headers", "timestamp", "partition", "offset", "topic"]
                    .contains(&name.as_str());
            if !is_known {
                return Err(format!("unknown field {name:?}; the fields are {FIELDS}. {advice}"));
            }
            if self.0[..at].iter().any(|(other, _)| other == name) {
                return Err(format!("the field {name} is given twice"));
            }
        }
        Ok(())
    }

    /// The JSON of a field, unless it is missing or null.
    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|it| it.0 == name).map(|it| it.1.get()).filter(|json| *json != "null")
    }

    fn number<T: std::str::FromStr>(&self, name: &str) -> Result<Option<T>, String> {
        let parsed = self.get(name).map(str::parse).transpose();
        parsed.map_err(|_| format!("{name} must be a whole number without quotes"))
    }

    fn data(
        &self,
        name: &str,
        is_encoded: bool,
        advice: &str,
    ) -> Result<Option<Data<'static>>, String> {
        let was_decoded = self.get(&format!("{name}_schema_id")).is_some();
        // A null with a schema ID was encoded data, and must not become a tombstone.
        let Some(json) = self.get(name).or(was_decoded.then_some("null")) else { return Ok(None) };
        match (is_encoded, was_decoded) {
            (true, _) if self.get(&format!("{name}_error")).is_some() => {
                Err("the record was not decoded, so it cannot be encoded; remove this line".into())
            }
            (true, _) => Ok(Some(Data(json.as_bytes().to_vec().into()))),
            (false, true) => {
                Err(format!("the record has JSON data that needs a schema; {advice} to encode it"))
            }
            (false, false) => data(json).map(Some).map_err(|why| format!("{name}: {why}")),
        }
    }
}

/// A string is its text, and `{"hex": "00ff"}` is those bytes. Other JSON stays as it is written.
fn data(json: &str) -> Result<Data<'static>, &'static str> {
    let is_hex = |members: Members<'_>| matches!(&members.0[..], [(name, _)] if name == "hex");
    if json.starts_with('"') {
        serde_json::from_str(json).map_err(|_| "the string has an invalid \\u escape")
    } else if serde_json::from_str(json).is_ok_and(is_hex) {
        serde_json::from_str(json)
            .map_err(|_| "the text is not hexadecimal; write pairs such as 00ff")
    } else {
        Ok(Data(json.as_bytes().to_vec().into()))
    }
}

/// `is_dumped` says that a broker has stored the record with this time.
fn timestamp(json: &str, is_dumped: bool) -> Result<i64, String> {
    let from_text = || {
        let written = WrittenTime::parse(&serde_json::from_str::<String>(json).ok()?)?;
        written.has_zone.then_some(written.time.0)
    };
    match json.parse() {
        Ok(number) if SECONDS.contains(&number) && !is_dumped => Err(format!(
            "the timestamp {number} would date the record before 1974, and retention would delete \
             it; if it counts seconds, write milliseconds: {number}000"
        )),
        number => number.ok().or_else(from_text).ok_or_else(|| {
            "timestamp must be whole milliseconds since 1970, or a time such as \
             \"2026-01-31T12:00:00Z\""
                .to_owned()
        }),
    }
}

type Headers = Vec<(Cow<'static, str>, Option<Data<'static>>)>;

fn headers(json: &str) -> Result<Headers, String> {
    let pairs =
        serde_json::from_str(json).or_else(|_| serde_json::from_str(json).map(|Members(it)| it));
    let pairs: Vec<(String, &RawValue)> = pairs.map_err(|_| {
        "headers must be an object such as {\"name\": \"value\"}, or a list such as [[\"name\", \
         \"value\"]]"
    })?;
    let header = |(name, value): (String, &RawValue)| {
        let value = Some(value.get()).filter(|json| *json != "null").map(data).transpose();
        let value = value.map_err(|why| format!("header {name:?}: {why}"))?;
        Ok((name.into(), value))
    };
    pairs.into_iter().map(header).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> String {
        match parse(line.as_bytes(), Encoded::default()) {
            Ok((record, has_value)) => format!("{} {has_value}", serde_json::json!(record)),
            Err(why) => why,
        }
    }

    #[test]
    fn a_line_gives_its_record_or_names_what_is_wrong() {
        for (line, expected) in [
            (r#"{"value":{"b": 1.50,"a":[]}}"#, r#""value":"{\"b\": 1.50,\"a\":[]}"} true"#),
            (r#"{"key":7,"value":null}"#, r#""value":null} true"#),
            (r#"{"key":7}"#, r#""value":null} false"#),
            (r#"{"value":{"hex":"61"}}"#, r#""value":"a""#),
            (r#"{"headers":{"b":"1","a":null,"b":2}}"#, r#"[["b","1"],["a",null],["b","2"]]"#),
            (r#"{"timestamp":"1970-01-02T00:00:00Z"}"#, r#""timestamp":86400000"#),
            (r#"{"timestamp":1798594051,"offset":3}"#, r#""timestamp":1798594051"#),
            (r#"{"timestamp":1798594051}"#, "write milliseconds: 1798594051000"),
            (r#"{"timestamp":1798594051.5}"#, "timestamp must be whole milliseconds"),
            (r#"{"headers":["a=1"]}"#, "headers must be an object such as"),
            (r#"{"value":{"hex":"6"}}"#, "value: the text is not hexadecimal"),
            (r#"{"partition":"1"}"#, "partition must be a whole number"),
            (r#"{"value":"a","value":"b"}"#, "the field value is given twice"),
            (r#"{"id":1}"#, "leave out --input json"),
            ("[1]", "not a valid JSON object"),
        ] {
            assert!(read(line).contains(expected), "{line}: {}", read(line));
        }
    }
}
