//! Patterns and replacements as Java writes them, for the rules that make short names.
//!
//! Called by `principal_mapping.rs` and `kerberos_name.rs`. Patterns take time in proportion to a
//! name's length, whatever they are.

use regex_lite::{Regex, RegexBuilder};

/// What a pattern may take in memory, and so in time: `(.{99}){99}` would take more.
const PATTERN_BYTES_MAX: usize = 256 << 10;
/// Pieces of a name that a pattern may match. For each of them the rest of the name is looked at.
pub(crate) const PIECES_MAX: usize = 100;

/// What a pattern's matches become.
#[derive(Clone, Debug)]
pub(crate) struct Substitution {
    pattern: Regex,
    /// As the library writes it.
    replacement: String,
    names_unknown_group: bool,
}

/// What becomes of small letters and capitals.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Kept,
    Lower,
    Upper,
}

impl Case {
    /// By what ends a rule: nothing, `L` or `U`.
    pub(crate) fn of(letter: &str) -> Option<Self> {
        match letter {
            "" => Some(Self::Kept),
            "L" => Some(Self::Lower),
            "U" => Some(Self::Upper),
            _ => None,
        }
    }

    pub(crate) fn apply(self, name: String) -> String {
        match self {
            Self::Kept => name,
            Self::Lower => name.to_lowercase(),
            Self::Upper => name.to_uppercase(),
        }
    }
}

/// The pattern, when nothing may stand before or behind it.
pub(crate) fn whole(pattern: &str) -> Result<Regex, String> {
    compile(&format!("^(?:{pattern})$"))
}

fn compile(pattern: &str) -> Result<Regex, String> {
    RegexBuilder::new(pattern).size_limit(PATTERN_BYTES_MAX).build().map_err(|error| {
        format!(
            "{error}. Of Java's patterns there is no look-ahead or look-behind, no \\1 and no \\p"
        )
    })
}

impl Substitution {
    pub(crate) fn new(pattern: &str, replacement: &str) -> Result<Self, String> {
        let pattern = compile(pattern)?;
        let (replacement, names_unknown_group) = template(replacement, pattern.captures_len() - 1)
            .ok_or("behind a $ stands the number of a group; \\$ is the letter")?;
        Ok(Self { pattern, replacement, names_unknown_group })
    }

    /// Whether the replacement has the number of no group, which stays as text.
    pub(crate) fn names_unknown_group(&self) -> bool {
        self.names_unknown_group
    }

    pub(crate) fn replace_first(&self, name: &str) -> String {
        self.pattern.replace(name, &self.replacement).into_owned()
    }

    /// Replaces each piece that the pattern matches. As in Java, it may be nothing, also right
    /// behind another piece, which is why the library does not do it. `None` for too many.
    pub(crate) fn replace_all(&self, name: &str) -> Option<String> {
        let (mut short, mut pieces) = (String::new(), 0);
        let (mut done, mut next) = (0, 0);
        while next <= name.len()
            && let Some(found) = self.pattern.captures_at(name, next)
        {
            let piece = found.get(0)?;
            pieces += 1;
            if pieces > PIECES_MAX {
                return None;
            }
            short.push_str(&name[done..piece.start()]);
            found.expand(&self.replacement, &mut short);
            done = piece.end();
            next = done;
            if piece.is_empty() {
                next += name[done..].chars().next().map_or(1, char::len_utf8);
            }
        }
        Some(short + &name[done..])
    }
}

/// A replacement of Java's as the library writes it: `$1` is `${1}`, and `\$` is `$$`. What has the
/// number of no group is text; whether there is such a one.
fn template(replacement: &str, groups: usize) -> Option<(String, bool)> {
    let (mut text, mut has_unknown) = (String::new(), false);
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        if letter != '$' {
            let letter = if letter == '\\' { letters.next()? } else { letter };
            text.push(letter);
            if letter == '$' {
                text.push(letter);
            }
            continue;
        }
        let mut group = letters.next()?.to_digit(10)? as usize;
        // More digits belong to the number for as long as there is such a group.
        while let Some(digit) = letters.peek().and_then(|next| next.to_digit(10))
            && group * 10 + digit as usize <= groups
        {
            group = group * 10 + digit as usize;
            letters.next();
        }
        has_unknown |= group > groups;
        let written = if group <= groups { format!("${{{group}}}") } else { format!("$${group}") };
        text.push_str(&written);
    }
    Some((text, has_unknown))
}
