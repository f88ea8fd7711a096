//! The journal of a busy node: a directory that needs it is not used without it, and an idle node
//! removes it.

use std::fs;
use std::path::PathBuf;

use compat_tests::broker::{Broker, Kind};
use compat_tests::fixture::journal::{JOURNAL_FILES, MARKER};
use compat_tests::process::eventually;
use compat_tests::raw::{Client, NONE};
use compat_tests::shell;
use compat_tests::time_limits::HANG;

fn needs_journal(broker: &Broker) -> bool {
    let meta = fs::read_to_string(broker.data_dir().join("meta.properties"));
    meta.expect("a node's file").contains(MARKER)
}

fn journal_files(broker: &Broker) -> [PathBuf; 2] {
    JOURNAL_FILES.map(|name| broker.data_dir().join(name))
}

/// A node that has just used its journal. Several producers keep it busy even on a slow disk.
fn busy_node() -> Broker {
    const PARTITIONS: i32 = 8;
    let broker = Broker::start(Kind::Gofka, &[("durability", "fsync")]);
    let address = broker.address();
    assert_eq!(Client::connect(address).create("orders", PARTITIONS, &[]), NONE);
    let is_busy = eventually(HANG, || {
        std::thread::scope(|scope| {
            for partition in 0..PARTITIONS {
                scope.spawn(move || {
                    let mut client = Client::connect(address);
                    for _ in 0..50 {
                        assert_eq!(client.send("orders", partition, &[b"record"]).0, NONE);
                    }
                });
            }
        });
        needs_journal(&broker)
    });
    assert!(is_busy, "{}", broker.output());
    broker
}

#[test]
fn a_start_and_the_offline_commands_notice_a_missing_journal() {
    let mut broker = busy_node();
    broker.kill();
    let [file, _] = journal_files(&broker);
    let bytes = fs::read(&file).expect("the journal");
    fs::remove_file(&file).expect("its own file");
    let said = broker.start_in_vain();
    assert!(said.contains(".gofka_journal_0 is missing") && said.contains(MARKER), "{said}");

    let dir = broker.data_dir().display().to_string();
    let export = shell::run(&format!("log export --log.dirs {dir} --to {dir}.export"), "");
    assert!(export.complaint.contains(".gofka_journal_0 is missing"), "{export:?}");
    let dump = shell::run(&format!("log dump {dir}/orders-0"), "");
    assert!(dump.status.success() && dump.complaint.contains("needs its journal"), "{dump:?}");

    fs::write(&file, bytes).expect("its own file");
    broker.resume();
    broker.stop();
    assert!(!needs_journal(&broker));
}

#[test]
fn an_idle_node_removes_its_journal() {
    let broker = busy_node();
    let is_removed = eventually(HANG, || !journal_files(&broker).iter().any(|file| file.exists()));
    assert!(is_removed && !needs_journal(&broker), "{}", broker.output());
}
