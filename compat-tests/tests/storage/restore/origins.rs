//! What a restore knows of the original: its backups, its backup interval, and its move.

use compat_tests::object_store::TestStore;

use super::*;

#[test]
fn a_rehearsal_lists_the_backups_of_the_original_and_makes_none_unasked() {
    let store = TestStore::directory();
    let settings = store.settings();
    let mut original = Broker::start(Kind::Gofka, &borrowed(&settings));
    run(&original, "config set --brokers remote.backup.interval.ms=500", "");
    run(&original, &format!("topic create orders {TIERED}"), "");
    run(&original, "produce orders", "first\n");
    wait_for_backup(&original, &settings, "orders");
    let backups = columns(&original, "storage backups", &["object"]);
    original.kill();

    let mut rehearsal = Broker::prepare(Kind::Gofka, &borrowed(&settings));
    let (_, result) = restore_into(&rehearsal, &settings, "");
    assert!(result.contains("--remote.backup.interval.ms=500"), "{result}");
    rehearsal.resume();
    doctor_says(&rehearsal, "this restored cluster makes no backups");
    let listed = columns(&rehearsal, "storage backups", &["object"]);
    assert!(!backups.is_empty() && listed.starts_with(&backups), "{listed:?}");
}

#[test]
fn a_restore_from_a_former_store_warns_until_the_cluster_has_moved_back() {
    let old = TestStore::directory();
    let new = TestStore::directory();
    let node = small_original(&old.settings(), &[]);
    let warning = |store: &TestStore| {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let done = restore(&store.settings(), dir.path(), "--yes");
        assert!(done.status.success(), "{done:?}");
        done.complaint
    };
    for (from, to) in [(&old, &new), (&new, &old)] {
        run(&node, &format!("storage move {}", to.url()), "");
        run(&node, "produce orders", "later\n");
        wait_for_backup(&node, &to.settings(), "orders");
        let stale = warning(from);
        assert!(stale.contains(&format!("the cluster has moved to {}", to.url())), "{stale}");
        assert_eq!(warning(to), "");
    }
}
