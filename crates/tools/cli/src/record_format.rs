//! Text formats for records: raw values, JSON that can be read back, hex, and kcat templates.

use std::io::{self, Write};

use gofka_admin::record_json::{Data, Record};
use gofka_filter::hex;

use crate::commands::kafka_tool::console::formatter::Formatter;
use crate::consumed::Consumed;

/// How a record is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RecordFormat {
    /// The value and a newline.
    Raw,
    /// One JSON object per line, see [`Record`].
    Json,
    /// The value's bytes, two digits each, and a newline.
    Hex,
    /// A custom template.
    Template(Vec<Part>),
    /// The format of Kafka's console consumer.
    Console(Box<Formatter>),
}

/// A piece of a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Bytes(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    KeyLength,
    Value,
    ValueLength,
    /// As four bytes, big endian.
    ValueLengthBinary,
    Headers,
}

/// What `--help` says of templates.
pub(crate) const TEMPLATE: &str = "%s value, %S value length, %R value length as 4 bytes \
    (big-endian), %k key, %K key length, %h headers, %T timestamp in ms, %t topic, %p partition, \
    %o offset, and the escape sequences \\n \\t \\xHH";

/// Reads a template in kcat's language.
pub(crate) fn template(text: &str) -> Result<Vec<Part>, String> {
    let mut parts = Vec::new();
    let mut plain = Vec::new();
    let mut rest = text.chars();
    while let Some(next) = rest.next() {
        let part = match next {
            '%' => match rest.next() {
                Some('%') => {
                    plain.push(b'%');
                    continue;
                }
                Some('s') => Part::Value,
                Some('S') => Part::ValueLength,
                Some('R') => Part::ValueLengthBinary,
                Some('k') => Part::Key,
                Some('K') => Part::KeyLength,
                Some('h') => Part::Headers,
                Some('T') => Part::Timestamp,
                Some('t') => Part::Topic,
                Some('p') => Part::Partition,
                Some('o') => Part::Offset,
                other => {
                    let other = other.map(String::from).unwrap_or_default();
                    return Err(format!("%{other} is unknown; a template can contain {TEMPLATE}"));
                }
            },
            '\\' => {
                plain.push(escape(&mut rest)?);
                continue;
            }
            other => {
                plain.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes());
                continue;
            }
        };
        if !plain.is_empty() {
            parts.push(Part::Bytes(std::mem::take(&mut plain)));
        }
        parts.push(part);
    }
    if !plain.is_empty() {
        parts.push(Part::Bytes(plain));
    }
    Ok(parts)
}

/// Resolves escape sequences such as `\t`.
pub(crate) fn unescaped(text: &str) -> Result<Vec<u8>, String> {
    let (mut out, mut rest) = (Vec::new(), text.chars());
    while let Some(letter) = rest.next() {
        match letter {
            '\\' => out.push(escape(&mut rest)?),
            _ => out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    Ok(out)
}

fn escape(rest: &mut std::str::Chars<'_>) -> Result<u8, String> {
    match rest.next() {
        Some('n') => Ok(b'\n'),
        Some('r') => Ok(b'\r'),
        Some('t') => Ok(b'\t'),
        Some('\\') => Ok(b'\\'),
        Some('x') => {
            let digits: String = rest.by_ref().take(2).collect();
            u8::from_str_radix(&digits, 16)
                .map_err(|_| format!("\\x{digits} is not a valid hexadecimal byte"))
        }
        other => {
            let other = other.map(String::from).unwrap_or_default();
            Err(format!("the escape sequence \\{other} is unknown"))
        }
    }
}

impl RecordFormat {
    /// Writes one record. `null` stands for a missing key or value, except in JSON.
    pub(crate) fn write(
        &self,
        out: &mut Vec<u8>,
        record: &Consumed<'_>,
        null: &[u8],
    ) -> io::Result<()> {
        match self {
            Self::Raw => out.extend_from_slice(record.value.unwrap_or(null)),
            Self::Hex => match record.value {
                Some(value) => out.extend_from_slice(hex(value).as_bytes()),
                None => out.extend_from_slice(null),
            },
            Self::Json => serde_json::to_writer(&mut *out, &json(record))?,
            Self::Console(formatter) => return formatter.write(out, record),
            Self::Template(parts) => {
                return parts.iter().try_for_each(|part| part.write(out, record, null));
            }
        }
        out.push(b'\n');
        Ok(())
    }
}

/// A record with everything that belongs to it.
pub(crate) fn json<'a>(record: &Consumed<'a>) -> Record<'a> {
    let named = |(name, value)| (String::from_utf8_lossy(name), Option::map(value, Data::of));
    Record {
        topic: Some(record.topic.into()),
        partition: Some(record.partition),
        offset: Some(record.offset),
        timestamp: record.timestamp.to_millis(),
        key: record.key.map(Data::of),
        value: record.value.map(Data::of),
        headers: record.headers.iter().copied().map(named).collect(),
    }
}

