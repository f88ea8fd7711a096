//! What is wrong with an expression, and where.

use cel::ParseError;

/// The levels of brackets. The parser takes much stack for each.
pub(crate) const NESTING_MAX: u16 = 12;

/// An expression that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the expression has a mistake at character {position}: {problem}")]
pub struct Mistake {
    /// The first character of the expression is 1.
    pub position: usize,
    /// What is wrong there, and what to write instead.
    pub problem: String,
}

impl Mistake {
    /// Rewords an error of the parser, whose own text lists the names of its tokens.
    pub(crate) fn from_parser(expression: &str, error: &ParseError) -> Self {
        // The parser has no type for this error, and gives it no true position.
        if error.msg.contains("Recursion limit") {
            let problem =
                format!("brackets or operators are nested in more than {NESTING_MAX} levels");
            return Self { position: 1, problem };
        }

        let (line, column) = error.pos;
        let earlier_lines = expression.split('\n').take(usize::try_from(line - 1).unwrap_or(0));
        let line_start: usize = earlier_lines.map(|line| line.chars().count() + 1).sum();
        let index = line_start + usize::try_from(column - 1).unwrap_or(0);

        let rest: String = expression.chars().skip(index).collect();
        let follows_dot = expression.chars().take(index).last() == Some('.');
        let problem = advice(rest.trim_end(), follows_dot).unwrap_or_else(|| {
            let text = error.msg.trim_start_matches("Syntax error: ");
            text.split(" expecting ").next().unwrap_or(text).to_owned()
        });
        Self { position: index + 1, problem }
    }
}

/// The advice for a usual mistake at the start of `rest`.
fn advice(rest: &str, follows_dot: bool) -> Option<String> {
    let word = rest.split(|letter: char| !letter.is_alphanumeric()).next().unwrap_or_default();
    let is_digits = !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());

    let advice = match (rest.chars().next(), word.to_lowercase().as_str()) {
        (None, _) => "it ends too early. A value or a closing bracket is missing",
        _ if !word.is_empty() && (follows_dot || !word.is_ascii()) => {
            return Some(format!("write such a field in brackets, as in value[\"{word}\"]"));
        }
        (Some('='), _) => "write == to compare",
        (Some('&'), _) | (_, "and") => "write && for and",
        (Some('|'), _) | (_, "or") => "write || for or",
        (Some('“' | '”' | '‘' | '’'), _) => "write plain quotes, as in \"text\"",
        _ if is_digits && word.parse::<i64>().is_err() => {
            return Some(format!("write such a large number in quotes, as in \"{word}\""));
        }
        _ => return None,
    };
    Some(advice.to_owned())
}
