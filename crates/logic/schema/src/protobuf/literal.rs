//! Strings, numbers and names in the notation of .proto files.

use std::fmt::{Debug, Write as _};

/// A string literal for `bytes`. Printable Unicode stays as it is.
pub(super) fn quote(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            if c.is_ascii() || c.is_control() {
                text += &escape(c.encode_utf8(&mut [0; 4]).as_bytes());
            } else {
                text.push(c);
            }
        }
        text += &escape(chunk.invalid());
    }
    text + "\""
}

/// `bytes` in ASCII with the escapes of C, which is how a descriptor holds a default value.
pub(super) fn escape(bytes: &[u8]) -> String {
    let mut text = String::new();
    for &byte in bytes {
        match byte {
            b'"' | b'\\' | b'\n' | b'\r' | b'\t' => {
                text.extend(byte.escape_ascii().map(char::from));
            }
            b' '..=b'~' => text.push(char::from(byte)),
            _ => _ = write!(text, "\\{byte:03o}"),
        }
    }
    text
}

/// The bytes of a text with the escapes of C.
pub(super) fn unescape(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while !rest.is_empty() {
        let byte;
        (byte, rest) = match rest {
            [b'\\', b'x' | b'X', digits @ ..] => leading_number(digits, 16, 2),
            [b'\\', b'0'..=b'7', ..] => leading_number(&rest[1..], 8, 3),
            // These letters stand for the bytes 7 to 13.
            [b'\\', letter, after @ ..] => {
                let control = b"abtnvfr".iter().position(|known| known == letter);
                (control.map_or(*letter, |index| index as u8 + 7), after)
            }
            _ => (rest[0], &rest[1..]),
        };
        bytes.push(byte);
    }
    bytes
}

fn leading_number(text: &[u8], radix: u32, digits_max: usize) -> (u8, &[u8]) {
    let digits = text.iter().take(digits_max).map_while(|&byte| char::from(byte).to_digit(radix));
    let (value, count) = digits.fold((0, 0), |(sum, n), digit| (sum * radix + digit, n + 1));
    (value as u8, &text[count..])
}

/// Escapes all characters outside ASCII. Without optimization, the libraries' lexers use a stack
/// frame for each of them.
pub(super) fn escape_unicode(text: &str) -> String {
    let mut ascii = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_ascii() {
            ascii.push(c);
        } else {
            ascii += &escape(c.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    ascii
}

/// The length of the string literal that starts `text`. A literal ends with its line at the latest.
pub(super) fn quoted_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut escaped = false;
    for (index, &byte) in bytes.iter().enumerate().skip(1) {
        if byte == b'\n' || (byte == bytes[0] && !escaped) {
            return index + 1;
        }
        escaped = byte == b'\\' && !escaped;
    }
    bytes.len()
}

/// The shortest literal that gives the same `f32` or `f64` again.
pub(super) fn float(value: impl Debug) -> String {
    let text = format!("{value:?}").to_ascii_lowercase();
    match text.strip_suffix(".0") {
        Some(whole) if whole != "-0" => whole.to_owned(),
        _ => text,
    }
}

/// The JSON name of a field that has no `json_name` option.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut text = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut letters = word.chars();
        text.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        text.extend(letters);
    }
    text
}

/// The last part of a name with dots.
pub(super) fn simple_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// The fully qualified name of a file's package, such as `.shop`, or nothing.
pub(super) fn package_scope(package: &str) -> String {
    if package.is_empty() { String::new() } else { format!(".{package}") }
}
