//! Tiered storage and backups with the object stores of the gate: SeaweedFS, a second S3
//! server, and Azurite, Microsoft's emulator of Azure Blob Storage.

use compat_tests::broker::{Broker, Kind};
use compat_tests::object_store::{TestStore, borrowed};
use compat_tests::partition_files;
use compat_tests::process::eventually;
use compat_tests::raw::{self, Client};
use compat_tests::shell::Shell;
use compat_tests::time_limits::HANG;
use serde_json::{Deserializer, Value};

const SETTINGS: [(&str, &str); 5] = [
    ("remote.log.manager.task.interval.ms", "100"),
    ("log.retention.check.interval.ms", "100"),
    ("remote.storage.delete.delay.ms", "0"),
    ("remote.backup.interval.ms", "500"),
    ("remote.backup.retention.ms", "0"),
];
const TOPIC_SETTINGS: [(&str, &str); 3] = [
    ("remote.storage.enable", "true"),
    ("internal.segment.bytes", "1024"),
    ("local.retention.ms", "1"),
];
/// Each record fills a segment. There are enough for a manifest, and all of them fit into a pipe.
const RECORDS: i64 = 50;

#[test]
fn seaweedfs_holds_tiered_records_and_backups() {
    check(&TestStore::seaweedfs());
}

#[test]
fn azurite_holds_tiered_records_and_backups() {
    check(&TestStore::azurite());
}

fn check(store: &TestStore) {
    let access = store.settings();
    let broker = Broker::start(Kind::Gofka, &[&borrowed(&access), &SETTINGS[..]].concat());
    let mut shell = Shell { broker };
    let mut client = Client::connect(shell.broker.address());
    assert_eq!(client.create("orders", 1, &TOPIC_SETTINGS), raw::NONE);
    let mut written = String::new();
    for offset in 0..RECORDS {
        let line = format!("{offset:0600}");
        assert_eq!(client.send("orders", 0, &[line.as_bytes()]), (raw::NONE, offset));
        written.extend([&line, "\n"]);
    }
    wait(&shell, store, "the records leave the disk", || {
        let files = partition_files::of(&shell.broker, "orders-0");
        let mut segments = files.iter().filter(|it| partition_files::has_extension(it, "log"));
        segments.all(|segment| segment.metadata().is_ok_and(|it| it.len() == 0))
    });
    assert_eq!(store.keys(".records").len() as i64, RECORDS);
    assert!(!store.keys(".manifest").is_empty());

    shell.broker.stop();
    shell.broker.resume();
    assert_eq!(shell.output("consume orders --to end", ""), written);
    wait(&shell, store, "there is one backup", || only_backup(store).is_some());
    let before = store.keys(".backup");

    shell.output("topic delete orders --yes", "");
    wait(&shell, store, "the topic's objects are deleted", || store.keys("/logs/").is_empty());
    wait(&shell, store, "a new backup replaces the old one", || {
        only_backup(store).is_some_and(|backup| !before.contains(&backup))
    });
}

/// The key of the backup that the `owner` object names, if the store has no other backup.
fn only_backup(store: &TestStore) -> Option<String> {
    let owner = store.read(store.keys("/owner").first()?);
    let owner: Value = Deserializer::from_slice(&owner).into_iter().next()?.expect("JSON");
    let backup = owner["owner"]["backup"].as_str()?;
    (store.keys(".backup") == [backup]).then(|| backup.to_owned())
}

fn wait(shell: &Shell, store: &TestStore, what: &str, is_done: impl FnMut() -> bool) {
    let output = || shell.broker.output();
    assert!(eventually(HANG, is_done), "expected: {what}\n{:#?}\n{}", store.keys(""), output());
}
