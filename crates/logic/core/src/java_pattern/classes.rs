//! Java's predefined character classes, in the syntax of `regex-syntax`.

/// The name in `\p{...}`, the ASCII class, and the class under the flag `U`.
const POSIX: [(&str, &str, &str); 13] = [
    ("ASCII", r"\x00-\x7f", r"\x00-\x7f"),
    ("Alnum", "a-zA-Z0-9", r"\p{Alphabetic}\d"),
    ("Alpha", "a-zA-Z", r"\p{Alphabetic}"),
    ("Blank", r"\x20\t", r"\p{Zs}\t"),
    ("Cntrl", r"\x00-\x1f\x7f", r"\p{Cc}"),
    ("Digit", "0-9", r"\d"),
    ("Graph", r"\x21-\x7e", r"[^\s\p{Cc}\p{Cn}]"),
    ("Lower", "a-z", r"\p{Lowercase}"),
    ("Print", r"\x20-\x7e", r"[^\p{Cc}\p{Cn}\p{Zl}\p{Zp}]"),
    ("Punct", r"\x21-\x2f\x3a-\x40\x5b-\x60\x7b-\x7e", r"\p{P}"),
    ("Space", r"\x20\t-\r", r"\s"),
    ("Upper", "A-Z", r"\p{Uppercase}"),
    ("XDigit", "0-9a-fA-F", r"\d\p{Hex_Digit}"),
];

/// The classes that are named after methods of `java.lang.Character`.
const OF_CHARACTER: [(&str, &str); 7] = [
    ("javaAlphabetic", r"\p{Alphabetic}"),
    ("javaDigit", r"\d"),
    ("javaLetter", r"\p{L}"),
    ("javaLetterOrDigit", r"\p{L}\d"),
    ("javaLowerCase", r"\p{Lowercase}"),
    ("javaUpperCase", r"\p{Uppercase}"),
    ("javaWhitespace", r"\x1c-\x1f[\s&&[^\x85\xa0\x{2007}\x{202f}]]"),
];

/// The members of `\d`, `\h`, `\s`, `\v` or `\w`.
pub(super) fn shorthand(letter: char, is_unicode: bool) -> Option<&'static str> {
    Some(match (letter, is_unicode) {
        ('d', false) => "0-9",
        ('d', true) => r"\d",
        ('s', false) => r"\x20\t-\r",
        ('s', true) => r"\s",
        ('w', false) => "a-zA-Z0-9_",
        ('w', true) => r"\w",
        ('h', _) => r"\t\p{Zs}\x{180e}",
        ('v', _) => r"\n-\r\x85\x{2028}\x{2029}",
        _ => return None,
    })
}

/// The members of `\p{name}`.
pub(super) fn property(name: &str, is_unicode: bool, ignores_case: bool) -> Result<String, String> {
    let (name, is_unicode) = name.strip_prefix("Is").map_or((name, is_unicode), |it| (it, true));
    let name = match name {
        "Lower" | "Upper" if ignores_case => "Alpha",
        "Lowercase" | "Uppercase" | "javaLowerCase" | "javaUpperCase" if ignores_case => "Cased",
        "Ll" | "Lu" | "Lt" if ignores_case => "LC",
        _ => name,
    };
    if let Some((_, ascii, unicode)) = POSIX.iter().find(|(known, ..)| *known == name) {
        return Ok((*if is_unicode { unicode } else { ascii }).to_owned());
    }
    if let Some((_, members)) = OF_CHARACTER.iter().find(|(known, _)| *known == name) {
        return Ok((*members).to_owned());
    }
    let members = format!(r"\p{{{name}}}");
    let is_plain = name.chars().all(|it| it.is_ascii_alphanumeric() || "_= ".contains(it));
    if is_plain && regex_syntax::parse(&members).is_ok() {
        return Ok(members);
    }
    Err(format!("the character class {members} is unknown or not supported"))
}
