//! Backups and `gofka restore`: a total loss, an earlier point in time, a rehearsal beside the
//! original, a take-over, a move, and a store or a directory that cannot be used.

mod access;
mod consistency;
mod copiers;
mod damage;
mod failures;
mod history;
mod log_shapes;
mod lost_disk;
mod moving;
mod origins;
mod ownership;
mod rehearsal;
mod settings;
mod shared_objects;
mod time_zones;
mod topic;
mod total_loss;
mod unreadable;

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use compat_tests::batch;
use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::object_store::{Settings, borrowed};
use compat_tests::process::{Process, eventually, passes};
use compat_tests::queue_worker::fields;
use compat_tests::shell::{self, CommandOutput};
use compat_tests::time_limits::HANG;
use compat_tests::user::as_owner;

const TIERED: &str = "-c remote.storage.enable=true";
const COMPACTED: &str = "-c cleanup.policy=compact";
/// Keeps only the latest backup, and deletes unused objects at once.
const NO_HISTORY: [(&str, &str); 2] =
    [("remote.backup.retention.ms", "0"), ("remote.storage.delete.delay.ms", "0")];
/// With these topic settings, each record of `produce_each` gets a segment and an object.
const SMALL_SEGMENTS: &str = "-c internal.segment.bytes=1024";
/// A restored cluster's leader epochs begin here. The original never gets that far.
const RESTORED_EPOCHS: i32 = 1_000_000;

/// The settings of a node that backs up often to the store with these settings.
fn with_backups(store: &Settings) -> Vec<(&str, &str)> {
    let own = [
        ("remote.backup.interval.ms", "500"),
        ("remote.log.manager.task.interval.ms", "100"),
        ("log.retention.check.interval.ms", "100"),
        ("offsets.topic.num.partitions", "3"),
        ("share.coordinator.state.topic.num.partitions", "2"),
        ("transaction.state.log.num.partitions", "1"),
    ];
    [borrowed(store), own.to_vec()].concat()
}

