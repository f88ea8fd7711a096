//! Which records stay, for how long, and where they are found.

use super::*;
use gofka_core::ids::LeaderEpoch;
use proptest::prelude::*;

#[test]
fn the_last_record_of_each_key_stays_at_its_offset() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    for n in 0..30 {
        append(
            &log,
            &batch_of(&[
                (&format!("k{}", n % 3), Some(&format!("v{n}")), NOW.0 + n),
                ("same", Some(&n.to_string()), NOW.0 + n),
            ]),
        );
    }
    log.roll().unwrap();
    let before = contents(&log);
    let outcome = compact(&log, NOW.0).unwrap();
    assert_eq!(outcome.clean_up_to, Offset(60));
    assert!(outcome.bytes_after < outcome.bytes_before);
    let after = contents(&log);
    assert_eq!(latest(&after), latest(&before));
    assert_eq!(after.len(), 4);
    assert!(after.iter().all(|record| before.contains(record)));
    assert_eq!((log.log_end_offset(), log.log_start_offset()), (Offset(60), Offset(0)));
    assert_eq!(log.size_bytes(), outcome.bytes_after);
    // Any offset in between leads to the next record that stayed.
    for from in 0..60 {
        let found = read_all(&log, Offset(from), 1).first().map(|record| record.offset.0);
        let expected = after.iter().map(|(.., offset)| *offset).find(|offset| *offset >= from);
        assert_eq!(found, expected, "from {from}");
    }
    assert!(compact(&log, NOW.0).is_none());
    put(&log, "more", Some("x"));
    assert_eq!(contents(&log).last().unwrap().2, 60);
}

/// However little is dirty, and even if the log is idle.
#[test]
fn a_deleted_value_is_gone_after_the_maximum_compaction_lag() {
    let home = Home::new(TopicConfig {
        max_compaction_lag_ms: 1000,
        min_cleanable_dirty_ratio: 1.0,
        ..compacted()
    });
    let (_dirs, log) = home.open();
    put(&log, "person", Some("address"));
    put(&log, "person", None);
    for (now, records) in [(NOW.0 + 1000, 2), (NOW.0 + 1001, 1)] {
        log.roll_if_old(TimestampMs(now)).unwrap();
        compact(&log, now);
        assert_eq!(contents(&log).len(), records);
    }
}

#[test]
fn the_lag_counts_from_the_oldest_of_all_segments() {
    let config = TopicConfig { min_cleanable_dirty_ratio: 1.0, ..compacted() };
    let home = Home::new(TopicConfig { max_compaction_lag_ms: 1000, ..config });
    let (_dirs, log) = home.open();
    for timestamps in [[NOW.0, NOW.0], [NOW.0 - 500, NOW.0 + 900]] {
        for at in timestamps {
            append(&log, &batch_of(&[("k", Some("v"), at)]));
        }
        log.roll().unwrap();
    }
    assert_eq!(compact(&log, NOW.0 + 500), None);
    assert!(compact(&log, NOW.0 + 501).is_some());
}

#[test]
fn nothing_above_the_bound_or_in_the_active_segment_goes() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    (0..60).for_each(|n| put(&log, "k", Some(&n.to_string())));
    assert!(log.segment_count() > 3);
    let active = log.all_segments().last().unwrap().base.0;
    let outcome = compact_log(&log, NOW, Offset(active), MAP_BYTES).unwrap().unwrap();
    assert_eq!(outcome.clean_up_to, Offset(active));
    let offsets: Vec<i64> = contents(&log).iter().map(|(.., offset)| *offset).collect();
    let expected: Vec<i64> = (active - 1..60).collect();
    assert_eq!(offsets, expected);
    let second = Home::new(compacted());
    let (_dirs, log) = second.open();
    (0..60).for_each(|n| put(&log, "k", Some(&n.to_string())));
    let bound = log.all_segments()[1].base;
    compact_log(&log, NOW, bound, MAP_BYTES).unwrap().unwrap();
    assert_eq!(contents(&log).len() as i64, 60 - bound.0 + 1);
}

