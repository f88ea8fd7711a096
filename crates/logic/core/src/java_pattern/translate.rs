//! Rewrites a pattern of `java.util.regex` in the syntax of `fancy-regex`.
//!
//! The two differ in small ways, so the result relies on none of them: punctuation is written by
//! its code, classes are spelled out, groups have no names, and flags are applied here.

use super::{classes, group_named};

const NESTING_MAX: usize = 50;
const UNCLOSED_CLASS: &str = "a character class has no closing ]";
const UNCLOSED_GROUP: &str = "the parentheses of the pattern do not match";

/// The translated pattern, and the name of each capturing group.
pub(super) fn translate(pattern: &str) -> Result<(String, Vec<Option<String>>), String> {
    let mut translator = Translator {
        rest: &unquoted(pattern),
        out: String::new(),
        flags: String::new(),
        outer_flags: Vec::new(),
        groups: Vec::new(),
    };
    while let Some(letter) = translator.next_token() {
        translator.atom(letter)?;
    }
    if !translator.outer_flags.is_empty() {
        return Err(UNCLOSED_GROUP.to_owned());
    }
    Ok((translator.out, translator.groups))
}

/// Replaces the text between `\Q` and `\E` by the codes of its characters.
fn unquoted(pattern: &str) -> String {
    let (mut out, mut rest) = (String::new(), pattern);
    while let Some((before, after)) = rest.split_once('\\') {
        out.push_str(before);
        if let Some(quoted) = after.strip_prefix('Q') {
            let (quoted, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            out.extend(quoted.chars().map(code));
            rest = after;
        } else {
            let length = after.chars().next().map_or(0, char::len_utf8);
            out.extend(["\\", &after[..length]]);
            rest = &after[length..];
        }
    }
    out + rest
}

fn code(letter: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(letter))
}

/// What a backslash introduces, inside and outside of a class.
enum Escape {
    Letter(char),
    /// A class with its brackets.
    Class(String),
}

struct Translator<'a> {
    rest: &'a str,
    out: String,
    /// The letters of the flags that are set.
    flags: String,
    /// The flags to restore at the end of each open group.
    outer_flags: Vec<String>,
    groups: Vec<Option<String>>,
}

impl<'a> Translator<'a> {
    fn has(&self, flag: char) -> bool {
        self.flags.contains(flag)
    }

    fn ignores_unicode_case(&self) -> bool {
        self.has('i') && (self.has('u') || self.has('U'))
    }

    fn next(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    /// The next character that the flag `x` does not skip.
    fn next_token(&mut self) -> Option<char> {
        loop {
            match self.next()? {
                '#' if self.has('x') => {
                    self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
                }
                letter if self.has('x') && letter.is_ascii_whitespace() => {}
                letter => return Some(letter),
            }
        }
    }

    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn until(&mut self, end: char) -> Result<&'a str, String> {
        let split = self.rest.split_once(end);
        let (taken, rest) = split.ok_or_else(|| format!("the pattern lacks a closing {end}"))?;
        self.rest = rest;
        Ok(taken)
    }

    fn atom(&mut self, letter: char) -> Result<(), String> {
        let translated = match letter {
            '(' => return self.group(),
            ')' => {
                self.flags = self.outer_flags.pop().ok_or(UNCLOSED_GROUP)?;
                ")".to_owned()
            }
            '[' if self.ignores_unicode_case() => format!("(?i:{})", self.class(0)?),
            '[' => self.class(0)?,
            '{' => self.repetition()?,
            '*' | '+' | '?' if self.out.ends_with('(') => {
                return Err(format!("{letter} has nothing to repeat"));
            }
            '*' | '+' | '?' | '|' => letter.to_string(),
            '.' if self.has('s') => "(?s:.)".to_owned(),
            '.' if self.has('d') => r"[^\n]".to_owned(),
            '.' => r"[^\n\r\x85\x{2028}\x{2029}]".to_owned(),
            '^' | '$' if self.has('m') => format!("(?m:{letter})"),
            '^' => r"\A".to_owned(),
            '$' => r"\z".to_owned(),
            '\\' => self.escape_outside_class()?,
            _ => self.literal(letter),
        };
        self.out.push_str(&translated);
        Ok(())
    }

