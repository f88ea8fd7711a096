//! A compacted log has gaps by design, and its replicas compact at different times.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::time::TimestampMs;

use super::*;
use crate::compaction::CompactionRun;

/// The key `gone` has a value in the first segment, and its tombstone in the second.
fn with_tombstone() -> Replica {
    let replica = Replica::open(Home::in_memory(compacted()));
    for (segment, value) in [Some("old"), None].into_iter().enumerate() {
        append(&replica.log, &batch_of(&[("gone", value, 0)]));
        for index in 0..10 {
            append(&replica.log, &batch_of(&[(&format!("{segment}-{index}"), Some("v"), 0)]));
        }
        replica.log.roll().unwrap();
    }

    replica
}

/// Returns whether the cleaner has run.
fn compact(replica: &Replica, seconds: i64) -> bool {
    append(&replica.log, &batch("newer", 1));
    replica.log.roll().unwrap();
    clean(replica, seconds)
}

fn clean(replica: &Replica, seconds: i64) -> bool {
    let now = TimestampMs(NOW.0 + 1000 * seconds);
    let run = CompactionRun { now, up_to: ALL.end, map_bytes: 1 << 20, pace: &|_, _| true };
    replica.dirs.compact(&replica.log, &run).unwrap().is_some()
}

fn values(replica: &Replica) -> BTreeMap<Bytes, Option<Bytes>> {
    let records = read_all(&replica.log, Offset::ZERO, 1000).into_iter();
    let mut values: BTreeMap<_, _> = records.map(|one| (one.key.unwrap(), one.value)).collect();
    values.retain(|key, value| value.is_some() && key != "k");
    values
}

#[test]
fn a_repair_from_a_replica_that_has_compacted_more_or_less_revives_no_key() {
    for (lost, is_source_ahead) in [(1, true), (0, false)] {
        let [replica, source] = [with_tombstone(), with_tombstone()];
        let ahead = if is_source_ahead { &source } else { &replica };
        assert!(compact(ahead, 0) && compact(ahead, 10));

        let home = replica.stop();
        fs::remove_file(&segments(&home)[lost].1).unwrap();
        let replica = Replica::open(home);
        assert!(!compact(&replica, 20));

        replica.repair_from(&[&source]).unwrap();
        assert_eq!(values(&replica).len(), 20);
        assert_eq!(values(&replica), values(&source));
        assert_eq!(Replica::open(replica.kill()).verify(), []);
    }
}

#[test]
fn the_cleaner_keeps_an_expired_tombstone_while_another_replica_needs_it() {
    let replica = with_tombstone();
    let has_tombstone =
        || read_all(&replica.log, Offset::ZERO, 1000).iter().any(|r| r.value.is_none());
    replica.log.keep_tombstones_until(TimestampMs(NOW.0 + 10_000));

    assert!(compact(&replica, 0) && compact(&replica, 10));
    assert!(has_tombstone());

    assert!(compact(&replica, 11));
    assert!(!has_tombstone());
}

#[test]
fn a_timestamp_that_lies_ahead_does_not_make_a_replica_look_recent() {
    const HOUR_MS: i64 = 3_600_000;
    let config = TopicConfig { delete_retention_ms: 2 * HOUR_MS as u64, ..compacted() };
    assert_eq!(config.timestamp_after_max_ms, HOUR_MS as u64);
    let replica = Replica::open(Home::in_memory(config));
    append(&replica.log, &batch_of(&[("key", Some("v"), NOW.0 + HOUR_MS)]));

    assert!(!replica.log.is_older_than_tombstones(TimestampMs(NOW.0 + 2 * HOUR_MS - 1)));
    assert!(replica.log.is_older_than_tombstones(TimestampMs(NOW.0 + 2 * HOUR_MS)));
}

