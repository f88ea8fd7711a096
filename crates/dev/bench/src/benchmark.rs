//! What a benchmark consists of: how it is measured, how often and in which mode, and the rows that
//! it adds to the table of results.

use super::run::Run;

/// One benchmark, which may measure several values.
pub(super) struct Benchmark {
    /// The name for `--only`.
    pub(super) name: &'static str,
    /// What each row of the table calls the load.
    pub(super) workload: &'static str,
    pub(super) repeat: Repeat,
    pub(super) mode: Mode,
    pub(super) measure: fn(&mut Run<'_>) -> Result<(), String>,
    pub(super) rows: &'static [Row],
}

/// How often a benchmark is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repeat {
    /// Two rounds, for a benchmark that takes minutes.
    Twice,
    /// Every round that the command asks for.
    EveryRound,
}

/// The durability of an acknowledged record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The record is in memory, as with the defaults of Apache Kafka.
    PageCache,
    /// The record is on disk, as on Apache Kafka with `flush.messages=1`.
    Fsync,
}

/// One line of the table.
pub(super) struct Row {
    /// The name under which `measure` adds the value.
    pub(super) key: &'static str,
    /// What the value is, with its unit. With the workload, it is clear without other rows.
    pub(super) name: &'static str,
}

impl Mode {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::PageCache => "page-cache",
            Self::Fsync => "fsync",
        }
    }
}

pub(super) const fn row(key: &'static str, name: &'static str) -> Row {
    Row { key, name }
}