impl Part {
    fn write(&self, out: &mut Vec<u8>, record: &Consumed<'_>, null: &[u8]) -> io::Result<()> {
        // The length of null is -1, as in kcat.
        let length = |data: Option<&[u8]>| data.map_or(-1, |data| data.len() as i32);
        match self {
            Self::Bytes(bytes) => out.extend_from_slice(bytes),
            Self::Topic => out.extend_from_slice(record.topic.as_bytes()),
            Self::Partition => write!(out, "{}", record.partition)?,
            Self::Offset => write!(out, "{}", record.offset)?,
            Self::Timestamp => write!(out, "{}", record.timestamp.to_millis().unwrap_or(-1))?,
            Self::Key => out.extend_from_slice(record.key.unwrap_or(null)),
            Self::KeyLength => write!(out, "{}", length(record.key))?,
            Self::Value => out.extend_from_slice(record.value.unwrap_or(null)),
            Self::ValueLength => write!(out, "{}", length(record.value))?,
            Self::ValueLengthBinary => {
                out.extend_from_slice(&length(record.value).to_be_bytes());
            }
            Self::Headers => {
                for (index, (name, value)) in record.headers.iter().enumerate() {
                    let comma = if index > 0 { "," } else { "" };
                    write!(out, "{comma}{}=", String::from_utf8_lossy(name))?;
                    out.extend_from_slice(value.unwrap_or(b"NULL"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rdkafka::Timestamp;

    use super::*;

    fn record(value: Option<&[u8]>) -> Consumed<'_> {
        Consumed {
            topic: "t",
            partition: 3,
            offset: 9,
            timestamp: Timestamp::CreateTime(5),
            key: Some(b"k"),
            value,
            headers: vec![(b"a", Some(b"1")), (b"a", None)],
        }
    }

    fn written(shape: &RecordFormat, record: &Consumed<'_>) -> String {
        let mut out = Vec::new();
        shape.write(&mut out, record, b"").unwrap();
        String::from_utf8_lossy(&out).into_owned()
    }

    #[test]
    fn records_in_every_shape() {
        let text = "%t-%p@%o %T [%k:%K] %s:%S %h%%\\x41\\n";
        for (shape, value, expected) in [
            (RecordFormat::Raw, Some(&b"v"[..]), "v\n"),
            (RecordFormat::Raw, None, "\n"),
            (RecordFormat::Hex, Some(&[0, 255]), "00ff\n"),
            (
                RecordFormat::Json,
                Some(&[255]),
                "{\"topic\":\"t\",\"partition\":3,\"offset\":9,\"timestamp\":5,\"key\":\"k\",\
                 \"value\":{\"hex\":\"ff\"},\"headers\":[[\"a\",\"1\"],[\"a\",null]]}\n",
            ),
            (
                RecordFormat::Template(template(text).unwrap()),
                Some(b"v"),
                "t-3@9 5 [k:1] v:1 a=1,a=NULL%A\n",
            ),
            (RecordFormat::Template(template("%S").unwrap()), None, "-1"),
        ] {
            assert_eq!(written(&shape, &record(value)), expected);
        }
    }

    #[test]
    fn what_was_written_as_json_can_be_read() {
        let value: &[u8] = &[0, 255, b'"'];
        let line = written(&RecordFormat::Json, &record(Some(value)));
        let read: Record<'_> = serde_json::from_str(&line).unwrap();
        assert_eq!(read.value, Some(Data::of(value)));
        assert_eq!(read.headers.len(), 2);
        for wrong in ["0", "zz", "ä"] {
            assert!(
                serde_json::from_value::<Data<'_>>(serde_json::json!({ "hex": wrong })).is_err(),
                "{wrong}"
            );
        }
    }

    #[test]
    fn a_template_error_lists_the_placeholders() {
        for (wrong, why) in [
            ("%x", "%x is unknown"),
            ("%", "% is unknown"),
            ("\\xg1", "not a valid hexadecimal byte"),
        ] {
            let message = template(wrong).unwrap_err();
            assert!(message.contains(why), "{message}");
        }
    }
}