#[test]
fn a_compacted_segment_that_a_truncation_makes_active_is_not_taken_for_another_file() {
    let replica = Replica::open(with_tombstone().stop());
    replica.dirs.checkpoint(0, no_watermark).unwrap();

    // The first batch goes, and no checkpoint follows.
    assert!(compact(&replica, 0));
    replica.dirs.truncate(&replica.log, Offset(5), NOW).unwrap();
    let Replica { dirs, log, home } = replica;
    drop((dirs, log));

    let replica = Replica::open(home);
    assert_eq!(replica.log.log_end_offset(), Offset(5));
    assert_eq!(replica.verify(), []);
}

#[test]
fn another_file_of_the_same_size_is_found_before_its_first_read() {
    let replica = with_tombstone();
    assert!(compact(&replica, 0));
    let home = replica.stop();

    // Its last batch is a valid one with another key.
    let path = &segments(&home)[0].1;
    let mut batches = record::split(fs::read(path).unwrap().into()).unwrap();
    let last = batches.pop().unwrap().header;
    let mut other = batch_of(&[("x-9", Some("v"), 0)]);
    (other.header.base_offset, other.header.leader_epoch) = (last.base_offset, last.leader_epoch);
    assert_eq!(other.header.size(), last.size());
    batches.push(other);
    fs::write(path, batches.iter().flat_map(Batch::to_bytes).collect::<Vec<u8>>()).unwrap();

    let replica = Replica::open(home);
    assert!(replica.batches().is_err());
    assert_eq!(replica.damaged(), [(0, 11)]);
}

#[test]
fn a_missing_index_does_not_make_compaction_keep_an_aborted_record() {
    let replica = Replica::open(Home::in_memory(compacted()));
    append(&replica.log, &batch_of(&[("key", Some("committed"), NOW.0)]));
    let mut aborted = batch_of(&[("key", Some("aborted"), 0)]);
    let txn = in_transaction(7, 0).header;
    aborted.header = record::BatchHeader { batch_length: aborted.header.batch_length, ..txn };
    aborted.header.crc = aborted.header.compute_crc(aborted.payload());
    append(&replica.log, &aborted);
    append(&replica.log, &marker(7, false));
    replica.log.roll().unwrap();

    let home = replica.stop();
    fs::remove_file(segments(&home)[0].1.with_extension(names::TXN_INDEX)).unwrap();
    let replica = Replica::open(home);
    assert!(compact(&replica, 0));
    assert_eq!(values(&replica)[&b"key"[..]], Some("committed".into()));
}

#[test]
fn a_log_with_a_corrupt_manifest_stays_unverified_until_it_is_copied() {
    let [replica, source] = [with_tombstone(), with_tombstone()];
    let home = replica.stop();
    let (_, tombstone) = &segments(&home)[1];
    for extension in [names::LOG, names::INDEX, names::TIME_INDEX] {
        fs::remove_file(tombstone.with_extension(extension)).unwrap();
    }
    fs::write(home.log_dir().join(names::MANIFEST), "corrupt").unwrap();
    fs::remove_file(home.root.path().join(names::SEGMENT_LIST)).unwrap();

    let replica = Replica::open(Replica::open(home).stop());
    assert!(replica.log.needs_comparison());

    replica.log.recopy_segments(Recopy::Unverified);
    replica.repair_from(&[&source]).unwrap();
    assert_eq!(replica.log.unverified_end(), None);
    assert_eq!(values(&replica), values(&source));
}

#[test]
fn a_flipped_bit_in_the_offset_of_the_last_batch_moves_no_record() {
    for end in [Replica::stop, Replica::kill] {
        // The batch moves from offset 8 to 65,544, or by less than its length to 9.
        for byte in [5, 7] {
            let replica = Replica::open(Home::in_memory(compacted()));
            for _ in 0..3 {
                let records = ["a", "b", "c", "d"].map(|key| (key, Some("value"), NOW.0));
                append(&replica.log, &batch_of(&records));
            }
            let size = replica.log.size_bytes() as usize;
            let home = end(replica);

            let path = &segments(&home)[0].1;
            let mut bytes = fs::read(path).unwrap();
            bytes[size / 3 * 2 + byte] ^= 1;
            fs::write(path, bytes).unwrap();

            let replica = Replica::open(home);
            assert_eq!(replica.log.log_end_offset(), Offset(8));
            assert_eq!(replica.log.lost_end(), Some(Offset(12)));
        }
    }
}

