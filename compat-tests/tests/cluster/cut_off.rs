//! Default clients leave a node that is cut off from its peers, even if it is their only bootstrap
//! address. Operators can still ask that node what is wrong.

use std::time::Duration;

use compat_tests::faults::namespace;
use compat_tests::recovery::case::{Case, Fault};
use compat_tests::recovery::test_bed::Layout;
use compat_tests::setup::Tool;
use compat_tests::shell;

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
