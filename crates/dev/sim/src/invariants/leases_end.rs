//! The lease of a broker ends on time when a firewall rejects its packets: a refused connection
//! does not prove that the other nodes are down.

use std::time::Duration;

use gofka_core::ids::NodeId;
use gofka_core::leader_lease::times::LEADER_LEASE;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::time::Moment;

/// The clock of a machine may be two percent slow.
const DRIFT: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct LeasesEnd {
    /// The node behind the firewall, and since when its process has received nothing.
    rejected: Option<(NodeId, Moment)>,
}

impl Invariant for LeasesEnd {
    fn name(&self) -> &'static str {
        "a lease ends behind a firewall"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match (fact, self.rejected) {
            (Fact::Rejects(node), _) => self.rejected = node.map(|node| (node, history.now)),
            (Fact::Began { node }, Some((rejected, _))) if *node == rejected => {
                self.rejected = Some((rejected, history.now));
            }
            (Fact::HoldsLease { node }, Some((rejected, since))) if *node == rejected => {
                return holds(history.now <= since.after(LEADER_LEASE + DRIFT), || {
                    format!("node {node} has been cut off since {since}, and still holds its lease")
                });
            }
            _ => {}
        }
        Ok(())
    }
}
