//! Any bytes as the journal, the summaries or the manifest that a killed broker has left beside a
//! synced log. Only the manifest, which has the log start offset, may cost a synced record.
//!
//! The first byte chooses the file. Checksums are corrected, so that changes get past them.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use bytes::BufMut;
use gofka_core::ids::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TopicId, TopicPartition, Uuid,
};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType, split};
use gofka_core::time::TimestampMs;

use crate::log_directory::{NOW, append, check_restart, config, open, read};

/// A journal that `meta.properties` requires, and one that it does not mention.
const NEEDED_JOURNAL: u8 = 0;
const OTHER_JOURNAL: u8 = 1;
/// The fields of a summary that follow its stamps, and bytes after the last entry of the file.
const SUMMARY_FIELDS: u8 = 2;
const SUMMARY_TAIL: u8 = 3;
/// The manifest after its checksum.
const MANIFEST_BODY: u8 = 4;

const TOPIC: u128 = 7;
const SYNCED_END: Offset = Offset(2);
const SEGMENT: &str = "t-0/00000000000000000000.log";
const SUMMARIES: &str = ".gofka_summaries";
const MANIFEST: &str = "t-0/.gofka_manifest";
const JOURNAL_MAGIC: &[u8] = b"GOFKAJ05";
const JOURNAL_ID: u64 = 9;
const GENERATION: u64 = 0x0123_4567_89ab_cdef;
const FILE_HEADER_BYTES: usize = 64;
const ENTRY_HEADER_BYTES: usize = 60;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let directory = tempfile::tempdir().expect("a directory");
    let dir = directory.path().join("data");
    let entries = [journal_entry(2, GENERATION ^ 1), journal_entry(3, GENERATION)].concat();
    let journal = [journal_header(entries.len()), entries].concat();
    let format_4 = [journal_entry(2, GENERATION), journal_entry(3, GENERATION)].concat();
    let mut seeds = Vec::new();
    for (kind, file) in [(NEEDED_JOURNAL, journal), (OTHER_JOURNAL, format_4)] {
        write_log(&dir);
        write_journal(&dir, kind, &file);
        let (_dirs, log) = open(&dir).expect("the journal is valid");
        assert_eq!(log.expect("a log").log_end_offset(), Offset(4), "the journal is replayed");
        seeds.push([vec![kind], file].concat());
    }
    write_log(&dir);
    let summaries = fs::read(dir.join(SUMMARIES)).expect("the log is idle");
    let fields = summaries[stamps_end(&summaries)..].to_vec();
    assert!(fields.starts_with(&[0, 1, 2, 0]), "nothing is aborted, and epoch 1 begins at 0");
    seeds.push([vec![SUMMARY_FIELDS], fields].concat());
    seeds.push([vec![SUMMARY_TAIL], summary_entry(b"\x03t-0\x10")].concat());

    let (dirs, log) = open(&dir).expect("a valid directory");
    let log = log.expect("a log");
    (0..3).for_each(|_| append(&log));
    dirs.close(|_| None).expect("a sound disk");
    let manifest = fs::read(dir.join(MANIFEST)).expect("the log has several segments");
    seeds.push([&[MANIFEST_BODY], &manifest[12..]].concat());
    seeds
}

fn open_with_manifest(dir: &Path, body: &[u8]) {
    let file = [&b"GOFKAM06"[..], &crc32c::crc32c(body).to_be_bytes(), body].concat();
    fs::write(dir.join(MANIFEST), file).expect("a writable directory");

    if let Some((_dirs, Some(log))) = open(dir) {
        read(&log);
        let _ = log.offset_for_timestamp(NOW, log.log_end_offset());
        let _ = log.verify(Offset::ZERO..log.log_end_offset(), &|_| true);
        append(&log);
    }
}

/// One input.
pub(crate) fn run(dir: &Path, data: &[u8]) {
    let [kind, input @ ..] = data else { return };
    let kind = kind % (MANIFEST_BODY + 1);
    let dir = dir.join("data");
    write_log(&dir);
    if kind == MANIFEST_BODY {
        return open_with_manifest(&dir, input);
    }

    let synced = fs::read(dir.join(SEGMENT)).expect("a segment");
    if matches!(kind, NEEDED_JOURNAL | OTHER_JOURNAL) {
        write_journal(&dir, kind, input);
        if let Some((dirs, Some(log))) = open(&dir) {
            assert!(log.log_end_offset() >= SYNCED_END);
            check_restart(&dir, dirs, log);
        }
    } else {
        change_summaries(&dir, kind, input);
        let (_dirs, log) = open(&dir).expect("no summary prevents a start");
        let log = log.expect("no summary hides a log");
        assert_eq!(log.log_end_offset(), SYNCED_END);
        // A read takes the leader epochs from the summary.
        let has_own_epochs = (0..SYNCED_END.0).all(|at| log.epoch_of(Offset(at)) == LeaderEpoch(1));
        assert!(read(&log).is_none_or(|found| if has_own_epochs {
            found == synced
        } else {
            found.len() == synced.len()
        }));
        let _ = log.offset_for_timestamp(NOW, SYNCED_END);
        append(&log);
    }
    assert!(fs::read(dir.join(SEGMENT)).expect("the segment stays").starts_with(&synced));
}