#[test]
fn a_flipped_offset_above_the_recovery_point_moves_no_record() {
    for (config, has_gaps) in [(config(), false), (compacted(), false), (compacted(), true)] {
        for byte in [5, 7] {
            let replica = if has_gaps {
                with_tombstone()
            } else {
                Replica::open(Home::in_memory(config.clone()))
            };
            assert!(!has_gaps || compact(&replica, 0));
            let replica = Replica::open(replica.stop());
            replica.dirs.note_registration(1).unwrap();

            let records = ["a", "b", "c", "d"].map(|key| (key, Some("value"), NOW.0));
            let batch = batch_of(&records);
            append(&replica.log, &batch);
            let start = replica.log.log_end_offset();
            append(&replica.log, &batch);
            let Replica { dirs, log, home } = replica;
            drop((dirs, log));

            let (_, path) = segments(&home).pop().unwrap();
            let mut bytes = fs::read(&path).unwrap();
            bytes[batch.header.size() + byte] ^= 1;
            fs::write(path, bytes).unwrap();

            let replica = Replica::open(home);
            assert_eq!(replica.log.log_end_offset(), start);
            assert_eq!(replica.log.lost_end(), Some(start.plus(4)));
        }
    }
}

/// A log whose tombstone has expired, and a copy of it from before that tombstone.
fn with_older_copy() -> (Replica, Home) {
    let replica = Replica::open(Home::in_memory(compacted()));
    for key in ["kept", "gone", "other"] {
        replica.log.roll().unwrap();
        append(&replica.log, &batch_of(&[(key, Some("old"), 0)]));
    }
    let home = replica.stop();
    let older = copy_of(&home);

    let replica = Replica::open(home);
    for (key, value) in [("gone", None), ("new", Some("v"))] {
        replica.log.append_as_leader(&[batch_of(&[(key, value, 0)])], LeaderEpoch(7), NOW).unwrap();
    }
    for seconds in [0, 10] {
        replica.log.append_as_leader(&[batch("newer", 1)], LeaderEpoch(7), NOW).unwrap();
        replica.log.roll().unwrap();
        clean(&replica, seconds);
    }
    replica.log.append_as_leader(&[batch("newest", 1)], LeaderEpoch(7), NOW).unwrap();
    assert_eq!(values(&replica).len(), 3);
    (replica, older)
}

fn copy_back(older: &Home, home: &Home, which: impl Fn(&str) -> bool) {
    for name in older.files().into_iter().filter(|name| which(name)) {
        fs::copy(older.log_dir().join(&name), home.log_dir().join(&name)).unwrap();
    }
}

#[test]
fn merged_segments_that_are_put_back_revive_no_key() {
    let (replica, older) = with_older_copy();
    let expected = values(&replica);
    let home = replica.stop();
    let present = home.files();
    copy_back(&older, &home, |name| !present.iter().any(|file| file == name));
    assert!(segments(&home).iter().any(|(base, _)| *base == 1));

    let replica = Replica::open(home);
    assert_eq!(replica.verify(), []);
    assert_eq!(values(&replica), expected);
}

#[test]
fn an_older_copy_over_the_directory_is_reported_and_repaired_completely() {
    for end in [Replica::stop, Replica::kill] {
        let ((replica, older), (source, _)) = (with_older_copy(), with_older_copy());
        let home = end(replica);
        copy_back(&older, &home, |_| true);

        let replica = Replica::open(home);
        assert!(replica.batches().is_err());
        replica.log.recopy_segments(Recopy::Unverified);
        replica.repair_from(&[&source]).unwrap();
        assert_eq!(values(&replica), values(&source));
    }
}

