//! Compares two texts line by line.

use std::time::Duration;

use similar::{Algorithm, DiffTag, capture_diff_slices_deadline};

use crate::clock;

/// After this long, the comparison stops looking for common lines. The result is still correct.
const TIME_MAX: Duration = Duration::from_secs(2);

/// Which of the two texts has a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineKind {
    Same,
    Removed,
    Added,
}

impl LineKind {
    /// The name in JSON output.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Same => "same",
            Self::Removed => "removed",
            Self::Added => "added",
        }
    }
}

/// All lines of both texts, without their line ends. Removed lines precede their replacements.
pub fn diff<'a>(old: &'a str, new: &'a str) -> Vec<(LineKind, &'a str)> {
    let [old, new] = [old, new].map(|text| text.lines().collect::<Vec<_>>());
    let deadline = Some(clock::timer_now() + TIME_MAX);
    let mut lines = Vec::new();
    for operation in capture_diff_slices_deadline(Algorithm::Myers, &old, &new, deadline) {
        let (tag, in_old, in_new) = operation.as_tag_tuple();
        if tag == DiffTag::Equal {
            lines.extend(old[in_old].iter().map(|line| (LineKind::Same, *line)));
        } else {
            lines.extend(old[in_old].iter().map(|line| (LineKind::Removed, *line)));
            lines.extend(new[in_new].iter().map(|line| (LineKind::Added, *line)));
        }
    }
    lines
}
