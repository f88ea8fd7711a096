//! What an operator sees of tiered storage and backups: `gofka storage`, `gofka doctor`, the
//! metrics and the console, with a directory as the store.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::first_user::Node;
use compat_tests::process::eventually;
use compat_tests::shell::{self, CommandOutput, Shell};
use compat_tests::wire;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::console::{post, shown};

const LIMIT: Duration = Duration::from_secs(60);
/// Topic settings with which records leave the disk as soon as they are uploaded.
const TIERED: &str = "-c remote.storage.enable=true -c local.retention.ms=1";

/// A directory that serves as the object store.
struct Store {
    dir: TempDir,
    url: String,
}

impl Store {
    fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let url = format!("file://{}/store", dir.path().display());
        let store = Self { dir, url };
        fs::create_dir(store.dir.path().join("objects")).expect("a directory");
        store.point_at("objects");
        store
    }

    fn settings(&self) -> [(&str, &str); 3] {
        [
            ("remote.storage.url", &self.url),
            ("remote.log.manager.task.interval.ms", "100"),
            ("log.retention.check.interval.ms", "100"),
        ]
    }

    /// The store is a link, so that it changes in one step.
    fn point_at(&self, name: &str) {
        let next = self.dir.path().join("next");
        std::os::unix::fs::symlink(name, &next).expect("a link");
        fs::rename(next, self.dir.path().join("store")).expect("its own files");
    }

    /// Makes every request fail.
    fn replace_with_file(&self) {
        fs::write(self.dir.path().join("file"), "").expect("a file");
        self.point_at("file");
    }

    /// The directory of the only cluster, once it has written its `owner` object.
    fn cluster_dir(&self) -> PathBuf {
        let find = || {
            let all = fs::read_dir(self.dir.path().join("objects")).expect("a directory");
            all.flatten().map(|entry| entry.path()).find(|path| path.join("owner").exists())
        };
        assert!(eventually(LIMIT, || find().is_some()), "the store has no owner object");
        find().expect("it was just found")
    }
}

fn gofka(broker: &Broker, line: &str) -> CommandOutput {
    shell::run(&format!("{line} -b {}", broker.bootstrap()), "")
}

/// The rows of a command, as soon as they satisfy `is_expected`.
#[track_caller]
fn rows_when(broker: &Broker, line: &str, is_expected: impl Fn(&[Value]) -> bool) -> Vec<Value> {
    let mut rows = Vec::new();
    let is_seen = eventually(LIMIT, || {
        let out = gofka(broker, &format!("{line} --output json")).out;
        rows = out.lines().map(|row| serde_json::from_str(row).expect("JSON")).collect();
        !rows.is_empty() && is_expected(&rows)
    });
    assert!(is_seen, "{line}: {rows:#?}\n{}", broker.output());
    rows
}

/// Waits until `gofka doctor` has all these rows: a check, its result, and a part of its detail.
/// Its exit code also depends on the machine's disk.
#[track_caller]
fn doctor_finds(broker: &Broker, expected: &[[&str; 3]]) {
    let matches = |row: &Value, [check, result, detail]: [&str; 3]| {
        let has_detail = row["detail"].as_str().is_some_and(|it| it.contains(detail));
        row["check"] == check && row["result"] == result && has_detail
    };
    rows_when(broker, "doctor", |rows| {
        expected.iter().all(|wanted| rows.iter().any(|row| matches(row, *wanted)))
    });
}

fn metrics(broker: &Broker) -> String {
    wire::get(broker.http_address(), "/metrics", LIMIT).expect("a response")
}

/// Waits until the series has at least this value.
#[track_caller]
fn metric_reaches(broker: &Broker, series: &str, least: f64) {
    let value = |line: &str| line.strip_prefix(series)?.trim().parse::<f64>().ok();
    let is_reached = || metrics(broker).lines().filter_map(value).any(|it| it >= least);
    assert!(eventually(LIMIT, is_reached), "{series}:\n{}", metrics(broker));
}

/// Each reader gets a topic of its own, so that it finds nothing in the broker's cache.
const TOPICS: [&str; 6] = ["browsed", "consumed", "lagged", "letters", "orders", "searched"];

