//! The hashes that a pass belongs to: that of the binary, and that of the files that a part reads.

use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::ErrorKind;
use std::path::{self, Path, PathBuf};
use std::process::Command;

use super::Subject;
use crate::{builds, root, step};

/// The beginnings of the paths of the broker's sources.
const BROKER: [&str; 3] = ["crates/", "fuzz/", "gofka-"];
/// The same for the files that only the first and the CI tier read.
const DOCS: [&str; 9] = [
    ".ci/",
    ".github/",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "README.md",
    "SECURITY.md",
    "docs/",
    "mkdocs.yml",
];
/// The exceptions to both: a page whose settings are tested, and the Debian package's manifest.
const READ_BY_TESTS: [&str; 2] =
    ["docs/reference/connection-settings.md", "gofka-server/Cargo.toml"];

/// The binary under test.
pub(super) struct Binary {
    pub(super) path: PathBuf,
    pub(super) sha256: String,
    version: String,
}

impl Binary {
    pub(super) fn open(path: &Path) -> Result<Self, String> {
        let path = path::absolute(path).map_err(|cause| format!("invalid file name: {cause}"))?;
        let version = step::output(Command::new(&path).arg("--version"))
            .map_err(|cause| format!("cannot run the binary: {cause}"))?;
        if !version.starts_with("gofka ") {
            return Err(format!("{} is not a gofka binary: check --binary", path.display()));
        }

        let sha256 = sha256(&path)?;
        Ok(Self { path, sha256, version: version.trim().to_owned() })
    }

    /// Copies the binary to where no build replaces it. The name of the directory is its hash, so
    /// the command that repeats a failure still means this binary after the next build.
    pub(super) fn keep(self) -> Result<Self, String> {
        let directory = builds::target().join("tested").join(&self.sha256[..12]);
        let path = directory.join("gofka");
        let kept = Self { path, ..self };
        if !kept.path.exists() || !kept.is_unchanged()? {
            fs::create_dir_all(&directory)
                .and_then(|()| fs::copy(&self.path, &kept.path))
                .map_err(|cause| format!("cannot write {}: {cause}", kept.path.display()))?;
        }
        Ok(kept)
    }

    pub(super) fn is_unchanged(&self) -> Result<bool, String> {
        Ok(sha256(&self.path)? == self.sha256)
    }

    pub(super) fn describe(&self) -> String {
        let text = format!("{}, SHA-256 {}", self.version, self.sha256);
        let Some((_, commit)) = self.version.trim_end_matches(')').split_once('(') else {
            return text;
        };

        let mut git = step::command("git", false);
        git.args(["diff", "--quiet", "--end-of-options", commit, "--"]);
        if step::quietly(git.args(BROKER.map(|prefix| format!("{prefix}*")))).is_ok() {
            return text;
        }
        format!(
            "{text}\nNote: the sources in this checkout differ from {commit}, and the parts that \
             compile them do not test this binary's code."
        )
    }
}

fn sha256(path: &Path) -> Result<String, String> {
    let file =
        fs::File::open(path).map_err(|cause| format!("cannot read {}: {cause}", path.display()))?;
    let line = step::output(Command::new("sha256sum").stdin(file))?;
    Ok(line.trim_end_matches([' ', '-', '\n']).to_owned())
}

/// The path and the hash of each file that git does not ignore.
pub(super) struct Sources(Vec<(String, u64)>);

impl Sources {
    pub(super) fn read() -> Result<Self, String> {
        let mut git = Command::new("git");
        git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
        let listed = step::output(&mut git)?;

        let mut files = Vec::new();
        for path in listed.split_terminator('\0') {
            let content = match fs::read(root().join(path)) {
                Ok(content) => content,
                // The index still has a deleted file, and git lists a link to a directory.
                Err(cause)
                    if matches!(cause.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) =>
                {
                    continue;
                }
                Err(cause) => return Err(format!("cannot read {path}: {cause}")),
            };
            let mut hasher = DefaultHasher::new();
            content.hash(&mut hasher);
            files.push((path.to_owned(), hasher.finish()));
        }

        files.sort();
        Ok(Self(files))
    }

    /// Identifies all that the result of a part depends on.
    pub(super) fn key(&self, subject: Subject, binary: Option<&Binary>) -> String {
        let mut hasher = DefaultHasher::new();
        for file in self.0.iter().filter(|(path, _)| is_input(subject, path)) {
            file.hash(&mut hasher);
        }

        match binary {
            Some(binary) if subject == Subject::Binary => {
                format!("{:016x}-{}", hasher.finish(), binary.sha256)
            }
            _ => format!("{:016x}", hasher.finish()),
        }
    }
}

/// A file that no table names is an input of every part.
fn is_input(subject: Subject, path: &str) -> bool {
    let is_among = |prefixes: &[&str]| prefixes.iter().any(|prefix| path.starts_with(prefix));
    match subject {
        _ if is_among(&READ_BY_TESTS) => true,
        Subject::Binary => !is_among(&DOCS) && !is_among(&BROKER),
        Subject::Sources => !is_among(&DOCS),
        Subject::Checkout => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUBJECTS: [Subject; 3] = [Subject::Binary, Subject::Sources, Subject::Checkout];

    fn key(subject: Subject, path: &str, content: u64, sha256: &str) -> String {
        let binary = Binary { path: "gofka".into(), sha256: sha256.into(), version: String::new() };
        Sources(vec![(path.to_owned(), content)]).key(subject, Some(&binary))
    }

    #[test]
    fn a_changed_file_voids_only_the_passes_of_parts_that_read_it() {
        for (path, expected) in [
            ("CHANGELOG.md", [false, false, true]),
            ("docs/guides/http.md", [false, false, true]),
            ("gofka-storage/src/lib.rs", [false, true, true]),
            ("compat-tests/src/lib.rs", [true; 3]),
            ("clients/python/README.md", [true; 3]),
            ("gofka-server/Cargo.toml", [true; 3]),
            ("new/file", [true; 3]),
        ] {
            let voided =
                SUBJECTS.map(|subject| key(subject, path, 1, "a") != key(subject, path, 2, "a"));
            assert_eq!(voided, expected, "{path}");
        }
    }

    #[test]
    fn another_binary_voids_the_passes_of_parts_that_run_it() {
        let voided = SUBJECTS.map(|subject| key(subject, "x", 1, "a") != key(subject, "x", 1, "b"));
        assert_eq!(voided, [true, false, false]);
    }

    #[test]
    fn the_exceptions_exist() {
        for path in READ_BY_TESTS {
            assert!(root().join(path).exists(), "{path}");
        }
    }
}
