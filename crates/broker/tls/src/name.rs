//! The subject of a certificate, spelled as Java spells it (RFC 2253). Kafka uses this text as the
//! principal of a client, in `super.users` and in ACLs.

use std::fmt::Write;

use x509_parser::asn1_rs::{Any, Class, Tag, ToDer};
use x509_parser::prelude::{AttributeTypeAndValue, X509Name};

use crate::certificate::parse;

/// The attributes that Java spells by name. It spells all others by their object identifier.
const NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// The subject of a certificate, or `None` if the certificate cannot be parsed.
pub fn subject(certificate: &[u8]) -> Option<String> {
    name(parse(certificate)?.subject())
}

/// The last part of a name comes first.
fn name(name: &X509Name<'_>) -> Option<String> {
    let mut parts = Vec::new();
    for set in name.iter_rdn() {
        let attributes: Option<Vec<String>> = set.iter().map(attribute).collect();
        parts.push(attributes?.join("+"));
    }
    parts.reverse();
    Some(parts.join(","))
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let id = attribute.attr_type().to_id_string();
    let known = NAMES.iter().find(|(known, _)| *known == id).map(|(_, name)| *name);
    if let Some(name) = known
        && let Some(value) = text(attribute.attr_value())
    {
        return Some(format!("{name}={}", escaped(&value)));
    }
    let mut text = format!("{}=#", known.unwrap_or(&id));
    for byte in attribute.attr_value().to_der_vec().ok()? {
        write!(text, "{byte:02x}").ok()?;
    }
    Some(text)
}

/// The value, if it has one of the string types.
fn text(value: &Any<'_>) -> Option<String> {
    match value.tag() {
        _ if value.class() != Class::Universal => None,
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::GeneralString => {
            Some(String::from_utf8_lossy(value.data).into_owned())
        }
        // Java reads this type as Latin-1.
        Tag::TeletexString => Some(value.data.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let units = value.data.chunks_exact(2).map(|it| u16::from_be_bytes([it[0], it[1]]));
            Some(char::decode_utf16(units).map(|it| it.unwrap_or('\u{fffd}')).collect())
        }
        _ => None,
    }
}

fn escaped(value: &str) -> String {
    let after_blanks = value.trim_start_matches(' ');
    let inner = after_blanks.trim_end_matches(' ');
    let mut text = "\\ ".repeat(value.len() - after_blanks.len());
    for letter in inner.chars() {
        if ",=+<>#;\"\\".contains(letter) {
            text.push('\\');
        }
        match letter {
            '\0' => text.push_str("\\00"),
            _ => text.push(letter),
        }
    }
    text + &"\\ ".repeat(after_blanks.len() - inner.len())
}

#[cfg(test)]
mod tests {
    use x509_parser::prelude::FromDer;

    use super::*;

    /// An element of DER, shorter than 64 KiB.
    fn element(tag: u8, content: &[u8]) -> Vec<u8> {
        let [high, low] = (content.len() as u16).to_be_bytes();
        let length = if content.len() < 0x80 { vec![low] } else { vec![0x82, high, low] };
        [&[tag][..], &length, content].concat()
    }

    fn attribute(kind: &[u8], tag: u8, value: &str) -> Vec<u8> {
        element(0x30, &[element(6, kind), element(tag, value.as_bytes())].concat())
    }

    /// The name with these attributes, each in a set of its own.
    fn spelled(attributes: &[Vec<u8>]) -> Option<String> {
        let sets: Vec<u8> = attributes.iter().flat_map(|it| element(0x31, it)).collect();
        name(&X509Name::from_der(&element(0x30, &sets)).unwrap().1)
    }

    #[test]
    fn a_name_is_written_as_java_writes_it() {
        const CN: &[u8] = &[0x55, 4, 3];
        const O: &[u8] = &[0x55, 4, 10];
        const EMAIL: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 1];
        let both = [attribute(CN, 12, "ann"), attribute(&[0x55, 4, 11], 19, "tea")].concat();
        for (attributes, expected) in [
            (vec![attribute(O, 12, "Tea, Ltd"), attribute(CN, 12, "ann")], "CN=ann,O=Tea\\, Ltd"),
            (vec![attribute(CN, 19, "#1 \u{e9}")], "CN=\\#1 \u{e9}"),
            (vec![attribute(CN, 12, "a=b#c\0")], "CN=a\\=b\\#c\\00"),
            (vec![attribute(CN, 30, "\0a\0n\0n")], "CN=ann"),
            (vec![attribute(CN, 12, " a ")], "CN=\\ a\\ "),
            (vec![both], "CN=ann+OU=tea"),
            (vec![attribute(EMAIL, 22, "a@b")], "1.2.840.113549.1.9.1=#1603614062"),
            (vec![], ""),
        ] {
            assert_eq!(spelled(&attributes).as_deref(), Some(expected));
        }
    }
}
