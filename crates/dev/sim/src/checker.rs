//! Receives every fact, keeps a hash of all and the most recent ones, and runs the invariants.

use std::collections::VecDeque;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::fact::Fact;
use crate::history::History;
use crate::invariants::{self, Invariant};
use crate::time::Moment;
use crate::world::Summary;

/// How many of the last facts a failure shows.
const SHOWN: usize = 60;

/// A world in which an invariant was violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The world's seed.
    pub seed: u64,
    /// The name of the invariant that found it. None where the code panicked, or the world did not
    /// come to rest.
    pub invariant: Option<&'static str>,
    /// The violation, and how it was detected.
    pub what: String,
    /// When.
    pub at: Moment,
    /// The last events.
    pub last: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.last {
            writeln!(f, "  {line}")?;
        }
        write!(f, "seed {} at {}: {}", self.seed, self.at, self.what)
    }
}

impl std::error::Error for Failure {}

pub(crate) struct Checker {
    seed: u64,
    /// Everything is printed as it happens.
    prints: bool,
    pub(crate) history: History,
    invariants: Vec<Box<dyn Invariant>>,
    hasher: DefaultHasher,
    facts: u64,
    last: VecDeque<(Moment, Fact)>,
    failure: Option<Failure>,
}

impl Checker {
    pub(crate) fn new(seed: u64, prints: bool) -> Self {
        Self {
            seed,
            prints,
            history: History::default(),
            invariants: invariants::all(),
            hasher: DefaultHasher::new(),
            facts: 0,
            last: VecDeque::new(),
            failure: None,
        }
    }

    pub(crate) fn tell(&mut self, at: Moment, fact: Fact) {
        if self.failure.is_some() {
            return;
        }
        self.facts += 1;
        (at, &fact).hash(&mut self.hasher);
        if self.prints {
            println!("{at} {fact}");
        }
        if self.last.len() == SHOWN {
            self.last.pop_front();
        }
        self.last.push_back((at, fact.clone()));
        self.history.now = at;
        let history = &self.history;
        let held = self.invariants.iter_mut().try_for_each(|invariant| {
            invariant.hear(&fact, history).map_err(|what| (invariant.name(), what))
        });
        match held {
            Ok(()) => self.history.take(fact),
            Err((name, what)) => self.failure = Some(self.broken(at, name, &what)),
        }
    }

    pub(crate) fn fail(&self, at: Moment, what: String) -> Failure {
        let last = self.last.iter().map(|(at, fact)| format!("{at} {fact}")).collect();
        Failure { seed: self.seed, invariant: None, what, at, last }
    }

    fn broken(&self, at: Moment, invariant: &'static str, what: &str) -> Failure {
        let failure = self.fail(at, format!("{invariant}: {what}"));
        Failure { invariant: Some(invariant), ..failure }
    }

    /// Fails once an invariant was violated.
    pub(crate) fn verdict(&self) -> Result<(), Failure> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// All is over and at rest.
    pub(crate) fn finish(&mut self, at: Moment) -> Result<Summary, Failure> {
        self.verdict()?;
        for invariant in &mut self.invariants {
            if let Err(what) = invariant.finish(&self.history) {
                let name = invariant.name();
                return Err(self.broken(at, name, &what));
            }
        }
        let acknowledged = self.history.acknowledged.len() as u64;
        let (trace, downloads) = (self.hasher.finish(), self.history.downloads);
        Ok(Summary { trace, facts: self.facts, acknowledged, downloads, end: at })
    }
}
