//! How a node reaches the store: options of S3, new keys, and who may read a directory.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use compat_tests::object_store::Action::{Drop, Hold, Pass, Status};
use compat_tests::object_store::Operation::{Delete, Put};
use compat_tests::object_store::TestStore;

use super::test_bed::{RECORDS, TestBed, wait_for, wait_until};
use super::topic::{BATCH_BYTES, EARLIEST_LOCAL, Topic};

const PROBE: &str = "/probe/";

#[test]
fn other_users_cannot_read_a_directory_store() {
    let bed = TestBed::start(&[]);
    let mut topic = bed.tiered_topic("orders", 1);
    let (url, owner) = (bed.store.url(), bed.store.keys("/owner").remove(0));
    let dir = Path::new(url.trim_start_matches("file://")).join(owner.trim_end_matches("/owner"));
    let mode = || dir.metadata().expect("a directory").permissions().mode() & 0o777;
    assert_eq!(mode(), 0o700);
    // Release 0.3.0 has left it so.
    fs::set_permissions(&dir, Permissions::from_mode(0o755)).expect("its own directory");
    topic.write_old(1);
    wait_for(&0o750, mode);
    wait_until(|| bed.node.output().contains("removed other users' access"));
}

#[test]
fn uploads_have_the_headers_of_object_lock_kms_and_temporary_keys() {
    let mut bed = TestBed::with_proxy(&[("remote.storage.checksum", "sha256")]);
    bed.tiered_topic("orders", 1).assert_records(0..1);
    let was_sent = |bed: &TestBed, header: &str| {
        let requests = bed.proxy().requests().into_iter();
        requests.flat_map(|request| request.headers).any(|line| line.starts_with(header))
    };
    let uploads = bed.proxy().requests().into_iter().filter(|it| it.operation == Put);
    assert!(uploads.clone().count() > 1);
    for upload in uploads {
        assert!(
            upload.headers.iter().any(|it| it.starts_with("x-amz-checksum-sha256:")),
            "{upload:?}"
        );
    }
    // This MinIO has neither a key service nor that session, so it refuses these requests.
    for (name, value, header) in [
        ("kms.key.id", "alias/k", "x-amz-server-side-encryption-aws-kms-key-id: alias/k"),
        ("session.token", "t0ken", "x-amz-security-token: t0ken"),
    ] {
        bed.node.set(&format!("remote.storage.{name}"), value);
        bed.restart();
        Topic::open(&bed.node, "orders", 0).write_old(1);
        wait_until(|| was_sent(&bed, header));
    }
    assert!(!bed.node.output().contains("t0ken"), "{}", bed.node.output());
}

#[test]
fn new_keys_in_the_credentials_file_need_no_restart() {
    let mut bed = TestBed::on(TestStore::minio(), &[]);
    bed.tiered_topic("orders", 1);
    let (mut keys, file) = (bed.store.settings(), bed.node.data_dir().with_file_name("keys"));
    keys.retain(|(name, _)| name.ends_with(".key"));
    let write = |suffix: &str| {
        let lines = keys.iter().map(|(name, value)| [name, "=", value, suffix, "\r\n"].concat());
        fs::write(&file, lines.collect::<String>()).expect("a file");
    };
    write("-expired");
    for (name, _) in &keys {
        bed.node.unset(name);
    }
    bed.node.set("remote.storage.credentials.file", &file.display().to_string());
    bed.restart();
    let mut topic = Topic::open(&bed.node, "orders", 0);
    topic.write_old(1);
    wait_until(|| bed.node.output().contains("this node cannot use the object store"));
    write("");
    topic.wait_for_local_start(2);
    topic.assert_records(0..2);
}

#[test]
fn retention_frees_the_disk_while_uploads_hang_and_while_the_store_is_down_after_a_restart() {
    let mut bed = TestBed::with_proxy(&[("remote.storage.timeout.ms", "3600000")]);
    // Its oldest objects are in a manifest, which retention by size would read.
    let mut topic = bed.tiered_topic("orders", 40);
    let keep = |batches: i64| (batches * BATCH_BYTES).to_string();
    topic.alter(&[("retention.bytes", &keep(35))]);
    wait_for(&5, || topic.start());

    bed.proxy().apply(Hold, Put, RECORDS);
    topic.write_new(2);
    wait_until(|| !bed.proxy().held().is_empty());
    topic.write_new(38);
    wait_for(&45, || topic.offset(EARLIEST_LOCAL));

    bed.node.kill();
    bed.proxy().set_rule(|_| Drop);
    bed.node.resume();
    let mut topic = Topic::open(&bed.node, "orders", 0);
    topic.write_new(10);
    wait_for(&55, || topic.offset(EARLIEST_LOCAL));
    bed.proxy().heal();
    topic.wait_for_uploads(89);
    topic.assert_records(55..90);
}

/// A failed upload makes the node test the store with a small object, which it cannot delete.
fn bed_whose_write_tests_fail(settings: &[(&str, &str)]) -> TestBed {
    let bed = TestBed::with_proxy(settings);
    let mut topic = bed.tiered_topic("orders", 1);
    bed.proxy().set_rule(|it| {
        if it.operation == Delete || it.is(Put, RECORDS) { Status(403) } else { Pass }
    });
    topic.write_old(1);
    wait_until(|| bed.proxy().count(Put, PROBE) >= 3);
    assert!(!bed.store.keys(PROBE).is_empty());
    bed
}

#[test]
fn a_write_test_that_succeeds_deletes_the_object_of_the_failed_ones() {
    let without_sweeps = ("remote.storage.delete.delay.ms", "3600000");
    let bed = bed_whose_write_tests_fail(&[without_sweeps]);
    assert_eq!(bed.store.keys(PROBE).len(), 1);
    bed.proxy().heal();
    wait_for(&Vec::new(), || bed.store.keys(PROBE));
}

#[test]
fn a_sweep_deletes_the_object_of_a_write_test_that_a_crash_has_interrupted() {
    let mut bed = bed_whose_write_tests_fail(&[]);
    bed.node.kill();
    bed.proxy().heal();
    bed.node.resume();
    wait_for(&Vec::new(), || bed.store.keys(PROBE));
}
