//! Times with and without a zone, on a machine whose zone is not UTC.

use compat_tests::object_store::TestStore;

use super::*;

/// Berlin's rules, in a form that needs no time zone database.
const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";

fn run_in(zone: &str, command: &mut Command) -> CommandOutput {
    command.env("TZ", zone).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    shell::end(Process::spawn(command, None).expect("the binary starts"), zone)
}

#[test]
fn a_time_without_a_zone_is_utc_and_its_local_meaning_is_shown() {
    let store = TestStore::directory();
    let dir = tempfile::tempdir().expect("a temporary directory");
    for (zone, time, local) in [
        (BERLIN, "2020-01-31T12:00", Some("2020-01-31T11:00:00Z")),
        (BERLIN, "2020-07-31T12:00", Some("2020-07-31T10:00:00Z")),
        (BERLIN, "2020-01-31T13:00+0100", None),
        (BERLIN, "2020-01-31T13:00+01", None),
        (BERLIN, "2020-01-31 12:00:00 UTC", None),
        ("UTC0", "2020-01-31T12:00", None),
    ] {
        let done = run_in(zone, restore_command(&store.settings(), dir.path(), "--at").arg(time));
        assert!(done.complaint.contains("-31T12:00:00.000Z or earlier"), "{done:?}");
        let advice =
            done.complaint.lines().filter_map(|line| line.split("local time, write ").nth(1));
        assert_eq!(advice.collect::<Vec<_>>(), local.as_slice(), "{done:?}");
    }
}

#[test]
fn a_future_time_without_a_zone_is_refused_and_other_zones_are_accepted() {
    let node = Broker::start(Kind::Gofka, &[]);
    run(&node, "topic create orders -c retention.ms=-1", "");
    let records = [("old", "12:59:00+01"), ("new", "12:00:00 UTC")];
    for (value, time) in records {
        let record = serde_json::json!({"value": value, "timestamp": format!("2020-01-31T{time}")});
        run(&node, "produce orders --input json", &format!("{record}\n"));
    }
    for line in [
        "topic restore orders --at",
        "topic trim orders --yes --before",
        "group reset billing --topic orders --to",
        "consume orders --to end --from",
    ] {
        let words = format!("{line} 2099-01-31T12:00 -b {}", node.bootstrap());
        let done = run_in(BERLIN, gofka_command().args(words.split(' ')));
        assert!(!done.status.success() && done.complaint.contains("in the future"), "{done:?}");
    }
    assert_eq!(run(&node, "consume orders --from 2020-01-31T13:00+0100 --to end", ""), "new\n");
}
