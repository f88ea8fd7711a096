//! Checks the figures of the README against the table that `cargo xtask headline` writes.

use super::SourceFile;

const README: &str = "README.md";
const HEADLINES: &str = "docs/design/performance.md";
/// How the table of figures begins, in both files.
const HEAD: &str = "| | Gofka";

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let text = |path| files.iter().find(|file| file.path == path).map_or("", |file| &file.text);
    compare(text(README), text(HEADLINES))
}

/// Each row of the README must be a row of the headline table, without the ranges.
fn compare(readme: &str, headlines: &str) -> Vec<String> {
    let (shown, measured) = (medians(readme), medians(headlines));
    if shown.is_empty() {
        return vec![format!("{README}: the table that begins with `{HEAD}` is missing")];
    }
    let outdated = shown.iter().filter(|row| !measured.contains(row));
    outdated
        .map(|row| format!("{README}: `{}` is not a row of {HEADLINES}", row.join(" | ")))
        .collect()
}

/// The cells of the table of figures, each up to its range.
fn medians(text: &str) -> Vec<Vec<&str>> {
    fn cells(line: &str) -> Vec<&str> {
        line.split('|').map(|cell| cell.split(" (").next().unwrap_or(cell).trim()).collect()
    }
    let table = text.lines().skip_while(|line| !line.starts_with(HEAD));
    table.take_while(|line| line.starts_with('|')).map(cells).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_may_repeat_some_medians_and_nothing_else() {
        let headlines =
            "text\n| | Gofka | b |\n| x | 1 s (1-2) | 3 s (2-4) |\n| y | 5 s (5-5) | 6 s (6-6) |\n";
        for (readme, complaints) in [
            ("| | Gofka | b |\n| y | 5 s | 6 s |\n\n| other | table |", 0),
            ("| | Gofka | b |\n| x | 2 s | 3 s |", 1),
            ("| | Gofka | b |\n| z | 1 s | 3 s |", 1),
            ("| | Gofka | c |\n| x | 1 s | 3 s |", 1),
            ("no table", 1),
        ] {
            assert_eq!(compare(readme, headlines).len(), complaints, "{readme}");
        }
    }
}
