//! Each term has one controller. Every node applies the same entries with the same result, and so
//! does a snapshot of them. A process's metadata never goes back.

use std::collections::BTreeMap;
use std::rc::Rc;

use gofka_core::ids::NodeId;
use gofka_raft::MetadataImage;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

#[derive(Default)]
pub(super) struct MetadataIsAgreedUpon {
    controllers: BTreeMap<u64, NodeId>,
    entries: Vec<(u64, Rc<MetadataImage>)>,
    applied: BTreeMap<NodeId, usize>,
}

impl Invariant for MetadataIsAgreedUpon {
    fn name(&self) -> &'static str {
        "metadata is agreed upon"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Elected { node, term } => {
                let first = *self.controllers.entry(*term).or_insert(*node);
                holds(first == *node, || format!("{first} and {node} lead in term {term}"))
            }
            Fact::Began { node } => {
                self.applied.remove(node);
                Ok(())
            }
            Fact::Applied { node, index, term, metadata } => {
                let before = self.applied.insert(*node, *index).unwrap_or(0);
                holds(*index == before + 1, || format!("{node} applies {index} after {before}"))?;
                let Some((same, image)) = self.entries.get(*index - 1) else {
                    self.entries.push((*term, Rc::clone(&metadata.image)));
                    return Ok(());
                };
                holds(same == term && *image == metadata.image, || {
                    format!("{node} has applied another entry {index} than others")
                })
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, history: &History) -> CheckResult {
        let image = &history.metadata.1;
        let mut again = MetadataImage { offset: image.offset, ..MetadataImage::default() };
        for record in image.to_records() {
            again.replay(&record).map_err(|error| error.to_string())?;
        }
        holds(again == **image, || "a snapshot does not give the same metadata".to_owned())
    }
}
