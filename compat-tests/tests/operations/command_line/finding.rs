//! Finding a record with `gofka consume`, reading it, and skipping it with `gofka group reset`.

use std::io::{BufRead, BufReader, Write};
use std::time::Duration;

use compat_tests::batch;
use compat_tests::broker::{Broker, Kind};
use compat_tests::process::{Process, eventually};
use compat_tests::raw::{Client, Producer};
use compat_tests::shell::{Shell, output_at};
use serde_json::json;

use super::schemas::{avro, file};

/// The output and the complaint. An expression has no spaces, because the line is split at them.
fn select(shell: &Shell, arguments: &str) -> (String, String) {
    let done = shell.run(&format!("consume --to end {arguments}"), "");
    assert!(done.status.success(), "{arguments}: {done:?}");
    (done.out, done.complaint)
}

fn first_complaint(process: &mut Process) -> String {
    let mut line = String::new();
    BufReader::new(process.child().stderr.take().expect("a pipe"))
        .read_line(&mut line)
        .expect("text");
    line
}

fn write_orders(shell: &Shell) {
    let line = |number: i64| {
        let status = if number % 10 == 0 { "failed" } else { "paid" };
        let order = json!({"status": status, "total": number});
        let source = if number % 20 == 0 { "web" } else { "app" };
        format!(
            "{}\n",
            json!({"key": format!("cust-{number}"), "value": order, "headers": {"source": source}})
        )
    };
    let others = "{\"value\":\"text\"}\n{\"value\":null}\n";

    shell.output("topic create orders -p 1", "");
    shell.output("produce orders --input json", &((0..200).map(line).collect::<String>() + others));
}

