//! Detects PEM, the text format for keys and certificates, and restores its line breaks.
//!
//! Called by the server and by the commands, before a library parses the PEM.

/// The start of every PEM key and certificate.
pub const BEGIN: &str = "-----BEGIN ";
const BORDER: &str = "-----";
/// Characters per line.
const LINE_MAX: usize = 64;

/// Whether `data` contains the start of a PEM block.
pub fn is_pem(data: &[u8]) -> bool {
    data.windows(BEGIN.len()).any(|part| part == BEGIN.as_bytes())
}

/// Breaks PEM into the lines that libraries require. In a setting, it may all be on one line.
pub fn in_lines(data: &[u8]) -> String {
    let text = String::from_utf8_lossy(data);
    let mut lines = String::new();
    // The text before, inside and after each BEGIN or END marker.
    for part in text.split(BORDER).map(str::trim) {
        if part.starts_with("BEGIN ") || part.starts_with("END ") {
            lines.extend([BORDER, part, BORDER, "\n"]);
        } else if part.contains(':') {
            // Legacy keys have headers here that say how they are encrypted.
            lines.extend([part, "\n"]);
        } else {
            let letters: Vec<char> =
                part.chars().filter(|letter| !letter.is_whitespace()).collect();
            for line in letters.chunks(LINE_MAX) {
                lines.extend(line);
                lines.push('\n');
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pem_in_one_line_is_parted_again() {
        let full = "a".repeat(LINE_MAX);
        let text = format!("-----BEGIN A KEY----- {full}b\r\nc -----END A KEY-----");
        let lines = format!("-----BEGIN A KEY-----\n{full}\nbc\n-----END A KEY-----\n");
        assert_eq!(in_lines(text.as_bytes()), lines);
        assert_eq!(in_lines(lines.as_bytes()), lines);
    }
}
