//! Describes a command that needs more memory, so that a broker can refuse it (ADR 46).

/// An ID can have 32 KiB.
const NAME_CHARS_MAX: usize = 100;

/// A command would add to the state of a group or a transactional ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Growth {
    /// That group or ID, for messages.
    pub owner: String,
    pub kind: GrowthKind,
}

/// In the order in which a node that is short of memory refuses them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrowthKind {
    /// The command would create the group or ID.
    NewOwner,
    /// It would add offsets or members.
    Lasting,
    /// It would add partitions to a transaction, whose end frees them. It then has this many.
    Temporary { partitions: usize },
}

impl Growth {
    /// `noun` is a word such as "group".
    pub fn new(noun: &str, name: &str, kind: GrowthKind) -> Self {
        let name: String = name.chars().take(NAME_CHARS_MAX).collect();
        Self { owner: format!("{noun} {name:?}"), kind }
    }
}
