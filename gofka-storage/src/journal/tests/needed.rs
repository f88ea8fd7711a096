//! A journal that is needed but missing or damaged is refused, and a torn one is not.

use super::*;
use crate::export::Export;
use crate::journal::entry::{HEADER_BYTES, Header};
use crate::journal::file_header::FILE_HEADER_BYTES;
use crate::journal::marker;

fn refusal(root: &Path) -> String {
    LogDirs::open(&[root.to_owned()], &dir_options()).map(drop).unwrap_err().to_string()
}

fn entry_bytes() -> usize {
    HEADER_BYTES + batch("a", 1).header.size()
}

/// Follows the advice of the refusal.
fn accept_loss(root: &Path) {
    let path = root.join(names::META_PROPERTIES);
    let text = fs::read_to_string(&path).unwrap();
    fs::write(path, text.split_once(marker::PREFIX).unwrap().0).unwrap();
}

#[test]
fn a_start_and_an_export_refuse_a_missing_file_until_it_is_back() {
    for name in names::JOURNAL {
        let (root, _) = with_tail(true);
        let other = memory_dir();
        fs::rename(root.path().join(name), other.path().join(name)).unwrap();
        let said = refusal(root.path());
        assert!(said.contains(&format!("{name} is missing")), "{said}");
        let export = Export::prepare(&[root.path().into()], &[other.path().into()], |_| true);
        assert!(said.ends_with(&export.unwrap_err().to_string()));
        fs::rename(other.path().join(name), root.path().join(name)).unwrap();
        assert_eq!(values(&reopen(root.path()), 0), ["synced", "a", "b"]);
        assert_eq!(marker::read(root.path()).unwrap(), None);
    }
}

#[test]
fn the_journal_of_another_copy_is_refused() {
    let (root, _) = with_tail(true);
    let (other, _) = with_tail(true);
    for name in names::JOURNAL {
        fs::copy(other.path().join(name), root.path().join(name)).unwrap();
    }
    assert!(refusal(root.path()).contains("belongs to another directory"));
}

#[test]
fn any_changed_or_missing_byte_before_the_last_commit_is_refused() {
    for is_overwritten in [false, true] {
        let root = memory_dir();
        let dirs = open_dirs(root.path());
        let log = create(&dirs, 0);
        if is_overwritten {
            for _ in names::JOURNAL {
                add(&dirs, &log, &"x".repeat(1000));
                dirs.journal(0).clear().unwrap();
            }
        }
        for value in ["a", "b", "c"] {
            add(&dirs, &log, value);
        }
        drop(dirs);
        let path = root.path().join(names::JOURNAL[0]);
        let whole = fs::read(&path).unwrap();
        for at in 0..FILE_HEADER_BYTES + 2 * entry_bytes() {
            flip(&path, at);
            assert!(refusal(root.path()).contains("is damaged at byte"), "{at}");
            fs::write(&path, &whole[..at]).unwrap();
            assert!(refusal(root.path()).contains(names::JOURNAL[0]), "{at}");
            fs::write(&path, &whole).unwrap();
        }
    }
}

#[test]
fn an_operator_who_accepts_the_loss_gets_the_intact_entries() {
    let (root, _) = with_tail(true);
    flip(&root.path().join(names::JOURNAL[0]), FILE_HEADER_BYTES);
    fs::remove_file(root.path().join(names::JOURNAL[1])).unwrap();
    accept_loss(root.path());
    assert_eq!(values(&reopen(root.path()), 0), ["synced"]);
    assert!(root.path().join("t-0").join(names::file(Offset(2), "1.truncated")).exists());
}

#[test]
fn a_journal_in_format_4_is_recovered() {
    let (root, first) = with_tail(false);
    let whole = fs::read(segment(root.path())).unwrap();
    let mut entry = [&[0; HEADER_BYTES], &whole[first.len()..]].concat();
    let partition = (TOPIC_ID, partition().partition);
    let position = first.len() as u64;
    Header { partition, base: Offset::ZERO, position, end: Offset(3) }.write(7, &mut entry);
    fs::write(root.path().join(names::JOURNAL[0]), entry).unwrap();
    fs::remove_file(root.path().join(names::JOURNAL[1])).unwrap();
    fs::write(segment(root.path()), first).unwrap();
    accept_loss(root.path());
    assert_eq!(values(&reopen(root.path()), 0), ["synced", "a", "b"]);
}

#[test]
fn a_stop_that_has_not_loaded_the_logs_keeps_the_journal() {
    let (root, _) = with_tail(true);
    open_dirs(root.path()).close(no_watermark).unwrap();
    assert_eq!(values(&reopen(root.path()), 0), ["synced", "a", "b"]);
}

