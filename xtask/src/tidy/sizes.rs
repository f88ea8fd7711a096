//! Sizes: a file of 600 lines and a line of 100 columns want to be two. Clippy counts the lines of
//! functions. A crate of 25,000 lines with its tests needs a reason in ARCHITECTURE.md.

use super::SourceFile;

const CRATE_LINES_MAX: usize = 25_000;
const FILE_LINES_MAX: usize = 600;
const LINE_COLUMNS_MAX: usize = 100;

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let mut complaints = large_crates(files);
    for file in files.iter().filter(|file| file.has_extension("rs")) {
        let path = &file.path;
        let lines = file.lines_without_tests().count();
        if !file.is_test() && lines > FILE_LINES_MAX {
            complaints.push(format!("{path}: {lines} lines, the limit is {FILE_LINES_MAX}"));
        }
        for (number, line) in file.text.lines().enumerate() {
            let columns = line.chars().count();
            if columns > LINE_COLUMNS_MAX {
                let place = format!("{path}:{}", number + 1);
                complaints.push(format!("{place}: {columns} columns, not {LINE_COLUMNS_MAX}"));
            }
        }
    }
    complaints
}

fn large_crates(files: &[SourceFile]) -> Vec<String> {
    let architecture = files.iter().find(|file| file.path == "ARCHITECTURE.md");
    let mut complaints = Vec::new();
    for manifest in files {
        let Some(name) = manifest.package_name() else { continue };
        let directory = manifest.path.trim_end_matches("Cargo.toml");
        let lines: usize = files
            .iter()
            .filter(|file| file.path.starts_with(directory) && file.has_extension("rs"))
            .map(|file| file.text.lines().count())
            .sum();
        let reason = format!("`{name}` is larger because");
        if lines > CRATE_LINES_MAX && !architecture.is_some_and(|page| page.text.contains(&reason))
        {
            complaints.push(format!(
                "{directory}: {lines} lines, the limit is {CRATE_LINES_MAX}. Split the crate, or \
                 write \"{reason} ...\" in ARCHITECTURE.md"
            ));
        }
    }
    complaints
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complaints(path: &str, text: String) -> Vec<String> {
        check(&[SourceFile { path: path.into(), text }])
    }

    #[test]
    fn a_long_file_and_a_long_line_are_found() {
        let found = complaints("a.rs", "// a\n".repeat(601));
        assert_eq!(found, ["a.rs: 601 lines, the limit is 600"]);
        let found = complaints("a.rs", format!("//!\n//{}\n", "-".repeat(99)));
        assert_eq!(found, ["a.rs:2: 101 columns, not 100"]);
    }

    #[test]
    fn a_large_crate_needs_a_reason() {
        let mut files = vec![
            SourceFile { path: "a/Cargo.toml".into(), text: "name = \"gofka-a\"\n".into() },
            SourceFile { path: "a/tests/b.rs".into(), text: "\n".repeat(25_000) },
        ];
        assert!(check(&files).is_empty());
        files.push(SourceFile { path: "a/src/lib.rs".into(), text: "\n".into() });
        assert!(check(&files)[0].starts_with("a/: 25001 lines"));
        let text = "`gofka-a` is larger because of its tests.".into();
        files.push(SourceFile { path: "ARCHITECTURE.md".into(), text });
        assert!(check(&files).is_empty());
    }

    #[test]
    fn tests_do_not_count_into_the_size_of_a_file() {
        let tests = "// t\n".repeat(700);
        assert!(complaints("a.rs", format!("fn a() {{}}\n#[cfg(test)]\n{tests}")).is_empty());
        assert!(complaints("a/tests/b.rs", tests).is_empty());
    }
}
