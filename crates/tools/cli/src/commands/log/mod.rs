//! `gofka log`: reads partition files without a broker. `dump` prints the contents of segments;
//! [`export`](super::export) copies partitions for another cluster.
//!
//! Kafka and Gofka use the same file format, so both are supported. Reading a file stops at a
//! corrupt batch, whose position is reported.

pub(crate) mod export;

use std::fs::{self, File};
use std::io::{self, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::{Parser, Subcommand};
use gofka_admin::record_json::{Data, Record};
use gofka_admin::{List, all_done, fail};
use gofka_core::config::is_sensitive;
use gofka_core::record::{BATCH_HEADER_SIZE, Batch, BatchHeader, OldMessage, records};
use gofka_core::secrets::holds_secret;
use gofka_core::topic_name::CLUSTER_METADATA;
use gofka_core::user_messages;

use crate::{Output, Stop, progress};
use export::Prepare;

/// The number of rows buffered before they are written.
const ROWS: usize = 4_096;
/// Replaces the value of a record that contains a secret.
const HIDDEN: &[u8] = b"[hidden]";
/// The maximum size of a decompressed batch.
const UNCOMPRESSED_BYTES_MAX: usize = 1 << 30;

#[derive(Parser, Debug)]
pub(crate) struct LogArgs {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// Show the record batches or the records in segment files
    ///
    /// Records of the metadata log that hold passwords or tokens are shown as `[hidden]`. The
    /// directory of a tiered partition lacks the records that are only in the object store.
    ///
    /// Example: gofka log dump gofka-data/orders-0 --records
    Dump {
        /// Segment files (.log) or partition directories
        #[arg(value_name = "PATH", required = true)]
        paths: Vec<PathBuf>,
        /// Print one JSON object per record instead of listing batches; transaction markers are
        /// omitted
        #[arg(long)]
        records: bool,
    },
    /// Copy partitions from a stopped broker to another Apache Kafka or Gofka cluster
    ///
    /// Offsets, records and timestamps are preserved. Producer IDs and leader epochs belong to the
    /// old cluster, so they are rewritten. An open transaction is aborted, unless its commit was
    /// already decided. Data that already exists at the destination is compared and never
    /// overwritten, so you can safely run the command again. The command does not read tiered
    /// storage, and refuses a topic that has records there unless you pass --local-only.
    ///
    /// Example: gofka log export --topic orders --to kafka-data
    Export(export::ExportArgs),
}

impl LogArgs {
    pub(crate) fn run(self, export: Prepare) -> Result<(), Stop> {
        let (paths, records) = match self.action {
            Action::Dump { paths, records } => (paths, records),
            Action::Export(copy) => return copy.run(self.output, export),
        };
        let dump = |path: &Path| {
            for segment in segments(path)? {
                let dump = Dump { path: &segment, output: self.output };
                if records { dump.records()? } else { dump.batches()? }
            }
            Ok(())
        };
        progress::give_way();
        warn_of_journal(&paths);
        let mut problems = Vec::new();
        for path in paths {
            match dump(&path) {
                Err(Stop::Failed(why)) => problems.push(Err(why)),
                other => other?,
            }
        }
        Ok(all_done(problems.into_iter())?)
    }
}

/// Warns if one of `paths` is a partition or a segment in a log directory that needs its journal.
fn warn_of_journal(paths: &[PathBuf]) {
    /// The line that `gofka-storage` adds to `meta.properties`.
    const MARKER: &str = "version=needs-gofka-journal-";
    for path in paths.iter().filter_map(|path| path.canonicalize().ok()) {
        let is_segment = path.extension().is_some_and(|extension| extension == "log");
        if let Some(partition) = path.ancestors().nth(usize::from(is_segment))
            && partition.join("partition.metadata").exists()
            && let Some(dir) = partition.parent()
            && let Ok(meta) = fs::read_to_string(dir.join("meta.properties"))
            && meta.contains(MARKER)
        {
            user_messages::say(&format!(
                "gofka: warning: log directory {} needs its journal, which this command does not \
                 read, so the newest records may be missing. Unless its node is running, start \
                 and stop the node first",
                dir.display()
            ));
            return;
        }
    }
}

/// The file itself, or the segments of a directory in order.
fn segments(path: &Path) -> Result<Vec<PathBuf>, String> {
    let failed = |error| format!("{}: {}", path.display(), user_messages::plain(&error));
    if !fs::metadata(path).map_err(failed)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(path).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.extension().is_some_and(|extension| extension == "log") {
            found.push(path);
        }
    }
    // A partition that was never written has none.
    if found.is_empty() && !path.join("partition.metadata").exists() {
        return fail!("{}: the directory contains no segment files (.log)", path.display());
    }
    found.sort();
    Ok(found)
}

