//! Default clients leave a node that is cut off from its peers, even if it is their only bootstrap
//! address. Operators can still ask that node what is wrong.

use std::time::Duration;

use compat_tests::faults::namespace;
use compat_tests::recovery::case::{Case, Fault};
use compat_tests::recovery::test_bed::Layout;
use compat_tests::setup::Tool;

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

    case.assert_victim_returns();
}
