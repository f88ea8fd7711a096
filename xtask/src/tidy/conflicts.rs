//! Finds the markers that git leaves in a file with a merge conflict.

use super::SourceFile;

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        for (index, line) in file.text.trim_start_matches('\u{feff}').lines().enumerate() {
            if is_marker(line) {
                let place = format!("{}:{}", file.path, index + 1);
                complaints.push(format!("{place}: a merge conflict marker: resolve the conflict"));
            }
        }
    }
    complaints
}

/// Our headings start with `#`, so seven equals signs do not underline one.
fn is_marker(line: &str) -> bool {
    let first_word = line.split(' ').next();
    line == "=======" || matches!(first_word, Some("<<<<<<<" | "|||||||" | ">>>>>>>"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complaints(text: &str) -> Vec<String> {
        check(&[SourceFile { path: "a.md".into(), text: text.into() }])
    }

    #[test]
    fn each_marker_is_named_with_its_line() {
        let text = "<<<<<<< HEAD\na\n||||||| base\nb\n=======\nc\n>>>>>>>\n";
        for text in [text, &text.replace('\n', "\r\n"), &format!("\u{feff}{text}")] {
            let found = complaints(text);
            let lines: Vec<_> = found.iter().filter_map(|line| line.split(':').nth(1)).collect();
            assert_eq!(lines, ["1", "3", "5", "7"]);
        }
    }

    #[test]
    fn similar_text_is_no_marker() {
        assert!(complaints(">>> 1\n==========\n======= 3 passed\nsee `<<<<<<< HEAD`\n").is_empty());
    }
}
