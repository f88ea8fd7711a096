//! A segment is replaced by the file with the same name from another partition.

use super::*;
use crate::CompactionRun;

/// Has `count` records with the value `text`, in segments of 10.
pub(super) fn with_records(config: TopicConfig, text: &str, count: usize) -> Replica {
    let replica = Replica::open(Home::in_memory(config));
    fill(&replica, text, count);
    replica
}

fn fill(replica: &Replica, text: &str, count: usize) {
    for offset in 0..count {
        if offset > 0 && offset % 10 == 0 {
            replica.log.roll().unwrap();
        }
        append(&replica.log, &batch_of(&[(&offset.to_string(), Some(text), NOW.0)]));
    }
}

fn copy_segment(from: &Home, to: &Home, index: usize) {
    fs::copy(&segments(from)[index].1, &segments(to)[index].1).unwrap();
}

fn saved_files(home: &Home) -> usize {
    home.files().iter().filter(|name| name.ends_with(".truncated")).count()
}

#[test]
fn a_sealed_segment_of_the_same_size_is_found_at_its_first_read_and_repaired() {
    for config in [config(), compacted()] {
        for end in [Replica::stop, Replica::kill] {
            let other = with_records(config.clone(), "theirs", 35).stop();
            let source = with_records(config.clone(), "values", 35);
            let home = end(with_records(config.clone(), "values", 35));
            copy_segment(&other, &home, 1);

            let replica = Replica::open(home);
            assert!(replica.batches().is_err());
            let replica = Replica::open(end(replica));
            assert_eq!(replica.verify(), [(10, 20)]);

            replica.repair_from(&[&source]).unwrap();
            assert_eq!(replica.batches().unwrap(), source.batches().unwrap());
            assert_eq!(Replica::open(end(replica)).verify(), []);
        }
    }
}

#[test]
fn a_sealed_segment_is_found_without_the_manifest() {
    let other = with_records(config(), "theirs", 35).stop();
    let killed = with_records(config(), "values", 35).kill();
    let stopped = with_records(compacted(), "values", 35).stop();

    for home in [killed, stopped] {
        copy_segment(&other, &home, 1);
        fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();
        assert_eq!(Replica::open(home).verify(), [(10, 20)]);
    }
}

#[test]
fn an_active_segment_is_found_without_the_list() {
    let other = with_records(config(), "theirs", 35).stop();
    let home = with_records(config(), "values", 35).kill();
    copy_segment(&other, &home, 3);
    fs::remove_file(home.root.path().join(names::SEGMENT_LIST)).unwrap();

    assert_eq!(Replica::open(home).log.log_end_offset(), Offset(30));
}

#[test]
fn an_active_segment_of_any_length_is_saved_and_counts_as_lost() {
    // A log with 5 records has no manifest.
    for (count, other_count) in [(5, 3), (5, 5), (5, 8), (25, 23), (25, 25), (25, 28)] {
        for end in [Replica::stop, Replica::kill] {
            let other = with_records(config(), "theirs", other_count).stop();
            let home = end(with_records(config(), "values", count));
            copy_segment(&other, &home, count / 10);

            let replica = Replica::open(home);
            assert_eq!(replica.log.log_end_offset(), Offset(count as i64 - 5));
            assert_eq!(replica.log.lost_end(), Some(Offset(count as i64)));
            assert_eq!(saved_files(&replica.home), 1);
        }
    }
}

#[test]
fn a_segment_that_is_overwritten_while_the_log_is_open_is_found_by_the_next_read() {
    let other = with_records(config(), "theirs", 35).stop();
    for (index, offsets) in [(1, (10, 20)), (3, (30, 35))] {
        let replica = with_records(config(), "values", 35);
        replica.batches().unwrap();
        copy_segment(&other, &replica.home, index);

        assert!(read(&replica.log, Offset(offsets.0 + 4)).is_err());
        assert_eq!(replica.damaged(), [offsets]);
    }
}