#[test]
fn an_older_copy_is_found_before_an_empty_active_segment() {
    for end in [Replica::stop, Replica::kill] {
        let (replica, older) = with_older_copy();
        replica.log.roll().unwrap();
        clean(&replica, 20);
        let home = end(replica);
        assert_eq!(segments(&home).len(), 2);
        copy_back(&older, &home, |_| true);

        assert!(Replica::open(home).batches().is_err());
    }
}

#[test]
fn a_lost_manifest_is_no_damage_if_the_list_has_the_last_compaction() {
    for end in [Replica::stop, Replica::kill] {
        let (replica, _) = with_older_copy();
        let expected = values(&replica);
        let home = end(replica);
        fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();

        let replica = Replica::open(home);
        assert_eq!(replica.verify(), []);
        assert_eq!(values(&replica), expected);
    }
}

#[test]
fn a_compaction_that_no_list_or_manifest_has_keeps_its_records_when_the_loss_is_accepted() {
    let replica = Replica::open(with_tombstone().stop());
    assert!(compact(&replica, 0));
    let expected = values(&replica);
    let Replica { dirs, log, home } = replica;
    drop((dirs, log));
    fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();

    let replica = Replica::open(home);
    assert_ne!(replica.damaged(), []);
    replica.accept_loss();
    assert_eq!(values(&replica), expected);
}

#[test]
fn a_segment_from_before_a_compaction_revives_no_aborted_record() {
    for (has_marker, has_manifest) in [(true, true), (true, false), (false, true), (false, false)] {
        let replica = Replica::open(Home::in_memory(compacted()));
        append(&replica.log, &batch_of(&[("key", Some("committed"), NOW.0)]));
        append(&replica.log, &in_transaction(7, 0));
        if !has_marker {
            replica.log.roll().unwrap();
        }
        append(&replica.log, &marker(7, false));
        append(&replica.log, &in_transaction(7, 1));
        append(&replica.log, &marker(7, true));
        replica.log.roll().unwrap();
        let home = replica.stop();
        let older = copy_of(&home);

        let replica = Replica::open(home);
        assert!(compact(&replica, 0) && compact(&replica, 10) && compact(&replica, 20));
        let home = replica.stop();
        copy_back(&older, &home, |name| name == names::file(Offset::ZERO, names::LOG));
        if !has_manifest {
            fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();
        }

        let replica = Replica::open(home);
        assert_eq!(replica.damaged()[0].0, 0, "{has_marker} {has_manifest}");

        replica.accept_loss();
        let replica = Replica::open(replica.stop());
        replica.log.note_high_watermark(replica.log.log_end_offset());
        let committed = replica.committed().unwrap();
        assert!(committed.contains(&0) && !committed.contains(&1), "{has_marker} {has_manifest}");
        assert_eq!(replica.log.last_stable_offset(), replica.log.log_end_offset());
    }
}

#[test]
fn an_accepted_loss_keeps_all_segments_of_an_older_copy() {
    let ends = [Replica::stop, Replica::kill];
    for (end, has_older_manifest) in ends.into_iter().flat_map(|end| [(end, false), (end, true)]) {
        let (replica, older) = with_older_copy();
        let home = end(replica);
        let merged_end = segments(&home)[1].0;
        copy_back(&older, &home, |name| has_older_manifest || name != names::MANIFEST);

        let replica = Replica::open(Replica::open(home).stop());
        assert_eq!(replica.verify(), [(0, merged_end)], "{has_older_manifest}");

        replica.accept_loss();
        let keys: Vec<_> = values(&replica).into_keys().collect();
        assert_eq!(keys, ["gone", "kept", "other"], "{has_older_manifest}");
        assert_eq!(Replica::open(replica.stop()).verify(), []);
    }
}
