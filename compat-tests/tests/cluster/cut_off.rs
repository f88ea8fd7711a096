//! Default clients leave a node that is cut off from its peers, even if it is their only bootstrap
//! address. Operators can still ask that node what is wrong.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::cluster::NODES;
use compat_tests::faults::namespace;
use compat_tests::process::Process;
use compat_tests::recovery::case::{Case, Fault};
use compat_tests::recovery::poll;
use compat_tests::recovery::test_bed::{Layout, TestBed};
use compat_tests::setup::{self, Tool};
use compat_tests::{paths, shell};

#[test]
fn clients_leave_a_cut_off_node_that_still_responds_to_commands() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Probes, Tool::Kcat], Duration::from_secs(400));
    }
    let mut case = Case::start(Fault::CutOff, Layout::default());
    case.assert_recovery();

    // A command can learn of another node only from the victim's response.
    let other_node = case.bed.bootstrap(&case.bed.node_ids()[1..2]);
    let (code, output) = case.bed.run_gofka(&["cluster", "status"]);
    assert!(matches!(code, Some(0 | 1)) && output.contains(&other_node), "{code:?}: {output}");
    let (code, output) = case.bed.run_gofka(&["doctor"]);
    let response = format!("{} responds", case.bed.victim_node().bootstrap());
    assert!(code == Some(1) && output.contains(&response), "{code:?}: {output}");
    assert!(output.contains("no contact with the controller quorum"), "{output}");
    let from_outside = shell::run(&format!("doctor -b {other_node}"), "").out;
    assert!(from_outside.contains("no contact with the controller quorum"), "{from_outside}");

    case.assert_victim_returns();
}

#[test]
fn clients_leave_a_node_behind_a_firewall_that_refuses_connections() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Probes, Tool::Kcat], Duration::from_secs(400));
    }
    Case::start(Fault::Rejected, Layout::default()).assert_recovery();
}

#[test]
fn transactional_producers_leave_a_cut_off_leader() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Python], Duration::from_secs(400));
    }
    let bed = TestBed::start(Layout::default());
    bed.create_topic("orders", NODES);
    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("recovery/transactions.py"));
    python.args([&bed.bootstrap(&[bed.victim]), "orders"]);
    python.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut producers = Process::spawn(&mut python, None).unwrap();
    let mut lines = BufReader::new(producers.child().stdout.take().unwrap()).lines();
    assert_eq!(lines.next().expect("the first commits").unwrap(), "committed");

    bed.make_victim_lead("orders", NODES);
    bed.network().isolate(bed.victim);
    drop(producers.child().stdin.take());
    assert_eq!(lines.next().expect("the commits after the cut").unwrap(), "committed");
}

#[test]
fn a_consumer_stays_with_the_last_node_while_its_peers_are_down() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Kcat], Duration::from_secs(400));
    }
    let mut bed = TestBed::start(Layout::default());
    let writer = bed.create_topic("orders", NODES);
    let output = tempfile::tempfile().unwrap();
    let received = || output.metadata().unwrap().len();
    let mut kcat = Command::new("kcat");
    kcat.args(["-C", "-u", "-q", "-t", "orders", "-b", &bed.bootstrap(&[bed.victim])]);
    let mut kcat = Process::spawn(kcat.stdout(output.try_clone().unwrap()), None).unwrap();
    bed.wait_until("the first record", || received() > 0);

    for peer in bed.node_ids().into_iter().skip(1) {
        bed.cluster.nodes[peer].kill();
    }
    let has_exited = poll(Duration::from_secs(10), || kcat.child().try_wait().unwrap().is_some());
    assert!(!has_exited, "kcat has lost all its brokers");
    let before = received();
    bed.cluster.start_again();
    bed.wait_for_write(&writer);
    bed.wait_until("a record after the outage", || received() > before);
}
