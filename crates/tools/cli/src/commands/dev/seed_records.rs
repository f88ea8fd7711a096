//! Writes the records of a seed file. They are parsed and partitioned as by `gofka produce`.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::time::Duration;

use gofka_admin::apply::Cluster;
use gofka_admin::apply::file::{ClusterFile, Topic};
use gofka_admin::record_json::Record;
use gofka_admin::registry::encoder::Encoder;
use gofka_admin::{Error, Result};
use gofka_core::config::encoding;
use gofka_core::user_messages::{plain, say};
use gofka_faults::DEV_CLIENT_ID;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _};
use serde_json::value::RawValue;

use crate::commands::produce::delivery::{Deliveries, Producer, cause};
use crate::commands::produce::encode::Encoding;
use crate::commands::produce::input_lines::Lines;
use crate::commands::produce::json::{self, Encoded};
use crate::librdkafka;

const METADATA_TIMEOUT: Duration = Duration::from_secs(1);
const FLUSH_PAUSE: Duration = Duration::from_millis(1);

/// Gets the JSON of each record.
type Visitor<'a> = &'a mut dyn FnMut(&[u8]) -> Result<()>;

/// Checks all records, and returns whether one of them has a timestamp of its own.
pub(super) fn check(seed: &ClusterFile) -> Result<bool> {
    let mut has_timestamp = false;
    for topic in &seed.topics {
        let mut lacks_value = false;
        let checked = each_record(seed, topic, &mut |json| {
            let (record, has_value) = parse(topic, json)?;
            has_timestamp |= record.timestamp.is_some();
            lacks_value |= !has_value;
            Ok(())
        });
        checked.map_err(|error| about(topic, error))?;
        if lacks_value {
            let note = about(topic, "a record has no value and becomes a tombstone".into());
            say(&format!("gofka: {}: {note}", seed.path.display()));
        }
    }
    Ok(has_timestamp)
}

pub(super) fn write(seed: &ClusterFile, cluster: &Cluster) -> Result<()> {
    for topic in seed.topics.iter().filter(|topic| !topic.records.is_empty()) {
        write_topic(seed, topic, cluster).map_err(|error| about(topic, error))?;
    }
    Ok(())
}

fn about(topic: &Topic, error: Error) -> Error {
    error.after(format_args!("{}: topic {}: ", topic.line, topic.name))
}

fn parse(topic: &Topic, json: &[u8]) -> Result<(Record<'static>, bool)> {
    let records = &topic.records;
    let encoded = Encoded { key: records.key_schema.is_some(), value: records.schema.is_some() };
    let advice = json::Advice {
        unknown_field: "Put the record's own fields inside value",
        key_schema: "set the topic's key_schema",
        schema: "set the topic's schema",
    };
    Ok(json::parse_with(json, encoded, &advice)?)
}

fn each_record(seed: &ClusterFile, topic: &Topic, visit: Visitor<'_>) -> Result<()> {
    each_in_list(topic.records.inline.iter().map(String::as_str).collect(), visit)?;
    let Some(path) = topic.records.file.as_ref().map(|path| seed.resolve(path)) else {
        return Ok(());
    };
    each_in_file(&path, visit).map_err(|error| error.after(format_args!("{}: ", path.display())))
}

fn each_in_list(records: Vec<&str>, visit: Visitor<'_>) -> Result<()> {
    for (number, json) in (1..).zip(records) {
        visit(json.as_bytes()).map_err(|error| error.after(format_args!("record {number}: ")))?;
    }
    Ok(())
}

/// The file has one record on each line, or one JSON array.
fn each_in_file(path: &Path, visit: Visitor<'_>) -> Result<()> {
    let mut input = BufReader::new(File::open(path).map_err(|error| plain(&error))?);
    let start = input.fill_buf().map_err(|error| plain(&error))?;
    let is_array = start.iter().find(|byte| byte.is_ascii_graphic()) == Some(&b'[');
    let is_utf16 = start.contains(&0);
    if !is_array && !is_utf16 {
        return each_line(Lines::new(Box::new(input), true), visit);
    }
    let text = encoding::text(&std::fs::read(path).map_err(|error| plain(&error))?);
    if !is_array {
        return each_line(Lines::new(Box::new(std::io::Cursor::new(text)), true), visit);
    }
    let records: Vec<&RawValue> = serde_json::from_str(&text)
        .map_err(|error| format!("this is not a valid JSON array: {error}"))?;
    each_in_list(records.into_iter().map(RawValue::get).collect(), visit)
}

