//! The result of each part that has run to its end, oldest first, as one line of JSON each.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// One run of one part.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) part: String,
    /// From `Sources::key`.
    pub(super) key: String,
    pub(super) seed: Option<u64>,
    pub(super) seconds: u64,
    pub(super) has_passed: bool,
    /// The shell command that repeats it.
    pub(super) command: String,
    pub(super) log: PathBuf,
}

#[derive(Default)]
pub(super) struct History {
    path: PathBuf,
    pub(super) runs: Vec<Run>,
}

impl History {
    pub(super) fn read(path: PathBuf) -> Result<Self, String> {
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(cause) if cause.kind() == ErrorKind::NotFound => String::new(),
            Err(cause) => return Err(format!("cannot read {}: {cause}", path.display())),
        };

        let runs: Result<_, _> = serde_json::Deserializer::from_str(&text).into_iter().collect();
        let runs = runs.map_err(|cause| {
            format!("{} is damaged: {cause}. Delete it to run all parts again", path.display())
        })?;
        Ok(Self { path, runs })
    }

    /// Replaces the file in one step, so an interruption cannot damage it.
    pub(super) fn add(&mut self, run: Run) -> Result<(), String> {
        self.runs.push(run);
        let mut text = String::new();
        for run in &self.runs {
            text += &serde_json::to_string(run).map_err(|cause| cause.to_string())?;
            text.push('\n');
        }

        let temporary = self.path.with_extension("new");
        fs::write(&temporary, text)
            .and_then(|()| fs::rename(&temporary, &self.path))
            .map_err(|cause| format!("cannot write {}: {cause}", self.path.display()))
    }

    /// The runs of a part with these inputs.
    pub(super) fn runs_with(&self, part: &str, key: &str) -> Vec<&Run> {
        self.runs.iter().filter(|run| run.part == part && run.key == key).collect()
    }

    pub(super) fn has_passed(&self, part: &str, key: &str) -> bool {
        self.runs_with(part, key).last().is_some_and(|run| run.has_passed)
    }

    /// The position of a part's last run, with any inputs.
    pub(super) fn last_position(&self, part: &str) -> Option<usize> {
        self.runs.iter().rposition(|run| run.part == part)
    }

    /// The part's last run with these inputs if it has failed, or else its very last run if that
    /// has. So a pass of another binary does not hide the failure of this one.
    pub(super) fn open_failure(&self, part: &str, key: &str) -> Option<&Run> {
        let last = &self.runs[self.last_position(part)?];
        let last_with_key = self.runs_with(part, key).pop().unwrap_or(last);
        [last_with_key, last].into_iter().find(|run| !run.has_passed)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn run(part: &str, has_passed: bool) -> Run {
        Run { part: part.into(), key: "key".into(), seed: Some(7), has_passed, ..Run::default() }
    }

    #[test]
    fn a_later_process_finds_the_last_result_for_the_same_inputs() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("history");
        let other = Run { key: "other".into(), ..run("a", false) };
        for run in [run("a", true), other, run("b", true), run("b", false), run("c", true)] {
            History::read(path.clone()).unwrap().add(run).unwrap();
        }

        let history = History::read(path).unwrap();
        assert!(history.has_passed("a", "key"));
        assert!(!history.has_passed("b", "key"));
        assert!(!history.has_passed("c", "other"));
    }

    #[test]
    fn a_failure_stays_open_for_its_inputs_after_others_have_passed() {
        let mut history = History::default();
        history.runs.push(run("a", false));
        assert_eq!(history.open_failure("a", "fixed"), Some(&run("a", false)));

        history.runs.push(Run { key: "fixed".into(), ..run("a", true) });
        assert_eq!(history.open_failure("a", "fixed"), None);
        assert_eq!(history.open_failure("a", "key"), Some(&run("a", false)));
    }

    #[test]
    fn a_damaged_file_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "{\"part\":").unwrap();
        assert!(History::read(file.path().into()).err().unwrap().contains("is damaged"));
    }
}
