//! The first seeds of each model pass, and each deliberate shortcut is found.
//!
//! The CI tier runs the tests whose names start with `more_`.

use gofka_sim::{
    MigrationShortcut, MirrorShortcut, Mirrored, Shortcut, run_migration, run_mirror, run_operators,
};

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
