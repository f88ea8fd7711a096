//! A client that got the response to a metadata change finds the change on the responding node.

use std::collections::BTreeMap;

use gofka_core::ids::{NodeId, Offset};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

#[derive(Default)]
pub(super) struct ReadYourWrites {
    /// Where the metadata ends that each node shows.
    shown: BTreeMap<NodeId, Offset>,
}

impl Invariant for ReadYourWrites {
    fn name(&self) -> &'static str {
        "you read what you wrote"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Applied { node, metadata, .. } => {
                self.shown.insert(*node, metadata.image.offset);
                Ok(())
            }
            Fact::Told { node, end } => {
                let shown = self.shown.get(node).copied().unwrap_or(Offset::ZERO);
                holds(*end <= shown, || {
                    format!("{node} tells of a change before {end}, and shows {shown}")
                })
            }
            _ => Ok(()),
        }
    }
}
