//! The check for groups that are past the end of a partition, and so would skip new records.

use gofka_admin::Result;
use gofka_admin::groups::{self, lag};
use gofka_client::Offsets;
use gofka_client::blocking::Client;

use super::findings::Findings;

const CHECK: &str = "group offsets";

/// Any node can coordinate a group, and a request to one that does not respond waits for long.
pub(super) fn check(client: &mut Client, all_nodes_respond: bool, findings: &mut Findings) {
    if !all_nodes_respond {
        findings.warn(CHECK, "not checked, because a node does not respond");
    } else if let Err(why) = compare_with_ends(client, findings) {
        findings.warn(CHECK, format!("not checked: {why}"));
    }
}

fn compare_with_ends(client: &mut Client, findings: &mut Findings) -> Result<()> {
    let ids = client.ids()?;
    let listing = groups::names(client, ids)?;
    let past_ends = lag::past_ends(client, &listing.groups, Offsets::new())?;

    for past_end in &past_ends.found {
        findings.wrong(CHECK, past_end.warning());
    }
    if let Some(why) = listing.warning.or(past_ends.why_incomplete) {
        findings.warn(CHECK, format!("not all groups were checked: {why}"));
    } else if past_ends.found.is_empty() && !listing.groups.is_empty() {
        findings.ok(CHECK, "no group that this client can list is past the end of a partition");
    }
    Ok(())
}
