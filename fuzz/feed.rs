//! Runs the body of a fuzz target in an ordinary test.

#[path = "../gofka-server/tests/random/mod.rs"]
mod random;

use random::Random;

impl Random {
    /// `seed` with one to four changes: a bit, a claim, a cut, a part that comes twice.
    fn changed(&mut self, seed: &[u8]) -> Vec<u8> {
        let mut input = seed.to_vec();
        for _ in 0..=self.below(4) {
            let at = self.below(input.len() + 1);
            match self.below(5) {
                0 => input.truncate(at),
                1 => drop(input.splice(at..at, [0x7f, 0xff, 0xff, 0xff])),
                2 => input.extend_from_within(at..),
                _ if at < input.len() => input[at] ^= 1 << self.below(8),
                _ => input.push(self.below(256) as u8),
            }
        }
        input
    }
}

/// Runs `body` on each of `seeds`, and on so many changed forms of each.
pub(crate) fn feed(seeds: impl IntoIterator<Item = Vec<u8>>, changes: usize, body: impl Fn(&[u8])) {
    let mut random = Random(0x9e37_79b9_7f4a_7c15);
    let mut count = 0;
    for seed in seeds {
        body(&seed);
        (0..changes).for_each(|_| body(&random.changed(&seed)));
        count += 1;
    }
    assert!(count > 0, "there are no seeds");
}