fn each_line(mut lines: Lines, visit: Visitor<'_>) -> Result<()> {
    let mut line = Vec::new();
    while let Some(number) = lines.read(&mut line)? {
        if !line.trim_ascii().is_empty() {
            visit(&line).map_err(|error| error.after(format_args!("line {number}: ")))?;
        }
    }
    Ok(())
}

fn encoder(cluster: &Cluster, subject: Option<&str>) -> Result<Option<Encoder>> {
    let Some(subject) = subject else { return Ok(None) };
    let registry = cluster.registry.as_ref();
    let registry = registry.ok_or_else(|| format!("add the subject {subject} to schemas"))?;
    Encoder::load(registry, subject, None, None).map(Some)
}

fn write_topic(seed: &ClusterFile, topic: &Topic, cluster: &Cluster) -> Result<()> {
    let encoding = Encoding {
        key: encoder(cluster, topic.records.key_schema.as_deref())?,
        value: encoder(cluster, topic.records.schema.as_deref())?,
    };
    let producer: Producer = librdkafka::config(&cluster.access, DEV_CLIENT_ID)
        .set("enable.idempotence", "true")
        .set("partitioner", "murmur2_random")
        .set("message.timeout.ms", "60000")
        // The topic's own limit decides.
        .set("message.max.bytes", "1000000000")
        .create_with_context(Deliveries::new(&cluster.access, &topic.name))
        .map_err(|error| librdkafka::plain(&error))?;
    for _ in 0..2 {
        // Without these, librdkafka waits 500 ms before it asks for a producer ID.
        let _ = producer.client().fetch_metadata(Some(&topic.name), METADATA_TIMEOUT);
    }
    each_record(seed, topic, &mut |json| {
        let record = encoding.encode(parse(topic, json)?.0, None)?;
        send(&producer, &topic.name, &record).map_err(|error| explain(&producer, &error))
    })?;
    while producer.in_flight_count() > 0 {
        let _ = producer.flush(FLUSH_PAUSE);
    }
    let refusal = producer.context().first_reason.lock().take();
    refusal.map_or(Ok(()), |error| Err(explain(&producer, &error)))
}

fn send(producer: &Producer, topic: &str, record: &Record<'_>) -> Result<(), KafkaError> {
    let mut headers = OwnedHeaders::new();
    for (key, value) in &record.headers {
        headers = headers.insert(Header { key, value: value.as_ref().map(|value| &*value.0) });
    }
    let mut message = BaseRecord::<[u8], [u8], ()>::to(topic).headers(headers);
    message.key = record.key.as_ref().map(|key| &*key.0);
    message.payload = record.value.as_ref().map(|value| &*value.0);
    message.timestamp = record.timestamp;
    message.partition = record.partition;
    while let Err((error, unsent)) = producer.send(message) {
        if error.rdkafka_error_code() != Some(RDKafkaErrorCode::QueueFull) {
            return Err(error);
        }
        let _ = producer.flush(FLUSH_PAUSE);
        message = unsent;
    }
    Ok(())
}

/// Gives advice in the terms of the file.
fn explain(producer: &Producer, error: &KafkaError) -> Error {
    match error.rdkafka_error_code() {
        Some(RDKafkaErrorCode::InvalidRecord) => "the broker rejected a record; in a compacted \
            topic, each record requires a key, and schema.validation requires schema or key_schema"
            .into(),
        Some(RDKafkaErrorCode::MessageSizeTooLarge) => {
            "a record is too large; raise max.message.bytes in the topic's config".into()
        }
        Some(RDKafkaErrorCode::UnknownPartition) => {
            "a record names a partition that does not exist; raise the topic's partitions".into()
        }
        _ => cause(producer, error).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_files_give_a_value_only_to_records_that_have_one() {
        let seeds = [
            r#"[{"key":7,"value":{"hex":"00ff"}},{"timestamp":1,"partition":0}]"#,
            r#"{"headers":{"a":null,"b":"é"},"timestamp":"2026-01-31T12:00:00Z"}"#,
            "\u{feff}{\"value\":1}\r\n\r\n{\"headers\":[[\"a\",2]]}",
        ];
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("records");
        fuzz(&seeds, |input| {
            std::fs::write(&path, input).unwrap();
            let result = each_in_file(&path, &mut |line| {
                let (record, has_value) = json::parse(line, Encoded::default())?;
                assert!(has_value || record.value.is_none());
                Ok(())
            });
            std::fs::remove_file(&path).unwrap();
            result.ok()
        });
    }
}
