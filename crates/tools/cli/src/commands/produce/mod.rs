//! `gofka produce`: records from lines, from JSON, or from a whole file.

pub(super) mod delivery;
pub(super) mod encode;
pub(super) mod input_lines;
pub(super) mod json;
mod plain_json;
pub(super) mod sending;

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal as _, Read as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use clap::{Parser, ValueEnum};
use gofka_admin::record_json::{Data, Record};
use gofka_admin::{Result, clock};
use gofka_core::user_messages;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _};

use super::config;
use crate::record_format::unescaped;
use crate::{ClusterFlags, Interrupt, Stop, progress, say};
use delivery::{Producer, REPORT_DELAY};
use encode::{Encoding, SchemaFlags};
use input_lines::{LINE_BYTES_MAX, Lines, unreadable};
use plain_json::PlainJson;

#[derive(Parser, Debug)]
/// Produce records to a topic, one for each line of input
///
/// With --input json, each line is an object with the optional fields key, value, headers,
/// timestamp and partition. A key or value that is a string is sent as its text, {"hex": "00ff"} as
/// those bytes, and any other JSON as it is written. A null value is a tombstone. headers is an
/// object, or a list of pairs of a name and a value. timestamp is milliseconds since 1970, or a
/// time such as "2026-01-31T12:00:00Z".
///
/// Example: gofka produce orders -K : < orders.txt
pub(crate) struct ProduceArgs {
    /// The topic to write to
    topic: String,
    /// The file to read [default: standard input]
    file: Option<PathBuf>,
    /// How to split the input into records
    #[arg(long, value_name = "FORMAT", default_value = "lines")]
    input: Input,
    /// Use this key for every record
    #[arg(short, long, conflicts_with = "key_separator")]
    key: Option<String>,
    /// The separator between the key and the value in each line; \t means a tab. Blank lines are
    /// skipped
    #[arg(short = 'K', long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// Add this header to every record; can be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = config::pair)]
    headers: Vec<(String, String)>,
    /// Write every record to this partition [default: chosen by key, like the Java client]
    #[arg(short, long, value_name = "N")]
    partition: Option<i32>,
    /// With --input json, write each record to the partition that its "partition" field names
    #[arg(long, conflicts_with = "partition")]
    keep_partitions: bool,
    /// The compression codec: none, gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long, value_name = "CODEC", default_value = "none")]
    compression: String,
    #[command(flatten)]
    schemas: SchemaFlags,
    /// Set a librdkafka configuration property; can be repeated
    #[arg(short = 'X', value_name = "KEY=VALUE", value_parser = config::pair)]
    settings: Vec<(String, String)>,
    #[command(flatten)]
    cluster: ClusterFlags,
}

#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum Input {
    /// One record for each line; lines may end with LF, CRLF or CR
    Lines,
    /// One record for each line; only LF ends a line, and carriage returns and a byte order mark
    /// are kept
    Bytes,
    /// One JSON object per line, in the format of gofka consume --output json
    Json,
    /// The whole input is a single record
    Whole,
}

