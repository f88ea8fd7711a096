//! A reader of a segment that is shortened while its log is open gets an error at the lost batches.

use std::fs::File;

use gofka_core::config::TopicConfig;
use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, split};

use crate::error::{ReadError, StorageError};
use crate::log::Log;
use crate::names;
use crate::testing::{Home, append, batch, config};

const BATCHES: usize = 5;

/// Reads as a consumer does. Returns the offset of the first read that fails, and its error.
fn read_until_error(log: &Log, max_bytes: usize) -> (Offset, ReadError) {
    let mut next = Offset::ZERO;
    loop {
        let read = log.read(next, max_bytes, log.log_end_offset(), true);
        let batches = match read.and_then(|read| Ok(read.records.load()?)) {
            Ok(bytes) => split(bytes).unwrap(),
            Err(error) => return (next, error),
        };
        next = batches.last().expect("an empty response hangs a consumer").header.next_offset();
    }
}

fn assert_fails_after(kept: usize, value: &str, extra: usize, is_active: bool) {
    let home = Home::in_memory(TopicConfig { segment_bytes: 1 << 20, ..config() });
    let (_dirs, log) = home.open();
    for _ in 0..BATCHES {
        append(&log, &batch(value, 1));
    }
    if !is_active {
        log.roll().unwrap();
    }
    let position = kept * batch(value, 1).bytes.len();
    let path = home.log_dir().join(names::file(Offset::ZERO, names::LOG));
    File::options().write(true).open(path).unwrap().set_len((position + extra) as u64).unwrap();
    for max_bytes in [1 << 20, 1] {
        let (offset, error) = read_until_error(&log, max_bytes);
        let case = format!("{position} + {extra} bytes, active: {is_active}: {error}");
        assert_eq!(offset, Offset(kept as i64), "{case}");
        assert!(matches!(error, ReadError::Storage(StorageError::Corrupt { .. })), "{case}");
        assert!(error.to_string().contains(&format!("at position {position} ")), "{case}");
    }
}

#[test]
fn a_reader_gets_the_whole_batches_and_then_an_error() {
    for value in [10, 3_000].map(|length| "x".repeat(length)) {
        for extra in [0, 1, BATCH_HEADER_SIZE, batch(&value, 1).bytes.len() - 1] {
            for kept in 0..BATCHES {
                assert_fails_after(kept, &value, extra, true);
                assert_fails_after(kept, &value, extra, false);
            }
        }
    }
}
