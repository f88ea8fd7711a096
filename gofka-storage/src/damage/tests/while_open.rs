//! Damage that appears in an open log, and the repairs and truncations of such a log.

use super::*;

fn bytes(replica: &Replica) -> Vec<u8> {
    segments(&replica.home).iter().flat_map(|(_, path)| fs::read(path).unwrap()).collect()
}

#[test]
fn the_check_finds_a_change_of_any_byte_of_a_batch_and_the_repair_undoes_it() {
    let source = Replica::filled();
    for offset in [0, 17, 51] {
        for byte in 0..68 {
            let replica = Replica::filled();
            flip(&replica.home, offset, byte);

            // The log knows the leader epoch itself.
            let expected = (!(12..16).contains(&byte)).then_some((offset, offset + 1));
            assert_eq!(replica.verify(), expected.as_slice(), "{offset}, byte {byte}");
            for other in [(offset + 51) % 52, offset + 1] {
                assert!(read(&replica.log, Offset(other)).is_ok(), "{other}, byte {byte}");
            }

            replica.repair_from(&[&source]).unwrap();
            assert!(bytes(&replica) == bytes(&source), "{offset}, byte {byte}");
        }
    }
}

#[test]
fn two_replicas_that_are_damaged_in_one_segment_repair_each_other() {
    let [one, other] = [Replica::filled(), Replica::filled()];
    let good = bytes(&one);
    flip(&one.home, 2, 10);
    flip(&other.home, 3, 65);
    assert_eq!((one.verify(), other.verify()), (vec![(2, 3)], vec![(3, 4)]));

    one.repair_from(&[&other]).unwrap();
    other.repair_from(&[&one]).unwrap();
    assert!(bytes(&one) == good && bytes(&other) == good);
}

#[test]
fn batches_of_another_history_are_not_copied_and_the_own_ones_stay() {
    let replica = Replica::filled();
    flip(&replica.home, 2, 65);
    let before = bytes(&replica);
    replica.verify();

    for (epoch, records) in [(5, 1), (0, 2), (0, 3)] {
        let source = Replica::open(Home::in_memory(config()));
        let batches = vec![batch("other", records); 5];
        source.log.append_as_leader(&batches, LeaderEpoch(epoch), NOW).unwrap();

        let error = replica.repair_from(&[&source]).unwrap_err();
        assert!(matches!(error, RepairError::Unavailable { offset: Offset(2) }));
        assert!(bytes(&replica) == before);
    }
}

#[test]
fn a_directory_that_is_removed_while_the_log_is_open_returns() {
    let source = Replica::filled();
    let replica = Replica::open(Replica::filled().stop());
    replica.log.close_files();
    assert_eq!(replica.log.find_removed_segments(), []);
    fs::remove_dir_all(replica.home.log_dir()).unwrap();

    // Appends, rolls, syncs and checkpoints continue.
    for log in [&replica, &source] {
        log.write(13..20);
        log.log.sync().unwrap();
        log.dirs.checkpoint(0, no_watermark).unwrap();
    }
    let removed = replica.log.find_removed_segments();
    assert_eq!(removed.len(), 4);
    for offset in removed {
        replica.log.verify(offset..offset.plus(1), &|_| true).unwrap();
    }
    replica.repair_from(&[&source]).unwrap();

    let replica = Replica::open(replica.kill());
    assert!(bytes(&replica) == bytes(&source));
    assert_eq!(replica.committed().unwrap(), source.committed().unwrap());
}

#[test]
fn a_removed_file_that_is_still_open_is_written_again_without_another_replica() {
    let replica = Replica::filled();
    let good = bytes(&replica);
    fs::remove_file(segments(&replica.home).pop().unwrap().1).unwrap();

    assert_eq!(replica.verify(), []);
    replica.repair_from(&[]).unwrap();
    assert!(bytes(&replica) == good);
}

#[test]
fn records_in_a_file_that_was_removed_or_replaced_survive_a_stop() {
    for is_replaced in [false, true] {
        let replica = Replica::filled();
        let path = segments(&replica.home).pop().unwrap().1;
        let good = bytes(&replica);
        fs::remove_file(&path).unwrap();
        if is_replaced {
            fs::write(&path, b"").unwrap();
        }

        replica.dirs.save_removed_segments(&replica.log, &|| Offset::ZERO, NOW).unwrap();
        let replica = Replica::open(replica.stop());
        assert_eq!(replica.verify(), []);
        assert!(bytes(&replica) == good);
    }
}

#[test]
fn a_follower_can_truncate_before_at_and_after_a_corrupt_batch() {
    for is_known in [false, true] {
        for (to, end) in [(16, 16), (17, 17), (18, 17), (21, 21)] {
            let replica = Replica::open(Replica::filled().stop());
            flip(&replica.home, 17, 10);
            if is_known {
                replica.verify();
            }

            replica.log.keep_from(Offset(to)).unwrap();
            replica.dirs.truncate(&replica.log, Offset(to), NOW).unwrap();
            assert_eq!(replica.log.log_end_offset(), Offset(end), "{to}");
            assert_eq!(replica.damaged(), (end > 17).then_some((17, 18)).as_slice());
        }
    }
}

#[test]
fn the_same_truncated_records_are_saved_once() {
    let replica = Replica::filled();
    for round in 13..20 {
        replica.log.keep_from(Offset(0)).unwrap();
        replica.write(round..round + 1);
        replica.log.keep_from(Offset(0)).unwrap();
    }

    let mut saved = replica.home.files();
    saved.retain(|name| name.ends_with(".truncated"));
    assert_eq!(saved.len(), 1);
    assert!(fs::read(replica.home.log_dir().join(&saved[0])).unwrap() == bytes(&replica));
}

#[test]
#[cfg(all(target_os = "linux", not(feature = "portable")))]
fn the_check_reads_the_disk_and_leaves_the_page_cache_as_it_was() {
    let replica = Replica::open(Home::new(TopicConfig { segment_bytes: 1 << 30, ..config() }));
    append(&replica.log, &batch(&"x".repeat(1 << 20), 1));
    replica.log.sync().unwrap();

    let path = &segments(&replica.home)[0].1;
    let file = fs::File::open(path).unwrap();
    let blocks_after = |work: &dyn Fn()| {
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();
        work();

        let before = crate::disk::blocks_read();
        fs::read(path).unwrap();
        crate::disk::blocks_read() - before
    };

    let uncached = blocks_after(&|| ());
    assert!(blocks_after(&|| assert_eq!(replica.verify(), [])) >= uncached / 2);
}

#[test]
fn the_check_keeps_the_manifest_newer_than_the_segments() {
    let replica = Replica::open(Replica::filled().stop());
    let manifest = fs::File::open(replica.home.log_dir().join(names::MANIFEST)).unwrap();
    manifest.set_modified(std::time::UNIX_EPOCH).unwrap();

    assert_eq!(replica.verify(), []);
    assert!(manifest.metadata().unwrap().modified().unwrap() > std::time::UNIX_EPOCH);
}
