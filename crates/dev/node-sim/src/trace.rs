//! Sums up everything that happens, so that two runs can be compared.

use std::fmt::Arguments;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

pub(crate) struct Trace {
    hasher: DefaultHasher,
    events: u64,
    prints: bool,
}

impl Trace {
    pub(crate) fn new(prints: bool) -> Self {
        Self { hasher: DefaultHasher::new(), events: 0, prints }
    }

    /// Adds an event. Only its time and its `data` count, because its text would be slow to make.
    pub(crate) fn add(&mut self, now: Duration, text: Arguments<'_>, data: impl Hash) {
        (now, data).hash(&mut self.hasher);
        self.events += 1;

        if self.prints {
            println!("{:.6} {text} [{:016x}]", now.as_secs_f64(), self.hasher.finish());
        }
    }

    pub(crate) fn describe(&self) -> String {
        format!("{} events with the checksum {:016x}", self.events, self.hasher.finish())
    }
}
