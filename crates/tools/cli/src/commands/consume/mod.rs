//! `gofka consume`: reads an offset range or follows new records, standalone or in a group.

mod blocker;
mod committed;
mod decode;
mod errors;
mod parts;
pub(super) mod pattern;
mod reader;
mod scan;
mod selection;

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Parser, ValueEnum};
use gofka_admin::offset_spec::{OFFSET_SPECS, any_offset, past_offset};
use gofka_admin::{ConnectionSettings, OffsetSpec, Result, clock, fail, offsets};
use gofka_client::blocking::Client;
use gofka_client::{Offsets, name_of};
use gofka_filter::Decoder;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use rdkafka::config::RDKafkaLogLevel;

use super::config;
use crate::librdkafka::{self, plain};
use crate::record_format::{RecordFormat, TEMPLATE, template};
use crate::registry_connection::RegistryFlag;
use crate::{ClusterFlags, Stop, say};
use committed::Committed;
use decode::Decoding;
use parts::Parts;
use pattern::PatternSubscription;
pub(super) use reader::Reader;
use selection::Selection;

/// Read records from topics
///
/// By default, the command starts at the oldest record and keeps waiting for new records.
///
/// Example: gofka consume orders --from 10m --to end --output json
#[derive(Parser, Debug)]
pub(crate) struct ConsumeArgs {
    /// The topics to read
    #[arg(value_name = "TOPIC", required_unless_present = "pattern")]
    topics: Vec<String>,
    /// Read the topics whose whole name matches this Java regular expression, such as 'orders.*'
    ///
    /// Topics that are created later are read only with --group.
    #[arg(long, value_name = "REGEX", conflicts_with = "topics")]
    pattern: Option<String>,
    /// Print only the records for which this expression is true, such as 'value.total > 100'
    ///
    /// The language is CEL. An expression sees key, value, headers, topic, partition, offset and
    /// timestamp. A key or value that is JSON or has a schema has fields. Records that lack a field
    /// do not match, and are counted. With --group, the group also passes the records that do not
    /// match.
    ///
    /// Example: --where 'value.status == "failed" && headers.source == "web"'
    #[arg(long = "where", value_name = "EXPRESSION")]
    expression: Option<String>,
    /// The offset or time to start at
    #[arg(long, value_name = "POSITION", default_value = "beginning", long_help = OFFSET_SPECS,
          allow_hyphen_values = true)]
    #[arg(value_parser = past_offset)]
    from: OffsetSpec,
    /// The offset or time to stop at [default: keep reading]
    ///
    /// The value has the same forms as for --from. With -N, the command stops before the last N
    /// records of each partition.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    #[arg(value_parser = any_offset)]
    to: Option<OffsetSpec>,
    /// How long --to waits for open transactions, which block the records after them
    #[arg(long, value_name = "DURATION", default_value = "90s")]
    #[arg(value_parser = gofka_core::time::parse_duration)]
    wait: Duration,
    /// Stop after printing this number of records
    #[arg(short = 'n', long, value_name = "N")]
    count: Option<u64>,
    /// Read only this partition; can be repeated
    #[arg(short, long = "partition", value_name = "N")]
    partitions: Vec<i32>,
    /// Join this consumer group and resume from its committed offsets; --from applies only where
    /// the group has no committed offset
    #[arg(short, long, value_name = "GROUP", conflicts_with_all = ["to", "partitions"])]
    group: Option<String>,
    /// The output format
    #[arg(long, value_name = "FORMAT", default_value = "raw", conflicts_with = "format")]
    output: Format,
    /// Print each record with this template instead of --output
    #[arg(short, long, value_name = "TEMPLATE", value_parser = template_shape,
          long_help = TEMPLATE)]
    format: Option<RecordFormat>,
    /// Decode Avro, Protobuf and JSON Schema keys and values to JSON
    ///
    /// Data without a schema id is printed unchanged. So is data that cannot be decoded; the
    /// command then reports it, and exits with code 1 at the end.
    #[arg(long)]
    decode: bool,
    /// Decode keys from this format, for the output and for --where
    ///
    /// int and double are big-endian, as Java's serializers write them. json prints one line
    /// without \u escapes. hex prints any bytes in hexadecimal. Data in another format is printed
    /// unchanged; the command then reports it, and exits with code 1 at the end.
    #[arg(long, value_name = "DECODER", value_parser = decoder(), ignore_case = true)]
    key_as: Option<Decoder>,
    /// Decode values from this format, like --key-as
    #[arg(long, value_name = "DECODER", value_parser = decoder(), ignore_case = true)]
    value_as: Option<Decoder>,
    /// Print this text for a key or value that is null [default: nothing, as for an empty one]
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    null: Option<String>,
    #[command(flatten)]
    registry: RegistryFlag,
    /// Set a librdkafka property; can be repeated
    #[arg(short = 'X', value_name = "KEY=VALUE", value_parser = config::pair)]
    settings: Vec<(String, String)>,
    #[command(flatten)]
    cluster: ClusterFlags,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum Format {
    /// One value per line
    Raw,
    /// One JSON object per line, with topic, partition, offset, timestamp, key, value and headers
    Json,
    /// One value per line, in hexadecimal
    Hex,
}

fn template_shape(text: &str) -> Result<RecordFormat> {
    Ok(template(text).map(RecordFormat::Template)?)
}

fn decoder() -> impl TypedValueParser<Value = Decoder> {
    PossibleValuesParser::new(Decoder::NAMES).try_map(|name| name.parse::<Decoder>())
}