    fn literal(&self, letter: char) -> String {
        if self.ignores_unicode_case() {
            format!("(?i:{})", code(letter))
        } else if self.has('i') && letter.is_ascii_alphabetic() {
            format!("[{}]", self.range(letter, letter))
        } else {
            code(letter)
        }
    }

    /// The members of a class from `first` to `last`. The flag `i` alone applies to ASCII only.
    fn range(&self, first: char, last: char) -> String {
        let mut members = format!("{}-{}", code(first), code(last));
        if self.has('i') {
            let letters = ('A'..='z').filter(char::is_ascii_alphabetic);
            for letter in letters.filter(|it| (first..=last).contains(it)) {
                members.extend([letter.to_ascii_lowercase(), letter.to_ascii_uppercase()]);
            }
        }
        members
    }

    fn repetition(&mut self) -> Result<String, String> {
        let counts = self.until('}')?;
        let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
        let is_number = |text: &str| text.bytes().all(|it| it.is_ascii_digit());
        if least.is_empty() || !is_number(least) || !is_number(most) {
            return Err(r"a repetition must be {N}, {N,} or {N,M}. Write \{ for a brace".to_owned());
        }
        Ok(format!("{{{counts}}}"))
    }

    fn group(&mut self) -> Result<(), String> {
        if self.outer_flags.len() >= NESTING_MAX {
            return Err(format!("the pattern has more than {NESTING_MAX} nested groups"));
        }
        let outer = self.flags.clone();
        let kinds = ["?:", "?=", "?!", "?>", "?<=", "?<!"];
        let kind = if let Some(kind) = kinds.into_iter().find(|kind| self.skip(kind)) {
            kind
        } else if self.skip("?<") || self.skip("?P<") {
            let name = self.until('>')?;
            self.groups.push(Some(name.to_owned()));
            ""
        } else if self.skip("?") {
            if self.read_flags()? == ')' {
                return Ok(());
            }
            "?:"
        } else {
            self.groups.push(None);
            ""
        };
        self.outer_flags.push(outer);
        self.out.extend(["(", kind]);
        Ok(())
    }

    /// Applies flags such as `i-s`, and returns the character that ends them.
    fn read_flags(&mut self) -> Result<char, String> {
        let mut is_set = true;
        loop {
            match self.next().ok_or(UNCLOSED_GROUP)? {
                end @ (':' | ')') => return Ok(end),
                '-' => is_set = false,
                flag @ ('i' | 'd' | 'm' | 's' | 'u' | 'x' | 'U') => {
                    self.flags.retain(|it| it != flag);
                    self.flags.extend(is_set.then_some(flag));
                }
                other => return Err(format!("the flag (?{other}) is unknown or not supported")),
            }
        }
    }

    /// Translates a class whose opening bracket has been read.
    fn class(&mut self, depth: usize) -> Result<String, String> {
        if depth >= NESTING_MAX {
            return Err(format!("the pattern has more than {NESTING_MAX} nested classes"));
        }
        let mut class = if self.skip("^") { "[^" } else { "[" }.to_owned();
        let empty = class.len();
        loop {
            let members = match self.next_token().ok_or(UNCLOSED_CLASS)? {
                ']' if class.len() > empty => return Ok(class + "]"),
                '[' => self.posix_brackets().map_or_else(|| self.class(depth + 1), Ok)?,
                '&' if self.skip("&") => "&&".to_owned(),
                '\\' => match self.escape()? {
                    Escape::Class(members) => members,
                    Escape::Letter(first) => self.range_from(first)?,
                },
                first => self.range_from(first)?,
            };
            class.push_str(&members);
        }
    }

    /// Java has no `[:alpha:]`. It keeps its POSIX meaning here, because 0.2.0 accepts it.
    fn posix_brackets(&mut self) -> Option<String> {
        let (name, rest) = self.rest.strip_prefix(':')?.split_once(":]")?;
        regex_syntax::ast::ClassAsciiKind::from_name(name.trim_start_matches('^'))?;
        self.rest = rest;
        Some(format!("[[:{name}:]]"))
    }