#[test]
fn the_marker_of_an_earlier_clean_shutdown_does_not_hide_the_journal() {
    let home = Home::in_memory(config());
    let (dirs, log) = home.open();
    append(&log, &batch("closed", 1));
    dirs.close(no_watermark).unwrap();
    drop(dirs);
    let path = home.log_dir().join(names::file(Offset::ZERO, names::LOG));
    let closed = fs::read(&path).unwrap();
    let (dirs, log) = home.open();
    log.sync().unwrap();
    add(&dirs, &log, "a");
    drop(dirs);
    fs::write(path, closed).unwrap();
    fs::write(home.root.path().join(names::CLEAN_SHUTDOWN), "").unwrap();
    assert_eq!(home.open().1.log_end_offset(), Offset(2));
}

#[derive(Debug)]
struct FullDisk;

impl Faults for FullDisk {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let is_new_file = path.extension().is_some_and(|extension| extension == names::TEMPORARY);
        if operation == Operation::Write && is_new_file {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(len)
    }
}

#[test]
fn a_full_disk_can_remove_the_marker_and_commits_nothing_without_it() {
    let (root, _) = with_tail(false);
    let disk = Disk::with_faults(Arc::new(FullDisk));
    let dirs = LogDirs::open_on(&disk, &[root.path().to_owned()], &dir_options()).unwrap();
    let (_, log) = dirs.load(claim(&settings()), NOW).unwrap().remove(0);
    assert_eq!(marker::read(root.path()).unwrap(), None);
    append(&log, &batch("c", 1));
    assert_eq!(commit(&dirs, &[&log]), [None]);
    assert_eq!(log.sync().unwrap(), Offset(4));
}

/// Before each call that changes the disk, starts on what some power losses would leave.
#[derive(Debug, Default)]
struct PowerLossAtEachCall {
    root: PathBuf,
    power: PowerLoss,
    acknowledged: AtomicUsize,
    losses: AtomicUsize,
}

impl Faults for PowerLossAtEachCall {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let acknowledged = self.acknowledged.load(Ordering::Relaxed);
        if acknowledged == 0 {
            return self.power.check(operation, path, len);
        }
        let may_tear = operation == Operation::Sync && path.parent() == Some(&self.root);
        for _ in 0..if may_tear { 16 } else { 1 } {
            let seed = self.losses.fetch_add(1, Ordering::Relaxed) as u64;
            let scratch = memory_dir();
            let left = scratch.path().join("left");
            self.power.lose(&self.root, &left, seed)?;
            if marker::read(&left).unwrap().is_none() {
                // An earlier release would accept the directory, and ignore these files.
                for name in names::JOURNAL {
                    fs::write(left.join(name), "")?;
                }
            }
            let dirs = reopen(&left);
            for index in 0..3 {
                assert!(values(&dirs, index).len() >= acknowledged, "{operation:?} {seed}");
            }
        }
        self.power.check(operation, path, len)
    }
}

#[test]
fn no_power_loss_is_taken_for_damage_or_loses_a_record() {
    let root = memory_dir();
    let faults = Arc::new(PowerLossAtEachCall {
        root: root.path().into(),
        ..PowerLossAtEachCall::default()
    });
    let disk = Disk::with_faults(faults.clone());
    let options = crate::DirOptions { recovery_threads: 1, ..dir_options() };
    let dirs = LogDirs::open_on(&disk, &[root.path().to_owned()], &options).unwrap();
    let meta = fs::read(root.path().join(names::META_PROPERTIES)).unwrap();
    let logs = [0, 1, 2].map(|index| create(&dirs, index));
    faults.acknowledged.store(1, Ordering::Relaxed);
    // The files grow, are overwritten, shrink, are removed, and come back.
    for commits in [&[3, 1][..], &[2], &[], &[1]] {
        for count in commits {
            dirs.journal(0).clear().unwrap();
            for _ in 0..*count {
                for log in &logs {
                    append(log, &batch("a", 1));
                }
                assert!(commit(&dirs, &logs.each_ref()).iter().all(Option::is_some));
                faults.acknowledged.fetch_add(1, Ordering::Relaxed);
            }
        }
        assert_eq!(dirs.journal(0).trim().unwrap(), !commits.is_empty());
    }
    dirs.close(no_watermark).unwrap();
    assert_eq!(fs::read(root.path().join(names::META_PROPERTIES)).unwrap(), meta);
}
