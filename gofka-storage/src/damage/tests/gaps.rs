//! A batch beside an offset gap can move without touching its neighbours.

use gofka_core::time::TimestampMs;

use super::*;
use crate::compaction::CompactionRun;

const OFFSETS: [i64; 7] = [0, 20, 25, 60, 80, 100, 105];

/// A follower's log with a batch of five records at each of these offsets, in one segment.
fn copied_at(offsets: &[i64]) -> Replica {
    let config = TopicConfig { segment_bytes: 1 << 20, ..compacted() };
    let replica = Replica::open(Home::in_memory(config));

    let batches: Vec<Batch> = offsets.iter().map(|offset| five_records_at(*offset)).collect();
    replica.dirs.append_as_follower(&replica.log, &batches, NOW).unwrap();
    replica.log.note_high_watermark(replica.log.log_end_offset());
    replica
}

fn five_records_at(offset: i64) -> Batch {
    let mut batch = batch_of(&["a", "b", "c", "d", "e"].map(|key| (key, Some("value"), NOW.0)));
    batch.header.base_offset = Offset(offset);
    batch.header.leader_epoch = LeaderEpoch(0);
    batch
}

fn move_batch(home: &Home, index: usize, to: i64) {
    let path = &segments(home)[0].1;
    let mut bytes = fs::read(path).unwrap();
    bytes[index * five_records_at(0).header.size()..][..8].copy_from_slice(&to.to_be_bytes());
    fs::write(path, bytes).unwrap();
}

fn base_offsets(replica: &Replica) -> Vec<i64> {
    replica.batches().unwrap().iter().map(|batch| batch.header.base_offset.0).collect()
}

/// As if an earlier release had copied the log.
fn without_spans(home: Home) -> Home {
    fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();
    home
}

/// As if its pages had been evicted.
fn forget_verified(replica: &Replica) {
    for segment in replica.log.all_segments() {
        segment.verified.mark_unverified(0..segment.size());
    }
}

fn compact(replica: &Replica) {
    replica.log.roll().unwrap();
    let now = TimestampMs(NOW.0 + 1_000);
    let span = CompactionRun { now, up_to: ALL.end, map_bytes: 1 << 20, pace: &|_, _| true };
    assert!(replica.dirs.compact(&replica.log, &span).unwrap().is_some());
}

#[test]
fn a_sole_replica_corrects_any_flipped_bit_of_an_offset() {
    for end in [Replica::stop, Replica::kill] {
        for (index, offset) in OFFSETS.iter().enumerate() {
            for bit in [0, 1, 2, 3, 4, 5, 6, 40, 63] {
                // The last batch is beside no gap. If it rises, it is lost as in any log.
                if index == 6 && offset ^ (1 << bit) > *offset {
                    continue;
                }

                let home = end(copied_at(&OFFSETS));
                move_batch(&home, index, offset ^ (1 << bit));

                let replica = Replica::open(home);
                // A read that ends just before that batch's span fails, which causes a check.
                if replica.batches().is_err() {
                    assert_eq!((index, replica.verify()), (4, Vec::new()));
                }
                assert_eq!(base_offsets(&replica), OFFSETS, "{offset}, bit {bit}");
                assert_eq!((replica.verify(), replica.log.lost_end()), (Vec::new(), None));
            }
        }
    }
}

#[test]
fn a_batch_that_moves_while_the_log_is_open_is_never_served() {
    for (index, to) in [(1, 16), (3, 56), (3, 61), (4, 64), (5, 96)] {
        let replica = Replica::open(copied_at(&OFFSETS).stop());
        assert_eq!(base_offsets(&replica), OFFSETS);

        move_batch(&replica.home, index, to);
        forget_verified(&replica);
        if replica.batches().is_err() {
            assert_eq!(replica.verify(), []);
        }
        assert_eq!(base_offsets(&replica), OFFSETS);

        move_batch(&replica.home, index, to);
        forget_verified(&replica);
        let first = read(&replica.log, Offset(OFFSETS[index] + 4)).unwrap().remove(0);
        assert_eq!(first.header.base_offset.0, OFFSETS[index]);
    }
}

