//! The place of an entry or a value in a cluster file.

use std::fmt;

use crate::Error;

/// The default is no line, for things that the file does not name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Line {
    /// The file's name in its directory. It is empty unless a directory is applied.
    pub file: &'static str,
    /// From 1 on.
    pub number: usize,
}

impl Line {
    pub fn is_in_file(self) -> bool {
        self.number > 0
    }

    /// `text`, after this line if there is one.
    pub fn before(self, text: impl fmt::Display) -> String {
        if self.is_in_file() { format!("{self}: {text}") } else { text.to_string() }
    }
}

impl From<usize> for Line {
    fn from(number: usize) -> Self {
        Self { file: "", number }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.file {
            "" => write!(f, "line {}", self.number),
            file => write!(f, "line {} of {file}", self.number),
        }
    }
}

/// Names the line of the file that has caused `error`.
pub(super) fn at_line(line: impl Into<Line>, error: impl Into<Error>) -> Error {
    error.into().after(line.into().before(""))
}
