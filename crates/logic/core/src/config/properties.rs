//! Java's properties format, as Kafka's `server.properties` uses it.
//!
//! Called by the server's `config/src/sources.rs`, and by commands for `--command-config`. Lines
//! that end with `\n`, `\r` or both, comments (`#`, `!`), `=`, `:` or blanks between key and value,
//! lines continued by a backslash, and the escapes `\t \n \r \f \\ \uXXXX`.

use std::iter::Peekable;
use std::str::Chars;

/// What Java takes for blanks within a line.
const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// The pairs of `text`, in order; a later one of the same key counts.
pub fn parse(text: &str) -> Result<Vec<(String, String)>, String> {
    Ok(numbered(text)?.into_iter().map(|(_, key, value)| (key, value)).collect())
}

/// The same with the number of the line in which each begins. A refusal begins with that, too.
pub fn numbered(text: &str) -> Result<Vec<(usize, String, String)>, String> {
    let mut pairs = Vec::new();
    for (number, line) in logical_lines(text) {
        let (key, value) = pair(&line).map_err(|why| format!("line {number}: {why}"))?;
        if !key.is_empty() {
            pairs.push((number, key, value));
        }
    }
    Ok(pairs)
}

/// Lines without comments and blanks, continued lines joined.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines = Vec::new();
    let mut pending: Option<(usize, String)> = None;
    for (index, natural) in text.replace("\r\n", "\n").split(['\n', '\r']).enumerate() {
        let trimmed = natural.trim_start_matches(BLANKS);
        if pending.is_none() && (trimmed.is_empty() || trimmed.starts_with(['#', '!'])) {
            continue;
        }
        let (number, mut line) = pending.take().unwrap_or((index + 1, String::new()));
        let backslashes = trimmed.len() - trimmed.trim_end_matches('\\').len();
        if backslashes % 2 == 1 {
            line.push_str(&trimmed[..trimmed.len() - 1]);
            pending = Some((number, line));
        } else {
            line.push_str(trimmed);
            lines.push((number, line));
        }
    }
    lines.extend(pending);
    lines
}

fn pair(line: &str) -> Result<(String, String), String> {
    let mut chars = line.chars().peekable();
    let key = take_until(&mut chars, |c| matches!(c, '=' | ':') || BLANKS.contains(&c))?;
    let blank = |c: &char| BLANKS.contains(c);
    while chars.next_if(blank).is_some() {}
    if chars.next_if(|c| matches!(c, '=' | ':')).is_some() {
        while chars.next_if(blank).is_some() {}
    }
    let value = take_until(&mut chars, |_| false)?;
    Ok((key, value.trim_end().to_owned()))
}

/// Letters up to one that ends them, without their escapes. Java's are of 16 bits: two of
/// `\uXXXX` may be one letter.
fn take_until(
    chars: &mut Peekable<Chars<'_>>,
    end: impl Fn(char) -> bool,
) -> Result<String, String> {
    let mut taken: Vec<u16> = Vec::new();
    while let Some(c) = chars.next_if(|c| !end(*c)) {
        let letter = match c {
            '\\' => match chars.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\x0c',
                Some('u') => {
                    taken.push(unicode(chars)?);
                    continue;
                }
                Some(other) => other,
                None => break,
            },
            _ => c,
        };
        taken.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    Ok(String::from_utf16_lossy(&taken))
}

fn unicode(chars: &mut Peekable<Chars<'_>>) -> Result<u16, String> {
    let digits: String = (0..4).map_while(|_| chars.next_if(char::is_ascii_hexdigit)).collect();
    if digits.len() < 4 {
        return Err("\\u must be followed by four hexadecimal digits. Write \\\\ for a backslash"
            .to_owned());
    }
    Ok(u16::from_str_radix(&digits, 16).expect("four hexadecimal digits"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_java_reads() {
        let cases = [
            ("a=b", "a", "b"),
            ("  a.b : c d ", "a.b", "c d"),
            ("a b", "a", "b"),
            ("a\t=\tb", "a", "b"),
            ("a = = b", "a", "= b"),
            ("a", "a", ""),
            ("a=", "a", ""),
            ("a=b=c", "a", "b=c"),
            ("a\\:b=c\\\\d", "a:b", "c\\d"),
            ("a\\ b=c", "a b", "c"),
            ("a=\\u0041\\tz", "a", "A\tz"),
            ("a=\\ud83d\\ude00", "a", "😀"),
            ("a=b,\\\n   c", "a", "b,c"),
            ("a=b,\\\r\n   c\r\n", "a", "b,c"),
            ("a=b,\\\r   c\r", "a", "b,c"),
            ("a=b\\\n\n", "a", "b"),
            ("a=b\\\n#c", "a", "b#c"),
            ("#\\\na=b\\", "a", "b"),
            ("listeners=PLAINTEXT://:9092", "listeners", "PLAINTEXT://:9092"),
        ];
        for (text, key, value) in cases {
            assert_eq!(parse(text).unwrap(), [(key.to_owned(), value.to_owned())], "{text:?}");
        }
    }

    #[test]
    fn lines_end_as_on_any_system() {
        for end in ["\n", "\r\n", "\r"] {
            let text = ["# x=y", "a=b", "", "c=d", ""].join(end);
            let of = |line, key: &str, value: &str| (line, key.to_owned(), value.to_owned());
            assert_eq!(numbered(&text).unwrap(), [of(2, "a", "b"), of(4, "c", "d")], "{end:?}");
        }
    }

    #[test]
    fn a_continued_line_has_the_number_of_its_first() {
        let text = "\na=b\\\n c\n# d\ne=f";
        let of = |line, key: &str, value: &str| (line, key.to_owned(), value.to_owned());
        assert_eq!(numbered(text).unwrap(), [of(2, "a", "bc"), of(5, "e", "f")]);
    }

    #[test]
    fn comments_and_empty_lines_say_nothing() {
        assert!(parse("# a=b\n\n  ! c=d\n").unwrap().is_empty());
    }

    #[test]
    fn an_escape_that_is_none_is_refused_with_its_line() {
        let wrong = parse("a=b\nlog.dirs=C:\\users\n").unwrap_err();
        assert!(wrong.starts_with("line 2: \\u must be followed by four"), "{wrong}");
    }
}
