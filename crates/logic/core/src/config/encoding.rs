//! Decodes a text file, whatever its encoding.
//!
//! Called by the server's `config/src/sources.rs`, and by commands for `--command-config`. Windows
//! editors and shells add a byte order mark, and some write UTF-16. Text that is not UTF-8 is read
//! as Latin-1, as Java does.

const UTF_8: &[u8] = b"\xef\xbb\xbf";
const UTF_16_LITTLE: &[u8] = b"\xff\xfe";
const UTF_16_BIG: &[u8] = b"\xfe\xff";

/// `bytes` as text, without a byte order mark.
pub fn text(bytes: &[u8]) -> String {
    if let Some(rest) = bytes.strip_prefix(UTF_16_LITTLE) {
        return utf_16(rest, u16::from_le_bytes);
    }
    if let Some(rest) = bytes.strip_prefix(UTF_16_BIG) {
        return utf_16(rest, u16::from_be_bytes);
    }
    // UTF-16 without a byte order mark. The files that we read begin with ASCII.
    match bytes {
        [1..=0x7f, 0, 1..=0x7f, 0, ..] => return utf_16(bytes, u16::from_le_bytes),
        [0, 1..=0x7f, 0, 1..=0x7f, ..] => return utf_16(bytes, u16::from_be_bytes),
        _ => {}
    }
    let bytes = bytes.strip_prefix(UTF_8).unwrap_or(bytes);
    match std::str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => bytes.iter().map(|&byte| char::from(byte)).collect(),
    }
}

fn utf_16(bytes: &[u8], unit: impl Fn([u8; 2]) -> u16) -> String {
    let units: Vec<u16> = bytes.chunks_exact(2).map(|pair| unit([pair[0], pair[1]])).collect();
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::text;

    #[test]
    fn one_text_in_all_encodings() {
        let expected = "a=é\r\n";
        for bytes in [
            "a=é\r\n".as_bytes(),
            b"\xef\xbb\xbfa=\xc3\xa9\r\n",
            b"a=\xe9\r\n",
            b"a\0=\0\xe9\0\r\0\n\0",
            b"\0a\0=\0\xe9\0\r\0\n",
            b"\xff\xfea\0=\0\xe9\0\r\0\n\0",
            b"\xfe\xff\0a\0=\0\xe9\0\r\0\n",
        ] {
            assert_eq!(text(bytes), expected, "{bytes:?}");
        }
    }
}
