//! Regex replacements in Java's syntax, for the rules that map names to principals.
//!
//! Called by `principal_mapping.rs` and `kerberos_name.rs`.

use gofka_core::java_pattern::{JavaPattern, TooSlow};

/// The maximum number of matches in one name. Each match may scan the rest of the name.
pub(crate) const PIECES_MAX: usize = 100;

/// A pattern and the replacement for its matches.
#[derive(Clone, Debug)]
pub(crate) struct Substitution {
    pub(crate) pattern: JavaPattern,
    replacement: Vec<Piece>,
}

#[derive(Clone, Debug)]
enum Piece {
    Letter(char),
    Group(usize),
}

/// The case conversion of a rule.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Kept,
    Lower,
    Upper,
}

impl Case {
    /// Parses the suffix of a rule: nothing, `L` or `U`.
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

impl Substitution {
    pub(crate) fn new(pattern: &str, replacement: &str) -> Result<Self, String> {
        let pattern = JavaPattern::new(pattern)?;
        let replacement = pieces(replacement, &pattern).ok_or(
            "a $ in the replacement must be followed by the number of a group, or by its name in \
             braces. Write \\$ for a dollar sign",
        )?;
        Ok(Self { pattern, replacement })
    }

    /// Whether the replacement refers to a group that does not exist. Such a reference stays text.
    pub(crate) fn names_unknown_group(&self) -> bool {
        let groups = self.pattern.group_count();
        self.replacement.iter().any(|it| matches!(it, Piece::Group(group) if *group > groups))
    }

    /// Replaces the first match, or all of them. The regex library is not used for replacing
    /// because, as in Java, an empty match may directly follow another match.
    pub(crate) fn replace(&self, name: &str, is_global: bool) -> Result<String, TooSlow> {
        let (mut short, mut count) = (String::new(), 0);
        let (mut done, mut next) = (0, 0);
        while next <= name.len()
            && (is_global || count == 0)
            && let Some(found) = self.pattern.find(name, next)?
            && let Some(whole) = found.get(0)
        {
            count += 1;
            if count > PIECES_MAX {
                return Err(TooSlow);
            }
            short.push_str(&name[done..whole.start()]);
            for piece in &self.replacement {
                match *piece {
                    Piece::Letter(letter) => short.push(letter),
                    Piece::Group(group) if group > self.pattern.group_count() => {
                        short.extend(["$", &group.to_string()]);
                    }
                    Piece::Group(group) => short.extend(found.get(group).map(|it| it.as_str())),
                }
            }
            done = whole.end();
            next = done;
            if whole.start() == whole.end() {
                next += name[done..].chars().next().map_or(1, char::len_utf8);
            }
        }
        Ok(short + &name[done..])
    }
}

/// Parses a replacement: `$1` and `${name}` are groups, and a backslash escapes any character.
fn pieces(replacement: &str, pattern: &JavaPattern) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        pieces.push(match letter {
            '\\' => Piece::Letter(letters.next()?),
            '$' if letters.next_if_eq(&'{').is_some() => {
                let name: String =
                    std::iter::from_fn(|| letters.next_if(|it| *it != '}')).collect();
                letters.next()?;
                Piece::Group(pattern.group_named(&name)?)
            }
            '$' => {
                let mut group = letters.next()?.to_digit(10)? as usize;
                // Further digits belong to the group number as long as such a group exists.
                while let Some(digit) = letters.peek().and_then(|next| next.to_digit(10))
                    && group * 10 + digit as usize <= pattern.group_count()
                {
                    group = group * 10 + digit as usize;
                    letters.next();
                }
                Piece::Group(group)
            }
            _ => Piece::Letter(letter),
        });
    }
    Some(pieces)
}
