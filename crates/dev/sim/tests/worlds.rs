//! The worlds of the first seeds pass, and the same seed gives the same world.

use std::ops::Range;

use gofka_sim::{
    Absence, MigrationShortcut, MirrorShortcut, Mirrored, Options, Shortcut, run, run_migration,
    run_mirror, run_operators,
};

fn all_hold(seeds: Range<u64>) {
    if let Some(failure) = seeds.into_iter().find_map(|seed| run(seed, Options::default()).err()) {
        panic!("{failure}\ncargo xtask sim --seed {} --trace shows all of it", failure.seed);
    }
}

#[test]
fn seeds_0_to_20_hold() {
    all_hold(0..20);
}

// The CI tier runs the tests whose names start with `more_`. There are several, so that they can
// run side by side.
#[test]
fn more_seeds_20_to_80_hold() {
    all_hold(20..80);
}

#[test]
fn more_seeds_80_to_140_hold() {
    all_hold(80..140);
}

#[test]
fn more_seeds_140_to_200_hold() {
    all_hold(140..200);
}

#[test]
fn more_outages_after_which_a_node_stays_down_end_in_time() {
    for (absence, seed) in Absence::ALL.into_iter().flat_map(|it| [(it, 0), (it, 1), (it, 2)]) {
        if let Err(failure) = run(seed, Options { absence: Some(absence), ..Options::default() }) {
            panic!("{absence:?}: {failure}");
        }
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

#[test]
fn no_accepted_command_of_an_operator_reduces_what_can_be_restored() {
    let worlds: Vec<_> = (0..30).map(|seed| run_operators(seed, None).unwrap()).collect();
    assert!(worlds.iter().any(|it| it.take_overs > 0 && it.refusals > 0), "{worlds:?}");
    assert!(worlds.iter().any(|it| it.repairs > 0 && it.restorable > 50), "{worlds:?}");
    assert!(worlds.iter().any(|world| world.kept_segments > 0 && world.restored_records > 50));
    assert_eq!(run_operators(3, None), Ok(worlds[3]));
}

#[test]
fn more_operators_find_every_shortcut() {
    for shortcut in [
        Shortcut::TakeOversIgnoreBackups,
        Shortcut::SweepsIgnoreRetention,
        Shortcut::MovesCopyNothing,
        Shortcut::StartsOverrideSettings,
        Shortcut::LostLogsIgnoreTails,
        Shortcut::BackupNamesIgnoreTopics,
        Shortcut::RemovalsTrustTheLastCheck,
        Shortcut::RestoresTrustTheListing,
    ] {
        assert!((0..100).any(|seed| run_operators(seed, Some(shortcut)).is_err()), "{shortcut:?}");
    }
}

#[test]
fn a_cut_over_keeps_what_the_source_has_acknowledged() {
    let worlds: Vec<_> = (0..150).map(|seed| run_mirror(seed, None).unwrap()).collect();
    assert!(worlds.contains(&Mirrored::Failed), "{worlds:?}");
    assert!(worlds.iter().any(|it| matches!(it, Mirrored::Stopped(50..))), "{worlds:?}");
    assert_eq!(run_mirror(4, None), Ok(worlds[4]));
}

#[test]
fn a_cut_over_succeeds_only_when_everything_has_moved() {
    let judged: usize = (0..200).map(|seed| run_migration(seed, None).unwrap()).sum();
    assert!(judged > 100, "{judged}");
}

#[test]
fn more_migrations_hold_and_find_every_shortcut() {
    use MigrationShortcut::{IgnoresTransactions, SkipsHiddenAcls, SkipsHiddenTopics, SkipsQueues};
    let failures: Vec<_> =
        (200..1_000).filter_map(|seed| run_migration(seed, None).err()).collect();
    assert_eq!(failures, [""; 0]);
    for shortcut in [IgnoresTransactions, SkipsHiddenAcls, SkipsHiddenTopics, SkipsQueues] {
        assert!(
            (0..3_000).any(|seed| run_migration(seed, Some(shortcut)).is_err()),
            "{shortcut:?}"
        );
    }
}

#[test]
fn more_mirrors_hold_and_find_every_shortcut() {
    use MirrorShortcut::{AbortsAnyTransaction, IgnoresEpochs, OpensEarly};
    for seed in 150..1_500 {
        run_mirror(seed, None).unwrap();
    }
    for shortcut in [AbortsAnyTransaction, IgnoresEpochs, OpensEarly] {
        assert!((0..3_000).any(|seed| run_mirror(seed, Some(shortcut)).is_err()), "{shortcut:?}");
    }
}