/// Whether a record of the metadata log holds a delegation token, a user's credential, or a setting
/// that `gofka config list` hides. It begins with the version of its frame, and its type.
fn is_secret(value: &[u8]) -> bool {
    const SETTING: u8 = 4;
    const DELEGATION_TOKEN: u8 = 10;
    const SCRAM_CREDENTIAL: u8 = 11;
    match value {
        [1, DELEGATION_TOKEN | SCRAM_CREDENTIAL, ..] => true,
        [1, SETTING, _version, resource_type, fields @ ..] => {
            let name = compact_string(fields).and_then(|(_, rest)| compact_string(rest));
            name.is_none_or(|(name, rest)| {
                is_sensitive(*resource_type as i8, name)
                    || holds_secret(&String::from_utf8_lossy(rest))
            })
        }
        _ => false,
    }
}

/// A string with its length as a varint of one or two bytes, and what follows it.
fn compact_string(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (length, rest) = match bytes {
        [low @ ..0x80, rest @ ..] => (usize::from(*low), rest),
        [low, high @ ..0x80, rest @ ..] => {
            (usize::from(low & 0x7f) | usize::from(*high) << 7, rest)
        }
        _ => return None,
    };
    let (text, rest) = rest.split_at_checked(length.checked_sub(1)?)?;
    Some((std::str::from_utf8(text).ok()?, rest))
}

/// The dump of one file to stdout.
struct Dump<'a> {
    path: &'a Path,
    output: Output,
}

