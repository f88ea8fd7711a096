//! Describes a command that needs more memory, so that a broker can refuse it (ADR 46).

/// An ID can have 32 KiB.
const NAME_CHARS_MAX: usize = 100;

/// A command would add to the state of a group or a transactional ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Growth {
    /// That group or ID, for messages.
    pub owner: String,
    /// Whether the command would create it.
    pub is_new: bool,
}

impl Growth {
    /// `kind` is a word such as "group".
    pub fn new(kind: &str, name: &str, is_new: bool) -> Self {
        let name: String = name.chars().take(NAME_CHARS_MAX).collect();
        Self { owner: format!("{kind} {name:?}"), is_new }
    }
}
