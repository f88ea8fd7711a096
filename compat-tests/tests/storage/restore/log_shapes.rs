//! Logs with gaps and raised starts, and groups that have read past the end of the backup.

use compat_tests::object_store::TestStore;

use super::*;

const EAGER: &str = "-c segment.ms=1 -c min.cleanable.dirty.ratio=0 -c retention.ms=-1";

#[test]
fn gaps_and_starts_are_kept_and_groups_continue_at_the_end_of_the_backup() {
    let store = TestStore::directory();
    let store = store.settings();
    let cleaner = vec![("log.cleaner.backoff.ms", "50")];
    let mut original = Broker::start(Kind::Gofka, &[with_backups(&store), cleaner].concat());
    // Without uploads, the first backup of `gaps` is that of the compacted log.
    run(&original, "config set --brokers remote.backup.interval.ms=0", "");
    run(&original, &format!("topic create gaps {COMPACTED} {EAGER}"), "");
    for value in 0..6 {
        run(&original, "produce gaps -K :", &format!("tea:{value}\n"));
    }
    let is_compacted = || run(&original, "consume gaps --to end", "") == "5\n";
    assert!(eventually(HANG, is_compacted));
    run(&original, "topic create trimmed -c cleanup.policy=compact,delete", "");
    run(&original, &format!("topic create jobs {TIERED}"), "");
    run(&original, "produce trimmed -K :", "a:0\nb:1\nc:2\n");
    run(&original, "topic trim trimmed --before 1 --yes", "");
    run(&original, "produce jobs", &lines(0..3));
    run(&original, "config delete --brokers remote.backup.interval.ms", "");
    wait_for_backup(&original, &store, "gaps trimmed jobs");

    run(&original, "topic alter jobs -c remote.log.copy.disable=true", "");
    run(&original, "produce jobs", &lines(3..7));
    assert_eq!(run(&original, "consume jobs -g billing -n 7", ""), lines(0..7));
    run(&original, "config set --group workers share.auto.offset.reset=earliest", "");
    assert_eq!(work(&original, "workers", "jobs"), "0123456");
    wait_for_backup(&original, &store, "__consumer_offsets __share_group_state");
    let shape = |node: &Broker| {
        let bounds = ["topic", "log_start_offset", "high_watermark"];
        let records = run(node, "consume gaps --to end --output json", "")
            + &run(node, "consume trimmed --to end --output json", "");
        (columns(node, "topic describe gaps trimmed", &bounds), records)
    };
    let before = shape(&original);
    assert_eq!(before.0, ["gaps 0 6", "trimmed 1 3"]);
    original.kill();

    let mut node = Broker::prepare(Kind::Gofka, &borrowed(&store));
    restore_into(&node, &store, "");
    node.resume();
    assert_eq!(shape(&node), before);
    run(&node, "produce jobs", "8\n9\n");
    // Recovery after a crash must not take the gaps for lost records.
    node.kill();
    node.resume();
    assert_eq!(shape(&node), before);
    assert_eq!(run(&node, "consume jobs -g billing -n 2", ""), "8\n9\n");
    assert_eq!(work(&node, "workers", "jobs"), "89");
}