#[test]
fn commands_metrics_and_the_console_follow_a_store_that_works_and_fails() {
    let store = Store::new();
    let mut shell = Shell { broker: Broker::start(Kind::Gofka, &store.settings()) };
    shell.output(&format!("topic create {} {TIERED}", TOPICS.join(" ")), "");
    shell.output("topic create plain", "");
    for topic in TOPICS {
        shell.write_old_and_new(topic);
    }
    // The broker updates the status of an upload after the segments have left the disk.
    let has_left_the_disk = |row: &Value| {
        row["local_start_offset"] == 2 && row["local_bytes"] == 0 && row["next_upload_offset"] == 2
    };
    let rows = rows_when(&shell.broker, "storage status", |rows| {
        rows.len() == TOPICS.len() && rows.iter().all(has_left_the_disk)
    });
    let stored_bytes = rows[4]["stored_bytes"].as_u64().expect("a size");
    let expected = format!("orders\t0\t0\ttiered\t0\t2\t2\t0\t{stored_bytes}\t0\t0\t-\n");
    assert!(stored_bytes > 0);
    assert_eq!(shell.output("storage status orders", ""), expected);

    sizes_include_the_store(&shell, stored_bytes);
    readers_wait_for_downloads(&shell);
    the_probe_cleans_up(&shell.broker, &store);
    a_failing_store_is_reported(&shell, &store);
    shell.broker.stop();
    the_export_names_what_it_lacks(&shell.broker.data_dir(), &store.dir.path().join("export"));
}

fn sizes_include_the_store(shell: &Shell, bytes: u64) {
    let described = shell.output("topic describe orders", "");
    assert_eq!(described, format!("orders\t0\t0\t0\t0\t0\t2\t0\t{bytes}\n"));
    assert_eq!(shell.output("topic describe plain", ""), "plain\t0\t0\t0\t0\t0\t0\t0\n");
    let list = shell.output("topic list", "");
    let expected = format!("orders\t1\t1\t0\t0\t{bytes}\nplain\t1\t1\t0\t0\t-\n");
    assert!(list.contains(&expected), "{list}");
    let broker = &shell.broker;
    let topic = &shown(broker, "topics?name=orders")[0];
    assert_eq!((&topic["messages"], &topic["stored_bytes"]), (&json!(2), &json!(bytes)));
    assert_eq!(shown(broker, "topic?name=orders")["partitions"][0]["stored_bytes"], bytes);
    let storage = shown(broker, "storage");
    assert_eq!(storage["partitions"][4]["stored_bytes"], bytes, "{storage}");
    assert_eq!(storage["nodes"][0]["ownership"], "owner", "{storage}");
    metric_reaches(broker, "gofka_remote_log_size_bytes{topic=\"orders\"}", bytes as f64);
    metric_reaches(broker, "gofka_remote_bytes_total{operation=\"verify\"}", bytes as f64);
}

fn readers_wait_for_downloads(shell: &Shell) {
    let broker = &shell.broker;
    let page = shown(broker, "records?topic=browsed&from=beginning");
    assert_eq!(page["unreadable"], json!({}), "{page}");
    assert_eq!([0, 1].map(|at| page["records"][at]["value"].as_str()), [Some("old"), Some("new")]);
    let (mut step, mut found) = (json!({"topic": "searched", "filter": {"text": "old"}}), 0);
    loop {
        let response = post(broker, "records/search", &step);
        found += response["records"].as_array().expect("a list").len();
        step["cursor"] = response["cursor"].clone();
        if step["cursor"].is_null() {
            break;
        }
    }
    assert_eq!(found, 1);

    shell.output("group reset late --topic lagged --to beginning", "");
    let lag: Value =
        serde_json::from_str(&shell.output("group lag late --seconds --output json", ""))
            .expect("one row");
    assert!(lag["lag"] == 2 && lag["lag_seconds"].as_i64() >= Some(7_200), "{lag}");
    let series = "gofka_consumer_lag{group=\"late\",topic=\"lagged\",partition=\"0\"}";
    metric_reaches(broker, series, 2.0);

    shell.output("group reset workers --share --topic orders --to end", "");
    let redriven = shell.run("queue redrive workers --from letters", "");
    assert!(redriven.status.success(), "{redriven:?}");
}

fn the_probe_cleans_up(broker: &Broker, store: &Store) {
    let probes = store.cluster_dir().join("probe");
    fs::create_dir_all(probes.join("0")).expect("a directory");
    fs::write(probes.join("0/interrupted-a#1"), "left over").expect("a file");
    let supported = "supports write, read, range read, create-if-absent, listing, deletion; a \
                     directory cannot do replace-if-unchanged";
    doctor_finds(
        broker,
        &[
            ["node 0: object store", "ok", supported],
            ["ownership", "ok", ""],
            ["uploads", "ok", "all records that are due have been uploaded"],
        ],
    );
    assert!(!probes.exists());
    assert!(!metrics(broker).contains("gofka_remote_backup_"));
}

