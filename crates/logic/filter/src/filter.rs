//! Evaluates an expression for one record after another.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cel::common::types::{CelBytes, CelInt, CelMap, CelMapKey, CelNull, CelString};
use cel::{Context, ExecutionError, IdedExpr};

use crate::compile::{Program, compile};
use crate::decoder::{Decoded, json_start};
use crate::fields::Fields;
use crate::json::{self, JsonError, Value};
use crate::mistake::Mistake;
use crate::skipped::{Skipped, explain};

/// The loops of an expression end after this time for one record.
const RECORD_TIME_MAX: Duration = Duration::from_secs(1);

/// A key or a value, as far as its format is known.
#[derive(Clone, Copy, Debug)]
pub enum Data<'a> {
    /// The record has none.
    Null,
    /// A JSON object or array if it is one, else a string if it is UTF-8, else bytes.
    Bytes(&'a [u8]),
    /// The result of a schema or of a [`Decoder`](crate::Decoder).
    Decoded(&'a Decoded),
    /// The schema or the decoder has refused it, for this reason.
    Undecodable(&'a str),
}

/// What an expression sees.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// The topic's name.
    pub topic: &'a str,
    /// The partition's index.
    pub partition: i32,
    /// The record's offset.
    pub offset: i64,
    /// In ms since 1970, or -1.
    pub timestamp: i64,
    /// It is ignored unless [`Filter::reads`] says otherwise.
    pub key: Data<'a>,
    /// Likewise.
    pub value: Data<'a>,
    /// Likewise. Of several with one name, the last counts.
    pub headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

/// A checked expression, and the count of the records that it had no result for.
///
/// In an unoptimized build, it can need 4 MiB of stack.
pub struct Filter {
    expression: IdedExpr,
    context: Context<'static, 'static>,
    fields: Fields,
    clock: fn() -> Instant,
    skipped: Skipped,
}

impl Filter {
    /// Parses and checks an expression. `clock` limits its time for each record.
    pub fn new(text: &str, clock: fn() -> Instant) -> Result<Self, Mistake> {
        let Program { expression, env, fields } = compile(text)?;
        let context = Context::with_env(Arc::new(env));

        Ok(Self { expression, context, fields, clock, skipped: Skipped::default() })
    }

    /// Whether the expression uses this part of a record, such as `key`.
    pub fn reads(&self, part: &str) -> bool {
        self.fields.member(part).is_some()
    }

    /// The records so far for which the expression was neither true nor false.
    pub fn skipped(&self) -> &Skipped {
        &self.skipped
    }

    /// Whether the expression is true for `record`.
    pub fn matches(&mut self, record: &Record<'_>) -> bool {
        self.evaluate(record).unwrap_or_else(|reason| {
            self.skipped.add(&reason);
            false
        })
    }

    /// The error is a reason for [`Skipped`].
    fn evaluate(&self, record: &Record<'_>) -> Result<bool, String> {
        let clock = self.clock;
        let deadline = clock() + RECORD_TIME_MAX;
        let is_late = move || clock() > deadline;
        let mut scope = self.context.new_inner_scope();
        scope.set_interrupt(&is_late);

        // A part without a value is an error only if the result depends on it.
        let mut problems = Vec::new();
        for (name, data) in [("key", record.key), ("value", record.value)] {
            match self.fields.member(name).map(|fields| convert(data, fields)) {
                Some(Ok(value)) => scope.add_variable_as_val(name, value),
                Some(Err(problem)) => problems.push((name, problem)),
                None => {}
            }
        }
        self.add_metadata(&mut scope, record);

        match scope.resolve(&self.expression) {
            Ok(cel::Value::Bool(is_match)) => Ok(is_match),
            Ok(_) => Err("the result is not true or false. Compare it with a value".to_owned()),
            Err(ExecutionError::UndeclaredReference(missing)) if !problems.is_empty() => {
                let own = problems.iter().find(|(name, _)| *name == missing.as_str());
                let (name, problem) = own.unwrap_or(&problems[0]);
                Err(format!("the {name} {problem}"))
            }
            Err(error) => Err(explain(&error)),
        }
    }

    fn add_metadata<'a>(&self, scope: &mut Context<'_, 'a>, record: &Record<'a>) {
        let numbers = [
            ("partition", record.partition.into()),
            ("offset", record.offset),
            ("timestamp", record.timestamp),
        ];
        for (name, number) in numbers.into_iter().filter(|(name, _)| self.reads(name)) {
            scope.add_variable_as_val(name, Box::new(CelInt::from(number)));
        }

        if self.reads("topic") {
            scope.add_variable_as_val("topic", Box::new(CelString::from(record.topic)));
        }

        if let Some(fields) = self.fields.member("headers") {
            let mut headers = HashMap::new();
            for (name, value) in record.headers {
                let name = String::from_utf8_lossy(name);
                if fields.member(&name).is_some() {
                    let value = value.map_or(Box::new(CelNull) as Value<'_>, text_or_bytes);
                    headers.insert(CelMapKey::String(name.into()), value);
                }
            }
            scope.add_variable_as_val("headers", Box::new(CelMap::from(headers)));
        }
    }
}

/// The error continues "the value".
fn convert<'a>(data: Data<'a>, fields: &Fields) -> Result<Value<'a>, String> {
    let (json, plain): (_, Value<'a>) = match data {
        Data::Undecodable(why) => return Err(format!("cannot be decoded: {why}")),
        Data::Null if !fields.is_whole => return Err("is null".to_owned()),
        Data::Null => return Ok(Box::new(CelNull)),
        Data::Decoded(Decoded::Text(text)) => (None, Box::new(CelString::from(text.as_str()))),
        Data::Decoded(Decoded::Json(json)) => (Some(json.as_str()), Box::new(CelNull)),
        Data::Bytes(bytes) => {
            let json = str::from_utf8(bytes).ok().map(json_start);
            (json.filter(|text| text.starts_with(['{', '['])), text_or_bytes(bytes))
        }
    };

    match json.map(|json| json::convert(json, fields)) {
        Some(Ok(value)) => Ok(value),
        Some(Err(JsonError::TooLarge)) => Err("has too many fields or levels".to_owned()),
        Some(Err(JsonError::Invalid)) | None if fields.is_whole => Ok(plain),
        Some(Err(JsonError::Invalid)) | None => Err("is not a JSON object".to_owned()),
    }
}

fn text_or_bytes(bytes: &[u8]) -> Value<'_> {
    match str::from_utf8(bytes) {
        Ok(text) => Box::new(CelString::from(text)),
        Err(_) => Box::new(CelBytes::from(bytes)),
    }
}
