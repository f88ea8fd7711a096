//! A node whose drive hangs gives up what depends on that drive, reports the stall, and returns
//! with the drive. A slow drive changes nothing.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::thread;
use std::time::Duration;

use compat_tests::cluster::NODES;
use compat_tests::cluster::network::Network;
use compat_tests::faults::namespace;
use compat_tests::recovery::case::{Case, Fault};
use compat_tests::recovery::drive::FileSystem::{Ext4, Xfs};
use compat_tests::recovery::drive::{Drive, FileSystem};
use compat_tests::recovery::poll;
use compat_tests::recovery::test_bed::{DriveUse, Layout, TestBed};
use compat_tests::recovery::writer::Writer;
use compat_tests::setup::Tool;
use compat_tests::wire;
use serde_json::Value;

const STALLED: &str = "is stalled";
/// The default of `disk.stall.timeout.ms`.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);

fn run_in_namespaces() {
    let tools = [Tool::Drive, Tool::Probes, Tool::Kcat];
    namespace::test_again_with_disks(&tools, Duration::from_secs(400));
}

fn start(usage: DriveUse, file_system: FileSystem, threads: usize) -> TestBed {
    TestBed::start(Layout { threads, drive: Some((usage, file_system)), ..Layout::default() })
}

/// The body of one of the victim's HTTP pages. It is empty if the victim does not respond.
fn page(bed: &TestBed, path: &str) -> String {
    let response = wire::get(bed.victim_node().http_address(), path, Duration::from_secs(10));
    let response = response.unwrap_or_default();
    response.split_once("\r\n\r\n").map_or("", |(_, body)| body).to_owned()
}

fn is_healthy(body: &str) -> bool {
    serde_json::from_str::<Value>(body).is_ok_and(|health| health["status"] == "healthy")
}

fn wait_for_metric(bed: &TestBed, dir: &str, value: u8) {
    // The metadata log is in a subdirectory of the configured one.
    let series = format!("gofka_disk_stalled{{dir=\"{dir}");
    let end = format!("\"}} {value}");
    bed.wait_until(&format!("{series}{end}"), || {
        page(bed, "/metrics").lines().any(|line| line.starts_with(&series) && line.ends_with(&end))
    });
}

fn assert_stall_is_reported(bed: &mut TestBed) {
    let dir = bed.drive().path().display().to_string();
    bed.wait_until("the stall in the log", || {
        bed.victim_node().output().lines().any(|line| line.contains(STALLED) && line.contains(&dir))
    });
    bed.wait_until("the stall in /health", || {
        let body = page(bed, "/health");
        !is_healthy(&body) && body.contains(STALLED) && body.contains(&dir)
    });
    wait_for_metric(bed, &dir, 1);
    let (code, output) = bed.run_gofka(&["doctor"]);
    assert!(code == Some(1) && output.contains(STALLED), "doctor exits with {code:?}: {output}");
    let (_, output) = bed.run_gofka(&["cluster", "status"]);
    assert!(output.contains(STALLED), "{output}");
}

fn assert_no_stall_is_reported(bed: &mut TestBed) {
    let dir = bed.drive().path().display().to_string();
    wait_for_metric(bed, &dir, 0);
    bed.wait_until("a healthy node", || is_healthy(&page(bed, "/health")));
}

/// Lets the drive work again. The victim must then be able to lead, with all records.
fn assert_victim_returns(bed: &mut TestBed, writer: &Writer, replicas: usize) {
    bed.drive().resume();
    assert_no_stall_is_reported(bed);
    bed.make_victim_lead(&writer.topic, replicas);
    bed.wait_for_write(writer);
    bed.assert_nothing_lost(writer);
}

/// Creates topics until the victim puts one into its log directory `dir`.
fn create_in(bed: &TestBed, dir: &Path, prefix: &str, replicas: usize) -> Writer {
    (0..10)
        .map(|number| bed.create_topic(&format!("{prefix}{number}"), replicas))
        .find(|writer| dir.join(format!("{}-0", writer.topic)).exists())
        .unwrap_or_else(|| panic!("no new partition is placed in {}", dir.display()))
}

#[test]
fn the_test_drive_accepts_writes_but_completes_no_sync_while_it_hangs() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let network = Network::of(0);
    for file_system in FileSystem::ALL {
        let mut drive = Drive::new(&network, file_system);
        let mut file = File::create(drive.path().join("file")).unwrap();
        file.write_all(b"before").unwrap();
        file.sync_all().unwrap();
        drive.hang();
        file.write_all(b"during").unwrap();
        let sync = thread::spawn(move || file.sync_all());
        assert!(!poll(Duration::from_secs(1), || sync.is_finished()), "{file_system:?}");
        drive.resume();
        sync.join().unwrap().unwrap();
    }
}

