//! Finds a text in bytes that may not be text, in linear time.
//!
//! Used by the web console's message search. It is in this crate because release builds optimize
//! `gofka-console` for size, which would make the loop over every byte several times slower.

use memchr::memmem::{self, Finder};

/// How letters are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Case {
    Exact,
    /// Only `A` to `Z` are converted, which is fast.
    IgnoreAscii,
    IgnoreUnicode,
}

/// A search for one text.
#[derive(Debug)]
pub struct TextSearch {
    finder: Finder<'static>,
    /// Finds the text without JSON's spacing, if the text has any of JSON's punctuation or a space.
    compact_finder: Option<Finder<'static>>,
    case: Case,
    /// The searched bytes in lower case. The buffer is reused.
    lowered: Vec<u8>,
}

impl TextSearch {
    /// Prepares a search for `text`. Unless `match_case` is set, the search ignores letter case.
    pub fn new(text: &str, match_case: bool) -> Self {
        let has_case = |letter: char| letter.is_lowercase() || letter.is_uppercase();
        let case = if match_case || !text.contains(has_case) {
            Case::Exact
        } else if text.contains(|letter: char| has_case(letter) && !letter.is_ascii()) {
            Case::IgnoreUnicode
        } else {
            Case::IgnoreAscii
        };
        let mut lowered = Vec::new();
        let mut finder_for = |text| Finder::new(comparable(text, case, &mut lowered)).into_owned();
        let finder = finder_for(text.as_bytes());
        let compact_text = compact(text.trim().as_bytes());
        let has_spacing = |byte: &u8| is_punctuation(*byte) || *byte == b' ';
        let may_differ = compact_text.iter().any(has_spacing) || text.trim_start().starts_with('"');
        let compact_finder = may_differ.then(|| finder_for(&compact_text));

        Self { finder, compact_finder, case, lowered }
    }

    /// Whether `bytes` contain the text, also with JSON's `\u` escapes for any of its characters,
    /// and with other spaces around JSON's punctuation. So indented JSON finds compact JSON.
    pub fn is_in(&mut self, bytes: &[u8]) -> bool {
        self.is_literally_in(bytes) || unescaped(bytes).is_some_and(|it| self.is_literally_in(&it))
    }

    fn is_literally_in(&mut self, bytes: &[u8]) -> bool {
        let bytes = comparable(bytes, self.case, &mut self.lowered);
        self.finder.find(bytes).is_some()
            || self
                .compact_finder
                .as_ref()
                .is_some_and(|finder| finder.find(&compact(bytes)).is_some())
    }
}

fn is_punctuation(byte: u8) -> bool {
    matches!(byte, b'{' | b'}' | b'[' | b']' | b',' | b':')
}

/// `bytes` without the white space before and after JSON's punctuation, and with one space for
/// any other white space, as a browser shows it.
fn compact(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(bytes.len());
    let mut follows_punctuation = false;

    for &byte in bytes {
        if byte.is_ascii_whitespace() {
            if !follows_punctuation && out.last() != Some(&b' ') {
                out.push(b' ');
            }
            continue;
        }

        follows_punctuation = is_punctuation(byte);
        if follows_punctuation {
            out.truncate(out.trim_ascii_end().len());
        }
        out.push(byte);
    }
    out
}

/// `bytes` with each `\u` escape replaced by its character; `None` if they have no escape.
fn unescaped(bytes: &[u8]) -> Option<Vec<u8>> {
    let unit = |at: usize| {
        let digits = bytes.get(at..at + 6)?.strip_prefix(b"\\u")?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    let (mut out, mut copied) = (Vec::new(), 0);
    for at in memmem::find_iter(bytes, b"\\u") {
        let Some(first) = unit(at).filter(|_| at >= copied) else { continue };
        let units = [first, unit(at + 6).unwrap_or(0)];
        if let Some(Ok(letter)) = char::decode_utf16(units).next() {
            out.extend_from_slice(&bytes[copied..at]);
            out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
            copied = at + 6 * letter.len_utf16();
        }
    }
    (copied > 0).then(|| [&out, &bytes[copied..]].concat())
}

/// `bytes` in the form in which they are compared.
fn comparable<'a>(bytes: &'a [u8], case: Case, lowered: &'a mut Vec<u8>) -> &'a [u8] {
    lowered.clear();
    match case {
        Case::Exact => return bytes,
        Case::IgnoreAscii => lowered.extend(bytes.iter().map(u8::to_ascii_lowercase)),
        Case::IgnoreUnicode => {
            for chunk in bytes.utf8_chunks() {
                for letter in chunk.valid().chars() {
                    push_lower_case(letter, lowered);
                }
                lowered.extend_from_slice(chunk.invalid());
            }
        }
    }
    lowered
}

fn push_lower_case(letter: char, lowered: &mut Vec<u8>) {
    if letter.is_ascii() {
        lowered.push((letter as u8).to_ascii_lowercase());
        return;
    }
    for lower in letter.to_lowercase() {
        lowered.extend_from_slice(lower.encode_utf8(&mut [0; 4]).as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_found_behind_the_escapes_of_json() {
        let bytes = br#"{"a":"Chlo\u00e9 \u0026 \ud83d\ude00 \ud83d \u12"}"#;
        for text in ["Chloé & 😀", "CHLOÉ", r"Chlo\u00e9"] {
            assert!(TextSearch::new(text, false).is_in(bytes), "{text}");
        }
        assert!(!TextSearch::new("Chloè", false).is_in(bytes));
    }

    #[test]
    fn json_is_found_with_any_spacing() {
        let texts =
            [r#""status": "failed""#, r#"  "status":"failed","#, r#""to": {    "city": "山 a""#];
        for json in [
            r#"{"status":"failed","to":{"city":"\u5c71 a"}}"#,
            "{\r\n\t\"status\" : \"failed\" ,\r\n\t\"to\" : { \"city\" : \"山 a\" }\r\n}",
        ] {
            for text in texts {
                assert!(TextSearch::new(text, false).is_in(json.as_bytes()), "{text} in {json}");
            }
            assert!(!TextSearch::new(r#""city": "山a""#, false).is_in(json.as_bytes()));
        }
    }

    #[test]
    fn a_space_finds_a_line_break() {
        assert!(TextSearch::new("one two", true).is_in(b"one\r\n  two"));
    }

    #[test]
    fn a_search_ignores_letter_case_unless_it_is_asked_not_to() {
        let bytes = [b"\xff\xc3", "Order 17 for MÜLLER, 5 €".as_bytes(), b"\xe2"].concat();
        for (text, ignoring_case, matching_case) in [
            ("Order", true, true),
            ("oRDER 17", true, false),
            ("müller", true, false),
            ("MÜLLER", true, true),
            ("5 €", true, true),
            ("muller", false, false),
            ("Order 18", false, false),
        ] {
            assert_eq!(TextSearch::new(text, false).is_in(&bytes), ignoring_case, "{text}");
            assert_eq!(TextSearch::new(text, true).is_in(&bytes), matching_case, "{text}");
        }
    }
}