/// `gofka restore` from the store with these settings, which it gets as flags.
fn restore_command(store: &Settings, dir: &Path, flags: &str) -> Command {
    let mut command = gofka_command();
    command.arg("restore").arg(format!("--log.dir={}", dir.display()));
    for (name, value) in store {
        let is_url = name == "remote.storage.url";
        command.arg(if is_url { value.clone() } else { format!("--{name}={value}") });
    }
    command.args(flags.split_whitespace());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn restore(store: &Settings, dir: &Path, flags: &str) -> CommandOutput {
    let process = Process::spawn(&mut restore_command(store, dir, flags), None);
    shell::end(process.expect("the binary starts"), "restore")
}

/// Restores into the directory of `node`, and returns the two JSON lines that the command prints.
fn restore_into(node: &Broker, store: &Settings, flags: &str) -> (String, String) {
    let done = restore(store, &node.data_dir(), &format!("--yes --output json {flags}"));
    assert!(done.status.success() && done.complaint.is_empty(), "{done:?}");
    let (found, result) = done.out.split_once('\n').expect("two lines");
    (found.to_owned(), result.to_owned())
}

/// The one line with which a restore fails.
fn refusal(store: &Settings, dir: &Path, flags: &str) -> String {
    let done = restore(store, dir, flags);
    assert_eq!((done.status.code(), done.complaint.lines().count()), (Some(1), 1), "{done:?}");
    done.complaint
}

/// Runs `gofka LINE` with `input` against `node`. It must succeed.
fn run(node: &Broker, line: &str, input: &str) -> String {
    let done = shell::run(&format!("{line} -b {}", node.bootstrap()), input);
    assert!(done.status.success(), "{line}: {done:?}\n{}", node.output());
    done.out
}

/// The error with which `gofka LINE` fails against `node`.
fn complaint(node: &Broker, line: &str) -> String {
    let done = shell::run(&format!("{line} -b {}", node.bootstrap()), "");
    assert_eq!(done.status.code(), Some(1), "{line}: {done:?}\n{}", node.output());
    done.complaint
}

#[track_caller]
fn wait_until(node: &Broker, holds: impl FnMut() -> bool) {
    assert!(eventually(HANG, holds), "the condition never became true\n{}", node.output());
}

/// Waits until `gofka doctor` has a row with `part`.
#[track_caller]
fn doctor_says(node: &Broker, part: &str) {
    let doctor = || shell::run(&format!("doctor -b {}", node.bootstrap()), "").out;
    assert!(eventually(HANG, || doctor().contains(part)), "{}\n{}", doctor(), node.output());
}

/// Waits until the node's HTTP response for `path` has `part`.
#[track_caller]
fn page_has(node: &Broker, path: &str, part: &str) {
    let page = || compat_tests::wire::get(node.http_address(), path, HANG).unwrap_or_default();
    assert!(eventually(HANG, || page().contains(part)), "{}\n{}", page(), node.output());
}

/// A running node that was restored with `flags`, and that makes no backups.
fn restored(store: &Settings, flags: &str) -> Broker {
    let mut node = Broker::prepare(Kind::Gofka, &borrowed(store));
    restore_into(&node, store, flags);
    node.resume();
    node
}

/// The lines of `numbers`, each so long that it fills a small segment.
fn long_lines(numbers: std::ops::Range<usize>) -> String {
    numbers.map(|number| format!("{number:0600}") + "\n").collect()
}

/// Writes each of the `long_lines` in a batch of its own.
fn produce_each(node: &Broker, topic: &str, numbers: std::ops::Range<usize>) {
    run(node, &format!("produce {topic} -X batch.num.messages=1"), &long_lines(numbers));
}

/// Copies the data directory of the stopped node `from` to that of `to`.
fn copy_directory(from: &Broker, to: &Broker) {
    passes(Command::new("cp").arg("-aT").args([from.data_dir(), to.data_dir()]));
}

/// These fields of each line that `gofka LINE` prints.
fn columns(node: &Broker, line: &str, names: &[&str]) -> Vec<String> {
    fields(&as_owner(node, &format!("{line} --output json")), names)
}

/// The values of the jobs that a share group still gets, in ascending order.
fn work(node: &Broker, group: &str, topic: &str) -> String {
    let line = format!("queue work -b {} {group} {topic} --until-empty -- cat", node.bootstrap());
    let done = shell::run(&line, "");
    assert!(done.status.success(), "{done:?}");
    let mut values: Vec<char> = done.out.chars().collect();
    values.sort_unstable();
    values.into_iter().collect()
}

/// One line for each of `numbers`.
fn lines(numbers: std::ops::Range<usize>) -> String {
    numbers.map(|number| number.to_string() + "\n").collect()
}

fn cluster_id(node: &Broker) -> String {
    let text = fs::read_to_string(node.data_dir().join("meta.properties")).expect("a node's file");
    text.lines().find_map(|line| line.strip_prefix("cluster.id=")).expect("an id").to_owned()
}

/// Waits until the backup has everything that `topics` have now.
fn wait_for_backup(node: &Broker, store: &Settings, topics: &str) {
    let names = ["topic", "partition", "high_watermark"];
    let ends = columns(node, &format!("topic describe {topics}"), &names);
    let flags = format!("--yes --cluster {}", cluster_id(node));
    let is_restored = node.data_dir().join("restored.properties").exists();
    let (added_from, mut last) = (RESTORED_EPOCHS * (1 + i32::from(is_restored)), None);
    let is_complete = eventually(HANG, || {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let done = last.insert(restore(store, dir.path(), &flags));
        let is_unfinished =
            |topic| done.complaint.contains(&format!("topic {topic} was still being restored"));

        done.status.success()
            && !topics.split(' ').any(is_unfinished)
            && ends.iter().all(|line| {
                let (partition, end) = line.rsplit_once(' ').expect("three fields");
                let log = dir.path().join(partition.replace(' ', "-"));
                original_end(&log, added_from) >= end.parse().ok()
            })
    });
    assert!(is_complete, "{ends:?}: {last:?}\n{}", node.output());
}

/// Where a restored log ends without the batches that the restore has added, which have epochs from
/// `added_from` on.
fn original_end(log: &Path, added_from: i32) -> Option<i64> {
    let mut end = 0;
    for file in fs::read_dir(log).ok()?.flatten() {
        let name = file.file_name().into_string().expect("text");
        let Some(base) = name.strip_suffix(".log") else { continue };
        let batches = batch::split(&fs::read(file.path()).expect("a segment"));
        let epoch = |it: &batch::Batch| i32::from_be_bytes(it.bytes[12..16].try_into().unwrap());
        let original = batches.iter().filter(|it| epoch(it) < added_from);
        let base = base.parse().expect("an offset");
        end = original.map(|it| it.next_offset).fold(end.max(base), i64::max);
    }
    Some(end)
}

/// A node whose backup has the tiered topics `orders` and `old`, and the compacted topic `prices`,
/// each in one object.
fn small_original(store: &Settings, more: &[(&str, &str)]) -> Broker {
    let node = Broker::start(Kind::Gofka, &[with_backups(store), more.to_vec()].concat());
    run(&node, &format!("topic create orders old {TIERED} -c local.retention.ms=1"), "");
    run(&node, &format!("topic create prices {COMPACTED}"), "");
    // Tests count the objects. An upload between two batches would make two of them.
    let one_batch = "-X linger.ms=10000 -X batch.num.messages=100";
    run(&node, &format!("produce orders {one_batch}"), &lines(0..100));
    run(&node, &format!("produce old {one_batch}"), &lines(0..100));
    wait_until(&node, || {
        columns(&node, "storage status orders old", &["local_start_offset"]) == ["100"; 2]
    });
    for topic in ["orders", "old"] {
        run(&node, &format!("config delete --topic {topic} local.retention.ms"), "");
    }
    run(&node, "produce prices -K :", "tea:3\n");
    wait_for_backup(&node, store, "orders old prices");
    node
}
