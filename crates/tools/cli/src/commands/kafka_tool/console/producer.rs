//! `kafka-console-producer`.

use std::io::{self, IsTerminal as _};
use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_admin::{Result, fail};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _};

use super::{Options, client_settings};
use crate::commands::kafka_tool::connection::wait_for_broker;
use crate::commands::kafka_tool::flags::{Flags, Tool};
use crate::commands::produce::input_lines::Lines;
use crate::commands::produce::{find, sending};
use crate::{Stop, output};

pub(in crate::commands::kafka_tool) const TOOL: Tool = Tool {
    name: "kafka-console-producer",
    instead: "gofka produce",
    flags: "topic= reader-property|property= reader-config= command-property|producer-property= \
            command-config|producer.config= sync compression-codec? request-required-acks= \
            timeout= batch-size|max-partition-memory-bytes= message-send-max-retries= \
            retry-backoff-ms= request-timeout-ms=",
    run,
};

const PROPERTIES: &str = "acks batch.size client.id compression.type \
    delivery.timeout.ms=message.timeout.ms \
    enable.idempotence linger.ms max.in.flight.requests.per.connection \
    max.request.size=message.max.bytes metadata.max.age.ms request.timeout.ms retries \
    retry.backoff.ms";

/// The flags that set a property.
const SHORTHANDS: [(&str, &str); 7] = [
    ("compression-codec", "compression.type"),
    ("request-required-acks", "acks"),
    ("timeout", "linger.ms"),
    ("batch-size", "batch.size"),
    ("message-send-max-retries", "retries"),
    ("retry-backoff-ms", "retry.backoff.ms"),
    ("request-timeout-ms", "request.timeout.ms"),
];

fn run(mut flags: Flags) -> Result<(), Stop> {
    let (_, topic) = flags.required(&["topic"])?;
    let format = LineFormat::new(Options::from_flags(&mut flags, "reader")?)?;
    let is_sync = flags.switch("sync");
    let mut shorthands = Vec::new();
    for (flag, key) in SHORTHANDS {
        if let Some(value) = flags.value(flag)? {
            let is_gzip = flag == "compression-codec" && value.is_empty();
            shorthands.push((key.to_owned(), if is_gzip { "gzip".to_owned() } else { value }));
        }
    }
    let (access, mut properties) = client_settings(flags, PROPERTIES)?;
    properties.extend(shorthands);
    properties.entry("client.id".to_owned()).or_insert("console-producer".to_owned());
    if properties
        .iter()
        .any(|(key, value)| matches!((&**key, &**value), ("acks", "0" | "1") | ("retries", "0")))
    {
        properties.entry("enable.idempotence".to_owned()).or_insert("false".to_owned());
    }
    if let Some(bytes) = properties.get("batch.size").and_then(|bytes| bytes.parse::<u64>().ok()) {
        // Behind small batches, the records of a long input would expire in the queue.
        let records = bytes.saturating_mul(5).clamp(100, 100_000);
        properties.insert("queue.buffering.max.messages".to_owned(), records.to_string());
    }
    wait_for_broker(&access)?.ids()?;
    let has_prompt = io::stdin().is_terminal() && io::stdout().is_terminal();
    sending::with_producer(&access, &topic, &Vec::from_iter(properties), |producer, interrupt| {
        let mut lines = Lines::new(Box::new(io::stdin().lock()), true);
        let mut line = Vec::new();
        while !interrupt.is_received() {
            if has_prompt {
                let _ = output::write(">");
            }
            let Some(number) = lines.read(&mut line)? else { break };
            let record = format
                .parse(&topic, &line)
                .map_err(|why| why.after(format_args!("line {number}: ")))?;
            sending::send(producer, record, number)?;
            if is_sync || has_prompt {
                // `flush` would take 100 ms for each record.
                while producer.in_flight_count() > 0 {
                    std::thread::park_timeout(Duration::from_millis(1));
                }
                // `with_producer` reports the failure.
                if producer.context().refused.load(Ordering::Relaxed) > 0 {
                    break;
                }
            }
        }
        Ok(())
    })
}

/// The format of a line: optional headers, an optional key, and the value.
struct LineFormat {
    headers_end: Option<String>,
    key_end: Option<String>,
    headers_separator: String,
    header_key_end: String,
    null_marker: Option<String>,
    ignores_errors: bool,
}

impl LineFormat {
    fn new(mut options: Options) -> Result<Self> {
        let format = Self {
            headers_end: options
                .is_on("parse.headers", false)?
                .then_some(options.text("headers.delimiter", "\t")),
            key_end: options
                .is_on("parse.key", false)?
                .then_some(options.text("key.separator", "\t")),
            headers_separator: options.text("headers.separator", ","),
            header_key_end: options.text("headers.key.separator", ":"),
            null_marker: options.0.remove("null.marker"),
            ignores_errors: options.is_on("ignore.error", false)?,
        };
        options.finish();
        Ok(format)
    }

    fn parse<'a>(&self, topic: &'a str, mut line: &'a [u8]) -> Result<BaseRecord<'a, [u8], [u8]>> {
        let mut record = BaseRecord::to(topic);
        if let Some(list) =
            self.field(&mut line, self.headers_end.as_deref(), "headers delimiter")?
        {
            let mut headers = OwnedHeaders::new();
            for header in String::from_utf8_lossy(list).split_terminator(&self.headers_separator) {
                let (key, value) = match header.split_once(&self.header_key_end) {
                    Some((key, value)) => (key, self.unless_null(value.as_bytes())),
                    None if self.ignores_errors => (header, None),
                    None => return fail!("a header lacks the separator {:?}", self.header_key_end),
                };
                headers = headers.insert(Header { key, value });
            }
            record.headers = Some(headers);
        }
        record.key = self.field(&mut line, self.key_end.as_deref(), "key separator")?;
        record.payload = self.unless_null(line);
        Ok(record)
    }

    /// Splits off the part of `line` before `end`, if the format has such a part.
    fn field<'a>(
        &self,
        line: &mut &'a [u8],
        end: Option<&str>,
        what: &str,
    ) -> Result<Option<&'a [u8]>> {
        let Some(end) = end else { return Ok(None) };
        match find(end.as_bytes(), line) {
            Some(at) => {
                let field = &line[..at];
                *line = &line[at + end.len()..];
                Ok(self.unless_null(field))
            }
            None if self.ignores_errors => Ok(None),
            None => fail!("the {what} {end:?} is missing"),
        }
    }

    fn unless_null<'a>(&self, data: &'a [u8]) -> Option<&'a [u8]> {
        self.null_marker.as_ref().is_none_or(|marker| marker.as_bytes() != data).then_some(data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_lines_keep_their_key_and_value() {
        for (separator, ignores_errors) in [(",", false), ("€", true), ("", true)] {
            let format = LineFormat {
                headers_end: Some("\t".into()),
                key_end: Some("é".into()),
                headers_separator: separator.into(),
                header_key_end: ":".into(),
                null_marker: Some("null".into()),
                ignores_errors,
            };
            fuzz(&["a:1,b:null€c:\tkeyévalue", "null\tnullénull"], |line| {
                let record = format.parse("orders", line).ok()?;
                let rest = line.strip_suffix(record.payload.unwrap_or(b"null")).unwrap();
                if let Some(key) = record.key {
                    assert!(rest.ends_with(&[key, "é".as_bytes()].concat()));
                    assert_eq!(find("é".as_bytes(), key), None);
                }
                Some(())
            });
        }
    }
}
