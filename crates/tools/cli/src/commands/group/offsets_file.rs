//! Reads the file that `gofka group import` takes: a topic, a partition and an offset per line.
//!
//! Accepts every output format of `gofka group export`, and the CSV that Kafka's
//! `kafka-consumer-groups.sh --export` writes for one group.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use gofka_client::Offsets;
use gofka_core::config::encoding;
use gofka_core::user_messages;
use serde::Deserialize;

/// The columns, which may also be the first line of the file.
pub(crate) const COLUMNS: [&str; 3] = ["topic", "partition", "offset"];
const FILE_BYTES_MAX: u64 = 32 << 20;

#[derive(Deserialize)]
struct Row {
    topic: String,
    partition: i32,
    offset: i64,
}

/// Reads the file at `path`, or standard input if the path is `-`.
pub(crate) fn read(path: &Path) -> Result<Offsets, String> {
    let mut bytes = Vec::new();
    let (name, read) = if path == Path::new("-") {
        ("standard input".to_owned(), io::stdin().take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
    } else {
        let read =
            File::open(path).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
        (path.display().to_string(), read)
    };
    let length = read.map_err(|error| format!("{name}: {}", user_messages::plain(&error)))?;
    if length as u64 > FILE_BYTES_MAX {
        return Err(format!("{name} is larger than {} MiB; split it", FILE_BYTES_MAX >> 20));
    }
    parse(&encoding::text(&bytes)).map_err(|why| format!("{name}: {why}"))
}

fn parse(text: &str) -> Result<Offsets, String> {
    let mut offsets = Offsets::new();
    for (line, number) in text.replace("\r\n", "\n").split(['\n', '\r']).map(str::trim).zip(1..) {
        let fields = line.split([',', ';', '\t', ' ']).map(|field| field.trim_matches('"'));
        let fields: Vec<&str> = fields.filter(|field| !field.is_empty()).collect();
        let is_heading = fields.iter().map(|field| field.to_ascii_lowercase()).eq(COLUMNS);
        if line.is_empty() || line.starts_with('#') || is_heading {
            continue;
        }
        let row =
            if line.starts_with('{') { serde_json::from_str(line).ok() } else { row(&fields) };
        let Some(Row { topic, partition: partition @ 0.., offset: offset @ 0.. }) = row else {
            return Err(format!(
                "line {number} is not a topic, a partition and an offset, such as orders,0,42"
            ));
        };
        if offsets.insert((topic, partition), offset).is_some_and(|other| other != offset) {
            return Err(format!("line {number} gives a second offset for the same partition"));
        }
    }
    if offsets.is_empty() {
        return Err("found no offsets; gofka group export writes them".to_owned());
    }
    Ok(offsets)
}

fn row(fields: &[&str]) -> Option<Row> {
    let [topic, partition, offset] = fields else { return None };
    let (partition, offset) = (partition.parse().ok()?, offset.parse().ok()?);
    Some(Row { topic: (*topic).to_owned(), partition, offset })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_format_gives_the_same_offsets() {
        let expected = Offsets::from([(("a".to_owned(), 0), 7), (("b.c".to_owned(), 2), 0)]);
        for text in [
            "a\t0\t7\nb.c\t2\t0\n",
            "a,0,7\r\n\r\n\"b.c\",2,0",
            "# saved\ra; 0; 7\rb.c;2;0\ra,0,7\r",
            "TOPIC  PARTITION  OFFSET\na  0  7\nb.c  2  0\n",
            "{\"offset\":7,\"partition\":0,\"topic\":\"a\"}\nb.c 2 0",
        ] {
            assert_eq!(parse(text).as_ref(), Ok(&expected), "{text}");
        }
    }

    #[test]
    fn an_error_names_the_line() {
        for (text, expected) in [
            ("a,0,7\n\ngroup,a,1,7", "line 3 is not"),
            ("a,0,-1", "line 1 is not"),
            ("a,0,1.5", "line 1 is not"),
            ("{\"topic\":\"a\"}", "line 1 is not"),
            ("a,0,7\r\na,0,8", "line 2 gives a second offset"),
            ("\n", "found no offsets"),
        ] {
            assert!(parse(text).unwrap_err().starts_with(expected), "{text}");
        }
    }
}
