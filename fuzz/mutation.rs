//! Mutates the input of private parsers, which no fuzz target can call, in `fuzzed_` unit tests.

#[path = "mutator.rs"]
mod mutator;

use mutator::{Mutator, variable};

/// Runs `body` on each seed and on `PROPTEST_CASES` mutations of it. `body` returns `None` if the
/// parser refuses the input, which must not happen for a seed.
pub(crate) fn fuzz(seeds: &[impl AsRef<[u8]>], body: impl Fn(&[u8]) -> Option<()>) {
    let mut mutator = Mutator::from_environment();
    for seed in seeds {
        let seed = seed.as_ref();
        assert!(body(seed).is_some(), "the seed is refused: {}", seed.escape_ascii());
        mutator.run(seed, variable("PROPTEST_CASES", 256), &body);
    }
}
