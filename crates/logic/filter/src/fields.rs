//! The parts of a record that an expression reads. No other part is decoded or converted.

use std::collections::BTreeMap;

/// What is needed of one value. By default, that is nothing.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    /// Whether the value is needed with everything in it.
    pub(crate) is_whole: bool,
    members: BTreeMap<String, Self>,
}

impl Fields {
    /// Adds everything below `path`.
    pub(crate) fn add(&mut self, path: &[&str]) {
        let mut fields = self;
        for name in path {
            fields = fields.members.entry((*name).to_owned()).or_default();
        }
        fields.is_whole = true;
    }

    /// What is needed of the member `name`, if anything.
    pub(crate) fn member(&self, name: &str) -> Option<&Self> {
        if self.is_whole { Some(self) } else { self.members.get(name) }
    }
}
