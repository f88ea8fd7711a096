//! What is kept when a follower or a recovery truncates a log.

use std::fs;

use gofka_core::ids::Offset;
use gofka_core::record::split;

use crate::testing::{Home, NOW, append, batch, config, no_watermark};

/// The name of each kept file, and its bytes.
fn kept(home: &Home) -> Vec<(String, Vec<u8>)> {
    let names = home.files().into_iter().filter(|name| name.ends_with(".truncated"));
    names.map(|name| (name.clone(), fs::read(home.log_dir().join(name)).unwrap())).collect()
}

#[test]
fn the_batches_of_several_segments_are_kept_and_outlast_a_restart() {
    let home = Home::new(config());
    let (dirs, log) = home.open();
    for _ in 0..30 {
        append(&log, &batch("value", 2));
    }
    assert!(log.segment_count() > 2);
    log.keep_from(Offset(60)).unwrap();
    assert_eq!((kept(&home).len(), dirs.kept_truncations()), (0, 0), "nothing follows the end");
    log.keep_from(Offset(7)).unwrap();
    dirs.truncate(&log, Offset(7), NOW).unwrap();
    append(&log, &batch("other", 2));
    log.keep_from(Offset(6)).unwrap();
    assert_eq!(dirs.kept_truncations(), 2);
    drop((dirs, log));

    let (_dirs, log) = home.open();
    assert_eq!(log.log_end_offset(), Offset(8));
    let [(first, bytes), (second, _)] = &kept(&home)[..] else { panic!("{:?}", home.files()) };
    assert_eq!(first, "00000000000000000006.1.truncated");
    assert_eq!(second, "00000000000000000006.2.truncated");
    let batches = split(bytes.clone().into()).unwrap();
    let offsets: Vec<i64> = batches.iter().map(|batch| batch.header.base_offset.0).collect();
    assert_eq!(offsets, (6..60).step_by(2).collect::<Vec<_>>());
    assert!(batches.iter().all(|batch| batch.check_crc().is_ok()));
}

#[test]
fn recovery_keeps_what_it_truncates_unless_it_is_an_unfinished_write() {
    for (is_synced, is_unfinished) in [(true, false), (true, true), (false, false), (false, true)] {
        let home = Home::new(config());
        let (dirs, log) = home.open();
        append(&log, &batch("first", 1));
        let good = log.size_bytes() as usize;
        append(&log, &batch("second", 1));
        let size = log.size_bytes() as usize;
        if is_synced {
            log.sync().unwrap();
            dirs.checkpoint(0, no_watermark).unwrap();
        }
        drop((dirs, log));
        let segment = home.log_dir().join("00000000000000000000.log");
        let mut bytes = fs::read(&segment).unwrap();
        bytes[size - 2] ^= 1;
        bytes.truncate(size - usize::from(is_unfinished));
        fs::write(&segment, &bytes).unwrap();

        let (dirs, log) = home.open();
        let file = ("00000000000000000001.1.truncated".to_owned(), bytes[good..].to_vec());
        let files = Vec::from_iter((is_synced || !is_unfinished).then_some(file));
        assert_eq!(
            (log.log_end_offset(), dirs.kept_truncations()),
            (Offset(1), files.len() as u64)
        );
        assert_eq!(kept(&home), files);
    }
}
