//! Puts back a lost last segment whose transaction has a marker that the log cannot get.

use super::*;

/// A plain record at offset 0, and an aborted transaction at 1 and 2, whose marker is not synced.
/// Returns the segment before and after that marker.
fn with_late_marker(config: TopicConfig) -> (Replica, [Vec<u8>; 2]) {
    let replica = Replica::open(Home::in_memory(config));
    replica.dirs.note_registration(1).unwrap();
    append(&replica.log, &batch("plain", 1));
    for sequence in 0..2 {
        append(&replica.log, &in_transaction(7, sequence));
    }
    replica.log.sync().unwrap();
    replica.dirs.checkpoint(0, no_watermark).unwrap();

    let path = segments(&replica.home)[0].1.clone();
    let older = fs::read(&path).unwrap();
    append(&replica.log, &marker(7, false));
    (replica, [older, fs::read(&path).unwrap()])
}

fn crash(replica: Replica) -> Home {
    replica.home
}

/// Returns the node that has continued without the segment, and the segment's path.
fn lose_segment(home: Home) -> (Replica, PathBuf) {
    let path = segments(&home)[0].1.clone();
    fs::remove_file(&path).unwrap();

    let replica = Replica::open(home);
    replica.log.skip_lost_end().unwrap();
    (replica, path)
}

fn assert_aborted_records_are_never_served(home: Home) {
    let replica = Replica::open(home);
    replica.log.skip_lost_end().unwrap();
    assert!(replica.repair_from(&[]).is_err());
    assert!(replica.log.aborted_transactions(Offset(1), Offset(2)).is_err());

    replica.accept_loss();
    append(&replica.log, &marker(7, true));
    replica.log.note_high_watermark(replica.log.log_end_offset());
    let committed = replica.committed().unwrap();
    assert!(committed.contains(&0) && !committed.contains(&1), "{committed:?}");
    assert!(!committed.contains(&2), "{committed:?}");
}

#[test]
fn a_copy_from_before_the_marker_leaves_its_transaction_undecided() {
    for config in [config(), compacted()] {
        for end in [Replica::stop, crash] {
            let (replica, [older, _]) = with_late_marker(config.clone());
            let (replica, path) = lose_segment(end(replica));

            let home = replica.stop();
            fs::write(path, older).unwrap();
            assert_aborted_records_are_never_served(home);
        }
    }
}

#[test]
fn a_marker_whose_offset_is_taken_leaves_its_transaction_undecided() {
    for config in [config(), compacted()] {
        let (replica, [_, whole]) = with_late_marker(config);
        let (replica, path) = lose_segment(crash(replica));
        append(&replica.log, &batch("new", 1));

        let home = replica.stop();
        fs::write(path, whole).unwrap();
        assert_aborted_records_are_never_served(home);
    }
}

#[test]
fn a_transaction_that_was_open_at_the_crash_ends_with_its_later_marker() {
    let (replica, [older, _]) = with_late_marker(config());
    let (replica, path) = lose_segment(crash(replica));
    append(&replica.log, &marker(7, true));
    let home = replica.stop();
    fs::write(path, older).unwrap();

    let replica = Replica::open(home);
    replica.repair_from(&[]).unwrap();
    assert_eq!(replica.committed().unwrap(), [0, 1, 2]);
}

#[test]
fn an_older_directory_that_replaces_newer_records_counts_as_damage() {
    let (replica, _) = with_late_marker(config());
    let home = crash(replica);
    let saved = copy_of(&home);
    let (replica, _) = lose_segment(home);
    append(&replica.log, &batch("new", 1));

    let home = replica.stop();
    fs::remove_dir_all(home.log_dir()).unwrap();
    fs::rename(saved.log_dir(), home.log_dir()).unwrap();
    assert_eq!(Replica::open(home).log.lost_end(), Some(Offset(5)));
}

#[test]
fn a_whole_directory_that_is_copied_back_keeps_its_transaction_open_or_aborted() {
    for end in [Replica::stop, Replica::kill] {
        for is_aborted in [false, true] {
            let replica = Replica::filled();
            replica.dirs.note_registration(1).unwrap();
            append(&replica.log, &in_transaction(8, 0));
            let home = replica.stop();
            let saved = copy_of(&home);
            fs::remove_dir_all(home.log_dir()).unwrap();

            let replica = Replica::open(home);
            replica.dirs.note_registration(2).unwrap();
            replica.log.skip_lost_end().unwrap();
            append(&replica.log, &if is_aborted { marker(8, false) } else { batch("new", 1) });
            assert_eq!(replica.log.log_end_offset(), Offset(54));
            let home = end(replica);
            for name in saved.files() {
                fs::copy(saved.log_dir().join(&name), home.log_dir().join(&name)).unwrap();
            }

            let committed = Replica::open(home).committed().unwrap();
            assert_eq!(committed, Replica::filled().committed().unwrap());
        }
    }
}
