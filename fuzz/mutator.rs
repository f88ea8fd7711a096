//! Makes random changes to the valid input of a parser.

#[path = "../gofka-server/tests/random/mod.rs"]
mod random;

use std::panic::{AssertUnwindSafe, catch_unwind};

use random::Random;

/// Extreme numbers, multi-byte characters and separators, with `|` between them.
const TOKENS: &str = "0|-1|65536|2147483647|-2147483648|4294967296|9223372036854775807|\
    -9223372036854775808|18446744073709551615|1e999|é|İ|€|🦀|\u{feff}|\u{2003}|\\ud800|null|\
    \0|\t|\r|\n| |,|:|=|-|/|*|%|[|]|'|\"";

pub(super) struct Mutator {
    random: Random,
    tokens: Vec<&'static str>,
}

impl Mutator {
    /// `PROPTEST_RNG_SEED` selects the changes.
    pub(super) fn from_environment() -> Self {
        let state = variable("PROPTEST_RNG_SEED", 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        Self { random: Random(state), tokens: TOKENS.split('|').collect() }
    }

    /// Runs `body` on `count` mutations of `seed`, and shows the one on which it panics.
    pub(super) fn run<T>(&mut self, seed: &[u8], count: u64, body: impl Fn(&[u8]) -> T) {
        for _ in 0..count {
            let input = self.mutate(seed);
            let outcome = catch_unwind(AssertUnwindSafe(|| body(&input)));
            assert!(outcome.is_ok(), "the input was: {}", input.escape_ascii());
        }
    }

    fn mutate(&mut self, seed: &[u8]) -> Vec<u8> {
        let Self { random, tokens } = self;
        let mut input = seed.to_vec();
        for _ in 0..=random.below(4) {
            let at = random.below(input.len() + 1);
            let end = at + random.below(input.len() - at + 1);
            match random.below(12) {
                0 => drop(input.drain(at..end)),
                1 => input.extend_from_within(at..end),
                2 => input[at..end].fill(0xff),
                3 => input.truncate(at),
                4 => drop(input.splice(at..at, i32::MAX.to_be_bytes())),
                5..=7 if at < input.len() => input[at] ^= 1 << random.below(8),
                8 => input.push(random.below(256).to_le_bytes()[0]),
                _ => {
                    let digits = input[at..].iter().take_while(|it| it.is_ascii_digit()).count();
                    input.splice(at..at + digits, tokens[random.below(tokens.len())].bytes());
                }
            }
        }
        input
    }
}

pub(super) fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().expect(name))
}
