//! Prints records like the default formatter of `kafka-console-consumer`.

use std::io::{self, Write as _};

use gofka_admin::Result;
use rdkafka::Timestamp;

use super::Options;
use crate::commands::kafka_tool::flags::Flags;
use crate::commands::kafka_tool::java;
use crate::consumed::Consumed;

/// The names that the default formatter has had.
const CLASSES: [&str; 2] = [
    "kafka.tools.DefaultMessageFormatter",
    "org.apache.kafka.tools.consumer.DefaultMessageFormatter",
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Formatter {
    fields: Vec<Field>,
    separator: String,
    line_end: String,
    headers_separator: String,
    null: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    Timestamp,
    Partition,
    Offset,
    Headers(Deserializer),
    Key(Deserializer),
    Value(Deserializer),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deserializer {
    Raw,
    String,
    Integer,
    Long,
    Double,
}

impl Formatter {
    pub(super) fn from_flags(flags: &mut Flags) -> Result<Self> {
        if let Some(class) = flags.value("formatter")?.filter(|class| !CLASSES.contains(&&**class))
        {
            return Err(flags.unsupported(&format!("--formatter {class}")));
        }
        let mut options = Options::from_flags(flags, "formatter")?;
        for key in ["print.epoch", "print.delivery"] {
            if options.is_on(key, false)? {
                return Err(flags.unsupported(key));
            }
        }
        let mut fields = Vec::new();
        for (key, field) in [
            ("print.timestamp", Field::Timestamp),
            ("print.partition", Field::Partition),
            ("print.offset", Field::Offset),
            ("print.headers", Field::Headers(deserializer(flags, &mut options, "headers")?)),
            ("print.key", Field::Key(deserializer(flags, &mut options, "key")?)),
            ("print.value", Field::Value(deserializer(flags, &mut options, "value")?)),
        ] {
            if options.is_on(key, matches!(field, Field::Value(_)))? {
                fields.push(field);
            }
        }
        let formatter = Self {
            fields,
            separator: options.text("key.separator", "\t"),
            line_end: options.text("line.separator", "\n"),
            headers_separator: options.text("headers.separator", ","),
            null: options.text("null.literal", "null"),
        };
        options.finish();
        Ok(formatter)
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>, record: &Consumed<'_>) -> io::Result<()> {
        for (at, field) in self.fields.iter().enumerate() {
            match *field {
                Field::Timestamp => match record.timestamp {
                    Timestamp::CreateTime(time) => write!(out, "CreateTime:{time}")?,
                    Timestamp::LogAppendTime(time) => write!(out, "LogAppendTime:{time}")?,
                    Timestamp::NotAvailable => write!(out, "NO_TIMESTAMP")?,
                },
                Field::Partition => write!(out, "Partition:{}", record.partition)?,
                Field::Offset => write!(out, "Offset:{}", record.offset)?,
                Field::Headers(kind) => self.write_headers(out, kind, record)?,
                Field::Key(kind) => self.write_data(out, kind, record.key)?,
                Field::Value(kind) => self.write_data(out, kind, record.value)?,
            }
            let end = if at + 1 < self.fields.len() { &self.separator } else { &self.line_end };
            out.extend_from_slice(end.as_bytes());
        }
        Ok(())
    }

    fn write_headers(
        &self,
        out: &mut Vec<u8>,
        kind: Deserializer,
        record: &Consumed<'_>,
    ) -> io::Result<()> {
        if record.headers.is_empty() {
            return write!(out, "NO_HEADERS");
        }
        for (at, (name, value)) in record.headers.iter().enumerate() {
            let separator = if at == 0 { "" } else { &self.headers_separator };
            write!(out, "{separator}{}:", String::from_utf8_lossy(name))?;
            self.write_data(out, kind, *value)?;
        }
        Ok(())
    }

    fn write_data(
        &self,
        out: &mut Vec<u8>,
        kind: Deserializer,
        data: Option<&[u8]>,
    ) -> io::Result<()> {
        let Some(data) = data else { return out.write_all(self.null.as_bytes()) };
        let text = match kind {
            Deserializer::Raw => return out.write_all(data),
            Deserializer::String => Ok(String::from_utf8_lossy(data).into_owned()),
            Deserializer::Integer => {
                data.try_into().map(|bytes| i32::from_be_bytes(bytes).to_string())
            }
            Deserializer::Long => {
                data.try_into().map(|bytes| i64::from_be_bytes(bytes).to_string())
            }
            Deserializer::Double => data.try_into().map(f64::from_be_bytes).map(java::double),
        };
        let text = text.map_err(|_| {
            io::Error::other(format!("the {kind:?}Deserializer cannot read {} bytes", data.len()))
        })?;
        out.write_all(text.as_bytes())
    }
}

fn deserializer(flags: &mut Flags, options: &mut Options, part: &str) -> Result<Deserializer> {
    let property = options.0.remove(&format!("{part}.deserializer"));
    let Some(class) = flags.value(&format!("{part}-deserializer"))?.or(property) else {
        return Ok(Deserializer::Raw);
    };
    match class.strip_prefix("org.apache.kafka.common.serialization.") {
        Some("StringDeserializer") => Ok(Deserializer::String),
        Some("IntegerDeserializer") => Ok(Deserializer::Integer),
        Some("LongDeserializer") => Ok(Deserializer::Long),
        Some("DoubleDeserializer") => Ok(Deserializer::Double),
        _ => Err(flags.unsupported(&format!("the deserializer {class}"))),
    }
}
