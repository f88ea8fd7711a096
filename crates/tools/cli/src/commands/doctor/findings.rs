//! The results of the checks of `gofka doctor`, one per row.

use std::fmt::Display;

use gofka_admin::List;

/// The rows, and how many of them make the command fail.
pub(crate) struct Findings {
    pub(crate) list: List,
    pub(crate) wrong: usize,
}

impl Findings {
    pub(crate) fn new() -> Self {
        Self { list: List::new(&["check", "result", "detail"]), wrong: 0 }
    }

    pub(crate) fn ok(&mut self, check: impl Into<String>, detail: impl Display) {
        self.list.push([check.into().into(), "ok".into(), detail.to_string().into()]);
    }

    /// Reports something that may be intentional. A warning does not make the command fail.
    pub(crate) fn warn(&mut self, check: impl Into<String>, detail: impl Display) {
        self.list.push([check.into().into(), "warning".into(), detail.to_string().into()]);
    }

    pub(crate) fn wrong(&mut self, check: impl Into<String>, detail: impl Display) {
        self.wrong += 1;
        self.list.push([check.into().into(), "wrong".into(), detail.to_string().into()]);
    }
}