#[test]
fn another_programs_write_into_the_page_cache_is_noticed() {
    let change = |replica: &Replica, index, to| {
        move_batch(&replica.home, index, to);
        let file = fs::File::options().write(true).open(&segments(&replica.home)[0].1).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
    };

    // With gaps, the next read notices it.
    let replica = copied_at(&OFFSETS);
    replica.log.roll().unwrap();
    assert_eq!(base_offsets(&replica), OFFSETS);
    change(&replica, 1, 16);
    assert_eq!(base_offsets(&replica), OFFSETS);

    let replica = copied_at(&[0, 5, 10]);
    assert_eq!(replica.log.find_removed_segments(), []);
    change(&replica, 1, 7);
    assert_eq!(replica.log.find_removed_segments(), []);
    assert!(replica.batches().is_err());
}

#[test]
fn compaction_keeps_no_wrong_offset_and_protects_its_own_gaps() {
    let replica = copied_at(&[0, 20, 40]);
    move_batch(&replica.home, 2, 32);
    compact(&replica);
    assert_eq!(base_offsets(&replica), [40]);

    move_batch(&replica.home, 0, 32);
    forget_verified(&replica);
    assert_eq!(base_offsets(&replica), [40]);
}

#[test]
fn two_moved_batches_in_one_span_are_damage_that_another_replica_repairs() {
    let home = copied_at(&OFFSETS).stop();
    move_batch(&home, 0, 1);
    move_batch(&home, 1, 16);

    let replica = Replica::open(home);
    assert!(replica.batches().is_err());
    assert!(matches!(replica.damaged()[..], [(0, 25..100)]));
    assert!(read(&replica.log, Offset(100)).is_ok());

    replica.repair_from(&[&copied_at(&OFFSETS)]).unwrap();
    assert_eq!(base_offsets(&replica), OFFSETS);
}

#[test]
fn an_accepted_loss_keeps_no_batch_that_may_have_moved() {
    for (first, second) in [(1, 16), (1, 21), (4, 22)] {
        let home = copied_at(&OFFSETS).stop();
        move_batch(&home, 0, first);
        move_batch(&home, 1, second);

        let replica = Replica::open(home);
        assert_eq!(replica.verify(), [(0, 65)]);
        replica.accept_loss();

        assert_eq!(base_offsets(&replica), OFFSETS[4..]);
        assert!(replica.home.files().iter().any(|name| name.ends_with(".truncated")));
    }
}

#[test]
fn a_batch_that_moves_inside_its_gap_is_corrected_after_any_history() {
    fn append_later(replica: Replica) -> Replica {
        for offset in [45, 70, 75] {
            replica.dirs.append_as_follower(&replica.log, &[five_records_at(offset)], NOW).unwrap();
        }
        replica
    }
    fn truncate_after_gaps(replica: Replica) -> Replica {
        replica.dirs.append_as_follower(&replica.log, &[five_records_at(45)], NOW).unwrap();
        replica.dirs.truncate(&replica.log, Offset(45), NOW).unwrap();
        replica
    }
    fn truncate_a_gap(replica: Replica) -> Replica {
        let replica = append_later(replica);
        replica.dirs.truncate(&replica.log, Offset(50), NOW).unwrap();
        assert_eq!(replica.verify(), []);
        replica
    }
    fn roll(replica: Replica) -> Replica {
        replica.log.roll().unwrap();
        append_later(replica)
    }
    fn lose_manifest(replica: Replica) -> Replica {
        let home = replica.stop();
        fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();
        let replica = Replica::open(home);
        assert_eq!(replica.verify(), []);
        replica
    }

    for history in [append_later, truncate_after_gaps, truncate_a_gap, roll, lose_manifest] {
        for end in [Replica::stop, Replica::kill] {
            let replica = Replica::open(end(history(copied_at(&[0, 20, 40]))));
            assert_eq!(replica.verify(), []);

            let home = end(replica);
            move_batch(&home, 1, 21);
            assert_eq!(base_offsets(&Replica::open(home))[..3], [0, 20, 40]);
        }
    }
}

