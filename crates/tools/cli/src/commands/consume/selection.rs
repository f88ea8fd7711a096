//! `gofka consume --where`: selects records, and reports those that the expression fails on.

use gofka_admin::registry::one_line;
use gofka_admin::{Result, clock};
use gofka_filter::{Data, Filter, Reason, Record};
use rdkafka::message::{BorrowedMessage, Message as _};

use super::parts::{Outcome, Part, Parts, headers, place};
use crate::say;

pub(super) struct Selection {
    filter: Filter,
    /// Whether the command waits for new records, so that a report at its end would be late.
    is_endless: bool,
}

impl Selection {
    pub(super) fn new(expression: &str, is_endless: bool) -> Result<Self> {
        let filter = Filter::new(expression, clock::timer_now).map_err(|mistake| {
            let line = expression.replace(char::is_control, " ");
            format!("--where: {mistake}\n  {line}\n  {:>width$}", '^', width = mistake.position)
        })?;

        Ok(Self { filter, is_endless })
    }

    pub(super) fn matches(
        &mut self,
        parts: &mut Parts,
        record: &BorrowedMessage<'_>,
    ) -> Result<bool> {
        let mut decode = |part: Part| {
            if self.filter.reads(part.name()) {
                parts.decode(part, record)
            } else {
                Ok(Outcome::Plain)
            }
        };
        let key = decode(Part::Key)?;
        let value = decode(Part::Value)?;
        let headers =
            if self.filter.reads("headers") { headers(record).collect() } else { Vec::new() };

        let known_reasons = self.filter.skipped().reasons().len();
        let is_match = self.filter.matches(&Record {
            topic: record.topic(),
            partition: record.partition(),
            offset: record.offset(),
            timestamp: record.timestamp().to_millis().unwrap_or(-1),
            key: data(&key, record.key()),
            value: data(&value, record.payload()),
            headers: &headers,
        });

        if self.is_endless
            && let Some(Reason { reason, .. }) = self.filter.skipped().reasons().get(known_reasons)
        {
            say(&format!(
                "gofka: {} does not match, because {} (further such records are only counted)",
                place(record),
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
