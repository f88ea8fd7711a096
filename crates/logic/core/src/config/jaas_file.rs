//! Splits a JAAS file, `SECTION { MODULE; MODULE; };`, into the texts of its login modules.
//!
//! [`LoginModule`] parses each of them.

use super::LoginModule;

/// The name of the section and the text of each module, in the order of the file. The error is the
/// number of the first line that is wrong.
pub fn modules(text: &str) -> Result<Vec<(String, String)>, usize> {
    let line = |at: usize| text[..at].matches('\n').count() + 1;
    let mut modules = Vec::new();
    let mut section: Option<&str> = None;
    let mut at = skip_blanks(text, 0);
    while at < text.len() {
        let end = next_mark(text, at).ok_or_else(|| line(at))?;
        let before = text[at..end].trim_end();
        match (section, &text[end..=end]) {
            (None, "{") if !before.is_empty() && before.len() <= SECTION_BYTES_MAX => {
                section = Some(before.trim_matches('"'));
            }
            (None, ";") if before.is_empty() => {}
            (Some(_), "}") if before.is_empty() => section = None,
            (Some(name), ";") if LoginModule::parse(&text[at..=end]).is_some() => {
                modules.push((name.to_owned(), text[at..=end].to_owned()));
            }
            _ => return Err(line(at)),
        }
        at = skip_blanks(text, end + 1);
    }
    if section.is_some() { Err(line(text.len())) } else { Ok(modules) }
}

/// The longest name of a section. Each module gets a copy of it.
const SECTION_BYTES_MAX: usize = 255;

/// The position of the first character from `at` on that is neither whitespace nor in a comment.
fn skip_blanks(text: &str, mut at: usize) -> usize {
    loop {
        let rest = text[at..].trim_start();
        at = text.len() - rest.len();
        let length = if rest.starts_with("//") {
            rest.find(['\n', '\r'])
        } else if let Some(comment) = rest.strip_prefix("/*") {
            comment.find("*/").map(|end| end + "/**/".len())
        } else {
            return at;
        };
        at = length.map_or(text.len(), |length| at + length);
    }
}

/// The position of the next `{`, `}` or `;` outside quotes and comments.
fn next_mark(text: &str, mut at: usize) -> Option<usize> {
    loop {
        at = skip_blanks(text, at);
        let mut letters = text[at..].char_indices();
        at += match letters.next()?.1 {
            '{' | '}' | ';' => return Some(at),
            '=' => 1,
            quote @ ('"' | '\'') => loop {
                match letters.next()? {
                    (_, '\\') => drop(letters.next()),
                    (end, letter) if letter == quote => break end + 1,
                    _ => {}
                }
            },
            _ => letters.find(|(_, it)| it.is_whitespace() || "{};=\"'".contains(*it))?.0,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_are_split_outside_quotes_and_comments() {
        let text = "// A {\r\nKafkaServer {\r\n  A required /* }; */ b=\"};\\\"\";\r\n  \
                    B required;\r\n};\r\n\r\nin.KafkaServer{C required d=/a//b;}";
        let expected = [
            ("KafkaServer", "A required /* }; */ b=\"};\\\"\";"),
            ("KafkaServer", "B required;"),
            ("in.KafkaServer", "C required d=/a//b;"),
        ];
        assert_eq!(modules(text).unwrap(), expected.map(|(a, b)| (a.to_owned(), b.to_owned())));
    }

    #[test]
    fn the_error_is_the_line_of_the_mistake() {
        for (text, line) in [
            ("A {\n B required c=\"d\"\n};", 2),
            ("A {\n B required;\n", 3),
            ("A {\n\n B required c=\"d;\n};", 3),
            ("B required;", 1),
        ] {
            assert_eq!(modules(text), Err(line), "{text}");
        }
    }
}
