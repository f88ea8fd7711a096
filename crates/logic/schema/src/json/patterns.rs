//! Regular expressions in `pattern` and `patternProperties`, with limits on time and memory.
//!
//! Only a pattern with look-around or a backreference needs backtracking, which has a limit. All
//! other patterns match in linear time.

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, PatternOptions, ValidationOptions, Validator};
use serde_json::{Value, json};

use super::messages::quoted;

/// The length of all different patterns that are compiled for one schema or one comparison.
pub(super) const PATTERN_BYTES_MAX: usize = 256 << 10;
/// The steps that one match may go back.
const BACKTRACKS_MAX: usize = 100_000;
/// The memory of one automaton.
const AUTOMATON_BYTES_MAX: usize = 10 << 20;

/// Finds unbalanced brackets. It accepts everything else, because compiling is too costly for
/// `parse`, and because Confluent accepts Java's syntax, which is wider than JSON Schema's.
pub(super) fn check_syntax(pattern: &str) -> Result<(), String> {
    let (mut groups, mut in_class, mut balanced) = (0_usize, false, true);
    let mut rest = pattern.chars();
    while let Some(character) = rest.next() {
        match character {
            '\\' => match rest.next() {
                // Java quotes the text between `\Q` and `\E`.
                Some('Q') => rest = rest.as_str().split_once("\\E").map_or("", |x| x.1).chars(),
                escaped => balanced &= escaped.is_some(),
            },
            '[' => in_class = true,
            ']' => in_class = false,
            '(' if !in_class => groups += 1,
            ')' if !in_class => {
                balanced &= groups > 0;
                groups = groups.saturating_sub(1);
            }
            _ => {}
        }
    }
    if balanced && groups == 0 && !in_class {
        return Ok(());
    }
    Err(format!("the regular expression {} has an unmatched bracket or backslash", quoted(pattern)))
}

/// An estimate of the automata that a pattern compiles to. Look-around splits it into several.
pub(super) fn automata(pattern: &str) -> usize {
    let backreferences = ('1'..='9').filter(|digit| pattern.contains(&format!("\\{digit}")));
    let others = ["(?=", "(?!", "(?<", "(?>", "\\b", "\\B", "\\k"];
    if backreferences.count() == 0 && !others.iter().any(|token| pattern.contains(token)) {
        return 1;
    }
    1 + 2 * pattern.matches(['(', '|', '\\']).count()
}

/// An estimate of the states that a pattern compiles to. A count such as `{1,64}` multiplies them.
pub(super) fn states(pattern: &str) -> usize {
    let counts = pattern.split('{').skip(1).filter_map(|rest| {
        let bounds = rest.split_once('}')?.0.split(',');
        bounds.filter_map(|bound| bound.trim().parse::<usize>().ok()).max()
    });
    counts.fold(pattern.len(), |states, count| states.saturating_mul(count.max(1)))
}

/// The options of every validator. Each automaton of a pattern may take `automaton_bytes`.
pub(super) fn options(automaton_bytes: usize) -> ValidationOptions<'static> {
    let bytes = automaton_bytes.min(AUTOMATON_BYTES_MAX);
    let limits = PatternOptions::fancy_regex()
        .backtrack_limit(BACKTRACKS_MAX)
        .size_limit(bytes)
        .dfa_size_limit(bytes);
    jsonschema::options().offline().with_draft(Draft::Draft202012).with_pattern_options(limits)
}

/// One compiled pattern.
pub(super) struct Pattern(Validator);

impl Pattern {
    /// Returns `None` if the engine does not support the pattern, or if it is too large.
    pub(super) fn compile(pattern: &str, automaton_bytes: usize) -> Option<Self> {
        options(automaton_bytes).build(&json!({ "pattern": pattern })).ok().map(Self)
    }

    /// Returns `None` if the match reaches the limit of backtracking.
    pub(super) fn matches(&self, text: &str) -> Option<bool> {
        match self.0.validate(&Value::from(text)) {
            Ok(()) => Some(true),
            Err(error) if matches!(error.kind(), ValidationErrorKind::Pattern { .. }) => {
                Some(false)
            }
            Err(_) => None,
        }
    }
}
