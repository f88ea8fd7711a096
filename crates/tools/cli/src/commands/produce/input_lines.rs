//! Splits the input of `gofka produce` into lines, whichever system saved it.

use std::io::{self, BufRead, Cursor, Read as _};

use gofka_core::user_messages;

/// No record is larger, whatever the settings.
pub(crate) const LINE_BYTES_MAX: u64 = 1 << 30;
/// The lines of a text end with a carriage return if its first bytes, this many, contain a carriage
/// return and no line feed.
const PROBE_BYTES: u64 = 16 << 20;

/// The lines of an input, without their line ends.
pub(crate) struct Lines {
    input: Box<dyn BufRead>,
    /// The byte that ends a line.
    end: u8,
    /// Whether carriage returns at line ends and a byte order mark are removed.
    is_text: bool,
    /// The number of the last line that was read, from 1.
    number: u64,
}

impl Lines {
    pub(crate) fn new(input: Box<dyn BufRead>, is_text: bool) -> Self {
        Self { input, end: b'\n', is_text, number: 0 }
    }

    /// Reads the next line into `line` and returns its number, or `None` at the end of the input.
    pub(crate) fn read(&mut self, line: &mut Vec<u8>) -> Result<Option<u64>, String> {
        if self.is_text && self.number == 0 {
            self.check_first_line()?;
        }
        line.clear();
        let read = (&mut self.input).take(LINE_BYTES_MAX).read_until(self.end, line);
        if read.map_err(|error| unreadable(&error))? == 0 {
            return Ok(None);
        }
        line.pop_if(|last| *last == self.end);
        if self.is_text {
            line.pop_if(|last| *last == b'\r');
        }
        self.number += 1;
        Ok(Some(self.number))
    }

    /// Finds the encoding and the line end, and removes a byte order mark.
    fn check_first_line(&mut self) -> Result<(), String> {
        let mut first = Vec::new();
        let read = (&mut self.input).take(PROBE_BYTES).read_until(b'\n', &mut first);
        let length = read.map_err(|error| unreadable(&error))?;
        if matches!(first[..], [0xff, 0xfe, _, 0, ..] | [0xfe, 0xff, 0, _, ..]) {
            let why = "the input is in UTF-16, as PowerShell writes it; convert it with iconv -f \
                       UTF-16 -t UTF-8, or keep its bytes with --input bytes";
            return Err(why.to_owned());
        }
        let has_line_feed = first.ends_with(b"\n");
        if !has_line_feed && first.contains(&b'\r') {
            self.end = b'\r';
        }
        let start = if first.starts_with(b"\xef\xbb\xbf") { 3 } else { 0 };
        let first = Cursor::new(first.split_off(start));
        let rest = std::mem::replace(&mut self.input, Box::new(io::empty()));
        // A terminal would wait for a second Ctrl-D.
        let has_ended = !has_line_feed && (length as u64) < PROBE_BYTES;
        self.input = if has_ended { Box::new(first) } else { Box::new(first.chain(rest)) };
        Ok(())
    }
}

pub(crate) fn unreadable(error: &io::Error) -> String {
    format!("cannot read the input: {}", user_messages::plain(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(input: &[u8], is_text: bool) -> Result<Vec<Vec<u8>>, String> {
        let mut lines = Lines::new(Box::new(Cursor::new(input.to_vec())), is_text);
        let (mut all, mut line) = (Vec::new(), Vec::new());
        while lines.read(&mut line)?.is_some() {
            all.push(line.clone());
        }
        Ok(all)
    }

    #[test]
    fn a_text_has_the_same_lines_with_every_line_end() {
        for mark in ["", "\u{feff}"] {
            for end in ["\n", "\r\n", "\r"] {
                for last in ["", end] {
                    let text = format!("{mark}a{end}{end}b{last}");
                    assert_eq!(lines(text.as_bytes(), true).unwrap(), [&b"a"[..], b"", b"b"]);
                }
            }
        }
        assert!(lines(b"", true).unwrap().is_empty());
    }

    #[test]
    fn a_long_text_with_carriage_returns_loses_no_line() {
        let line = [&[b'x'; 999][..], b"\r"].concat();
        let read = lines(&line.repeat(20_000), true).unwrap();
        assert_eq!(read, vec![line[..999].to_vec(); 20_000]);
    }

    #[test]
    fn other_bytes_are_kept() {
        let text = b"a\rb\n\xef\xbb\xbfc\r\r\n";
        assert_eq!(lines(text, true).unwrap(), [&b"a\rb"[..], b"\xef\xbb\xbfc\r"]);
        assert_eq!(lines(b"\xff\xfe", true).unwrap(), [b"\xff\xfe"]);
        let bytes = b"\xef\xbb\xbfa\rb\r";
        assert_eq!(lines(bytes, false).unwrap(), [bytes]);
    }

    #[test]
    fn utf_16_is_refused() {
        for text in [&b"\xff\xfeh\0"[..], b"\xfe\xff\0h\0"] {
            assert!(lines(text, true).unwrap_err().contains("--input bytes"));
        }
    }
}
