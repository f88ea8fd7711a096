//! Regular expressions in Java's syntax, as Kafka's settings contain them.
//!
//! `translate.rs` rewrites a pattern for `fancy-regex`. A pattern without lookaround, possessive
//! quantifiers and backreferences matches in linear time. Any other has a limit on backtracking.

mod classes;
#[cfg(test)]
mod tests;
mod translate;

use fancy_regex::{Captures, Regex, RegexBuilder};

/// The limit on the compiled size, and so on the time: `(a{999}){999}` would exceed it.
const COMPILED_BYTES_MAX: usize = 8 << 20;
const BACKTRACKS_MAX: usize = 100_000;

/// A compiled pattern.
#[derive(Clone, Debug)]
pub struct JavaPattern {
    anywhere: Regex,
    whole: Regex,
    /// The name of each capturing group, starting with group 1.
    groups: Vec<Option<String>>,
}

/// Matching has exceeded the limit on backtracking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooSlow;

impl JavaPattern {
    pub fn new(pattern: &str) -> Result<Self, String> {
        let (translated, groups) = translate::translate(pattern)?;
        let compile = |pattern: &str| {
            let mut builder = RegexBuilder::new(pattern);
            builder.delegate_size_limit(COMPILED_BYTES_MAX).backtrack_limit(BACKTRACKS_MAX);
            builder.build().map_err(|error| match error {
                // The position is one in the translated pattern.
                fancy_regex::Error::ParseError(_, why) => format!("the pattern is invalid: {why}"),
                other => format!("the pattern is too large or not supported: {other}"),
            })
        };
        let whole = compile(&format!(r"\A(?:{translated})\z"))?;
        Ok(Self { anywhere: compile(&translated)?, whole, groups })
    }

    /// Whether the pattern matches all of `text`, like Java's `Matcher.matches`.
    pub fn matches(&self, text: &str) -> Result<bool, TooSlow> {
        self.whole.is_match(text).map_err(|_| TooSlow)
    }

    /// The first match that begins at `start` or later.
    pub fn find<'a>(
        &self,
        text: &'a str,
        start: usize,
    ) -> Result<Option<Captures<'a, str>>, TooSlow> {
        self.anywhere.captures_from_pos(text, start).map_err(|_| TooSlow)
    }

    /// How many capturing groups the pattern has.
    pub fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// The number of the group with this name.
    pub fn group_named(&self, name: &str) -> Option<usize> {
        group_named(&self.groups, name)
    }
}

fn group_named(groups: &[Option<String>], name: &str) -> Option<usize> {
    groups.iter().position(|it| it.as_deref() == Some(name)).map(|index| index + 1)
}
