//! Records leave the journal's files by their age, whatever has deleted them from their log.

use parking_lot::Mutex;

use super::*;

const SECRET: &str = "a secret";

fn has_secret(path: &Path) -> bool {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().any(|entry| has_secret(&entry.unwrap().path()));
    }
    fs::read(path).unwrap().windows(SECRET.len()).any(|bytes| bytes == SECRET.as_bytes())
}

#[test]
fn two_trims_remove_a_record_from_a_busy_or_an_idle_journal() {
    for is_busy in [true, false] {
        let root = memory_dir();
        let dirs = open_dirs(root.path());
        let meta = fs::read(root.path().join(names::META_PROPERTIES)).unwrap();
        let journal = dirs.journal(0);
        let logs = [create(&dirs, 0), create(&dirs, 1)];
        for name in names::JOURNAL {
            add(&dirs, &logs[0], &SECRET.repeat(100));
            journal.clear().unwrap();
            assert!(has_secret(&root.path().join(name)));
        }
        dirs.delete(logs[0].partition(), MonotonicMs(0)).unwrap();
        dirs.purge_deleted(MonotonicMs(u64::MAX), || false);
        assert!(journal.trim().unwrap());
        if is_busy {
            add(&dirs, &logs[1], "a");
        }
        assert_eq!(journal.trim().unwrap(), is_busy);
        assert!(!has_secret(root.path()));
        assert_eq!(has_journal(root.path()), is_busy);
        assert_eq!(fs::read(root.path().join(names::META_PROPERTIES)).unwrap() != meta, is_busy);
        add(&dirs, &logs[1], "b");
    }
}

#[test]
fn a_start_removes_the_records_of_a_deleted_topic_even_after_an_interrupted_start() {
    for is_renamed in [false, true] {
        let root = memory_dir();
        let dirs = open_dirs(root.path());
        add(&dirs, &create(&dirs, 0), SECRET);
        drop(dirs);
        if is_renamed {
            let name = names::renamed_folder(&TopicPartition::new("t", 0), "delete");
            fs::rename(root.path().join("t-0"), root.path().join(name)).unwrap();
        }
        let dirs = open_dirs(root.path());
        dirs.load(|_, _| Claim::Deleted, NOW).unwrap();
        dirs.purge_deleted(MonotonicMs(0), || false);
        assert!(!has_secret(root.path()));
    }
}

/// Lists the calls on the journal's files and on `meta.properties`.
#[derive(Debug, Default)]
struct JournalCalls(Mutex<Vec<Operation>>);

impl Faults for JournalCalls {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let name = path.file_name().unwrap().to_str().unwrap();
        if names::JOURNAL.contains(&name) || name.starts_with(names::META_PROPERTIES) {
            self.0.lock().push(operation);
        }
        Ok(len)
    }
}

#[test]
fn a_commit_under_a_steady_load_is_one_write_and_one_sync_without_growth() {
    let root = memory_dir();
    let calls = Arc::new(JournalCalls::default());
    let disk = Disk::with_faults(calls.clone());
    let dirs = LogDirs::open_on(&disk, &[root.path().to_owned()], &dir_options()).unwrap();
    let log = create(&dirs, 0);
    for round in 0..12 {
        calls.0.lock().clear();
        for _ in 0..3 {
            add(&dirs, &log, "a");
        }
        if round >= 2 {
            assert_eq!(*calls.0.lock(), [Operation::Write, Operation::Sync].repeat(3), "{round}");
        }
        if round % 3 == 2 {
            assert!(dirs.journal(0).trim().unwrap());
        } else {
            dirs.journal(0).clear().unwrap();
        }
    }
}

#[test]
fn small_commits_to_a_new_journal_do_not_change_its_length() {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    let log = create(&dirs, 0);
    let mut lengths = Vec::new();
    for _ in 0..100 {
        add(&dirs, &log, "a");
        lengths.push(fs::metadata(root.path().join(names::JOURNAL[0])).unwrap().len());
    }
    assert_eq!(lengths, [lengths[0]; 100]);
}
