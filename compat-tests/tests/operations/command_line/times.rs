//! Times where an offset could stand: `--from 1h`, `--to 1h`, and a group that is sent there.

use compat_tests::shell::Shell;
use serde_json::Value;

pub(super) fn what_is_older_stays_out(shell: &Shell) {
    shell.output("topic create hours", "");
    shell.write_old_and_new("hours");
    for (places, expected) in [
        ("--from 1h --to end", "new\n"),
        ("--to 1h", "old\n"),
        ("--from 3h --to end", "old\nnew\n"),
    ] {
        assert_eq!(shell.output(&format!("consume hours {places}"), ""), expected, "{places}");
    }
    shell.output("group reset watch --topic hours --to 1h", "");
    assert_eq!(shell.output("group lag watch", ""), "watch\thours\t0\t1\t2\t1\t-\n");
}

/// After the above: a group of KIP-848 stands before a second record that is two hours old.
pub(super) fn a_group_of_the_newer_protocol_is_hours_behind(shell: &Shell) {
    shell.write_old_and_new("hours");
    let read = shell.output("consume hours -g slow -X group.protocol=consumer -n 2", "");
    assert_eq!(read, "old\nnew\n");
    assert!(shell.output("group list", "").contains("slow\tEmpty\tconsumer\n"));
    let row = shell.output("group lag slow --seconds --output json", "");
    let row: Value = serde_json::from_str(&row).expect(&row);
    let seconds = row["lag_seconds"].as_i64().expect("a number");
    assert!(row["lag"] == 2 && (7_200..10_800).contains(&seconds), "{row}");
}