#[test]
fn clients_leave_a_leader_whose_data_disk_hangs() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut case = Case::start(Fault::HungDataDisk, Fault::HungDataDisk.layout(Xfs));
    case.assert_recovery();
    assert_stall_is_reported(&mut case.bed);
    case.assert_victim_returns();
    assert_no_stall_is_reported(&mut case.bed);
}

#[test]
fn partitions_on_the_good_disk_keep_working() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut bed = start(DriveUse::SecondData, Ext4, 16);
    let bad_dir = bed.drive().path();
    let good_dir = bed.victim_node().data_dir();
    let bad = create_in(&bed, &bad_dir, "bad", NODES);
    let good = create_in(&bed, &good_dir, "good", NODES);
    // No other node can take this one over.
    let sole = create_in(&bed, &good_dir, "sole", 1);

    bed.drive().hang();
    assert_ne!(bed.wait_for_write(&bad), bed.victim);
    bed.wait_for_write(&sole);
    assert_stall_is_reported(&mut bed);
    for writer in [&good, &sole] {
        bed.wait_for_write(writer);
        bed.assert_nothing_lost(writer);
    }
    assert_victim_returns(&mut bed, &bad, NODES);
}

#[test]
fn the_healthy_one_of_two_replicas_becomes_the_leader() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut bed = start(DriveUse::SecondData, Ext4, 16);
    let dir = bed.drive().path();
    let writer = create_in(&bed, &dir, "pair", 2);

    bed.drive().hang();
    assert_eq!(bed.wait_for_write(&writer), bed.node_ids()[1]);
    bed.assert_nothing_lost(&writer);
    assert_stall_is_reported(&mut bed);
    assert_victim_returns(&mut bed, &writer, 2);
}

#[test]
fn a_controller_whose_disk_hangs_is_replaced() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut bed = TestBed::start(Fault::HungMetadataDisk.layout(Ext4));
    let writer = bed.create_topic("load", NODES);

    bed.restore_controller();
    bed.drive().hang();
    bed.wait_until("CreateTopics to succeed", || bed.can_create_topic());
    bed.wait_for("another controller", || {
        bed.admin()?.quorum().ok()?.filter(|quorum| quorum.leader != bed.victim as i32)
    });
    assert_stall_is_reported(&mut bed);
    bed.wait_for_write(&writer);
    assert_victim_returns(&mut bed, &writer, NODES);
    // The victim applies new metadata again.
    bed.create_topic("after", 1);
}

#[test]
fn a_sole_replica_keeps_leading() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut bed = start(DriveUse::Data, Xfs, 2);
    let sole = bed.create_topic("sole", 1);
    let replicated = bed.create_topic("replicated", NODES);

    bed.drive().hang();
    // This shows that the controller has acted on the stall.
    assert_ne!(bed.wait_for_write(&replicated), bed.victim);
    assert_stall_is_reported(&mut bed);
    bed.wait_for("the sole replica to lead", || {
        bed.partition("sole").filter(|partition| partition.leader == bed.victim as i32)
    });
    assert_victim_returns(&mut bed, &sole, 1);
}

#[test]
fn no_leader_changes_if_all_disks_stall() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut bed = start(DriveUse::Everything, Xfs, 2);
    let writer = bed.create_topic("load", NODES);
    let before = bed.wait_for("metadata", || bed.partition("load"));

    bed.drives().iter_mut().for_each(Drive::hang);
    bed.wait_until("the leader's decision", || {
        bed.victim_node().output().contains("most brokers have a stalled disk")
    });
    bed.drives().iter_mut().for_each(Drive::resume);

    assert_no_stall_is_reported(&mut bed);
    bed.wait_for_write(&writer);
    let after = bed.wait_for("metadata", || bed.partition("load"));
    let log = bed.cluster.output();
    assert_eq!((after.leader, after.epoch), (before.leader, before.epoch), "{log}");
    bed.assert_nothing_lost(&writer);
}

#[test]
fn a_slow_disk_causes_no_leader_change() {
    if !namespace::is_private() {
        return run_in_namespaces();
    }
    let mut bed = start(DriveUse::Data, Ext4, 2);
    let writer = bed.create_topic("load", NODES);
    let before = bed.wait_for("metadata", || bed.partition("load"));

    bed.drive().slow_down();
    poll(3 * STALL_TIMEOUT, || bed.wait_for_write(&writer) != bed.victim);
    let after = bed.wait_for("metadata", || bed.partition("load"));
    let log = bed.victim_node().output();
    assert_eq!((after.leader, after.epoch), (before.leader, before.epoch), "{log}");
    assert!(!log.contains(STALLED), "{log}");
    bed.assert_nothing_lost(&writer);
    assert_no_stall_is_reported(&mut bed);
}