fn a_failing_store_is_reported(shell: &Shell, store: &Store) {
    let broker = &shell.broker;
    shell.output("config set --brokers remote.backup.interval.ms=1s", "");
    rows_when(broker, "storage status --nodes", |rows| rows[0]["last_backup"].is_string());
    let unprotected = ["backup", "warning", "neither tiered nor compacted: plain;"];
    doctor_finds(broker, &[["backup", "ok", "(1s)"], unprotected]);

    store.replace_with_file();
    let mut consumer = shell.spawn("consume consumed --to end");
    let mut complaints = BufReader::new(consumer.child().stderr.take().expect("a pipe"));
    let mut complaint = String::new();
    complaints.read_line(&mut complaint).expect("text");
    assert!(complaint.contains("the object store fails; still trying"), "{complaint}");
    shell.output("produce orders", "third\n");
    shell.output("config set --topic plain retention.ms=1d", "");
    let rows = rows_when(broker, "storage status orders", |rows| {
        rows[0]["error"].is_string() && rows[0]["lag_seconds"].as_u64() > Some(0)
    });
    assert!(rows[0]["next_upload_offset"] == 2 && rows[0]["lag_bytes"].as_u64() > Some(0));
    doctor_finds(
        broker,
        &[
            ["node 0: object store", "wrong", "fails the test of write"],
            ["uploads", "wrong", "not uploaded is at offset 2 of orders-0, and has been due for"],
            ["metadata upload", "wrong", "node 0 cannot write it"],
            ["backup", "wrong", "longer than remote.backup.interval.ms (1s)"],
        ],
    );
    metric_reaches(broker, "gofka_remote_copy_lag_seconds{topic=\"orders\"}", 1.0);
    metric_reaches(broker, "gofka_remote_copy_lag_bytes{topic=\"orders\"}", 1.0);
    metric_reaches(broker, "gofka_remote_backup_lag_seconds", 1.0);
    metric_reaches(broker, "gofka_remote_errors_total{operation=\"download\"}", 1.0);
    assert!(shown(broker, "storage")["partitions"][4]["error"].is_string());

    store.point_at("objects");
    assert!(consumer.wait(LIMIT).is_some_and(|status| status.success()));
    let mut records = String::new();
    consumer.child().stdout.take().expect("a pipe").read_to_string(&mut records).expect("text");
    assert_eq!(records, "old\nnew\n");
    rows_when(broker, "storage status orders", |rows| rows[0]["local_start_offset"] == 3);
    doctor_finds(broker, &[["uploads", "ok", ""], ["backup", "ok", ""], ["ownership", "ok", ""]]);
}

fn the_export_names_what_it_lacks(from: &Path, to: &Path) {
    let export = |flags: &str| {
        let (from, to) = (from.display(), to.display());
        shell::run(&format!("log export --log.dirs {from} --to {to} {flags}"), "")
    };
    let refused = export("--topic orders,plain");
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert!(refused.complaint.contains("records in the object store: orders;"), "{refused:?}");
    assert!(!to.exists());
    let partial = export("--topic orders --local-only");
    let lacking = "orders-0: offsets 0 to 2 are only in the object store";
    assert!(partial.status.success() && partial.complaint.contains(lacking), "{partial:?}");
    assert!(export("--topic plain").status.success());

    let metadata = from.join("__cluster_metadata-0");
    let mut dump = compat_tests::broker::gofka_command();
    compat_tests::process::passes(dump.args(["log", "dump", "--records"]).arg(&metadata));
    fs::remove_dir_all(metadata).expect("its own directory");
    let unknown = export("--topic consumed");
    assert!(unknown.complaint.contains("consumed-0 begins at offset 2"), "{unknown:?}");
}

