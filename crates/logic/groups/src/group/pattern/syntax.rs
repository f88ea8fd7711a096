//! A parser for RE2 syntax as implemented by RE2/J 1.8. The `regex-syntax` parser differs: it lacks
//! `\Q`, treats `[a&&b]` and `\<` as operators, and treats `\d`, `\w` and `\b` as Unicode-aware.
//!
//! Called by `Pattern::new`. Topic names have no line breaks, and only match or no match matters,
//! so line and greediness flags are parsed but have no effect.

use std::collections::BTreeSet;

use regex_syntax::hir::{Hir, Look, Repetition};

use super::PatternError::{self, Syntax, TooComplex};
use super::classes::Set;

/// The maximum nesting depth of groups and repetitions.
const DEPTH_MAX: usize = 100;
const REPEAT_MAX: u32 = 1_000;

const BAD_ESCAPE: PatternError = Syntax("invalid escape sequence");
const BAD_RANGE: PatternError = Syntax("invalid character class range");
const BAD_GROUP: PatternError = Syntax("invalid or unsupported Perl syntax");

/// A part of an expression, and how deep it is.
type Part = (Hir, usize);

pub(super) fn parse(text: &str) -> Result<Hir, PatternError> {
    let mut parser = Parser { rest: text, folds: false, names: BTreeSet::new() };
    let (whole, _) = parser.alternatives(0)?;
    if parser.rest.is_empty() { Ok(whole) } else { Err(Syntax("unexpected )")) }
}

struct Parser<'a> {
    rest: &'a str,
    /// `(?i)`
    folds: bool,
    names: BTreeSet<&'a str>,
}

