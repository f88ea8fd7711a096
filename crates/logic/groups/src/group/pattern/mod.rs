//! Regular expression subscriptions, with RE2/J's syntax and semantics, matched against whole topic
//! names.
//!
//! Called by the handler of ConsumerGroupHeartbeat. A client's expression costs bounded memory and
//! time: the automaton is built lazily, and matching fails if it repeatedly exceeds its memory
//! limit.

mod classes;
mod syntax;

use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::{Anchored, Input};
use regex_syntax::hir::{Hir, Look};

/// The longest expression, in bytes.
const TEXT_BYTES_MAX: usize = 32_000;
/// The memory limit for an expression with its repetitions expanded.
const PROGRAM_BYTES_MAX: usize = 1 << 20;
/// The memory limit for the automaton's states, and how often it may be reached.
const STATES_BYTES_MAX: usize = 2 << 20;
const OVERFLOWS_MAX: usize = 4;

/// Why an expression is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// Invalid RE2 syntax, with RE2's description of the error.
    #[error("{0}")]
    Syntax(&'static str),
    /// The expression is too long, too deeply nested, or too large when expanded.
    #[error("it is too complex")]
    TooComplex,
}

/// An expression that is ready to match.
#[derive(Debug)]
pub struct Pattern {
    automaton: DFA,
    states: Cache,
}

impl Pattern {
    /// Parses and compiles `text`.
    pub fn new(text: &str) -> Result<Self, PatternError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(PatternError::TooComplex);
        }
        let whole = Hir::concat(vec![syntax::parse(text)?, Hir::look(Look::End)]);
        let limits = thompson::Config::new()
            .utf8(false)
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(PROGRAM_BYTES_MAX));
        let program = thompson::Compiler::new().configure(limits).build_from_hir(&whole);
        let limits = DFA::config()
            .cache_capacity(STATES_BYTES_MAX)
            .minimum_cache_clear_count(Some(OVERFLOWS_MAX));
        let automaton = DFA::builder()
            .configure(limits)
            .build_from_nfa(program.map_err(|_| PatternError::TooComplex)?)
            .map_err(|_| PatternError::TooComplex)?;
        Ok(Self { states: automaton.create_cache(), automaton })
    }

    /// Whether it matches all of a topic's `name`.
    pub fn matches(&mut self, name: &str) -> Result<bool, PatternError> {
        let input = Input::new(name).anchored(Anchored::Yes).earliest(true);
        let found = self.automaton.try_search_fwd(&mut self.states, &input);
        found.map(|found| found.is_some()).map_err(|_| PatternError::TooComplex)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, name: &str) -> Result<bool, PatternError> {
        Pattern::new(pattern)?.matches(name)
    }

    #[test]
    fn whole_names_are_matched_as_re2_does() {
        for (pattern, matched, not) in [
            ("orders", "orders", "orders2"),
            ("a|ab", "ab", "abc"),
            ("^orders\\..*$", "orders.eu", "ordersXeu"),
            ("\\d+-\\w*", "12-a_1", "12-a.1"),
            ("a\\b.b", "a-b", "a_b"),
            ("(?i)ord(?-i:ers)", "ORDers", "ordERS"),
            ("(?i)[^a]", "b", "A"),
            ("\\Qa.b\\E.", "a.bc", "axbc"),
            ("[a&&b]", "a", "c"),
            ("[[:upper:]\\d_-]{2,3}", "A-1", "A-1_"),
            ("[]a]", "a", "b"),
            ("\\p{Lu}\\PL\\p{^Greek}", "A1b", "a1b"),
            ("\\141\\x62\\x{63}", "abc", "141"),
            ("a{,2}|b", "b", "aa"),
            ("(?P<one>a)(?<two>b+?)", "abb", "a"),
            (".*-.{36}", "t-123e4567-e89b-12d3-a456-426614174000", "t-1"),
        ] {
            assert_eq!(matches(pattern, matched), Ok(true), "{pattern} {matched}");
            assert_eq!(matches(pattern, not), Ok(false), "{pattern} {not}");
        }
    }

    #[test]
    fn syntax_that_re2_lacks_is_refused() {
        for pattern in [
            "(a",
            "a)",
            "[a",
            "[b-a]",
            "*a",
            "a**",
            "a++",
            "a{1001}",
            "a{2,1}",
            "a\\",
            "(a)\\1",
            "(?=a)",
            "(?!a)",
            "(?<=a)",
            "(?x)a",
            "\\Z",
            "\\u0061",
            "\\p{Alpha}",
            "[[:no:]]",
            "(?<n>a)(?<n>b)",
        ] {
            assert!(matches!(Pattern::new(pattern), Err(PatternError::Syntax(_))), "{pattern}");
        }
    }

    #[test]
    fn an_expression_that_costs_too_much_is_refused() {
        let deep = format!("{}a{}", "(".repeat(5_000), ")".repeat(5_000));
        for pattern in [deep, format!("a{}", "*(?i)".repeat(5_000)), "((a{999}){999}){999}".into()]
        {
            assert_eq!(Pattern::new(&pattern).err(), Some(PatternError::TooComplex));
        }
        let mut pattern = Pattern::new(".*1.{60}").unwrap();
        let name = |number: u64| format!("{:b}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        assert!((0..100_000).any(|number| pattern.matches(&name(number)).is_err()));
    }
}
