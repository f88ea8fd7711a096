//! The parts of a record that an expression reads. No other part is decoded or converted.

/// What is needed of one value. By default, that is nothing.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    /// Whether the value is needed with everything in it.
    pub(crate) is_whole: bool,
    /// An expression names only a few.
    members: Vec<(String, Self)>,
}

impl Fields {
    /// Adds everything below `path`.
    pub(crate) fn add(&mut self, path: &[&str]) {
        let mut fields = self;
        for name in path {
            let known = fields.members.iter().position(|(known, _)| known == name);
            let index = known.unwrap_or_else(|| {
                fields.members.push(((*name).to_owned(), Self::default()));
                fields.members.len() - 1
            });
            fields = &mut fields.members[index].1;
        }
        fields.is_whole = true;
    }

    /// What is needed of the member `name`, if anything.
    pub(crate) fn member(&self, name: &str) -> Option<&Self> {
        if self.is_whole {
            return Some(self);
        }
        self.members.iter().find(|(known, _)| known == name).map(|(_, fields)| fields)
    }
}
