//! Real clients read records from the store and from the disk alike.

use std::fmt::Write as _;
use std::fs;
use std::process::Command;
use std::thread;

use compat_tests::batch;
use compat_tests::driver::{Collected, WholeTopic, driver};
use compat_tests::object_store::TestStore;
use compat_tests::partition_files::output;
use compat_tests::process::{kcat_command, passes};
use compat_tests::queue_worker::QueueWorker;
use compat_tests::raw::Producer;
use compat_tests::setup::Tool;

use super::test_bed::{TestBed, wait_for, wait_until};
use super::topic::{EARLIEST_LOCAL, HOUR_MS, LATEST, Topic, record, two_hours_ago, value};

const COUNT: usize = 3_000;

/// The lines that kcat prints for the records from `from` on. It reads only committed records.
fn kcat(bed: &TestBed, topic: &str, from: &str, format: &str) -> Vec<String> {
    Tool::Kcat.ensure();
    let mut kcat = kcat_command();
    kcat.args(["-C", "-e", "-q", "-b", &bed.node.bootstrap(), "-t", topic, "-o", from]);
    let printed = output(kcat.args(["-X", "fetch.wait.max.ms=10", "-f", &format!("{format}\n")]));
    printed.lines().map(str::to_owned).collect()
}

fn offsets(bed: &TestBed, topic: &str, from: i64) -> Vec<i64> {
    let lines = kcat(bed, topic, &from.to_string(), "%o");
    lines.iter().map(|line| line.parse().expect("an offset")).collect()
}

fn consume(bed: &TestBed, client: &str, group: &str) -> Collected {
    let (driver, bootstrap) = (driver(client), &bed.node.bootstrap());
    driver.tool.ensure();
    let what = WholeTopic { bootstrap, group, topic: "orders", records: COUNT };
    let printed = output(&mut driver.consume_all(what));
    let collected = serde_json::from_str(printed.lines().last().unwrap_or_default());
    Collected { client: String::new(), ..collected.expect("JSON") }
}

/// Tiers most of an existing topic. Each client must get what was there before.
fn clients_read_the_same_records(bed: &TestBed, clients: &[&str]) {
    let mut topic = Topic::create(&bed.node, "orders", 3, &[("internal.segment.bytes", "4096")]);
    let (mut lines, file) = (String::new(), tempfile::NamedTempFile::new().expect("a file"));
    for number in 0..COUNT {
        writeln!(lines, "key {}:order {}", number % 97, number * 7_919).expect("a string");
    }
    fs::write(&file, lines).expect("the file is writable");
    let mut producer = kcat_command();
    producer.args(["-P", "-b", &bed.node.bootstrap(), "-t", "orders", "-K:", "-z", "zstd"]);
    passes(producer.args(["-X", "batch.num.messages=40", "-l"]).arg(file.path()));
    let everything = || {
        let mut lines = kcat(bed, "orders", "beginning", "%p %o %T %k %s");
        lines.sort();
        lines
    };
    let (printed, collected) = (everything(), consume(bed, "franz-go", "before"));
    assert_eq!((printed.len(), collected.count, collected.order_ok), (COUNT, COUNT, true));

    topic.alter(&[("remote.storage.enable", "true"), ("local.retention.bytes", "1")]);
    for partition in 0..3 {
        let mut partition = Topic::open(&bed.node, "orders", partition);
        wait_until(|| (1..partition.end).contains(&partition.offset(EARLIEST_LOCAL)));
    }
    thread::scope(|scope| {
        for client in clients {
            let collected = &collected;
            scope.spawn(move || assert_eq!(&consume(bed, client, client), collected, "{client}"));
        }
        assert_eq!(everything(), printed);
    });
}

#[test]
fn clients_read_from_a_directory_and_the_disk() {
    clients_read_the_same_records(&TestBed::start(&[]), &["franz-go", "confluent-kafka"]);
}

#[test]
fn clients_read_from_minio_over_https_and_the_disk() {
    Tool::Https.ensure();
    let dir = tempfile::tempdir().expect("a directory");
    let new = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256";
    let server = "-CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 \
                  -addext basicConstraints=CA:FALSE";
    for line in [
        format!("{new} -subj /CN=ca -keyout ca.key -out ca.crt"),
        format!("{new} -subj /CN=other -keyout other.key -out other.crt"),
        format!("{new} -subj /CN=minio -keyout private.key -out public.crt {server}"),
    ] {
        passes(Command::new("openssl").current_dir(&dir).args(line.split(' ')));
    }
    let mut bed = TestBed::on(TestStore::minio_with_tls(dir.path()), &[]);
    clients_read_the_same_records(&bed, &["franz-go", "kafka-clients"]);

    bed.node.set("remote.storage.ca.file", &dir.path().join("other.crt").display().to_string());
    bed.restart();
    wait_until(|| bed.node.output().contains("invalid peer certificate"));
}

