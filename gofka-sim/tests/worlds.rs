//! Worlds of the first seeds hold, and the same seed makes the same world.

use std::thread;

use gofka_sim::{Options, run};

const SEEDS: u64 = 200;

#[test]
fn two_hundred_worlds_hold() {
    let workers = thread::available_parallelism().map_or(1, usize::from).min(8);
    let failures = thread::scope(|scope| {
        let runs: Vec<_> = (0..workers)
            .map(|worker| {
                let mut seeds = (worker as u64..SEEDS).step_by(workers);
                scope.spawn(move || seeds.find_map(|seed| run(seed, Options::default()).err()))
            })
            .collect();
        runs.into_iter().filter_map(|run| run.join().unwrap()).collect::<Vec<_>>()
    });
    if let Some(failure) = failures.first() {
        panic!("{failure}\ncargo xtask sim --seed {} --trace shows all of it", failure.seed);
    }
}

#[test]
fn consumers_read_from_the_store_in_the_same_way_with_the_same_seed() {
    for seed in [9, 29] {
        let once = run(seed, Options::default()).unwrap();
        assert!(once.downloads > 0, "seed {seed}");
        assert_eq!(once, run(seed, Options::default()).unwrap(), "seed {seed}");
    }
}

#[test]
fn the_same_seed_makes_the_same_world() {
    for seed in [2, 3, 4, 1_000_003] {
        let once = run(seed, Options::default()).unwrap();
        let again = run(seed, Options::default()).unwrap();
        assert_eq!(once, again, "seed {seed}");
    }
}