#[test]
fn an_expression_selects_records_and_counts_those_that_it_cannot_judge() {
    let shell = Shell::start(Kind::Gofka);
    write_orders(&shell);
    assert_eq!(shell.output("topic list --internal", "").lines().count(), 1, "no registry topic");

    let (out, complaint) =
        select(&shell, "orders -f %o, --where value.status=='failed'&&value.total>150");
    assert_eq!(out, "160,170,180,190,");
    assert_eq!(
        complaint,
        "gofka: 1 record did not match, because the value is not a JSON object\n\
         gofka: 1 record did not match, because the value is null\n"
    );

    assert_eq!(select(&shell, "orders -f %o, --where key=='cust-4'").0, "4,");
    assert_eq!(
        select(&shell, "orders -f %o, -n 2 --where headers.source=='web'&&offset>0").0,
        "20,40,"
    );
    let (out, complaint) = select(&shell, "orders --where value.stauts!='paid'");
    assert!(
        out.is_empty()
            && complaint
                .contains(r#"200 records did not match, because the field or header "stauts""#)
    );

    let mistake = shell.run("consume orders --where value.total=1", "");
    assert_eq!(mistake.status.code(), Some(1));
    assert!(
        mistake
            .complaint
            .ends_with("write == to compare\ngofka:   value.total=1\ngofka:              ^\n"),
        "{mistake:?}"
    );
}

#[test]
fn a_misspelt_field_is_reported_while_the_command_waits() {
    let shell = Shell::start(Kind::Gofka);
    write_orders(&shell);

    let line = first_complaint(&mut shell.spawn("consume orders --where value.stauts==1"));

    assert!(
        line.contains(
            r#"offset 0 of orders-0 does not match, because the field or header "stauts""#
        ),
        "{line}"
    );
}

#[test]
fn an_expression_sees_the_fields_of_each_schema_format() {
    let shell = Shell::start(Kind::Gofka);
    let fields =
        [r#"{"name":"id","type":"long"}"#, r#"{"name":"status","type":["null","string"]}"#];
    let protobuf = r#"syntax = "proto3"; message Order { int64 id = 1; string status = 2; }"#;
    let lines =
        "{\"id\":9007199254740992,\"status\":\"a\"}\n{\"id\":9007199254740993,\"status\":\"a\"}\n";

    for (format, schema) in [
        ("avsc", avro("Order", &fields).as_str()),
        ("proto", protobuf),
        ("json", r#"{"type":"object"}"#),
    ] {
        let path = file(&shell, &format!("order.{format}"), schema);
        shell.output(&format!("schema register {format}-value {path}"), "");
        shell.output(&format!("produce {format} -p 0 --schema {format}-value"), lines);

        for test in ["==9007199254740993", ">9007199254740992"] {
            let found = select(
                &shell,
                &format!("{format} -f %o --where value.status=='a'&&value.id{test}"),
            );
            assert_eq!(found, ("1".to_owned(), String::new()), "{format}");
        }

        let mut plain = shell.spawn(&format!("produce {format}"));
        plain.child().stdin.as_mut().unwrap().write_all(lines.as_bytes()).unwrap();
        let warning = first_complaint(&mut plain);
        assert!(warning.contains(&format!("pass --schema {format}-value")), "{warning}");
    }
}

#[test]
fn keys_and_values_are_decoded_and_null_is_shown() {
    let shell = Shell::start(Kind::Gofka);
    let lines = r#"{"key":{"hex":"0000000000001267"},"value":{"hex":"3ff8000000000000"}}
        {"key":{"hex":"ffffffff"},"value":null}
        {"value":""}"#;
    shell.output("produce numbers -p 0 --input json", lines);
    shell.output("produce names -p 0", "{\"city\": \"\\u5c71\"}\n");

    let decoded = "numbers --key-as int --value-as Double --where key!=null";
    assert_eq!(select(&shell, &format!("{decoded} -f %k=%s, --null NULL")).0, "4711=1.5,-1=NULL,");
    assert!(
        select(&shell, &format!("{decoded}&&key>0 --output json"))
            .0
            .contains(r#""key":4711,"value":1.5"#)
    );
    assert_eq!(select(&shell, "numbers --from 1 --null -").0, "-\n\n");
    assert_eq!(select(&shell, "names --value-as json").0, "{\"city\":\"山\"}\n");

    let copy = shell
        .run("produce copy --input json", &select(&shell, "numbers --key-as hex --output json").0);
    assert!(!copy.status.success() && copy.complaint.contains("without --key-as"), "{copy:?}");

    let wrong = shell.run("consume names --to end --value-as uuid", "");
    assert_eq!(wrong.status.code(), Some(1));
    assert!(
        wrong.complaint.contains("the value at offset 0 of names-0: it is not a UUID"),
        "{wrong:?}"
    );
}

#[test]
fn a_pattern_selects_topics() {
    let shell = Shell::start(Kind::Gofka);
    for topic in ["orders.eu", "orders.us", "old-orders.eu"] {
        shell.output(&format!("produce {topic}"), "x\n");
    }

    assert_eq!(select(&shell, r"--pattern orders\..* -f %t,").0, "orders.eu,orders.us,");
    let in_group =
        r"consume --pattern orders\..* -g readers -n 1 -f %t --where topic.endsWith('us')";
    assert_eq!(shell.output(in_group, ""), "orders.us");
    assert!(shell.complaint("consume --pattern orders*").contains("no topic matches"));
}

#[test]
fn a_group_passes_what_does_not_match_and_skips_one_record() {
    let shell = Shell::start(Kind::Gofka);
    write_orders(&shell);
    shell.output("topic alter orders --partitions 2", "");
    let reset =
        |arguments: &str| output_at(&shell.broker, &format!("group reset billing {arguments}"));
    assert_eq!(shell.output("consume orders -g billing -n 1 -f %o --where offset==59", ""), "59");

    let refused = shell.run("group reset billing --to +1", "");
    assert!(!refused.status.success() && refused.complaint.contains("--shift-by"), "{refused:?}");

    assert_eq!(reset("--topic orders -p 0 --shift-by +1"), "orders\t0\t60\t61\n");
    assert_eq!(reset("--shift-by -1000 --dry-run"), "orders\t0\t61\t0\n");
    assert_eq!(reset("--shift-by 9223372036854775807 --dry-run"), "orders\t0\t61\t202\n");
    let uncommitted = shell.complaint("group reset billing --topic orders -p 1 --shift-by 1");
    assert!(uncommitted.contains("no committed offset"), "{uncommitted}");
    assert_eq!(shell.output("consume orders -g billing -n 1 -f %o", ""), "61");
}

#[test]
fn a_shift_passes_markers_and_stops_at_aborted_records() {
    let shell = Shell::start(Kind::Gofka);
    shell.output("topic create tx -p 1", "");
    let mut client = Client::connect(shell.broker.address());
    let mut producer = Producer::new(&mut client, Some("writer"));
    for (end, commits) in [(2, true), (4, true), (6, false), (8, true)] {
        producer.send(&mut client, "tx", batch::of(&[(None, Some(b"x"))], batch::now_ms()));
        producer.end(&mut client, commits);
        assert!(eventually(Duration::from_secs(60), || client.offset("tx", 0, -1) == end));
    }

    output_at(&shell.broker, "group reset stuck --topic tx --to 1");
    assert_eq!(shell.output("group reset stuck --shift-by 1", ""), "tx\t0\t1\t3\n");
    let refusal = shell.complaint("group reset stuck --shift-by 1");
    assert!(
        refusal.contains("7 if the group reads with read_committed, or else to 5"),
        "{refusal}"
    );
}

#[test]
fn a_group_stops_before_a_record_whose_schema_it_cannot_fetch() {
    let shell = Shell::start(Kind::Gofka);
    let lines = "{\"value\":{\"n\":0}}\n{\"value\":{\"hex\":\"000000006302\"}}\n";
    shell.output("produce orders -p 0 --input json", lines);

    let complaint = shell.complaint("consume orders -g readers --where value.n>0");

    assert!(complaint.contains("schema 99 is not available"), "{complaint}");
    assert!(shell.output("group export readers", "").contains("orders\t0\t1"));
}

#[test]
fn a_shift_passes_compacted_offsets() {
    let settings = [("log.cleaner.backoff.ms", "100"), ("log.retention.check.interval.ms", "100")];
    let shell = Shell { broker: Broker::start(Kind::Gofka, &settings) };
    let compacted = "cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0";
    shell.output(&format!("topic create state -p 1 -c {compacted}"), "");
    shell.output("produce state -K :", "a:0\nb:1\nb:2\nb:3\nc:4\n");
    assert!(eventually(Duration::from_secs(120), || {
        shell.output("produce state -k later", "5\n");
        select(&shell, "state -f %o,").0.starts_with("0,3,4,")
    }));

    output_at(&shell.broker, "group reset stuck --topic state --to 1");
    assert_eq!(shell.output("group reset stuck --shift-by 1", ""), "state\t0\t1\t4\n");
}

/// With a property of `-X`, librdkafka reads all records, and no scan does.
#[test]
fn a_scan_finds_what_librdkafka_finds() {
    let shell = Shell::start(Kind::Gofka);
    shell.output("topic create mixed -p 3", "");
    shell.output("topic create stamped -p 1 -c message.timestamp.type=LogAppendTime", "");
    let line = |number: i64| {
        let value = json!({"total": number, "note": "x".repeat(2000)});
        format!("{}\n", json!({"value": value, "headers": {"even": (number % 2).to_string()}}))
    };
    let lines: String = (0..1500).map(line).collect();
    shell.output("produce mixed -p 1 --input json -X compression.type=none", &lines);
    shell.output("produce mixed -p 2 --input json -X compression.type=zstd", &lines);
    shell.output("produce stamped --input json", &lines);

    let mut client = Client::connect(shell.broker.address());
    let mut producer = Producer::new(&mut client, Some("writer"));
    for (end, commits) in [(2, true), (4, false), (6, true)] {
        let order = batch::of(&[(None, Some(b"{\"total\":100}"))], batch::now_ms());
        producer.send(&mut client, "mixed", order);
        producer.end(&mut client, commits);
        assert!(eventually(Duration::from_secs(60), || client.offset("mixed", 0, -1) == end));
    }

    let found = |flags: &str| {
        let search = format!("mixed stamped --where value.total%100==0 --output json {flags}");
        let mut lines: Vec<String> = select(&shell, &search).0.lines().map(Into::into).collect();
        lines.sort();
        lines
    };
    for (flags, count) in [("--from 0", 47), ("--from 101", 39), ("--from -1", 0)] {
        let scanned = found(flags);
        assert_eq!(scanned.len(), count, "{flags}");
        assert_eq!(scanned, found(&format!("{flags} -X fetch.wait.max.ms=100")), "{flags}");
    }
    assert_eq!(found("-n 20").len(), 20);

    let range = "consume mixed -p 1 --from 5 --to 8 --where offset!=6 -f %o,";
    assert_eq!(shell.output(range, ""), "5,7,");
}

#[test]
fn a_header_name_that_is_not_utf8_is_shown_with_a_replacement_character() {
    let shell = Shell::start(Kind::Gofka);
    shell.output("topic create odd -p 1", "");
    let mut client = Client::connect(shell.broker.address());
    let mut producer = Producer::new(&mut client, None);
    producer.produce(&mut client, "odd", with_header_name(0xff));

    for flags in ["", " --where offset==0", " --where offset==0 -X fetch.wait.max.ms=100"] {
        assert_eq!(select(&shell, &format!("odd -f %h{flags}")).0, "\u{fffd}=NULL", "{flags}");
    }
}

/// A batch of one record, whose only header has this byte as its name. Signing corrects the CRC.
fn with_header_name(name: u8) -> Vec<u8> {
    let mut bytes = batch::of(&[(None, Some(b"xxx"))], batch::now_ms());

    // The value of three bytes becomes an empty one, to make room for the header.
    let value_start = bytes.len() - 5;
    bytes[value_start..].copy_from_slice(&[0, 2, 2, name, 1]);
    bytes
}

#[test]
fn a_waiting_command_fetches_a_new_schema_after_a_restart_of_the_node() {
    let write = |shell: &Shell, subject: &str, schema: &str, value: &str| {
        let path = file(shell, "value.avsc", schema);
        shell.output(&format!("schema register {subject} {path}"), "");
        shell.output(&format!("produce events -p 0 --schema {subject}"), value);
    };
    let mut shell = Shell::start(Kind::Gofka);
    write(&shell, "before", "\"int\"", "5\n");

    let mut consumer = shell.spawn("consume events --decode -n 2");
    let mut lines = BufReader::new(consumer.child().stdout.take().expect("a pipe")).lines();
    assert_eq!(lines.next().expect("a line").expect("text"), "5");

    shell.broker.stop();
    shell.broker.resume();
    write(&shell, "after", "\"boolean\"", "true\n");
    assert_eq!(lines.next().expect("a line").expect("text"), "true");
}