impl Dump<'_> {
    fn batches(&self) -> Result<(), Stop> {
        let empty = || {
            List::new(&[
                "position",
                "base_offset",
                "last_offset",
                "records",
                "bytes",
                "max_timestamp",
                "compression",
                "leader_epoch",
                "producer",
                "sequence",
                "kind",
                "crc",
            ])
        };
        let (mut list, mut rows) = (empty(), 0);
        let done = self.walk(|position, batch| {
            let header = &batch.header;
            let attributes = header.attributes;
            let kind = match (attributes.is_control(), attributes.is_transactional()) {
                (true, _) => "control",
                (false, true) => "transactional",
                (false, false) => "data",
            };
            list.push([
                position.into(),
                header.base_offset.0.into(),
                header.last_offset().0.into(),
                header.record_count.into(),
                header.size().into(),
                header.max_timestamp.0.into(),
                attributes.compression().map_or("unknown", |codec| codec.name()).into(),
                header.leader_epoch.0.into(),
                header.producer_id.0.into(),
                header.base_sequence.0.into(),
                kind.into(),
                if batch.check_crc().is_ok() { "ok" } else { "wrong" }.into(),
            ]);
            rows += 1;
            if rows % ROWS == 0 {
                self.output.print(&std::mem::replace(&mut list, empty()))?;
            }
            Ok(())
        });
        if !list.is_empty() {
            self.output.print(&list)?;
        }
        done
    }

    fn records(&self) -> Result<(), Stop> {
        let folder = self.path.parent().and_then(Path::file_name).and_then(|name| name.to_str());
        let partition = folder.and_then(|folder| folder.rsplit_once('-'));
        // A file may have been copied, or its path may not include its directory.
        let is_other = |(topic, index): (&str, &str)| {
            topic != CLUSTER_METADATA && index.parse::<u32>().is_ok()
        };
        // The name of a backup, such as `metadata-20261228`, may look like that of a partition.
        let has_topic_id = self.path.with_file_name("partition.metadata").exists();
        let may_be_metadata = !(has_topic_id && partition.is_some_and(is_other));
        let topic = partition.map(|(topic, _)| topic.into());
        let partition = partition.and_then(|(_, index)| index.parse().ok());
        let mut out = io::BufWriter::new(io::stdout().lock());
        self.walk(|position, batch| {
            if batch.header.attributes.is_control() {
                return Ok(());
            }
            let found = records(batch, UNCOMPRESSED_BYTES_MAX)
                .map_err(|error| self.damaged(position, &error))?;
            for record in &found {
                let text = |name: &Bytes| String::from_utf8_lossy(name).into_owned().into();
                let headers = record.headers.iter();
                let is_secret =
                    |value: &[u8]| may_be_metadata && record.key.is_none() && is_secret(value);
                let value =
                    record.value.as_deref().map(|it| if is_secret(it) { HIDDEN } else { it });
                let shown = Record {
                    topic: topic.clone(),
                    partition,
                    offset: Some(record.offset.0),
                    timestamp: Some(record.timestamp.0),
                    key: record.key.as_deref().map(Data::of),
                    value: value.map(Data::of),
                    headers: headers
                        .map(|(name, value)| (text(name), value.as_deref().map(Data::of)))
                        .collect(),
                };
                serde_json::to_writer(&mut out, &shown).map_err(io::Error::from)?;
                out.write_all(b"\n")?;
            }
            Ok(())
        })?;
        Ok(out.flush()?)
    }

    /// Calls `see` with each batch and its position in the file.
    fn walk(&self, mut see: impl FnMut(u64, &Batch) -> Result<(), Stop>) -> Result<(), Stop> {
        let failed =
            |error: io::Error| format!("{}: {}", self.path.display(), user_messages::plain(&error));
        let file = File::open(self.path).map_err(failed)?;
        let size = file.metadata().map_err(failed)?.len();
        let file = progress::read(file).map_err(failed)?;
        let (mut file, mut position) = (BufReader::new(file), 0);
        while position < size {
            let mut bytes = vec![0; (size - position).min(BATCH_HEADER_SIZE as u64) as usize];
            file.read_exact(&mut bytes).map_err(failed)?;
            if bytes.iter().all(|byte| *byte == 0) {
                // Preallocated space.
                return Ok(());
            }
            let old = OldMessage::parse(&bytes).filter(|old| old.size as u64 <= size - position);
            if let Some(old) = old {
                let read = bytes.len();
                bytes.resize(old.size.max(read), 0);
                file.read_exact(&mut bytes[read..]).map_err(failed)?;
                if old.is_whole(&bytes[..old.size]) {
                    return fail!(
                        "{}: the message at byte {position} uses message format {}, which is older \
                         than Kafka 0.11; `gofka log export` creates a copy in the current format",
                        self.path.display(),
                        old.magic
                    );
                }
            }
            let header =
                BatchHeader::parse(&bytes).map_err(|error| self.damaged(position, &error))?;
            if header.size() as u64 > size - position {
                return Err(self
                    .damaged(position, &"the file ends in the middle of the batch")
                    .into());
            }
            bytes.resize(header.size(), 0);
            file.read_exact(&mut bytes[BATCH_HEADER_SIZE..]).map_err(failed)?;
            let batch =
                Batch::parse(bytes.into()).map_err(|error| self.damaged(position, &error))?;
            see(position, &batch)?;
            position += header.size() as u64;
        }
        Ok(())
    }

    fn damaged(&self, position: u64, why: &dyn std::fmt::Display) -> String {
        format!("{}: the batch at byte {position} is damaged: {why}", self.path.display())
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::config::all_broker_keys;

    use super::*;

    fn is_hidden(resource_type: u8, name: &str, value: &str) -> bool {
        let mut record = vec![1, 4, 0, resource_type];
        for text in ["0", name, value] {
            record.push(text.len() as u8 + 1);
            record.extend(text.as_bytes());
        }
        is_secret(&record)
    }

    #[test]
    fn the_dump_hides_every_setting_that_config_list_hides() {
        for key in all_broker_keys() {
            for name in [key.name.to_owned(), format!("listener.name.a.{}", key.name)] {
                assert_eq!(is_hidden(4, &name, "tea"), key.is_sensitive(), "{name}");
            }
        }
        assert!(is_hidden(4, "plugin.api.token", "tea"));
        assert!(is_hidden(4, "ssl.keystore.location", "-----BEGIN PRIVATE KEY-----"));
        assert!(!is_hidden(2, "retention.ms", "1"));
        assert!(is_secret(&[1, 4, 0, 4, 9]), "a record that cannot be parsed");
    }
}
