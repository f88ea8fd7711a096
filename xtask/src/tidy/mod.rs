//! `cargo xtask tidy`: the repository checks its own shape.
//!
//! Each check reads the files that git tracks and returns its complaints; nothing is written.

mod conflicts;
mod cycles;
mod error_text;
mod layers;
mod links;
mod module_order;
mod readme_numbers;
mod sizes;
mod text;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A tracked text file.
pub(crate) struct SourceFile {
    /// Path from the root, with `/`.
    pub(crate) path: String,
    /// Its text.
    pub(crate) text: String,
}

impl SourceFile {
    fn has_extension(&self, extension: &str) -> bool {
        Path::new(&self.path).extension().is_some_and(|found| found == extension)
    }

    /// The name of the package, if this file is a manifest.
    fn package_name(&self) -> Option<&str> {
        if !self.path.ends_with("/Cargo.toml") {
            return None;
        }
        self.text.lines().find_map(|line| line.strip_prefix("name = \"")?.strip_suffix('"'))
    }

    /// The lines before the file's own unit tests.
    fn lines_without_tests(&self) -> impl Iterator<Item = &str> {
        self.text.lines().take_while(|line| *line != "#[cfg(test)]")
    }

    /// A file that holds tests only.
    fn is_test(&self) -> bool {
        let folder = |name: &str| self.path.split('/').any(|part| part == name);
        folder("tests") || folder("benches") || folder("fuzz") || self.path.ends_with("tests.rs")
    }
}

/// Whether `path` is in one of the crates that are linked into `gofka`.
fn is_in_product(path: &str) -> bool {
    (path.starts_with("gofka-") || path.starts_with("crates/")) && !path.starts_with("crates/dev/")
}

/// Runs every check and prints every complaint.
pub(crate) fn run(root: &Path) -> Result<(), String> {
    let files = tracked_files(root, ".")?;
    let mut complaints = Vec::new();
    complaints.extend(layers::check(&files));
    complaints.extend(module_order::check(&files));
    complaints.extend(cycles::check(&files));
    complaints.extend(sizes::check(&files));
    complaints.extend(text::check(&files));
    complaints.extend(conflicts::check(&files));
    complaints.extend(error_text::check(&files));
    complaints.extend(links::check(root, &files));
    complaints.extend(readme_numbers::check(&files));
    if complaints.is_empty() {
        return Ok(());
    }
    for complaint in &complaints {
        eprintln!("{complaint}");
    }
    Err(format!("tidy: {} complaints", complaints.len()))
}

/// The tracked and the new, not ignored, text files at or below `path`.
pub(crate) fn tracked_files(root: &Path, path: &str) -> Result<Vec<SourceFile>, String> {
    let listed = Command::new("git")
        .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard", path])
        .current_dir(root)
        .output()
        .map_err(|cause| format!("tidy: git ls-files: {cause}"))?;
    let mut files = Vec::new();
    for path in String::from_utf8_lossy(&listed.stdout).split_terminator('\0') {
        let full: PathBuf = root.join(path);
        // Binary fixtures and files deleted from the work tree have no text to look at.
        if let Ok(text) = fs::read_to_string(full) {
            files.push(SourceFile { path: path.to_owned(), text });
        }
    }
    if files.is_empty() {
        return Err(format!("git lists no files at {path}"));
    }
    Ok(files)
}