#[test]
fn a_batch_that_moves_into_the_gap_before_the_next_segment_is_corrected() {
    let replica = Replica::open(Home::in_memory(compacted()));
    let count = i64::from(compacted().segment_bytes) / five_records_at(0).header.size() as i64;
    let offsets = (0..count).map(|index| 5 * index).chain([1000, 1005]);
    let batches: Vec<Batch> = offsets.map(five_records_at).collect();
    replica.dirs.append_as_follower(&replica.log, &batches, NOW).unwrap();

    let home = replica.kill();
    assert_eq!(segments(&home).len(), 2);
    move_batch(&home, count as usize - 1, 5 * (count - 1) + 512);
    assert!(base_offsets(&Replica::open(home)).contains(&(5 * (count - 1))));
}

#[test]
fn without_spans_of_two_overlapping_batches_none_is_served_at_a_wrong_offset() {
    let cases =
        [(&[0, 20, 25, 30][..], 2, 27, (25, 30)), (&[0, 40, 60, 80, 100], 3, 64, (45, 100))];

    for end in [Replica::stop, Replica::kill] {
        for (offsets, index, to, damaged) in cases {
            let home = without_spans(end(copied_at(offsets)));
            move_batch(&home, index, to);

            let replica = Replica::open(home);
            assert_eq!(replica.verify(), [damaged]);

            replica.repair_from(&[&copied_at(offsets)]).unwrap();
            assert_eq!(base_offsets(&replica), offsets);
        }
    }
}

#[test]
fn without_spans_a_last_batch_that_has_fallen_into_its_gap_is_lost() {
    for end in [Replica::stop, Replica::kill] {
        let home = without_spans(end(copied_at(&[0, 80, 100])));
        move_batch(&home, 2, 96);

        let log = Replica::open(home).log;
        assert_eq!((log.log_end_offset(), log.lost_end()), (Offset(85), Some(Offset(105))));
    }
}

#[test]
fn a_gap_whose_append_was_interrupted_is_no_damage() {
    let replica = Replica::open(copied_at(&[0, 20]).stop());
    replica.dirs.note_registration(1).unwrap();
    let mark = replica.home.log_dir().join(names::UNFINISHED_GAP);
    assert!(!mark.exists());

    fs::write(&mark, "").unwrap();
    replica.log.append_numbered(&[five_records_at(27)], None, NOW).unwrap();
    let Replica { dirs, log, home } = replica;
    drop((dirs, log));

    let Replica { dirs, log, home } = Replica::open(home);
    drop((dirs, log));
    let replica = Replica::open(home);
    assert_eq!((replica.log.log_end_offset(), replica.log.lost_end()), (Offset(32), None));

    Replica::open(replica.kill());
    assert!(!mark.exists());
}

#[test]
fn a_copy_of_all_segments_does_not_pass_over_an_epoch_that_the_log_has_missed() {
    let copied = |batches: &[(i64, i32)]| {
        let replica = Replica::open(Home::in_memory(compacted()));
        for &(offset, epoch) in batches {
            let mut batch = five_records_at(offset);
            batch.header.leader_epoch = LeaderEpoch(epoch);
            replica.dirs.append_as_follower(&replica.log, &[batch], NOW).unwrap();
            replica.log.roll().unwrap();
        }
        replica.log.note_high_watermark(replica.log.log_end_offset());
        replica
    };
    let batches = [(0, 0), (10, 7), (40, 7)];
    let source = copied(&batches);

    // Without these files, the epoch seems to begin at 40.
    let home = copied(&batches).stop();
    fs::write(&segments(&home)[1].1, []).unwrap();
    fs::remove_file(home.log_dir().join(names::LEADER_EPOCHS)).unwrap();
    fs::remove_file(home.root.path().join(names::SEGMENT_LIST)).unwrap();
    let replica = Replica::open(without_spans(home));
    assert_eq!(replica.log.epoch_of(Offset(15)), LeaderEpoch(0));

    replica.log.recopy_segments(Recopy::Unverified);
    replica.repair_from(&[&source]).unwrap();
    assert_eq!(base_offsets(&replica), [0, 10, 40]);

    let diverged = copied(&[(0, 0), (40, 0)]);
    diverged.log.recopy_segments(Recopy::Unverified);
    assert!(diverged.repair_from(&[&source]).is_err());
}
