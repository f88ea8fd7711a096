//! The regular expression of `matches`. It is compiled once, and gives up instead of becoming slow.

use std::cell::RefCell;

use regex_automata::Input;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, WhichCaptures};

const PROGRAM_BYTES_MAX: usize = 256 << 10;
/// The states of one pattern. A search that fills them twice is given up.
const STATES_BYTES_MAX: usize = 2 << 20;

/// Why a regular expression cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PatternError {
    #[error("the regular expression is invalid: {0}")]
    Invalid(String),
    #[error("the regular expression is too large. Use fewer repetitions, or [0-9] instead of \\d")]
    TooLarge,
}

pub(crate) struct Pattern {
    automaton: DFA,
    states: RefCell<Cache>,
}

impl Pattern {
    pub(crate) fn new(pattern: &str) -> Result<Self, PatternError> {
        let syntax = regex_automata::util::syntax::parse(pattern).map_err(|error| {
            let text = error.to_string();
            PatternError::Invalid(text.rsplit("error: ").next().unwrap_or_default().to_owned())
        })?;

        let limits = thompson::Config::new()
            .nfa_size_limit(Some(PROGRAM_BYTES_MAX))
            .which_captures(WhichCaptures::None);
        let program = thompson::Compiler::new().configure(limits).build_from_hir(&syntax);
        let limits = DFA::config()
            .cache_capacity(STATES_BYTES_MAX)
            .minimum_cache_clear_count(Some(1))
            .unicode_word_boundary(true);
        let automaton = DFA::builder()
            .configure(limits)
            .build_from_nfa(program.map_err(|_| PatternError::TooLarge)?)
            .map_err(|_| PatternError::TooLarge)?;

        Ok(Self { states: RefCell::new(automaton.create_cache()), automaton })
    }

    /// `None` if the search has given up.
    pub(crate) fn is_in(&self, text: &str) -> Option<bool> {
        let mut states = self.states.borrow_mut();
        if states.clear_count() > 0 {
            states.reset(&self.automaton);
        }

        let found = self.automaton.try_search_fwd(&mut states, &Input::new(text).earliest(true));
        found.ok().map(|found| found.is_some())
    }
}