impl<'a> Parser<'a> {
    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    /// Returns the text before the next `end`, and skips `end`.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let (before, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(before)
    }

    /// Parses up to the end of the text, or of the group at depth `level`.
    fn alternatives(&mut self, level: usize) -> Result<Part, PatternError> {
        if level > DEPTH_MAX {
            return Err(TooComplex);
        }
        let mut alternatives = vec![self.sequence(level)?];
        while self.eat("|") {
            alternatives.push(self.sequence(level)?);
        }
        let (all, depth) = join(alternatives, Hir::alternation);
        Ok((all, depth + 1))
    }

    fn sequence(&mut self, level: usize) -> Result<Part, PatternError> {
        let mut parts: Vec<Part> = Vec::new();
        let mut was_repeated = false;
        while !self.rest.is_empty() && !self.rest.starts_with(['|', ')']) {
            let Some((min, max)) = self.repetition()? else {
                self.atom(level, &mut parts)?;
                was_repeated = false;
                continue;
            };
            self.eat("?");
            if std::mem::replace(&mut was_repeated, true) {
                return Err(Syntax("invalid nested repetition operator"));
            }
            let (part, depth) =
                parts.pop().ok_or(Syntax("missing argument to repetition operator"))?;
            if depth > DEPTH_MAX {
                return Err(TooComplex);
            }
            let repeated = Repetition { min, max, greedy: true, sub: Box::new(part) };
            parts.push((Hir::repetition(repeated), depth + 1));
        }
        Ok(join(parts, Hir::concat))
    }

    /// The minimum and maximum count, if a repetition comes next. A brace that does not start a
    /// repetition is a literal.
    fn repetition(&mut self) -> Result<Option<(u32, Option<u32>)>, PatternError> {
        for (sign, min, max) in [("*", 0, None), ("+", 1, None), ("?", 0, Some(1))] {
            if self.eat(sign) {
                return Ok(Some((min, max)));
            }
        }
        let Some(inner) = self.rest.strip_prefix('{') else { return Ok(None) };
        let rest = inner.trim_start_matches(|it: char| it.is_ascii_digit() || it == ',');
        let bounds = &inner[..inner.len() - rest.len()];
        let (min, max) = bounds.split_once(',').unwrap_or((bounds, bounds));
        let (Some(rest), Some(min)) = (rest.strip_prefix('}'), count(min)) else { return Ok(None) };
        if !max.is_empty() && count(max).is_none() {
            return Ok(None);
        }
        let max = count(max);
        if min > REPEAT_MAX || max.is_some_and(|max| max < min || max > REPEAT_MAX) {
            return Err(Syntax("invalid repeat count"));
        }
        self.rest = rest;
        Ok(Some((min, max)))
    }

    /// Parses the next atom into `parts`. Flags add no part, and a quotation adds any number.
    fn atom(&mut self, level: usize, parts: &mut Vec<Part>) -> Result<(), PatternError> {
        const ANCHORS: [(&str, Look); 6] = [
            ("^", Look::Start),
            ("\\A", Look::Start),
            ("$", Look::End),
            ("\\z", Look::End),
            ("\\b", Look::WordAscii),
            ("\\B", Look::WordAsciiNegate),
        ];
        if let Some((_, look)) = ANCHORS.into_iter().find(|(sign, _)| self.eat(sign)) {
            parts.push((Hir::look(look), 0));
        } else if self.eat("(") {
            parts.extend(self.group(level + 1)?);
        } else if self.eat("\\Q") {
            let quoted = self.until("\\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
            parts.extend(quoted.chars().map(|it| (self.range(it.into(), it.into()).into_hir(), 0)));
        } else {
            let set = if self.eat(".") {
                Set::ALL
            } else if self.eat("[") {
                self.class()?
            } else if let Some(set) = self.escaped_class()? {
                set
            } else {
                self.character().map(|it| self.range(it, it))?
            };
            parts.push((set.into_hir(), 0));
        }
        Ok(())
    }

    /// Parses a group after its opening parenthesis; `None` if it only sets flags.
    fn group(&mut self, level: usize) -> Result<Option<Part>, PatternError> {
        let folded_before = self.folds;
        if self.eat("?P<") || self.eat("?<") {
            let is_word = |name: &&str| {
                !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
            };
            let name = self.until(">").filter(is_word).ok_or(Syntax("invalid named capture"))?;
            if !self.names.insert(name) {
                return Err(Syntax("duplicate capture group name"));
            }
        } else if self.eat("?") && self.flags()? == ')' {
            return Ok(None);
        }
        let inner = self.alternatives(level)?;
        self.folds = folded_before;
        if self.eat(")") { Ok(Some(inner)) } else { Err(Syntax("missing closing )")) }
    }

    /// Parses flags and returns the character that ends them.
    fn flags(&mut self) -> Result<char, PatternError> {
        let (mut clears, mut lacks_flag) = (false, false);
        loop {
            match self.next().ok_or(BAD_GROUP)? {
                'i' => (self.folds, lacks_flag) = (!clears, false),
                'm' | 's' | 'U' => lacks_flag = false,
                '-' if !clears => (clears, lacks_flag) = (true, true),
                end @ (':' | ')') if !lacks_flag => return Ok(end),
                _ => return Err(BAD_GROUP),
            }
        }
    }

    /// Parses a character class after its opening bracket.
    fn class(&mut self) -> Result<Set, PatternError> {
        let negates = self.eat("^");
        let mut set = self.class_item()?;
        while !self.eat("]") {
            set = set.union(self.class_item()?);
        }
        Ok(set.negated(negates))
    }

    fn class_item(&mut self) -> Result<Set, PatternError> {
        if self.rest.starts_with("[:") && self.rest.contains(":]") {
            let name = self.until(":]").and_then(|it| it.strip_prefix("[:")).ok_or(BAD_RANGE)?;
            return self.named(name, false, Set::posix);
        }
        if let Some(set) = self.escaped_class()? {
            return Ok(set);
        }
        let from = self.character()?;
        let to =
            if !self.rest.starts_with("-]") && self.eat("-") { self.character()? } else { from };
        if to < from { Err(BAD_RANGE) } else { Ok(self.range(from, to)) }
    }

    /// `\d`, `\PL` and the like, if one comes next.
    fn escaped_class(&mut self) -> Result<Option<Set>, PatternError> {
        let letter = self.rest.strip_prefix('\\').and_then(|rest| rest.chars().next());
        let Some(letter) = letter.filter(|it| "dDsSwWpP".contains(*it)) else { return Ok(None) };
        self.rest = &self.rest[2..];
        let negates = letter.is_ascii_uppercase();
        if let Some(set) = Set::perl(letter.to_ascii_lowercase()) {
            return Ok(Some(set.negated(negates)));
        }
        let name = if self.eat("{") {
            self.until("}")
        } else {
            self.rest.get(..1).filter(|it| self.eat(it))
        };
        self.named(name.ok_or(BAD_RANGE)?, negates, Set::unicode).map(Some)
    }

    fn named(
        &self,
        name: &str,
        negates: bool,
        find: fn(&str) -> Option<Set>,
    ) -> Result<Set, PatternError> {
        let (name, negates) = name.strip_prefix('^').map_or((name, negates), |it| (it, !negates));
        Ok(find(name).ok_or(BAD_RANGE)?.folded(self.folds).negated(negates))
    }

    fn range(&self, from: u32, to: u32) -> Set {
        Set::range(from, to).folded(self.folds)
    }

    /// The code point of one character, which may be escaped.
    fn character(&mut self) -> Result<u32, PatternError> {
        if !self.eat("\\") {
            return self.next().map(u32::from).ok_or(Syntax("missing closing ]"));
        }
        let octal = self.rest.bytes().take(3).take_while(|it| matches!(it, b'0'..=b'7')).count();
        // A single digit would be a backreference.
        if octal > 1 || self.rest.starts_with('0') {
            return self.number(octal, 8);
        }
        match self.next().ok_or(Syntax("trailing backslash at end of expression"))? {
            'x' if self.eat("{") => {
                let number = self.number(self.rest.find('}').ok_or(BAD_ESCAPE)?, 16);
                self.eat("}");
                number
            }
            'x' => self.number(2, 16),
            'a' => Ok(0x07),
            't' => Ok(0x09),
            'n' => Ok(0x0a),
            'v' => Ok(0x0b),
            'f' => Ok(0x0c),
            'r' => Ok(0x0d),
            other if other.is_ascii_alphanumeric() => Err(BAD_ESCAPE),
            other => Ok(other.into()),
        }
    }

    /// Parses a code point of `digits` digits.
    fn number(&mut self, digits: usize, radix: u32) -> Result<u32, PatternError> {
        let (digits, rest) = self.rest.split_at_checked(digits).ok_or(BAD_ESCAPE)?;
        self.rest = rest;
        let number = u32::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'));
        number.filter(|number| *number <= u32::from(char::MAX)).ok_or(BAD_ESCAPE)
    }
}

/// Parses a repetition bound: digits without a leading zero.
fn count(text: &str) -> Option<u32> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_number && (text == "0" || !text.starts_with('0'))).then(|| text.parse().unwrap_or(u32::MAX))
}

fn join(parts: Vec<Part>, by: fn(Vec<Hir>) -> Hir) -> Part {
    let depth = parts.iter().map(|(_, depth)| *depth).max().unwrap_or(0);
    (by(parts.into_iter().map(|(part, _)| part).collect()), depth)
}
