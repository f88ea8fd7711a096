//! From Apache Kafka to Gofka and back while both are used: MirrorMaker with the settings that the
//! documents give.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use compat_tests::broker::{Kind, kafka_command_of};
use compat_tests::document;
use compat_tests::process::{Process, eventually, log_file};
use compat_tests::setup::{Release, Tool};
use compat_tests::shell::Shell;

const LIMIT: Duration = Duration::from_secs(120);
/// Else it looks for what is new after minutes.
const SHORT_INTERVALS: &str = "refresh.topics.interval.seconds = 1
refresh.groups.interval.seconds = 1
emit.checkpoints.interval.seconds = 1
sync.group.offsets.interval.seconds = 1
";

/// One topic for each direction, so that no record goes round.
const BOTH_WAYS: &str = "kafka->gofka.topics = orders
gofka->kafka.enabled = true
gofka->kafka.topics = bills
";

/// A topic, and the group that reads it, on their way.
struct Move<'a> {
    topic: &'a str,
    group: &'a str,
    from: &'a Shell,
    to: &'a Shell,
}

impl Move<'_> {
    fn begin(&self) {
        let Self { topic, group, from, .. } = self;
        from.output(&format!("topic create {topic} --partitions 2 -c retention.ms=86400000"), "");
        from.output(&format!("produce {topic} -K : -p 1 -H by=shell"), "a:1\nb:2\nc:3\n");
        from.output(&format!("consume {topic} -g {group} -n 2"), "");
    }

    fn arrives(&self, said: &Path) {
        let Self { topic, group, from, to } = self;
        let said = || fs::read_to_string(said).unwrap_or_default();
        let read = format!("consume {topic} --to end -p 1 -f %k/%s/%h\\n");
        let is_copied = || to.run(&read, "").out == "a/1/by=shell\nb/2/by=shell\nc/3/by=shell\n";
        assert!(eventually(LIMIT, is_copied), "{topic}: {}", said());
        from.output(&format!("produce {topic} -K : -p 1"), "d:4\n");
        let place = || -> Option<i64> {
            let lag = to.run(&format!("group lag {group}"), "").out;
            let line = format!("{group}\t{topic}\t1\t");
            lag.lines().find_map(|it| it.strip_prefix(&line))?.split('\t').next()?.parse().ok()
        };
        assert!(eventually(LIMIT, || place().is_some()), "{group}: {}", said());
        // It is at its place or before it, never after it.
        assert!((0..=2).contains(&place().expect("it was there")), "{group}: {:?}", place());
        let settings = to.output(&format!("config list --topic {topic}"), "");
        assert_eq!(settings, "retention.ms\t86400000\ttopic\n", "{topic}");
    }
}

#[test]
fn mirror_maker_takes_topics_records_and_places_there_and_back() {
    Tool::Kafka.ensure();
    let (kafka, gofka) = (Shell::start(Kind::Kafka), Shell::start(Kind::Gofka));
    let moves = [
        Move { topic: "orders", group: "billing", from: &kafka, to: &gofka },
        Move { topic: "bills", group: "paying", from: &gofka, to: &kafka },
    ];
    for topic in &moves {
        topic.begin();
    }

    let settings =
        document::text_for("operations/moving.rs", "docs/reference/migration-methods.md");
    let settings = settings.replace("KAFKA:9092", &kafka.broker.bootstrap());
    let settings = settings.replace("GOFKA:9092", &gofka.broker.bootstrap());
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("mirror.properties");
    fs::write(&file, settings + BOTH_WAYS + SHORT_INTERVALS).expect("a file");
    let said = dir.path().join("said");
    let maker = "org.apache.kafka.connect.mirror.MirrorMaker";
    let mut command = kafka_command_of(Release::V4_3, maker);
    let log = log_file(&said).expect("a file");
    command.arg(&file).stdin(Stdio::null()).stdout(log.try_clone().expect("a second")).stderr(log);
    let _mirror = Process::spawn(&mut command, Some(dir.path())).expect("java starts");
    for topic in &moves {
        topic.arrives(&said);
    }
}
