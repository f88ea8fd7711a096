//! `gofka consume --where`: selects records, and reports those that the expression fails on.

use gofka_admin::registry::one_line;
use gofka_admin::{Result, clock, fail};
use gofka_filter::{Data, Filter, Reason, Record};

use super::parts::{Outcome, Part, Parts};
use crate::consumed::Consumed;
use crate::say;

pub(super) struct Selection {
    filter: Filter,
    /// Whether the command waits for new records, so that a report at its end would be late.
    is_endless: bool,
    /// Whether a group commits the records that do not match.
    is_group: bool,
}

impl Selection {
    pub(super) fn new(expression: &str, is_endless: bool, is_group: bool) -> Result<Self> {
        let filter = Filter::new(expression, clock::timer_now).map_err(|mistake| {
            let line = expression.replace(char::is_control, " ");
            format!("--where: {mistake}\n  {line}\n  {:>width$}", '^', width = mistake.position)
        })?;

        Ok(Self { filter, is_endless, is_group })
    }

    pub(super) fn matches(&mut self, parts: &mut Parts, record: &Consumed<'_>) -> Result<bool> {
        let mut decode = |part: Part| {
            if self.filter.reads(part.name()) {
                parts.decode(part, record)
            } else {
                Ok(Outcome::Plain)
            }
        };
        let key = decode(Part::Key)?;
        let value = decode(Part::Value)?;

        // The schema may only be hidden from this user, and the group would lose the record.
        for (part, outcome) in [(Part::Key, &key), (Part::Value, &value)] {
            if let (true, Outcome::UnknownId(why)) = (self.is_group, outcome) {
                return fail!(
                    "{}. The group stops before that record. If it has no schema, name its format \
                     with --{}-as",
                    part.failure(record, why),
                    part.name()
                );
            }
        }

        let known_reasons = self.filter.skipped().reasons().len();
        let is_match = self.filter.matches(&Record {
            topic: record.topic,
            partition: record.partition,
            offset: record.offset,
            timestamp: record.timestamp.to_millis().unwrap_or(-1),
            key: data(&key, record.key),
            value: data(&value, record.value),
            headers: &record.headers,
        });

        if self.is_endless
            && let Some(Reason { reason, .. }) = self.filter.skipped().reasons().get(known_reasons)
        {
            say(&format!(
                "gofka: {} does not match, because {} (further such records are only counted)",
                record.place(),
                one_line(reason)
            ));
        }
        Ok(is_match)
    }

    pub(super) fn report(&self) {
        for Reason { reason, count } in self.filter.skipped().reasons() {
            let records = if *count == 1 { "record" } else { "records" };
            say(&format!("gofka: {count} {records} did not match, because {}", one_line(reason)));
        }
    }
}

fn data<'a>(outcome: &'a Outcome, bytes: Option<&'a [u8]>) -> Data<'a> {
    match outcome {
        Outcome::Plain => bytes.map_or(Data::Null, Data::Bytes),
        Outcome::Decoded(decoded, _) => Data::Decoded(decoded),
        Outcome::UnknownId(why) | Outcome::Failed(why) => Data::Undecodable(why),
    }
}
