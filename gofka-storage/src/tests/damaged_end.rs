//! A log whose last segment was damaged after a clean stop continues after its last whole batch.

use std::fs;

use gofka_core::ids::Offset;

use crate::log::Log;
use crate::names;
use crate::testing::{
    Home, append, batch, config, in_transaction, marker, no_watermark, read_all, texts,
};

const BATCHES: usize = 10;

fn fill(log: &Log) {
    for _ in 0..BATCHES {
        append(log, &batch("old", 1));
    }
}

/// A closed log of one segment, after `damage` to its file with this extension.
fn damaged(write: fn(&Log), extension: &str, damage: impl Fn(&mut Vec<u8>)) -> Home {
    let home = Home::in_memory(config());
    let (dirs, log) = home.open();
    write(&log);
    dirs.close(no_watermark).unwrap();
    let path = home.log_dir().join(names::file(Offset::ZERO, extension));
    let mut bytes = fs::read(&path).unwrap();
    damage(&mut bytes);
    fs::write(path, bytes).unwrap();
    home
}

/// Checks that a new record follows `kept` old ones, also after a crash.
fn assert_continues(home: &Home, kept: usize, case: &str) {
    let values = std::iter::repeat_n("old", kept).chain(["new"]).map(str::to_owned);
    let expected: Vec<_> = (0..).zip(values).collect();
    let (dirs, log) = home.open();
    append(&log, &batch("new", 1));
    log.sync().unwrap();
    assert_eq!(texts(&read_all(&log, Offset::ZERO, 1000)), expected, "{case}");
    drop((dirs, log));
    let (_dirs, log) = home.open();
    assert_eq!(texts(&read_all(&log, Offset::ZERO, 1000)), expected, "{case}, after a crash");
}

#[test]
fn a_shortened_segment_keeps_its_whole_batches() {
    let size = batch("old", 1).bytes.len();
    for kept in 0..BATCHES {
        for length in [0, 1, size - 1].map(|extra| kept * size + extra) {
            let home = damaged(fill, names::LOG, |bytes| bytes.truncate(length));
            assert_continues(&home, kept, &format!("{length} bytes"));
        }
    }
}

#[test]
fn a_flipped_bit_in_the_last_index_entry_loses_nothing() {
    for has_recovery_point in [true, false] {
        for bit in 0..64 {
            let home = damaged(fill, names::INDEX, |bytes| {
                let entry = bytes.len() - 8;
                bytes[entry + bit / 8] ^= 1 << (bit % 8);
            });
            if !has_recovery_point {
                fs::remove_file(home.root.path().join(names::RECOVERY_POINTS)).unwrap();
            }
            assert_continues(&home, BATCHES, &format!("bit {bit}, {has_recovery_point}"));
        }
    }
}

#[test]
fn a_transaction_that_has_lost_its_abort_marker_is_no_longer_aborted() {
    let abort = |log: &Log| {
        append(log, &in_transaction(7, 0));
        append(log, &marker(7, false));
    };
    let size = in_transaction(7, 0).bytes.len();
    let home = damaged(abort, names::LOG, |bytes| bytes.truncate(size));
    let (_dirs, log) = home.open();
    assert_eq!(log.log_end_offset(), Offset(1));
    assert!(log.aborted_transactions(Offset::ZERO, Offset(1)).unwrap().is_empty());
}

#[test]
fn a_corrupt_batch_before_a_removed_last_segment_stays_with_the_batches_after_it() {
    let two_segments = |log: &Log| {
        fill(log);
        log.roll().unwrap();
        fill(log);
    };
    let size = batch("old", 1).bytes.len();
    let home = damaged(two_segments, names::LOG, |bytes| bytes[5 * size - 1] ^= 1);
    let file = |base, extension| home.log_dir().join(names::file(Offset(base), extension));
    fs::remove_file(file(BATCHES as i64, names::LOG)).unwrap();
    let before = fs::read(file(0, names::LOG)).unwrap();

    let (_dirs, log) = home.open();
    log.verify(Offset::ZERO..log.log_end_offset(), &|_| true).unwrap();
    assert_eq!(log.damaged_offsets().pop(), Some(Offset(4)..Offset(5)));
    assert_eq!(log.lost_end(), Some(Offset(2 * BATCHES as i64)));
    assert_eq!(fs::read(file(0, names::LOG)).unwrap(), before);
}