/// Writes the `owner` object as the restored cluster `heir` does when it takes over.
fn give_away(store: &Store) {
    let claim = "11111111-1111-1111-1111-111111111111";
    let owner = format!(
        r#"{{"claim":"{claim}","metadata_offset":1,"backup":null,"taken_over_by":"heir"}}"#
    );
    let checksum = crc32c::crc32c(owner.as_bytes());
    let next = store.dir.path().join("owner");
    fs::write(&next, format!(r#"{{"owner":{owner},"checksum":{checksum}}}"#)).expect("a file");
    fs::rename(next, store.cluster_dir().join("owner")).expect("its own files");
}

#[test]
fn a_cluster_takes_its_objects_back_and_reports_a_broker_with_another_store() {
    let store = Store::new();
    let mut cluster = Cluster::start(Kind::Gofka, &store.settings(), Environment::Loopback);
    let broker = &cluster.nodes[1];
    assert!(gofka(broker, &format!("topic create orders -p 3 {TIERED}")).status.success());
    let leaders = |rows: &[Value]| rows.iter().filter_map(|it| it["leader"].as_i64()).sum::<i64>();
    rows_when(broker, "storage status", |rows| rows.len() == 3 && leaders(rows) == 3);

    // The keeper may replace the object once more, for the new topic.
    let is_lost = || {
        give_away(&store);
        gofka(broker, "doctor").out.matches("ownership\twrong\tthe restored cluster").count() == 3
    };
    assert!(eventually(LIMIT, is_lost), "{:?}", gofka(broker, "doctor"));
    metric_reaches(broker, "gofka_remote_ownership_lost", 1.0);
    let all_are = |state: &str| {
        rows_when(broker, "storage status --nodes", |rows| {
            rows.len() == 3 && rows.iter().all(|row| row["ownership"] == state)
        })
    };
    let refused = gofka(broker, "storage take-over");
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert!(refused.complaint.contains("the cluster \"heir\" can no longer"), "{refused:?}");
    all_are("lost");
    let done = gofka(broker, "storage take-over --yes");
    assert!(done.out == "heir\n" && done.complaint.contains("(backups: 0, other"), "{done:?}");
    all_are("owner");
    let again = gofka(broker, "storage take-over");
    assert!(again.status.success() && again.out.is_empty(), "{again:?}");
    assert_eq!(cluster.output().matches("object store take-over requested").count(), 1);

    cluster.nodes[2].stop();
    cluster.nodes[2].set("remote.storage.url", &format!("{}/other", store.url));
    cluster.nodes[2].resume();
    let broker = &cluster.nodes[1];
    let ignored = ["node 2: object store", "warning", "/store/other, but the cluster uses file://"];
    doctor_finds(broker, &[ignored, ["ownership", "ok", ""], ["objects", "ok", ""]]);
}

#[test]
fn a_probe_and_a_take_over_need_the_alter_permission() {
    let store = Store::new();
    let node = Node::start(&store.settings());
    node.add("nobody", "--topics orders --write");
    node.add("watcher", "--metrics");
    let denied = |user: &str, line: &str, permission: &str| {
        let complaint = node.as_user(user, line);
        assert!(complaint.contains(&format!("lacks {permission} permission")), "{complaint}");
    };
    denied("nobody", "storage status", "Describe");
    assert_eq!(node.as_user("watcher", "storage status"), "");
    assert_eq!(node.as_user("watcher", "storage backups"), "");
    for line in ["storage take-over --yes", "storage verify", "topic restore a"] {
        denied("watcher", line, "Alter");
    }
    assert!(node.as_user("watcher", "storage move s3://b").contains("with Alter permission"));
    let settings = node.file("watcher", "librdkafka.conf");
    let found = shell::run(&format!("doctor --command-config {}", settings.display()), "").out;
    assert!(found.contains("object store\twarning\tcannot test the object store"), "{found}");
    assert!(!node.shell.broker.output().contains("object store probed"));
}

#[test]
fn a_node_without_a_store_has_no_checks_and_no_metrics_for_one() {
    let shell = Shell::start(Kind::Gofka);
    let found = shell.run("doctor", "").out;
    let checks: Vec<&str> = found.lines().filter_map(|row| row.split('\t').next()).collect();
    let of_node = ["node 0: address", "node 0: disk", "node 0: clock", "node 0: open files"];
    let ports = ["node 0: port"; 3];
    assert_eq!(
        checks,
        [&["bootstrap"], &of_node[..], &ports, &["partitions", "min.insync.replicas"]].concat()
    );
    assert!(!metrics(&shell.broker).contains("gofka_remote_"));
    assert_eq!(shown(&shell.broker, "storage")["nodes"], json!([]));
    assert!(shell.complaint("storage status").contains("set remote.storage.url"));
}
