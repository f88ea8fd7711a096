//! Runs many tests side by side, in an order and a number that keep a small machine busy.

use std::collections::VecDeque;
use std::sync::mpsc;
use std::{env, thread};

use super::execute::{Conditions, execute};
use super::listing::Test;
use super::tally::Tally;

/// These start several nodes and many clients at once. Only one of them runs at a time, and it
/// counts as two tests.
pub(super) const HEAVY: &[&str] = &[
    "clients restarts::",
    "cluster balancing::the_commands",
    "cluster balancing::three_nodes",
    "cluster cut_off::",
    "cluster failover::clients_",
    "cluster faults::a_cluster",
    "cluster growth::",
    "cluster hung_disks::a_slow_disk_",
    "cluster hung_disks::clients_",
    "cluster tiered_faults::",
    "operations tour::what_the_documents",
    "storage between_disks::three_nodes",
    "storage many_partitions::",
    "storage power_loss::",
];

/// These take long. They start first, so that short tests fill the time at the end.
pub(super) const LONG: &[&str] = &[
    "clients dev::",
    "clients mirror::",
    "clients python_package::",
    "clients scenarios::",
    "gofka_server broker::cluster_tests::",
    "nodes ",
    "protocol requests::",
    "protocol rights::",
    "storage crashes::",
    "storage files::",
    "storage fixtures::",
    "storage there_and_back::",
    "worlds ",
];

/// These only compute. One at a time runs beside the other tests, with the lowest priority.
pub(super) const BACKGROUND: &[&str] = &["nodes more_", "worlds more_"];

/// How a test shares the machine. Tests start in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Load {
    Background,
    Heavy,
    Long,
    /// Any other black-box test.
    Ordinary,
    Unit,
}

impl Load {
    fn of(test: &Test) -> Self {
        let listed = [(BACKGROUND, Self::Background), (HEAVY, Self::Heavy), (LONG, Self::Long)];
        let listed = listed.into_iter().find(|(prefixes, _)| test.is_among(prefixes));
        let unlisted = if test.program.is_black_box { Self::Ordinary } else { Self::Unit };
        listed.map_or(unlisted, |(_, load)| load)
    }

    fn slots(self) -> usize {
        match self {
            Self::Background => 0,
            Self::Heavy => 2,
            Self::Long | Self::Ordinary | Self::Unit => 1,
        }
    }
}

/// How many tests run at a time: `TEST_THREADS`, or else 5. Most tests wait for other processes, so
/// that is more than a small machine has cores.
pub(super) fn default_slots() -> usize {
    env::var("TEST_THREADS").ok().and_then(|count| count.parse().ok()).unwrap_or(5).max(1)
}

/// Runs `tests`, `slots` at a time, and counts each result in the tally. A test that fails is no
/// error here.
pub(super) fn run(
    tests: &[&Test],
    slots: usize,
    conditions: Conditions<'_>,
    tally: &Tally,
) -> Result<(), String> {
    if tests.is_empty() {
        return Err("no test matches".to_owned());
    }
    let mut waiting: Vec<(Load, &Test)> = tests.iter().map(|it| (Load::of(it), *it)).collect();
    waiting.sort_by_key(|(load, _)| *load);
    let (mut waiting, mut running) = (VecDeque::from(waiting), Vec::new());
    let (report_end, ends) = mpsc::channel();
    thread::scope(|scope| {
        while !waiting.is_empty() {
            if let Some(at) = next(waiting.iter().map(|(load, _)| *load), &running, slots) {
                let ((load, test), report_end) =
                    (waiting.remove(at).expect("it waits"), report_end.clone());
                running.push(load);
                scope.spawn(move || {
                    tally.add(&test.id, &execute(test, conditions, load == Load::Background));
                    report_end.send(load).expect("the receiver outlives the scope");
                });
            } else {
                let ended = ends.recv().expect("this thread has a sender");
                running.swap_remove(running.iter().position(|it| *it == ended).expect("it ran"));
            }
        }
    });
    Ok(())
}

/// The position of the waiting test that may start now.
fn next(waiting: impl Iterator<Item = Load>, running: &[Load], slots: usize) -> Option<usize> {
    let used: usize = running.iter().map(|load| load.slots()).sum();
    let waits_its_turn =
        |load| matches!(load, Load::Heavy | Load::Background) && running.contains(&load);
    match waiting.enumerate().find(|(_, load)| !waits_its_turn(*load)) {
        // No later test overtakes one that waits for slots.
        Some((at, load)) => (used == 0 || used + load.slots() <= slots).then_some(at),
        // If only background tests are left, they may have the machine.
        None => (used == 0 && running.len() < slots).then_some(0),
    }
}

#[cfg(test)]
mod tests {
    use super::Load::{Background, Heavy, Ordinary};
    use super::*;

    fn check(waiting: &[Load], running: &[Load], slots: usize, expected: Option<usize>) {
        let found = next(waiting.iter().copied(), running, slots);
        assert_eq!(found, expected, "{waiting:?} beside {running:?}");
    }

    #[test]
    fn tests_start_while_slots_are_free() {
        check(&[Ordinary], &[Ordinary], 2, Some(0));
        check(&[Ordinary], &[Ordinary, Ordinary], 2, None);
        check(&[Ordinary], &[Heavy], 2, None);
    }

    #[test]
    fn one_heavy_test_runs_at_a_time_and_is_not_starved() {
        check(&[Heavy, Ordinary], &[Heavy], 5, Some(1));
        check(&[Heavy, Ordinary], &[Ordinary], 2, None);
        check(&[Heavy, Ordinary], &[], 1, Some(0));
    }

    #[test]
    fn background_tests_take_turns_until_no_other_test_is_left() {
        check(&[Background, Ordinary], &[Ordinary], 1, Some(0));
        check(&[Background, Ordinary], &[Background], 2, Some(1));
        check(&[Background], &[Background, Ordinary], 5, None);
        check(&[Background], &[Background], 2, Some(0));
        check(&[Background], &[Background, Background], 2, None);
    }
}