    /// A hyphen makes a range only between two single characters, so `[\w-.]` has none.
    fn range_from(&mut self, first: char) -> Result<String, String> {
        if self.rest.starts_with("-]") || self.rest.starts_with("-[") || !self.skip("-") {
            return Ok(self.range(first, first));
        }
        let last = match self.next().ok_or(UNCLOSED_CLASS)? {
            '\\' => self.escape()?,
            last => Escape::Letter(last),
        };
        match last {
            Escape::Letter(last) if first <= last => Ok(self.range(first, last)),
            _ => Err(format!("the range that starts with {first:?} has no valid end")),
        }
    }

    fn escape_outside_class(&mut self) -> Result<String, String> {
        for (java, translated) in [
            ("A", r"\A"),
            ("z", r"\z"),
            ("Z", r"\z"),
            ("b", r"\b"),
            ("B", r"\B"),
            ("R", r"(?:\r\n|[\n-\r\x85\x{2028}\x{2029}])"),
        ] {
            if self.skip(java) {
                return Ok(translated.to_owned());
            }
        }
        if let Some(group) = self.backreference()? {
            return Ok(format!(r"(?{}:\{group})", if self.has('i') { "i" } else { "" }));
        }
        Ok(match self.escape()? {
            Escape::Letter(letter) => self.literal(letter),
            Escape::Class(class) => class,
        })
    }

    fn backreference(&mut self) -> Result<Option<usize>, String> {
        if self.skip("k<") {
            let name = self.until('>')?;
            let unknown = || format!("the pattern has no group that is named {name}");
            return group_named(&self.groups, name).map(Some).ok_or_else(unknown);
        }
        if self.rest.starts_with('0') {
            return Ok(None);
        }
        // Further digits belong to the number as long as such a group exists.
        let largest = self.groups.len().max(9) as u32;
        Ok(self.number(10, usize::MAX, largest).map(|group| group as usize))
    }

    /// Reads up to `digits_max` digits, as long as the number does not exceed `largest`.
    fn number(&mut self, radix: u32, digits_max: usize, largest: u32) -> Option<u32> {
        let mut number = None;
        for _ in 0..digits_max {
            let digit = self.rest.chars().next().and_then(|it| it.to_digit(radix));
            let longer = digit.map(|digit| number.unwrap_or(0) * radix + digit);
            let Some(longer) = longer.filter(|longer| *longer <= largest) else { break };
            number = Some(longer);
            self.next();
        }
        number
    }

    fn escape(&mut self) -> Result<Escape, String> {
        let letter = self.next().ok_or("the pattern ends with a backslash")?;
        let (is_unicode, lower) = (self.has('U'), letter.to_ascii_lowercase());
        let members = if lower == 'p' {
            let name = if self.skip("{") { self.until('}')?.to_owned() } else { self.one_letter() };
            Some(classes::property(&name, is_unicode, self.has('i'))?)
        } else {
            classes::shorthand(lower, is_unicode).map(str::to_owned)
        };
        if let Some(members) = members {
            let negation = if letter == lower { "" } else { "^" };
            return Ok(Escape::Class(format!("[{negation}{members}]")));
        }
        let number = match letter {
            'a' => Some(0x07),
            'e' => Some(0x1b),
            'f' => Some(0x0c),
            'n' => Some(0x0a),
            'r' => Some(0x0d),
            't' => Some(0x09),
            'c' => self.next().map(|it| u32::from(it) ^ 0x40),
            '0' => self.number(8, 3, 0xff),
            'x' if self.skip("{") => u32::from_str_radix(self.until('}')?, 16).ok(),
            'x' => self.number(16, 2, 0xff),
            'u' => self.number(16, 4, 0xffff),
            _ => (!letter.is_ascii_alphanumeric()).then_some(letter.into()),
        };
        let unknown = || format!(r"the escape \{letter} is invalid or not supported");
        number.and_then(char::from_u32).map(Escape::Letter).ok_or_else(unknown)
    }

    fn one_letter(&mut self) -> String {
        self.next().map(String::from).unwrap_or_default()
    }
}
