//! Every deliberate fault is found by an invariant that is meant to find it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use gofka_sim::{Failure, Mutation, Options, run};

/// The most worlds to try. The rarest fault can take two hundred.
const SEEDS: u64 = 500;

#[test]
fn every_deliberate_fault_is_found_by_its_invariants() {
    let next = AtomicUsize::new(0);
    let look = || {
        let mut missed = Vec::new();
        while let Some(&mutation) = Mutation::ALL.get(next.fetch_add(1, Ordering::Relaxed)) {
            match find(mutation) {
                Some(failure) => println!("{mutation:?}: seed {}: {}", failure.seed, failure.what),
                None => missed.push((mutation, mutation.found_by())),
            }
        }
        missed
    };
    let workers = thread::available_parallelism().map_or(1, usize::from);
    let missed = thread::scope(|scope| {
        let runs: Vec<_> = (0..workers).map(|_| scope.spawn(look)).collect();
        runs.into_iter().flat_map(|run| run.join().unwrap()).collect::<Vec<_>>()
    });
    assert!(missed.is_empty(), "not found in {SEEDS} worlds by these invariants: {missed:?}");
}

/// Where the search begins: at a world that is known to show a rare fault. After a change of the
/// simulator it may not, which costs time only; `--nocapture` prints the one that does.
fn first_seed(mutation: Mutation) -> u64 {
    match mutation {
        Mutation::AcknowledgedBeforeWritten | Mutation::LocksEndEarly => 4,
        Mutation::CommitsIgnoreTheEpoch | Mutation::CommitsIgnoreTheVersion => 7,
        Mutation::CoordinatorsAnswerEarly => 9,
        Mutation::DeadLettersAreNotAwaited | Mutation::SchemaIdsAreToldEarly => 11,
        Mutation::EpochsAreNotChecked => 231,
        Mutation::HighestIdIsNotWritten => 12,
        Mutation::IsolatedLeadersAnswer => 207,
        Mutation::IsolatedRegistriesAnswer => 37,
        Mutation::NobodyAsksForTransactions => 75,
        Mutation::OldEpochIsWritten => 14,
        Mutation::RestoredVotersVote => 30,
        Mutation::UnknownEndIsTold => 27,
        Mutation::UnsyncedIsSafe => 8,
        _ => 0,
    }
}

/// The first world that violates one of the mutation's invariants. Worlds that only panic or fail
/// to converge do not count.
fn find(mutation: Mutation) -> Option<Failure> {
    let options = Options { mutation: Some(mutation), ..Options::default() };
    let is_its = |name| mutation.found_by().contains(&name);
    let seeds = (0..SEEDS).map(|n| (first_seed(mutation) + n) % SEEDS);
    let mut failures = seeds.filter_map(|seed| run(seed, options).err());
    failures.find(|failure| failure.invariant.is_some_and(is_its))
}
