//! Checks the figures of the README against the tables of `cargo xtask headline` and `limit`.

use super::SourceFile;

const README: &str = "README.md";
const SOURCES: [&str; 2] = ["docs/design/performance.md", "docs/design/performance/limit.md"];
/// How the table of figures begins, in each file.
const HEAD: &str = "| | Gofka";

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let text = |path| files.iter().find(|file| file.path == path).map_or("", |file| &file.text);
    compare(text(README), &SOURCES.map(text))
}

/// Each row of the README must have the medians of a source's row, in all of the README's columns.
fn compare(readme: &str, sources: &[&str]) -> Vec<String> {
    let shown = medians(readme);
    let measured: Vec<_> = sources.iter().flat_map(|source| medians(source)).collect();
    if shown.is_empty() {
        return vec![format!("{README}: the table that begins with `{HEAD}` is missing")];
    }

    let columns = shown[0].len();
    let is_measured = |row: &[&str]| measured.iter().any(|whole| whole.get(..columns) == Some(row));
    shown
        .iter()
        .filter(|row| !is_measured(row))
        .map(|row| format!("{README}: `{}` is in neither of {SOURCES:?}", row.join(" | ")))
        .collect()
}

/// The cells of the table of figures, each up to its range.
fn medians(text: &str) -> Vec<Vec<&str>> {
    fn cells(line: &str) -> Vec<&str> {
        let line = line.trim_end_matches('|');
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
        let limit = "| | Gofka | b | plain |\n| w | 7 s (7-7) | 8 s (8-8) | 9 s (9-9) |";
        for (readme, complaints) in [
            ("| | Gofka | b |\n| w | 7 s | 8 s |\n| y | 5 s | 6 s |", 0),
            ("| | Gofka | b |\n| w | 7 s | 9 s |", 1),
            ("| | Gofka | b |\n| w | 7 s |", 1),
            ("| | Gofka | b |\n| y | 5 s | 6 s |\n\n| other | table |", 0),
            ("| | Gofka | b |\n| x | 2 s | 3 s |", 1),
            ("| | Gofka | b |\n| z | 1 s | 3 s |", 1),
            ("| | Gofka | c |\n| x | 1 s | 3 s |", 1),
            ("no table", 1),
        ] {
            assert_eq!(compare(readme, &[headlines, limit]).len(), complaints, "{readme}");
        }
    }
}
