//! Runs the body of a fuzz target in an ordinary test.

#[path = "mutator.rs"]
mod mutator;

use mutator::Mutator;

/// Runs `body` on each of `seeds`, and on so many changed forms of each.
pub(crate) fn feed(seeds: impl IntoIterator<Item = Vec<u8>>, changes: u64, body: impl Fn(&[u8])) {
    let mut mutator = Mutator::from_environment();
    let mut count = 0;
    for seed in seeds {
        body(&seed);
        mutator.run(&seed, changes, &body);
        count += 1;
    }
    assert!(count > 0, "there are no seeds");
}