/// Has 35 records that no checkpoint covers, and whose process is killed.
fn killed_early(text: &str) -> Home {
    killed_early_with(config(), text)
}

fn killed_early_with(config: TopicConfig, text: &str) -> Home {
    let replica = Replica::open(Home::in_memory(config));
    replica.dirs.note_registration(1).unwrap();
    fill(&replica, text, 35);
    replica.home
}

#[test]
fn a_segment_that_began_just_before_a_kill_is_found() {
    let other = with_records(config(), "theirs", 35).stop();

    let home = killed_early("values");
    copy_segment(&other, &home, 3);
    let replica = Replica::open(home);
    assert_eq!(replica.log.log_end_offset(), Offset(30));
    assert_eq!(replica.log.lost_end(), Some(Offset(31)));
    assert_eq!(saved_files(&replica.home), 1);
}

#[test]
fn a_new_sealed_segment_of_any_length_costs_only_its_own_records() {
    for config in [config(), compacted()] {
        for other_count in [13, 35] {
            let other = with_records(config.clone(), "theirs", other_count).stop();
            let home = killed_early_with(config.clone(), "values");
            copy_segment(&other, &home, 1);

            // The second start comes before a checkpoint too.
            let mut replica = Replica::open(home);
            for registration in 2..4 {
                assert_eq!(replica.damaged(), [(10, 20)]);
                assert_eq!(replica.log.log_end_offset(), Offset(35));

                replica.dirs.note_registration(registration).unwrap();
                let Replica { home, dirs, log } = replica;
                drop((dirs, log));
                replica = Replica::open(home);
            }
        }
    }
}

#[test]
fn records_that_follow_the_discovery_of_an_overwritten_active_segment_stay() {
    let other = with_records(config(), "theirs", 35).stop();
    for end in [Replica::stop, Replica::kill] {
        let replica = with_records(config(), "values", 35);
        copy_segment(&other, &replica.home, 3);
        assert!(read(&replica.log, Offset(30)).is_err());
        append(&replica.log, &batch("later", 3));

        let replica = Replica::open(end(replica));
        assert_eq!(replica.verify(), [(30, 35)]);
        assert_eq!(replica.log.log_end_offset(), Offset(38));
        assert!(read(&replica.log, Offset(35)).is_ok());
    }
}

#[test]
fn the_newest_entry_for_a_new_segment_counts_until_a_checkpoint() {
    let replica = Replica::open(killed_early("values"));
    replica.dirs.note_registration(2).unwrap();
    replica.dirs.truncate(&replica.log, Offset(30), NOW).unwrap();
    append(&replica.log, &batch("others", 7));
    let Replica { home, dirs, log } = replica;
    drop((dirs, log));

    let replica = Replica::open(home);
    assert_eq!(replica.log.log_end_offset(), Offset(37));
    assert_eq!(replica.verify(), []);

    let path = replica.home.root.path().join(names::NEW_SEGMENTS);
    assert_ne!(fs::read(&path).unwrap(), []);
    let _home = replica.kill();
    assert_eq!(fs::read(&path).unwrap(), []);
}

#[test]
fn a_missing_segment_that_began_just_before_a_kill_counts_as_lost() {
    for config in [config(), compacted()] {
        for first_missing in 0..4 {
            let home = killed_early_with(config.clone(), "values");
            for (_, file) in &segments(&home)[first_missing..] {
                fs::remove_file(file).unwrap();
            }

            let replica = Replica::open(home);
            assert_eq!(replica.log.log_end_offset(), Offset(10 * first_missing as i64));
            assert_eq!(replica.log.lost_end(), Some(Offset(31)));
        }
    }
}