impl ConsumeArgs {
    pub(crate) fn run(mut self) -> Result<(), Stop> {
        if self.group.is_some() && !matches!(self.from, OffsetSpec::Beginning | OffsetSpec::End) {
            let why = "with --group, --from must be beginning or end, because a group resumes from \
                       its committed offsets; use gofka group reset to change them";
            return Err(Stop::from(why));
        }
        if self.null.is_some() && matches!(self.output, Format::Json) {
            return fail!("--null does not apply to --output json, which writes null as null");
        }
        let selection = self
            .expression
            .as_ref()
            .map(|text| Selection::new(text, self.to.is_none(), self.group.is_some()));
        let selection = selection.transpose()?;
        let pattern = self.pattern.as_deref().map(PatternSubscription::new).transpose()?;

        let access = self.cluster.access()?;
        let mut client = access.connect()?;
        if let Some(pattern) = &pattern {
            self.topics = matching_topics(&mut client, pattern)?;
        }
        let topics = client.topics(Some(&self.topics))?;
        librdkafka::check_access(&access, &self.topics)?;

        let mut decoding = self.decoding(&access)?;
        decoding.selection = selection;
        let mut reader = self.reader(&access)?;
        reader.decode_with(decoding);
        if self.group.is_some() && pattern.is_some() {
            reader.pattern = pattern;
            reader.awaits_topics = true;
            self.topics.clear();
        }

        let ended = self.read(&access, client, topics, &mut reader);
        reader.finish(ended)
    }

    fn decoding(&self, access: &ConnectionSettings) -> Result<Decoding> {
        let registry = self.registry.clone();
        let access = access.clone();
        let connect = Box::new(move || registry.connect(&access));

        let mut decoding =
            Decoding::new(Parts::new(self.key_as, self.value_as, connect), self.decode)?;
        decoding.null = self.null.clone().unwrap_or_default().into_bytes();
        Ok(decoding)
    }

    fn read(
        &self,
        access: &ConnectionSettings,
        mut client: Client,
        mut topics: Vec<MetadataResponseTopic>,
        reader: &mut Reader,
    ) -> Result<(), Stop> {
        if self.group.is_some() {
            return reader.share(&self.topics, access);
        }
        offsets::choose(&mut topics, &self.partitions)?;
        let now = clock::now();
        let from = match self.from {
            // Records of currently open transactions count as new once they are committed.
            OffsetSpec::End if self.to.is_none() && !self.reads_all() => {
                offsets::stable(&mut client, &topics)?
            }
            spec => offsets::resolve(&mut client, &topics, spec.at(now))?,
        };
        warn_if_deleted(self.from, &from);

        let Some(to) = self.to else { return reader.follow(&from) };
        let to = offsets::resolve(&mut client, &topics, to.at(now))?;
        let records = to.iter().map(|(partition, end)| (end - from[partition]).max(0) as u64);
        reader.expect(Some(records.sum()));
        if self.reads_all() {
            reader.read(&from, &to)?;
        } else {
            // A scan would ignore the properties of -X.
            let scans = self.expression.is_some() && self.settings.is_empty();
            let committed = Committed { access, topics: &topics, wait_max: self.wait, scans };
            committed.read(&mut client, reader, from, &to)?;
        }
        reader.check_complete()
    }

    /// Whether records of open and aborted transactions are read too.
    fn reads_all(&self) -> bool {
        let isolation = self.settings.iter().rfind(|(key, _)| key == "isolation.level");
        isolation.is_some_and(|(_, level)| level == "read_uncommitted")
    }

    fn reader(&self, access: &ConnectionSettings) -> Result<Reader> {
        let mut config = librdkafka::config(access, "gofka");
        // librdkafka requires a group ID even if no group is used.
        config.set("group.id", self.group.as_deref().unwrap_or("gofka-consume"));
        config.set("enable.auto.commit", if self.group.is_some() { "true" } else { "false" });
        config.set("enable.auto.offset.store", "false");
        config.set("enable.partition.eof", "true");
        let reset = if self.from == OffsetSpec::End { "latest" } else { "earliest" };
        config.set("auto.offset.reset", reset);
        config.set_log_level(RDKafkaLogLevel::Warning);
        for (key, value) in &self.settings {
            config.set(key, value);
        }
        let shape = match (&self.format, self.output) {
            (Some(template), _) => template.clone(),
            (None, Format::Raw) => RecordFormat::Raw,
            (None, Format::Json) => RecordFormat::Json,
            (None, Format::Hex) => RecordFormat::Hex,
        };
        let count = self.count.unwrap_or(u64::MAX);
        Ok(Reader::new(&config, shape, count, self.group.is_some())
            .map_err(|error| plain(&error))?)
    }
}

/// Warns if a log begins after the offset of `--from`. Offset 0 commonly means the beginning.
fn warn_if_deleted(wanted: OffsetSpec, starts: &Offsets) {
    let OffsetSpec::At(offset @ 1..) = wanted else { return };
    let mut later = starts.iter().filter(|(_, start)| **start > offset);
    let Some(((topic, partition), start)) = later.next() else { return };

    let others = match later.count() {
        0 => String::new(),
        1 => ". The same holds for one more partition".to_owned(),
        count => format!(". The same holds for {count} more partitions"),
    };
    say(&format!(
        "gofka: warning: offset {offset} of {topic}-{partition} has been deleted, so reading \
         begins at offset {start}{others}"
    ));
}

fn matching_topics(client: &mut Client, pattern: &PatternSubscription) -> Result<Vec<String>> {
    let names = pattern.select(client.topics(None)?.iter().map(name_of))?;
    if names.is_empty() {
        return fail!(
            "no topic matches --pattern. It is a regular expression for the whole name, such as \
             'orders.*'; gofka topic list shows the names"
        );
    }
    Ok(names.into_iter().collect())
}
