//! Counts the tests and steps of a run, prints its progress, and prints the summary at its end.

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use compat_tests::skip;

/// A test that passes gets a line of its own if it took so long, or if its number is a multiple of
/// `PROGRESS_EVERY`.
const PROGRESS_FROM: Duration = Duration::from_secs(1);
const PROGRESS_EVERY: usize = 100;

/// The results of a run so far. Threads share it.
pub(super) struct Tally {
    begin: Instant,
    /// Continuous integration, the gate and the search have to run every test.
    skips_fail: bool,
    results: Mutex<Results>,
}

/// How a test or a step has ended.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) took: Duration,
    /// The CPU time of a test, and of the processes that it has waited for.
    pub(super) cpu: Option<Duration>,
    /// The output of one that did not pass.
    pub(super) failure: Option<String>,
}

#[derive(Default)]
struct Results {
    /// The CPU time, the duration and the name of each test.
    times: Vec<(Duration, Duration, String)>,
    passed: usize,
    failed: Vec<String>,
    skipped: Vec<String>,
}

impl Tally {
    pub(super) fn new(skips_fail: bool) -> Self {
        Self { begin: Instant::now(), skips_fail, results: Mutex::default() }
    }

    /// Prints a line of progress.
    pub(super) fn say(&self, text: &str) {
        let seconds = self.begin.elapsed().as_secs();
        println!("[{:2}:{:02}] {text}", seconds / 60, seconds % 60);
    }

    /// Runs a step, which counts like a test. Returns its value unless it failed.
    pub(super) fn step<T>(
        &self,
        name: &str,
        step: impl FnOnce() -> Result<T, String>,
    ) -> Option<T> {
        let begin = Instant::now();
        let result = step();
        let failure = result.as_ref().err().cloned();
        self.add(name, &Outcome { took: begin.elapsed(), cpu: None, failure });
        result.ok()
    }

    /// Runs a step that counts tests of its own. It has passed only if they all have.
    pub(super) fn group(&self, name: &str, step: impl FnOnce() -> Result<(), String>) {
        let begin = Instant::now();
        let not_passed = self.not_passed();
        let failure = step().err();

        if failure.is_some() || self.not_passed() == not_passed {
            self.add(name, &Outcome { took: begin.elapsed(), cpu: None, failure });
        }
    }

    /// Counts a test.
    pub(super) fn add(&self, name: &str, outcome: &Outcome) {
        let mut results = self.results.lock().expect("no panic");
        let (took, seconds) = (outcome.took, outcome.took.as_secs_f32());
        results.times.extend(outcome.cpu.map(|cpu| (cpu, took, name.to_owned())));
        match outcome.failure.as_deref().map(|output| (output, reason_to_skip(output))) {
            None => {
                results.passed += 1;
                if took >= PROGRESS_FROM || results.passed.is_multiple_of(PROGRESS_EVERY) {
                    self.say(&format!("ok {:4} {seconds:5.1} s  {name}", results.passed));
                }
            }
            Some((_, Some(reason))) if self.skips_fail => {
                self.say(&format!("FAILED  {name}: {reason}, and this run allows no skipped test"));
                results.failed.push(name.to_owned());
            }
            Some((_, Some(reason))) => {
                self.say(&format!("skipped {name}"));
                results.skipped.push(format!("{name}: {reason}"));
            }
            Some((output, None)) => {
                self.say(&format!("FAILED  {seconds:5.1} s  {name}\n{}\n", output.trim_end()));
                results.failed.push(name.to_owned());
            }
        }
    }

    /// How many tests and steps have failed or were skipped so far.
    fn not_passed(&self) -> usize {
        let results = self.results.lock().expect("no panic");
        results.failed.len() + results.skipped.len()
    }

    /// A table of the tests so far, with the one that took the most CPU time first.
    pub(super) fn times(&self) -> String {
        let mut results = self.results.lock().expect("no panic");
        results.times.sort_by_key(|(cpu, ..)| Reverse(*cpu));
        let mut table = "cpu_seconds\tseconds\ttest\n".to_owned();
        for (cpu, took, name) in &results.times {
            let _ = writeln!(table, "{:.2}\t{:.2}\t{name}", cpu.as_secs_f32(), took.as_secs_f32());
        }
        table
    }

    /// Whether anything has failed, and the lines that end the run.
    pub(super) fn summary(self) -> (bool, String) {
        let Results { passed, failed, skipped, .. } = self.results.into_inner().expect("no panic");
        let mut lines: Vec<String> = skipped.iter().map(|it| format!("skipped: {it}")).collect();
        lines.extend(failed.iter().map(|name| format!("failed: {name}")));
        lines.push(format!("{passed} passed, {} failed, {} skipped", failed.len(), skipped.len()));
        (!failed.is_empty(), lines.join("\n"))
    }
}

/// Why a test was skipped, if it was. Only the first panic counts: a test that has failed in one
/// thread is not excused by a skip in another.
fn reason_to_skip(output: &str) -> Option<&str> {
    let mut lines = output.lines().skip_while(|line| !line.contains(" panicked at "));
    lines.nth(1).unwrap_or(output).strip_prefix(skip::PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SKIP: &str = "thread 'b' (7) panicked at skip.rs:1:1:\nSKIPPED: no root\nbacktrace";
    const FAILURE: &str = "thread 'c' (8) panicked at c.rs:1:1:\nassertion failed";

    fn summary(skips_fail: bool, failures: &[(&str, &str)]) -> (bool, String) {
        let tally = Tally::new(skips_fail);
        for (name, output) in failures {
            tally.add(name, &Outcome { failure: Some((*output).to_owned()), ..Outcome::default() });
        }
        tally.step("a", || Ok(()));
        tally.summary()
    }

    #[test]
    fn a_skipped_test_is_named_and_fails_only_in_continuous_integration() {
        let named = "skipped: b: no root\n1 passed, 0 failed, 1 skipped";
        assert_eq!(summary(false, &[("b", SKIP)]), (false, named.to_owned()));
        assert_eq!(summary(false, &[("b", "SKIPPED: no root")]), (false, named.to_owned()));
        let failed = "failed: b\n1 passed, 1 failed, 0 skipped";
        assert_eq!(summary(true, &[("b", SKIP)]), (true, failed.to_owned()));
    }

    #[test]
    fn a_group_with_a_failed_test_is_not_reported_as_passed() {
        let tally = Tally::new(false);
        tally.group("part", || {
            tally.step("test", || Err::<(), _>(FAILURE.to_owned()));
            Ok(())
        });
        assert_eq!(tally.summary(), (true, "failed: test\n0 passed, 1 failed, 0 skipped".into()));
    }

    #[test]
    fn the_times_list_the_costliest_test_first_and_no_step() {
        let tally = Tally::new(false);
        for (name, cpu_ms) in [("cheap", 10), ("costly", 2500)] {
            let (took, cpu) = (Duration::from_secs(3), Some(Duration::from_millis(cpu_ms)));
            tally.add(name, &Outcome { took, cpu, failure: None });
        }
        tally.step("build", || Ok(()));
        let table = "cpu_seconds\tseconds\ttest\n2.50\t3.00\tcostly\n0.01\t3.00\tcheap\n";
        assert_eq!(tally.times(), table);
    }

    #[test]
    fn a_failure_hides_no_later_result_and_no_later_skip_excuses_it() {
        let both = format!("{FAILURE}\n{SKIP}");
        let failed = "failed: c\nfailed: d\n1 passed, 2 failed, 0 skipped";
        assert_eq!(summary(false, &[("c", FAILURE), ("d", &both)]), (true, failed.to_owned()));
    }
}