#[test]
fn a_segment_that_began_just_before_a_kill_and_lacks_its_first_batch_counts_as_lost() {
    for bytes in [0, 20] {
        let home = killed_early("values");
        let file = fs::File::options().write(true).open(&segments(&home)[3].1).unwrap();
        file.set_len(bytes).unwrap();

        assert_eq!(Replica::open(home).log.lost_end(), Some(Offset(31)));
    }
}

#[test]
fn a_missing_directory_that_began_just_before_a_kill_counts_as_lost() {
    let home = killed_early("values");
    fs::remove_dir_all(home.log_dir()).unwrap();

    let replica = Replica::open(home);
    replica.dirs.note_missing(&replica.log, NOW);
    assert_eq!(replica.log.lost_end(), Some(Offset(31)));
}

#[test]
fn a_missing_directory_is_reported_unless_the_entries_show_that_it_had_no_records() {
    for (entries, is_reported) in [(None, true), (Some(&[1; 36][..]), true), (Some(&[]), false)] {
        let home = killed_early("values");
        let path = home.root.path().join(names::NEW_SEGMENTS);
        fs::remove_dir_all(home.log_dir()).unwrap();
        match entries {
            Some(bytes) => fs::write(path, bytes).unwrap(),
            None => fs::remove_file(path).unwrap(),
        }

        let replica = Replica::open(home);
        replica.dirs.note_missing(&replica.log, NOW);
        assert_eq!(replica.log.lost_end().is_some(), is_reported, "{entries:?}");
    }
}

/// Gives the log directory another inode, as a copy has.
fn copy_directory(home: &Home) {
    let root = home.root.path();
    let old = root.with_extension("old");
    fs::rename(root, &old).unwrap();
    fs::create_dir(root).unwrap();

    for entry in fs::read_dir(&old).unwrap().map(Result::unwrap) {
        fs::rename(entry.path(), root.join(entry.file_name())).unwrap();
    }
    fs::remove_dir(old).unwrap();
}

#[test]
fn a_copy_of_a_killed_node_reports_what_it_lacks() {
    let home = killed_early("values");
    copy_directory(&home);
    let whole = Replica::open(home);
    assert_eq!((whole.log.log_end_offset(), whole.log.lost_end()), (Offset(35), None));

    let home = killed_early("values");
    copy_directory(&home);
    fs::remove_file(&segments(&home)[3].1).unwrap();
    assert_eq!(Replica::open(home).log.lost_end(), Some(Offset(31)));

    let home = killed_early("values");
    copy_directory(&home);
    fs::remove_dir_all(home.log_dir()).unwrap();
    let replica = Replica::open(home);
    replica.dirs.note_missing(&replica.log, NOW);
    assert_eq!(replica.log.lost_end(), Some(Offset(31)));
}

#[test]
fn only_an_end_that_is_lost_after_a_crash_may_cause_a_reuse_of_offsets() {
    let stopped = with_records(config(), "values", 35).stop();
    let killed = with_records(config(), "values", 35).kill();

    for (home, reused_from) in
        [(stopped, None), (killed, Some(Offset(35))), (killed_early("values"), Some(Offset(31)))]
    {
        fs::remove_file(&segments(&home)[3].1).unwrap();
        let replica = Replica::open(Replica::open(home).kill());
        replica.log.skip_lost_end().unwrap();
        assert_eq!(replica.log.reused_from(), reused_from);

        let replica = Replica::open(replica.stop());
        assert_eq!(replica.log.reused_from(), reused_from);

        replica.accept_loss();
        assert_eq!(replica.log.reused_from(), None);
    }
}