#[test]
fn a_tombstone_stays_for_its_time_and_then_goes() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    put(&log, "gone", Some("v"));
    put(&log, "gone", None);
    put(&log, "kept", Some("w"));
    log.roll().unwrap();
    compact(&log, NOW.0).unwrap();
    let tombstone = ("gone".to_owned(), None, 1);
    assert!(contents(&log).contains(&tombstone));
    let dirty = |log: &Log| {
        put(log, "other", Some("x"));
        log.roll().unwrap();
    };
    dirty(&log);
    compact(&log, NOW.0 + 999).unwrap();
    assert!(contents(&log).contains(&tombstone));
    dirty(&log);
    compact(&log, NOW.0 + 1000).unwrap();
    assert_eq!(contents(&log).len(), 2);
    let kept = read_all(&log, Offset(0), 1000);
    assert_eq!((kept[0].offset, kept[0].timestamp), (Offset(2), NOW));
}

#[test]
fn a_follower_reaches_the_end_of_a_compacted_log() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    put(&log, "gone", Some("v"));
    put(&log, "gone", None);
    log.roll().unwrap();
    for later in [0, 1000, 2000] {
        compact(&log, NOW.0 + later);
        put(&log, "other", Some("x"));
        put(&log, "gone", None);
        log.roll().unwrap();
    }
    compact(&log, NOW.0 + 9000).unwrap();
    let last = log.all_segments().into_iter().rev().find(|segment| segment.size() > 0).unwrap();
    assert_eq!(last.next_offset().unwrap(), log.log_end_offset());
}

#[test]
fn the_last_record_stays_until_a_readable_one_follows() {
    // The cleaner does not decompress a batch with the long key at once.
    let long_key = [b'k'; 2 * DECOMPRESSED_MAX];
    for key in [Some(&b"b"[..]), Some(&long_key), None] {
        let home = Home::new(compacted());
        let (_dirs, log) = home.open();
        let mut batch = BatchBuilder::new(Offset(0), Compression::Zstd, TimestampType::CreateTime);
        for (key, value) in [(Some(&b"a"[..]), Some(&b"1"[..])), (key, Some(b"2")), (key, None)] {
            batch.push(&NewRecord { timestamp: NOW, key, value, headers: &[] });
        }
        append(&log, &batch.build_batch());

        assert_eq!(offsets_after_compacting_all(&log, NOW.0, 3), [0, 2]);
        assert_eq!(offsets_after_compacting_all(&log, NOW.0 + 9000, 3), [0, 2]);

        put(&log, "c", Some("3"));
        assert_eq!(offsets_after_compacting_all(&log, NOW.0 + 9000, 3), [0, 2, 3]);
        assert_eq!(offsets_after_compacting_all(&log, NOW.0 + 9000, 4), [0, 3]);
    }
}

/// Compacts as a new replica does, for which the whole log is dirty.
fn offsets_after_compacting_all(log: &Log, now: i64, high_watermark: i64) -> Vec<i64> {
    log.roll().unwrap();
    log.published.first_dirty.store(0, Ordering::Release);
    compact_log(log, TimestampMs(now), Offset(high_watermark), MAP_BYTES).unwrap().unwrap();

    contents(log).iter().map(|(.., offset)| *offset).collect()
}

#[test]
fn timestamps_and_headers_survive_a_delete_horizon() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    let mut builder = BatchBuilder::new(Offset(0), Compression::Zstd, TimestampType::CreateTime);
    let headers: &[(&[u8], Option<&[u8]>)] = &[(b"h", Some(b"1")), (b"h", None)];
    for (key, value) in [(b"a", Some(&b"x"[..])), (b"b", None), (b"a", Some(b"y"))] {
        let timestamp = TimestampMs(NOW.0 + i64::from(key[0]));
        builder.push(&NewRecord { timestamp, key: Some(key), value, headers });
    }
    append(&log, &builder.build_batch());
    log.roll().unwrap();
    let before = read_all(&log, Offset(0), 1000);
    compact(&log, NOW.0 + 5_000_000).unwrap();
    assert_eq!(read_all(&log, Offset(0), 1000), before[1..]);
}

