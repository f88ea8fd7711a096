//! `gofka doctor --slow`: the slowest requests of all nodes, and where their time went.

use gofka_admin::slow_requests::{STAGES, list};
use gofka_admin::trace;

use crate::{ClusterFlags, Output, Stop};

/// Prints the `count` slowest requests, then fails if a node did not report its requests.
pub(crate) fn run(cluster: &ClusterFlags, output: Output, count: usize) -> Result<(), Stop> {
    let mut client = cluster.access()?.connect()?;
    let ids = client.ids()?;
    let mut reported = trace::slowest(&mut client, &ids)?;
    reported.all.truncate(count);
    let mut list = list(&reported.all);
    if output.is_table() {
        // `spent_in` gives the same information and fits a terminal.
        list.leave_out(&STAGES);
        list.leave_out(&["long_poll_ms"]);
    }
    output.print_found(&list)?;
    if reported.problems.is_empty() { Ok(()) } else { Err(reported.problems.join("; ").into()) }
}
