//! Mutates the input of private parsers, which no fuzz target can call, in `fuzzed_` unit tests.

#[path = "../gofka-server/tests/random/mod.rs"]
mod random;

use std::panic::{AssertUnwindSafe, catch_unwind};

use random::Random;

/// Extreme numbers, multi-byte characters and separators, with `|` between them.
const TOKENS: &str = "0|-1|65536|2147483647|-2147483648|4294967296|9223372036854775807|\
    -9223372036854775808|18446744073709551615|1e999|é|İ|€|🦀|\u{feff}|\u{2003}|\\ud800|null|\
    \0|\t|\r|\n| |,|:|=|-|/|*|%|[|]|'|\"";

/// Runs `body` on each seed and on `PROPTEST_CASES` mutations of it. `body` returns `None` if the
/// parser refuses the input, which must not happen for a seed.
pub(crate) fn fuzz(seeds: &[impl AsRef<[u8]>], body: impl Fn(&[u8]) -> Option<()>) {
    let seed = variable("PROPTEST_RNG_SEED", 1);
    let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
    let tokens: Vec<&str> = TOKENS.split('|').collect();
    for seed in seeds {
        let seed = seed.as_ref();
        assert!(body(seed).is_some(), "the seed is refused: {}", seed.escape_ascii());
        for _ in 0..variable("PROPTEST_CASES", 256) {
            let input = mutate(seed, &tokens, &mut random);
            let outcome = catch_unwind(AssertUnwindSafe(|| body(&input)));
            assert!(outcome.is_ok(), "the input was: {}", input.escape_ascii());
        }
    }
}

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().expect(name))
}

fn mutate(seed: &[u8], tokens: &[&str], random: &mut Random) -> Vec<u8> {
    let mut input = seed.to_vec();
    for _ in 0..=random.below(3) {
        let at = random.below(input.len() + 1);
        let end = at + random.below(input.len() - at + 1);
        match random.below(8) {
            0 => drop(input.drain(at..end)),
            1 => input.extend_from_within(at..end),
            2 => input[at..end].fill(0xff),
            3 | 4 if at < input.len() => input[at] ^= 1 << random.below(8),
            _ => {
                let digits = input[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
                input.splice(at..at + digits, tokens[random.below(tokens.len())].bytes());
            }
        }
    }
    input
}