#[test]
fn a_small_map_cleans_step_by_step() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    for round in 0..4 {
        (0..20).for_each(|n| put(&log, &format!("key{n}"), Some(&round.to_string())));
    }
    log.roll().unwrap();
    let before = latest(&contents(&log));
    let mut runs = 0;
    while compact_log(&log, NOW, log.log_end_offset(), 700).unwrap().is_some() {
        runs += 1;
        assert_eq!(latest(&contents(&log)), before);
    }
    assert!(runs > 3, "{runs}");
    // What was superseded by a part of the log that was mapped later goes in the later run.
    assert_eq!(contents(&log).len(), 20);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]
    #[test]
    fn the_latest_value_of_every_key_survives_any_history(
        steps in prop::collection::vec(
            (0u8..6, prop::option::weighted(0.8, 0u8..100), 0u8..12), 1..150
        ),
        map_bytes in 100usize..2000,
    ) {
        let home = Home::in_memory(compacted());
        let (_dirs, log) = home.open();
        let mut model: BTreeMap<String, Option<String>> = BTreeMap::new();
        for (at, (key, value, event)) in steps.iter().enumerate() {
            let key = format!("k{key}");
            let value = value.map(|value| value.to_string());
            let now = NOW.0 + at as i64 * 100;
            log.append_as_leader(
                &[batch_of(&[(&key, value.as_deref(), now)])], LeaderEpoch(1), TimestampMs(now),
            ).unwrap();
            model.insert(key, value);
            if *event == 0 {
                log.roll().unwrap();
                compact_log(&log, TimestampMs(now), log.log_end_offset(), map_bytes).unwrap();
            }
        }
        let found = latest(&contents(&log));
        for (key, value) in &model {
            // A key that was deleted may be gone, but must not come back.
            prop_assert_eq!(found.get(key).cloned().flatten(), value.clone(), "key {}", key);
        }
        prop_assert_eq!(log.log_end_offset().0, steps.len() as i64);
    }
}

#[test]
fn a_segment_with_more_keys_than_the_memory_takes_is_compacted_to_its_end() {
    let config = gofka_core::config::TopicConfig { segment_bytes: 1 << 20, ..compacted() };
    let home = Home::in_memory(config);
    let (_dirs, log) = home.open();
    for n in 0..200 {
        put(&log, &format!("key-{}", n % 100), Some("v"));
    }
    log.roll().unwrap();

    let mut runs = 0;
    while compact_log(&log, NOW, log.log_end_offset(), 1_000).unwrap().is_some() {
        runs += 1;
        assert!(runs < 200, "each run advances");
    }

    assert!(runs > 2);
    assert_eq!(contents(&log).len(), 100);
}

#[test]
fn what_compaction_has_emptied_does_not_stop_retention() {
    let home = Home::new(compacted_and_expiring());
    let (_dirs, log) = home.open();
    for n in 0..40 {
        put(&log, "k", Some(&n.to_string()));
    }
    log.roll().unwrap();
    compact(&log, NOW.0).unwrap();
    assert!(log.all_segments()[0].size() == 0 || log.all_segments().len() == 2);
    let empty = Segment::create(log.health.disk(), &log.dir, Offset(0)).unwrap();
    let first = log.all_segments()[0].base;
    if first == Offset(0) {
        // All of the first segment was compacted away, as when each key of it came again.
        log.segments.write()[0] = Arc::new(empty);
    }
    let late = TimestampMs(i64::MAX / 2);
    assert!(log.apply_retention(late, log.log_end_offset()).unwrap() > 0);
    assert_eq!(log.log_start_offset(), log.log_end_offset());
}

#[test]
fn a_reader_of_a_merged_segment_retries() {
    let home = Home::new(compacted());
    let (_dirs, log) = home.open();
    for key in ["a", "b", "a", "b"] {
        put(&log, key, Some("value"));
        log.roll().unwrap();
    }
    let held = log.segment_at(Offset(0)).unwrap();
    assert_eq!(log.segment_after(&held).unwrap().unwrap().base, Offset(1));
    compact(&log, NOW.0).unwrap();
    assert!(log.segment_after(&held).unwrap_err().is_not_found());
}
