//! A log without another copy: it keeps its offsets, and an accepted loss shows no aborted record.

use gofka_core::time::TimestampMs;

use super::*;

#[test]
fn the_loss_of_any_batch_is_named_until_it_is_accepted() {
    for end in [Replica::stop, Replica::kill] {
        let original = Replica::filled();
        let committed = original.committed().unwrap();
        let home = end(original);

        for lost in 0..52 {
            let copy = copy_of(&home);
            flip(&copy, lost, 65);
            let replica = Replica::open(copy);
            replica.log.skip_lost_end().unwrap();
            assert_eq!(replica.verify(), [(lost, lost + 1)]);

            let replica = Replica::open(end(replica));
            replica.log.skip_lost_end().unwrap();
            assert_eq!(replica.damaged(), [(lost, lost + 1)]);
            assert!(matches!(replica.repair_from(&[]), Err(RepairError::Unavailable { .. })));

            let undecided = replica.log.undecided_offsets().unwrap_or_default();
            let mut expected = committed.clone();
            expected.retain(|at| *at != lost && (at % 2 == 1 || !undecided.contains(&Offset(*at))));
            replica.accept_loss();
            assert_eq!(replica.committed().unwrap(), expected, "{lost}");

            // A new replica derives the transactions from the batches alone.
            let replica = Replica::open(end(replica));
            assert_eq!(replica.verify(), [], "{lost}");
            let follower = Replica::open(Home::in_memory(config()));
            let batches = replica.batches().unwrap();
            follower.dirs.append_as_follower(&follower.log, &batches, NOW).unwrap();
            follower.log.note_high_watermark(ALL.end);
            assert_eq!(follower.committed().unwrap(), expected, "{lost}");
            assert_eq!(follower.log.last_stable_offset(), Offset(52), "{lost}");
        }
    }
}

#[test]
fn a_log_without_its_directory_continues_after_its_offsets() {
    let home = Replica::filled().stop();
    fs::remove_dir_all(home.log_dir()).unwrap();
    let dirs = open_dirs(home.root.path());
    dirs.load(|_, _| wants(TOPIC_ID, &home.config), NOW).unwrap();
    drop(dirs);

    let replica = Replica::open(home);
    replica.log.skip_lost_end().unwrap();
    assert_eq!(append(&replica.log, &batch("new", 1)).first_offset, Offset(52));

    let replica = Replica::open(replica.kill());
    assert_eq!(replica.damaged(), [(0, 52)]);
    replica.accept_loss();
    assert_eq!(replica.committed().unwrap(), [52]);
}

#[test]
fn a_file_that_is_put_back_ends_the_damage() {
    let original = Replica::filled();
    let committed = original.committed().unwrap();
    let home = original.stop();

    for (base, path) in segments(&home) {
        let copy = copy_of(&home);
        let removed = copy.log_dir().join(path.file_name().unwrap());
        fs::remove_file(&removed).unwrap();
        let replica = Replica::open(copy);
        replica.log.skip_lost_end().unwrap();
        assert_eq!(replica.damaged()[0].0, base);
        assert_eq!(replica.log.end_offset_for_epoch(LeaderEpoch(4)).1, Offset(48));

        fs::copy(path, removed).unwrap();
        let accepted = with_sources(&[], |run| replica.dirs.accept_loss(&replica.log, run));
        assert!(matches!(accepted, Err(RepairError::FileChanged(_))));

        let replica = Replica::open(replica.stop());
        assert_eq!(replica.damaged(), []);
        replica.repair_from(&[]).unwrap();
        assert_eq!(replica.committed().unwrap(), committed);
    }
}

#[test]
fn retention_removes_lost_segments_with_the_next_one() {
    let home = Replica::filled().stop();
    for (_, path) in &segments(&home)[..2] {
        fs::remove_file(path).unwrap();
    }

    let replica = Replica::open(home);
    assert_eq!(replica.log.apply_retention(NOW, Offset(51)).unwrap(), 0);
    assert!(replica.log.is_damaged());

    let month_later = TimestampMs(NOW.0 + 30 * 86_400_000);
    assert_eq!(replica.log.apply_retention(month_later, Offset(51)).unwrap(), 3);
    assert!(!replica.log.is_damaged());
}

#[test]
fn after_a_kill_a_corrupt_batch_above_the_recovery_point_keeps_its_offsets() {
    for lost in [55, 59] {
        let replica = Replica::open(Replica::filled().kill());
        replica.dirs.note_registration(1).unwrap();
        replica.write(13..15);
        let Replica { dirs, home, .. } = replica;
        drop(dirs);
        flip(&home, lost, 65);

        let knows_page_cache = crate::disk::page_cache_id(home.root.path()).is_some();
        let replica = Replica::open(home);
        replica.log.skip_lost_end().unwrap();
        assert_eq!(replica.log.log_end_offset(), Offset(if knows_page_cache { 60 } else { lost }));
        assert_eq!(replica.damaged() == [(lost, lost + 1)], knows_page_cache);
    }
}

#[test]
fn only_what_all_replicas_lack_is_given_up_and_they_end_equal() {
    for lost in 13..26 {
        let other = Replica::filled();
        let mut expected = other.committed().unwrap();
        expected.retain(|offset| *offset != lost);
        flip(&other.home, lost, 65);
        other.verify();

        let home = Replica::filled().stop();
        fs::remove_file(&segments(&home)[1].1).unwrap();
        let replica = Replica::open(home);
        assert_eq!(replica.damaged(), [(13, 26)]);

        let unanswered = with_sources(&[&other.log], |run| {
            replica.dirs.accept_loss(&replica.log, &RepairRun { fetch: &|_, _| None, ..*run })
        });
        assert!(matches!(unanswered, Err(RepairError::NoResponse)));
        assert_eq!(replica.damaged(), [(13, 26)]);

        for (one, source) in [(&replica, &other), (&other, &replica)] {
            with_sources(&[&source.log], |run| one.dirs.accept_loss(&one.log, run)).unwrap();
            assert_eq!(one.committed().unwrap(), expected, "{lost}");
        }
        assert!(replica.batches().unwrap() == other.batches().unwrap(), "{lost}");
    }
}

#[test]
fn a_segment_of_another_partition_with_the_same_offsets_is_damage() {
    let [home, other] = ["own", "of another topic"].map(|value| {
        let replica = Replica::open(Home::in_memory(config()));
        for _ in 0..2 {
            append(&replica.log, &batch(value, 3));
            replica.log.roll().unwrap();
        }
        replica.stop()
    });
    let path = segments(&home).remove(0).1;
    let own = fs::read(&path).unwrap();
    fs::copy(&segments(&other)[0].1, &path).unwrap();

    let replica = Replica::open(Replica::open(home).stop());
    assert_eq!(replica.verify(), [(0, 3)]);

    let home = replica.stop();
    fs::write(&path, own).unwrap();
    assert_eq!(Replica::open(home).damaged(), []);
}

#[test]
fn a_segment_that_all_replicas_lack_leaves_no_saved_file() {
    let whole = Replica::open(Home::in_memory(config()));
    for _ in 0..3 {
        append(&whole.log, &batch("plain", 3));
        whole.log.roll().unwrap();
    }
    let home = whole.stop();
    fs::remove_file(&segments(&home)[1].1).unwrap();

    let source = Replica::open(copy_of(&home));
    let replica = Replica::open(home);
    with_sources(&[&source.log], |run| replica.dirs.accept_loss(&replica.log, run)).unwrap();

    assert_eq!(replica.damaged(), []);
    assert_eq!(replica.dirs.kept_truncations(), 0);
}