#[test]
fn a_last_segment_that_is_put_back_has_all_its_records_unless_their_offsets_are_taken() {
    for config in [config(), compacted()] {
        for end in [Replica::stop, Replica::kill] {
            for is_taken in [false, true] {
                let home = killed_early_with(config.clone(), "values");
                let path = segments(&home)[3].1.clone();
                let backup = fs::read(&path).unwrap();
                fs::remove_file(&path).unwrap();

                let replica = Replica::open(home);
                replica.log.skip_lost_end().unwrap();
                if is_taken {
                    append(&replica.log, &batch("new", 1));
                }
                let home = end(replica);
                fs::write(&path, backup).unwrap();

                let replica = Replica::open(home);
                if is_taken {
                    assert_eq!(replica.log.log_end_offset(), Offset(32));
                    continue;
                }
                append(&replica.log, &batch("new", 1));
                let replica = Replica::open(end(replica));
                replica.repair_from(&[]).unwrap();
                assert_eq!(replica.verify(), []);
                assert_eq!(replica.committed().unwrap(), (0..36).collect::<Vec<_>>());
                assert_eq!(saved_files(&replica.home), 0);
            }
        }
    }
}

#[test]
fn a_last_segment_that_is_put_back_behind_compacted_ones_is_no_old_copy() {
    for later_records in [0, 2] {
        let replica = Replica::open(Home::in_memory(compacted()));
        replica.dirs.note_registration(1).unwrap();
        for count in [10, 10, 5] {
            replica.log.roll().unwrap();
            append(&replica.log, &batch("value", count));
        }
        replica.log.sync().unwrap();
        let run =
            CompactionRun { now: NOW, up_to: ALL.end, map_bytes: 1 << 20, pace: &|_, _| true };
        assert!(replica.dirs.compact(&replica.log, &run).unwrap().is_some());
        for _ in 0..later_records {
            append(&replica.log, &batch("later", 1));
        }
        let expected = replica.committed().unwrap();
        let Replica { home, dirs, log } = replica;
        drop((dirs, log));

        let path = segments(&home).pop().unwrap().1;
        let backup = fs::read(&path).unwrap();
        fs::remove_file(&path).unwrap();
        let replica = Replica::open(home);
        replica.log.skip_lost_end().unwrap();
        assert_eq!(replica.damaged().len(), 1);
        let home = replica.stop();
        fs::write(&path, backup).unwrap();

        let replica = Replica::open(home);
        assert_eq!(replica.verify(), []);
        replica.repair_from(&[]).unwrap();
        assert_eq!(replica.committed().unwrap(), expected);
    }
}

#[test]
fn markers_that_were_written_meanwhile_follow_a_last_segment_that_is_put_back() {
    for end in [Replica::stop, Replica::kill] {
        let replica = Replica::open(Home::in_memory(config()));
        replica.dirs.note_registration(1).unwrap();
        let first = append(&replica.log, &in_transaction(7, 0)).first_offset;
        let base = replica.log.log_end_offset();
        replica.log.roll().unwrap();
        for batch in [marker(7, true), in_transaction(8, 0), in_transaction(9, 0)] {
            append(&replica.log, &batch);
        }
        let old_end = replica.log.log_end_offset();
        let Replica { home, dirs, log } = replica;
        drop((dirs, log));

        let path = segments(&home)[1].1.clone();
        let backup = fs::read(&path).unwrap();
        fs::remove_file(&path).unwrap();
        let replica = Replica::open(home);
        replica.log.skip_lost_end().unwrap();
        append(&replica.log, &marker(8, false));
        append(&replica.log, &marker(9, false));
        let home = end(replica);
        fs::write(&path, backup).unwrap();

        let replica = Replica::open(end(Replica::open(home)));
        replica.repair_from(&[]).unwrap();
        assert_eq!(replica.verify(), []);
        assert_eq!(replica.log.log_end_offset(), old_end.plus(2));
        assert_eq!(replica.committed().unwrap(), (first.0..base.0).collect::<Vec<_>>());
    }
}