fn batch(offset: i32) -> bytes::Bytes {
    let mut batch =
        BatchBuilder::new(Offset(offset.into()), Compression::None, TimestampType::CreateTime)
            .producer(ProducerId(1), ProducerEpoch(0), Sequence(offset))
            .leader_epoch(LeaderEpoch(1));
    batch.push(&NewRecord { timestamp: NOW, value: Some(b"v"), ..NewRecord::default() });
    batch.build()
}

/// Replaces `dir` with that of a killed broker, whose one log is synced and summarized.
fn write_log(dir: &Path) {
    let _ = fs::remove_dir_all(dir);
    fs::create_dir_all(dir).expect("a directory");
    let (dirs, _) = open(dir).expect("a new directory");
    let id = TopicId(Uuid::from_u128(TOPIC));
    let log = dirs.create(&TopicPartition::new("t", 0), id, Arc::new(config())).expect("a new log");
    for offset in 0..SYNCED_END.0 as i32 {
        let batches = split(batch(offset)).expect("it was just built");
        log.append_as_leader(&batches, LeaderEpoch(1), NOW).expect("a sound disk");
    }
    log.sync().expect("a sound disk");
    dirs.checkpoint(0, |_| None).expect("a sound disk");
    dirs.write_summaries(0, TimestampMs(i64::MAX)).expect("a sound disk");
}

fn journal_header(entry_bytes: usize) -> Vec<u8> {
    let mut header = vec![0; 4];
    header.put_slice(JOURNAL_MAGIC);
    for field in [JOURNAL_ID, GENERATION, entry_bytes as u64, entry_bytes as u64] {
        header.put_u64(field);
    }
    header.resize(FILE_HEADER_BYTES, 0);
    set_checksum(&mut header);
    header
}

/// The entry of the batch at `offset`, without its checksum.
fn journal_entry(offset: i32, tag: u64) -> Vec<u8> {
    let batch = batch(offset);
    let mut entry: Vec<u8> = vec![0; 4];
    entry.put_u64(tag);
    entry.put_u32(batch.len() as u32);
    entry.put_u128(TOPIC);
    entry.put_i32(0);
    entry.put_i64(0);
    entry.put_u64(offset as u64 * batch.len() as u64);
    entry.put_i64(i64::from(offset) + 1);
    entry.put_slice(&batch);
    entry
}

fn set_checksum(part: &mut [u8]) {
    let (checksum, rest) = part.split_at_mut(4);
    checksum.copy_from_slice(&crc32c::crc32c(rest).to_be_bytes());
}

/// Only a checksum of 0 is corrected in an entry, so that damaged entries occur too.
fn write_journal(dir: &Path, kind: u8, input: &[u8]) {
    let mut file = input.to_vec();
    let mut position = 0;
    if file.len() >= FILE_HEADER_BYTES && file[4..].starts_with(JOURNAL_MAGIC) {
        set_checksum(&mut file[..FILE_HEADER_BYTES]);
        position = FILE_HEADER_BYTES;
    }
    while let Some(length) = file.get(position + 12..position + 16) {
        let length = u32::from_be_bytes(length.try_into().expect("four bytes"));
        let end = position + ENTRY_HEADER_BYTES + length as usize;
        if let Some(entry) = file.get_mut(position..end)
            && entry.starts_with(&[0; 4])
        {
            set_checksum(entry);
        }
        position = end;
    }
    fs::write(dir.join(".gofka_journal_0"), file).expect("a sound disk");
    if kind == NEEDED_JOURNAL {
        fs::write(dir.join(".gofka_journal_1"), journal_header(0)).expect("a sound disk");
        let path = dir.join("meta.properties");
        let meta = fs::read_to_string(&path).expect("a sound disk");
        let meta = format!("{meta}version=needs-gofka-journal-{JOURNAL_ID:016x}\n");
        fs::write(path, meta).expect("a sound disk");
    }
}

/// After the magic, the checksum and the length.
const SUMMARY_AT: usize = 16;

/// Where the stamps end in the file of `write_log`. No input could guess their inodes and times.
fn stamps_end(file: &[u8]) -> usize {
    // The name and the topic id, whose bytes each look like a varint; two offsets; the stamp of the
    // directory; and a list of one segment.
    const VARINTS: usize = 4 + 17 + 2 + 4 + 6;
    let varints = file[SUMMARY_AT..].split_inclusive(|byte| *byte < 0x80);
    SUMMARY_AT + varints.take(VARINTS).map(<[u8]>::len).sum::<usize>()
}

fn summary_entry(body: &[u8]) -> Vec<u8> {
    let mut entry = crc32c::crc32c(body).to_be_bytes().to_vec();
    entry.put_u32(body.len() as u32);
    entry.put_slice(body);
    entry
}

/// Appends to the file, in which the last entry of a log counts.
fn change_summaries(dir: &Path, kind: u8, input: &[u8]) {
    let mut file = fs::read(dir.join(SUMMARIES)).expect("the log is idle");
    if kind == SUMMARY_FIELDS {
        let body = [&file[SUMMARY_AT..stamps_end(&file)], input].concat();
        file.extend(summary_entry(&body));
    } else {
        // An entry names a directory, which must be inside this one.
        file.extend(input.iter().filter(|byte| **byte != b'/'));
    }
    fs::write(dir.join(SUMMARIES), file).expect("a sound disk");
}
