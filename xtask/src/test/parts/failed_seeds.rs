//! Every seed that has failed, as the arguments of `cargo xtask` that repeat it.
//!
//! Add a line with the fix of each failure of the search: `test --part NAME --seed N`, or better a
//! command that repeats only the failed run. A seed gives other events once its test changes, so
//! the fix also needs a test of its own. The part `kafkajs-chaos` has further seeds.

use super::{Part, work};

/// These test the binary.
pub(super) const OF_BINARY: &[&str] = &[
    "faults cluster --rounds 1 --seed 1 --only 'auto mix' --no-users",
    "faults cluster --rounds 1 --seed 1 --only 'auto controller slow'",
    "faults cluster --rounds 1 --seed 1 --only 'auto last in sync without power'",
    "faults cluster --rounds 1 --seed 1 --only \"auto outage with leader's running snapshot\"",
    "faults cluster --rounds 1 --seed 1 --only \"auto outage with leader's corrupt tail\"",
    "faults cluster --rounds 1 --seed 3 --only 'auto controller slow'",
    "faults cluster --rounds 1 --seed 3 --only 'auto controller wiped'",
    "faults cluster --rounds 1 --seed 43 --only 'auto mix' --times 4",
    "faults cluster --rounds 1 --seed 52464258 --only \"auto leader's disk hangs\"",
];

/// These compile the broker's sources.
pub(super) const OF_SOURCES: &[&str] = &["sim --seeds 154..155"];

pub(super) fn part(name: &str, lines: &'static [&str]) -> Part {
    Part::new(name, move |_, tally| {
        for line in lines {
            tally.step(&format!("cargo xtask {line}"), || work::xtask(line, &[]));
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_a_command() {
        for line in [OF_BINARY, OF_SOURCES].concat() {
            let words = shlex::split(&format!("xtask {line}")).unwrap();
            crate::command_line().try_get_matches_from(words).expect(line);
        }
    }
}
