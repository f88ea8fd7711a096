//! Repeats a load until the broker's JIT compiler has finished with it, so that no fixed warm-up
//! has to be guessed. For a broker without a JVM, the first run counts.

use super::process::{self, cpu_seconds, sum};

/// A run counts if JIT compilers took at most this share of the brokers' CPU time in it.
const COMPILER_SHARE_MAX: f64 = 0.05;
/// After so many runs that do not count, the benchmark fails. Three JVMs on one core need over 60.
const DISCARDED_MAX: usize = 200;

/// The results of the first `count` runs of `load` that count. `load` returns `None` for a run that
/// has fallen behind its rate, which does not count either.
pub(super) fn settled<T>(
    pids: &[u32],
    count: usize,
    mut load: impl FnMut() -> Result<Option<T>, String>,
) -> Result<Vec<T>, String> {
    let (mut results, mut discarded) = (Vec::new(), 0);
    while results.len() < count {
        let (all, compiling) = (sum(pids, cpu_seconds)?, process::compiler_seconds(pids));
        let result = load()?;
        let share = (process::compiler_seconds(pids) - compiling)
            / (sum(pids, cpu_seconds)? - all).max(0.01);
        match result {
            Some(result) if share <= COMPILER_SHARE_MAX => results.push(result),
            _ if discarded < DISCARDED_MAX => {
                let why = if result.is_some() { "" } else { ", and the load fell behind" };
                eprintln!("warming up: the JIT compiler took {:.0} %{why}", share * 100.0);
                discarded += 1;
            }
            _ => {
                return Err(format!(
                    "after {DISCARDED_MAX} runs, the broker still compiles or falls behind; stop \
                     other work on this machine, and run the benchmark again"
                ));
            }
        }
    }
    Ok(results)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_fall_behind_do_not_count() {
        let mut runs = 0..;
        let load = || Ok(runs.next().filter(|run| *run != 2));
        assert_eq!(settled(&[std::process::id()], 3, load), Ok(vec![0, 1, 3]));
        assert!(settled(&[], 1, || Ok(None::<()>)).unwrap_err().contains("falls behind"));
    }
}