/// Redpanda showed aborted records at the boundary, and Kafka searched all later objects for their
/// marker: <https://github.com/redpanda-data/redpanda/pull/7819>,
/// <https://github.com/apache/kafka/pull/17659>.
#[test]
fn aborted_records_stay_hidden_wherever_their_marker_is() {
    let mut bed = TestBed::start(&[]);
    let mut topic = bed.topic("payments", &[]);
    let mut producers = ["aborts", "commits"].map(|id| Producer::new(&mut topic.client, Some(id)));
    topic.write_old(1);
    for offset in 1..7 {
        let (producer, batch) =
            (&mut producers[offset as usize % 2], record(offset, two_hours_ago()));
        assert_eq!(producer.send(&mut topic.client, topic.name, batch), offset);
    }
    topic.end = 7;
    topic.write_old(1);
    topic.write_new(1);
    topic.wait_for_local_start(1);
    bed.wait_for_rounds(3);
    assert_eq!(topic.offset(EARLIEST_LOCAL), 1, "open transactions stay on the disk");

    for (producer, commits) in producers.iter().zip([false, true]) {
        producer.end(&mut topic.client, commits);
    }
    wait_for(&11, || topic.offset(LATEST));
    for (local_retention, local_start) in [("3600000", 8), ("1", 11)] {
        topic.alter(&[("local.retention.ms", local_retention)]);
        topic.wait_for_local_start(local_start);
        assert_eq!(offsets(&bed, "payments", 0), [0, 1, 3, 5, 7, 8]);
        assert_eq!(offsets(&bed, "payments", 4), [5, 7, 8]);
    }

    // A reader of the first records needs no object with a marker.
    bed.node.stop();
    for key in &bed.store.keys("/logs/")[8..] {
        bed.store.remove(key);
    }
    bed.node.resume();
    let mut reader = kcat_command();
    reader.args(["-C", "-q", "-b", &bed.node.bootstrap(), "-t", "payments", "-o", "2", "-c", "2"]);
    assert_eq!(output(reader.args(["-f", "%o "])), "3 5 ");
}

/// <https://issues.apache.org/jira/browse/KAFKA-15301>
#[test]
fn a_topic_that_was_compacted_is_read_across_its_gaps() {
    let bed = TestBed::start(&[("log.cleaner.backoff.ms", "100")]);
    let settings = [
        ("cleanup.policy", "compact"),
        ("internal.segment.bytes", "1024"),
        ("min.cleanable.dirty.ratio", "0"),
    ];
    let mut topic = Topic::create(&bed.node, "prices", 1, &settings);
    for key in "aabccccdbeef".bytes() {
        let value = value(topic.end);
        let fields = (Some(&[key][..]), Some(value.as_bytes()));
        topic.append(batch::of(&[fields], two_hours_ago()));
    }
    let kept = vec![1, 6, 7, 8, 10, 11];
    wait_for(&kept, || offsets(&bed, "prices", 0));
    topic.alter(&[
        ("cleanup.policy", "delete"),
        ("remote.storage.enable", "true"),
        ("local.retention.ms", "1"),
    ]);
    topic.wait_for_local_start(12);
    assert_eq!(topic.start(), 0);
    for from in [3, 9, 0] {
        let expected: Vec<_> = kept.iter().copied().filter(|offset| *offset >= from).collect();
        assert_eq!(offsets(&bed, "prices", from), expected);
    }
}

/// Kafka's share fetches could not read tiered records at first:
/// <https://github.com/apache/kafka/pull/19592>.
#[test]
fn a_share_group_gets_tiered_jobs_and_copies_them_to_its_dead_letters() {
    let bed = TestBed::start(&[]);
    let mut topic = bed.topic("jobs", &[]);
    topic.write_at(2, two_hours_ago() - 2 * HOUR_MS);
    topic.write_old(4);
    topic.wait_for_local_start(6);
    topic.write_new(2);
    bed.run("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true");
    bed.run(
        "config set --group all share.auto.offset.reset=earliest \
         errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true",
    );
    bed.run("config set --group recent share.auto.offset.reset=by_duration:PT3H");
    let script = "echo $GOFKA_JOB_OFFSET >> jobs; [ $GOFKA_JOB_OFFSET != 3 ] || exit 65";
    let workers = [("all", 0), ("recent", 2)].map(|(group, first)| {
        let arguments = format!("{group} jobs --count {}", 8 - first);
        (QueueWorker::start(&bed.node.bootstrap(), &arguments, script), first)
    });
    for (worker, first) in workers {
        let (done, files) = worker.end();
        let expected: Vec<_> = (first..8).map(|offset: i64| offset.to_string()).collect();
        assert_eq!(files.lines("jobs"), expected, "{done:?}");
    }
    wait_for(&vec![value(3)], || kcat(&bed, "dlq.jobs", "beginning", "%s"));
}

#[test]
fn a_lost_abort_marker_does_not_hide_later_commits_of_its_producer() {
    let mut bed = TestBed::start(&[]);
    let mut topic = bed.topic("payments", &[]);
    let mut producer = Producer::new(&mut topic.client, Some("shop"));
    producer.send(&mut topic.client, "payments", record(0, two_hours_ago()));
    topic.end = 1;
    topic.write_new(1);
    producer.end(&mut topic.client, false);
    topic.wait_for_local_start(1);

    // The aborted record is in the store, and its marker is lost with the disk.
    bed.node.stop();
    fs::remove_dir_all(bed.node.data_dir().join("payments-0")).expect("the log exists");
    bed.node.resume();
    compat_tests::shell::output_at(&bed.node, "partition accept-loss payments --yes");
    let mut topic = Topic::open(&bed.node, "payments", 0);
    let mut producer = Producer::new(&mut topic.client, Some("shop"));
    let committed = producer.send(&mut topic.client, "payments", record(1, batch::now_ms()));
    producer.end(&mut topic.client, true);
    wait_for(&(committed + 2), || topic.offset(LATEST));
    topic.alter(&[("local.retention.ms", "1")]);
    topic.wait_for_local_start(committed + 2);
    // After the first read, the cache has the later object, and one fetch can return both.
    for from in [committed, 0] {
        assert_eq!(offsets(&bed, "payments", from), [committed], "from {from}");
    }
}
