//! One row of a plan: how the cluster differs from the file, and what keeps it from changing.

use super::Line;

/// The risks that the user has accepted with flags.
#[derive(Clone, Copy, Debug, Default)]
pub struct Allowed {
    pub data_loss: bool,
    pub permission_loss: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    Create,
    Change,
    Remove,
}

/// Why a difference stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    DataLoss,
    PermissionLoss,
    /// No flag helps. The text says what the user can do.
    Manual(String),
}

#[derive(Clone, Debug)]
pub struct Difference {
    pub line: Line,
    pub action: Action,
    /// The kind of entry, such as `topic`.
    pub kind: &'static str,
    pub name: String,
    pub detail: String,
    pub obstacle: Option<Obstacle>,
}

/// The entry of the file that differences are about.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) kind: &'static str,
    pub(super) name: &'a str,
    pub(super) line: Line,
}

impl Entry<'_> {
    pub(super) fn differs(self, action: Action, detail: impl Into<String>) -> Difference {
        let Self { kind, name, line } = self;
        Difference {
            line,
            action,
            kind,
            name: name.to_owned(),
            detail: detail.into(),
            obstacle: None,
        }
    }
}

impl Difference {
    pub(super) fn unless(self, obstacle: Option<Obstacle>) -> Self {
        Self { obstacle, ..self }
    }

    pub(super) fn manually(self, advice: impl Into<String>) -> Self {
        self.unless(Some(Obstacle::Manual(advice.into())))
    }
}
