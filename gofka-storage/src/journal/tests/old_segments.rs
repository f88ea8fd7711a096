//! A start with a journal does not depend on the segments before its entries.

use super::*;

/// A killed directory with `count` sealed segments without indexes, and one journaled record.
fn with_old_segments(count: i64) -> tempfile::TempDir {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    let log = create(&dirs, 0);
    for _ in 0..count {
        log.roll().unwrap();
        append(&log, &batch("synced", 1));
    }
    log.sync().unwrap();
    dirs.checkpoint_recovery_points(0).unwrap();
    add(&dirs, &log, "a");
    for base in 0..count {
        fs::remove_file(index(root.path(), base)).unwrap();
    }
    root
}

fn index(root: &Path, base: i64) -> PathBuf {
    root.join("t-0").join(names::file(Offset(base), names::INDEX))
}

#[test]
fn a_flipped_bit_in_an_old_segment_does_not_fail_the_start() {
    for has_failed_sync in [false, true] {
        for at in 0..batch("synced", 1).header.size() {
            let root = with_old_segments(2);
            flip(&segment(root.path()), at);
            if has_failed_sync {
                fs::write(root.path().join(names::SYNC_FAILED), "").unwrap();
            }
            let dirs = reopen(root.path());
            let log = dirs.get(&TopicPartition::new("t", 0)).unwrap();
            assert_eq!(texts(&read_all(&log, Offset(3), 1000)), [(3, "a".to_owned())], "{at}");
        }
    }
}

/// A lookup in a segment rebuilds its missing index.
#[test]
fn a_start_looks_into_no_old_segment() {
    let root = with_old_segments(20);
    let looked_into = || (0..20).filter(|base| index(root.path(), *base).exists()).count();
    let dirs = reopen(root.path());
    assert_eq!(looked_into(), 0);
    assert_eq!(values(&dirs, 0).len(), 22);
    assert_eq!(looked_into(), 20);
}