impl ProduceArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        if self.keep_partitions && self.input != Input::Json {
            let why = "--keep-partitions needs --input json, because only JSON input can \
                specify a partition";
            return Err(Stop::from(why));
        }
        // A producer would keep trying to connect for minutes.
        let access = self.cluster.access()?;
        access.connect()?;
        let encoding = self.schemas.load(&access)?;
        let source = self.source()?;
        let mut settings = vec![("compression.codec".to_owned(), self.compression.clone())];
        settings.extend_from_slice(&self.settings);

        let mut plain_json = PlainJson::new(&self.topic, &access, &self.schemas.registry);
        let sent =
            sending::with_producer(&access, &self.topic, &settings, |producer, interrupt| {
                let mut send = |record: Record<'_>, number| {
                    plain_json.check(&record);
                    self.send(producer, &record, number)
                };
                self.send_all(producer, source, encoding.as_ref(), interrupt, &mut send)
            });
        plain_json.finish();
        sent
    }

    fn send_all(
        &self,
        producer: &Producer,
        mut source: Source,
        encoding: Option<&Encoding>,
        interrupt: &Interrupt,
        send: &mut dyn FnMut(Record<'_>, u64) -> Result<()>,
    ) -> Result<()> {
        if self.input == Input::Whole {
            let mut value = Vec::new();
            let read = (&mut source.input).take(LINE_BYTES_MAX).read_to_end(&mut value);
            read.map_err(|error| unreadable(&error))?;
            let record = Record { value: Some(Data::of(&value)), ..Record::default() };
            return send(self.encode(encoding, record)?, 1);
        }
        let separator = unescaped(self.key_separator.as_deref().unwrap_or_default())?;
        let mut lines = Lines::new(source.input, self.input != Input::Bytes);
        let (mut line, mut warned, mut is_received) = (Vec::new(), Vec::new(), false);
        let since = clock::timer_now();
        while !interrupt.is_received()
            && let Some(number) = lines.read(&mut line)?
        {
            if source.is_stream {
                progress::advance();
            }
            if self.is_blank(&separator, &line) {
                continue;
            }
            let parsed = self.parse(&separator, &line, encoding);
            let (record, mut doubts) = parsed.map_err(|why| format!("line {number}: {why}"))?;
            doubts.retain(|doubt| !warned.contains(doubt));
            for doubt in doubts {
                warned.push(doubt);
                let explanation = doubt.explanation();
                say(&format!(
                    "gofka: line {number} {explanation} (only the first such line is reported)"
                ));
            }
            let record = self.encode(encoding, record);
            send(record.map_err(|why| format!("line {number}: {why}"))?, number)?;
            // For a short input, the report at the end is soon enough.
            let is_refused = !is_received && producer.context().refused.load(Ordering::Relaxed) > 0;
            if is_refused && since.elapsed() > REPORT_DELAY {
                is_received = true;
                say("gofka: some records were not written; the count and the reason will be \
                    shown at the end");
            }
        }
        Ok(())
    }

    fn encode<'a>(&self, encoding: Option<&Encoding>, record: Record<'a>) -> Result<Record<'a>> {
        match encoding {
            Some(encoding) => Ok(encoding.encode(record, self.key.as_deref())?),
            None => Ok(record),
        }
    }

    fn source(&self) -> Result<Source> {
        let file = if let Some(path) = &self.file {
            let opened = File::open(path);
            opened
                .map_err(|error| format!("{}: {}", path.display(), user_messages::plain(&error)))?
        } else {
            let stdin = io::stdin().as_fd().try_clone_to_owned().map(File::from);
            let file = stdin.map_err(|error| unreadable(&error))?;
            if !file.metadata().is_ok_and(|metadata| metadata.is_file()) {
                if io::stdin().is_terminal() {
                    progress::end();
                    say(&format!(
                        "each line you type is sent as a record to topic {}; press \
                         Ctrl-D to finish",
                        self.topic
                    ));
                } else {
                    progress::count(None);
                }
                return Ok(Source { input: Box::new(io::stdin().lock()), is_stream: true });
            }
            file
        };
        let file = progress::read(file).map_err(|error| unreadable(&error))?;
        let input = Box::new(BufReader::with_capacity(1 << 16, file));
        Ok(Source { input, is_stream: false })
    }

    /// Whether a line is not a record in this input format and can be skipped silently.
    fn is_blank(&self, separator: &[u8], line: &[u8]) -> bool {
        let has_structure = match self.input {
            Input::Json => true,
            Input::Lines => self.key_separator.is_some() && find(separator, line).is_none(),
            Input::Bytes | Input::Whole => false,
        };
        (has_structure || self.schemas.encodes_values()) && line.trim_ascii().is_empty()
    }

    fn doubt(&self, line: &[u8], record: &Record<'_>) -> Option<Doubt> {
        match self.input {
            Input::Json => {
                let is_chosen = self.keep_partitions || self.partition.is_some();
                (record.partition.is_some() && !is_chosen).then_some(Doubt::IgnoredPartition)
            }
            Input::Lines if line.contains(&b'\r') => Some(Doubt::CarriageReturn),
            Input::Lines if line.is_empty() => Some(Doubt::Empty),
            _ => {
                (self.key_separator.is_some() && record.key.is_none()).then_some(Doubt::NoSeparator)
            }
        }
    }

    /// The record of a line, and what is doubtful about it.
    fn parse<'a>(
        &self,
        separator: &[u8],
        line: &'a [u8],
        encoding: Option<&Encoding>,
    ) -> Result<(Record<'a>, Vec<Doubt>)> {
        if self.input == Input::Json {
            let encoded = encoding.map(Encoding::parts).unwrap_or_default();
            let (record, has_value) = json::parse(line, encoded)?;
            let doubts = self.doubt(line, &record).into_iter();
            return Ok((record, doubts.chain((!has_value).then_some(Doubt::NoValue)).collect()));
        }
        let (key, value) = match find(separator, line) {
            Some(at) => (Some(Data::of(&line[..at])), &line[at + separator.len()..]),
            None => (None, line),
        };
        let record = Record { key, value: Some(Data::of(value)), ..Record::default() };
        let doubts = Vec::from_iter(self.doubt(line, &record));
        Ok((record, doubts))
    }

    /// Sends a record with the key, headers and partition of the flags.
    fn send(&self, producer: &Producer, record: &Record<'_>, number: u64) -> Result<()> {
        let own = self.headers.iter().map(|(name, value)| (name.as_str(), Some(value.as_bytes())));
        let its = record.headers.iter().map(|(name, value)| {
            let value = value.as_ref().map(|value| value.0.as_ref());
            (name.as_ref(), value)
        });
        let headers = its.chain(own).fold(OwnedHeaders::new(), |headers, (key, value)| {
            headers.insert(Header { key, value })
        });
        let mut out = BaseRecord::<[u8], [u8], ()>::to(&self.topic).headers(headers);
        out.key = record.key.as_ref().map(|key| key.0.as_ref());
        out.key = out.key.or(self.key.as_deref().map(str::as_bytes));
        out.payload = record.value.as_ref().map(|value| value.0.as_ref());
        out.timestamp = record.timestamp;
        out.partition = self.partition;
        if self.keep_partitions {
            let missing =
                || format!("line {number} has no partition, which --keep-partitions requires");
            out.partition = Some(record.partition.filter(|it| *it >= 0).ok_or_else(missing)?);
        }
        sending::send(producer, out, number)
    }
}

/// Where `separator` first occurs in `line`.
pub(super) fn find(separator: &[u8], line: &[u8]) -> Option<usize> {
    match separator.len() {
        0 => None,
        length => line.windows(length).position(|window| window == separator),
    }
}

/// Where records come from.
struct Source {
    input: Box<dyn BufRead>,
    /// Whether the length is unknown, so that progress is counted in lines.
    is_stream: bool,
}

/// A line that may not become the record that its author meant.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Doubt {
    CarriageReturn,
    Empty,
    NoSeparator,
    NoValue,
    IgnoredPartition,
}

impl Doubt {
    fn explanation(self) -> &'static str {
        match self {
            Self::CarriageReturn => {
                "contains a carriage return, which stays in the record; if the lines end with \
                 carriage returns, convert them with tr '\\r' '\\n'"
            }
            Self::Empty => "is empty and becomes a record with an empty value",
            Self::NoSeparator => "lacks the key separator and becomes a record without a key",
            Self::NoValue => {
                "has no value and becomes a tombstone; if that is meant, write \"value\": null"
            }
            Self::IgnoredPartition => {
                "names a partition, which is ignored; add --keep-partitions to write each record \
                 to the partition that it names"
            }
        }
    }
}
