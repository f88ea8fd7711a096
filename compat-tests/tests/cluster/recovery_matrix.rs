//! The faults of `cargo xtask recovery` as tests of the search: every default client recovers,
//! the node returns, and no acknowledged record is lost. The node is also the active controller.

use std::time::Duration;

use compat_tests::faults::namespace;
use compat_tests::recovery::case::{Case, Fault};
use compat_tests::recovery::drive::FileSystem::{self, Ext4, Xfs};
use compat_tests::recovery::test_bed::{DriveUse, Layout};
use compat_tests::setup::Tool;

fn check_layout(fault: Fault, layout: Layout) {
    if !namespace::is_private() {
        let tools = [Tool::Probes, Tool::Drive, Tool::Kcat];
        return namespace::test_again_with_disks(&tools, Duration::from_secs(600));
    }
    let mut case = Case::start(fault, Layout { controller_fails: true, ..layout });
    case.assert_recovery();
    case.assert_victim_returns();
}

fn check(fault: Fault, file_system: FileSystem, threads: usize) {
    check_layout(fault, Layout { threads, ..fault.layout(file_system) });
}

#[test]
fn clients_recover_from_a_kill() {
    check(Fault::Kill, Ext4, 16);
}

#[test]
fn clients_recover_from_a_freeze() {
    check(Fault::Freeze, Ext4, 16);
}

#[test]
fn clients_recover_from_a_cut() {
    check(Fault::CutOff, Ext4, 16);
}

#[test]
fn clients_recover_from_a_one_way_cut() {
    check(Fault::OneWayCut, Ext4, 2);
}

#[test]
fn clients_recover_from_a_hung_ext4_data_disk() {
    check(Fault::HungDataDisk, Ext4, 2);
}

#[test]
fn clients_recover_from_a_hung_xfs_data_disk() {
    check(Fault::HungDataDisk, Xfs, 16);
}

#[test]
fn clients_recover_from_a_hung_ext4_metadata_disk() {
    check(Fault::HungMetadataDisk, Ext4, 16);
}

#[test]
fn clients_recover_from_a_hung_xfs_metadata_disk() {
    check(Fault::HungMetadataDisk, Xfs, 2);
}

#[test]
fn clients_recover_from_changed_addresses() {
    check(Fault::ChangedAddress, Ext4, 2);
}

#[test]
fn clients_leave_a_node_whose_only_disk_hangs() {
    let drive = Some((DriveUse::Everything, Ext4));
    check_layout(Fault::HungDataDisk, Layout { drive, ..Layout::default() });
}
