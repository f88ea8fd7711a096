//! The table that ends a gate or a search.

use std::fmt::Write as _;
use std::io::{self, Write as _};

use super::history::Run;
use super::inputs::Binary;

/// A line of the table.
pub(super) struct Row<'a> {
    pub(super) part: &'a str,
    /// The last of these is shown. A pass does not hide the failures before it.
    pub(super) runs: Vec<&'a Run>,
}

pub(super) fn print(binary: Option<&Binary>, rows: &[Row<'_>]) {
    let heading = binary.map(|binary| binary.describe() + "\n").unwrap_or_default();
    write(&format!("\n{heading}{}", table(rows)));
}

/// Unlike `print!`, this does not panic if `head` has closed the pipe.
pub(super) fn write(text: &str) {
    let _ = io::stdout().write_all(text.as_bytes());
}

/// The table, the command that repeats each failure, and the totals.
fn table(rows: &[Row<'_>]) -> String {
    let mut text = format!("{:24}{:>8}{:>12}  result\n", "part", "time", "seed");
    let mut failures = Vec::new();
    let mut passed = 0;
    for Row { part, runs } in rows {
        let Some((run, earlier)) = runs.split_last() else {
            let _ = writeln!(text, "{part:46}not run");
            continue;
        };

        let time = format!("{}:{:02}", run.seconds / 60, run.seconds % 60);
        let seed = run.seed.map(|seed| seed.to_string()).unwrap_or_default();
        let result = match earlier.iter().rfind(|run| !run.has_passed) {
            _ if !run.has_passed => "FAILED".to_owned(),
            Some(failed) => format!("passed, but failed before: {}", failed.log.display()),
            None => "passed".to_owned(),
        };
        let _ = writeln!(text, "{part:24}{time:>8}{seed:>12}  {result}");

        if run.has_passed {
            passed += 1;
        } else {
            failures.push(run);
        }
    }

    for Run { part, log, command, .. } in &failures {
        let _ =
            writeln!(text, "\n{part} failed: see {}. To repeat it:\n  {command}", log.display());
    }

    let failed = failures.len();
    let not_run = rows.len() - passed - failed;
    let _ = writeln!(text, "\n{passed} passed, {failed} failed, {not_run} not run");
    text
}

#[cfg(test)]
mod tests {
    use super::super::history::tests::run;
    use super::*;

    #[test]
    fn the_table_shows_each_part_and_how_to_repeat_a_failure() {
        let pass = Run { seconds: 65, seed: None, ..run("a", true) };
        let failure = Run { log: "b.log".into(), command: "again".into(), ..run("b", false) };
        let rows = [
            Row { part: "a", runs: vec![&pass] },
            Row { part: "b", runs: vec![&pass, &failure] },
            Row { part: "c", runs: vec![&failure, &pass] },
            Row { part: "d", runs: vec![] },
        ];

        let expected = "\
part                        time        seed  result
a                           1:05              passed
b                           0:00           7  FAILED
c                           1:05              passed, but failed before: b.log
d                                             not run

b failed: see b.log. To repeat it:
  again

2 passed, 1 failed, 1 not run
";
        assert_eq!(table(&rows), expected);
    }
}