#[test]
fn a_segment_that_the_log_has_removed_itself_is_not_lost() {
    let truncate = |replica: &Replica| replica.dirs.truncate(&replica.log, Offset(15), NOW);
    let restart =
        |replica: &Replica| replica.dirs.truncate_fully_and_start_at(&replica.log, Offset(15), NOW);

    for remove in [truncate, restart] {
        let replica = Replica::open(Home::in_memory(config()));
        replica.dirs.note_registration(1).unwrap();
        fill(&replica, "values", 35);
        remove(&replica).unwrap();
        let Replica { home, dirs, log } = replica;
        drop((dirs, log));

        let replica = Replica::open(home);
        assert_eq!((replica.log.log_end_offset(), replica.log.lost_end()), (Offset(15), None));
    }
}

#[test]
fn an_entry_that_a_power_loss_may_have_left_behind_removes_nothing() {
    let other = with_records(config(), "theirs", 35).stop();
    let home = killed_early("values");
    copy_segment(&other, &home, 3);
    fs::remove_file(home.root.path().join(names::REGISTRATION)).unwrap();

    let replica = Replica::open(home);
    assert_eq!(replica.log.log_end_offset(), Offset(35));
    assert_eq!(fs::read(replica.home.root.path().join(names::NEW_SEGMENTS)).unwrap(), []);
}

#[test]
fn an_accepted_loss_keeps_no_record_of_the_other_partition() {
    let other = with_records(config(), "theirs", 35).stop();
    let home = with_records(config(), "values", 35).stop();
    copy_segment(&other, &home, 1);

    let replica = Replica::open(home);
    assert_eq!(replica.verify(), [(10, 20)]);
    replica.accept_loss();

    let replica = Replica::open(replica.kill());
    let offsets: Vec<i64> = (0..10).chain(20..35).collect();
    assert_eq!(replica.committed().unwrap(), offsets);
    assert_eq!(replica.verify(), []);
    assert_eq!(saved_files(&replica.home), 1);
}

#[test]
fn the_background_check_learns_the_segments_of_an_earlier_release() {
    let other = with_records(config(), "theirs", 35).stop();
    let home = with_records(config(), "values", 35).stop();
    fs::remove_file(home.log_dir().join(names::MANIFEST)).unwrap();
    fs::remove_file(home.root.path().join(names::SEGMENT_LIST)).unwrap();

    let replica = Replica::open(home);
    assert_eq!(replica.verify(), []);
    let home = replica.kill();
    copy_segment(&other, &home, 1);

    assert_eq!(Replica::open(home).verify(), [(10, 20)]);
}

#[test]
fn records_that_replace_truncated_ones_are_not_foreign() {
    let replica = with_records(config(), "values", 25);
    let replica = Replica::open(replica.stop());
    replica.dirs.truncate(&replica.log, Offset::ZERO, NOW).unwrap();
    append(&replica.log, &batch("others", 30));
    replica.log.sync().unwrap();

    // The list on the disk still has the old first batch.
    let Replica { home, dirs, log } = replica;
    drop((dirs, log));
    let replica = Replica::open(home);
    assert_eq!(replica.log.log_end_offset(), Offset(30));
    assert_eq!(replica.verify(), []);
}

#[test]
fn a_segment_that_reaches_into_the_next_one_hides_none_of_its_records() {
    let longer = with_records(config(), "values", 10);
    append(&longer.log, &batch("surplus", 3));
    let longer = longer.stop();
    let whole = with_records(config(), "values", 25);
    let expected = read_all(&whole.log, Offset::ZERO, 1 << 20);

    let home = whole.stop();
    fs::remove_file(&segments(&home)[0].1).unwrap();
    let home = Replica::open(home).stop();
    copy_segment(&longer, &home, 0);

    let replica = Replica::open(home);
    assert_eq!(replica.damaged(), []);
    assert_eq!(texts(&read_all(&replica.log, Offset::ZERO, 1 << 20)), texts(&expected));

    assert!(replica.log.needs_rewrite());
    replica.repair_from(&[]).unwrap();
    assert_eq!(saved_files(&replica.home), 1);
    assert_eq!(replica.verify(), []);
    assert!(!replica.log.needs_rewrite());
}
