//! The commands that move, elect and trim partitions, and `gofka cluster wait`, on three nodes.
//! `cargo xtask kafka` runs the same steps on Apache Kafka.

use std::fs;
use std::process::Stdio;

use compat_tests::broker::{Kind, behind, gofka_command};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::judge::live;
use compat_tests::jvm;
use compat_tests::process::{Process, eventually};
use compat_tests::setup::Tool;
use compat_tests::shell::{self, CommandOutput};
use rustix::process::Signal;

use super::LIMIT;

const JVM: &[&str] = &jvm::quick("-Xmx300m");
/// The records of `orders-0`, of 1000 bytes each. A throttled follower needs several fetches.
const RECORDS: usize = 8000;

/// Three nodes with two log directories each. Nodes 0 and 1 share a rack.
struct Nodes(Cluster);

#[test]
fn partitions_are_managed_without_kafkas_tools() {
    for kind in live() {
        let mut nodes = Nodes::start(kind);
        topics_have_sizes(&nodes);
        mistakes_change_nothing(&nodes);
        a_throttled_move_is_cancelled(&nodes);
        an_interrupted_move_loses_its_throttle(&nodes);
        a_replica_moves_between_disks(&nodes);
        the_replication_factor_rises(&nodes);
        the_preferred_leader_is_elected(&nodes);
        old_records_are_trimmed(&nodes);
        a_node_is_lost(&mut nodes);
        wait_outlasts_a_restart(&mut nodes);
    }
}

fn topics_have_sizes(nodes: &Nodes) {
    let said = nodes.error("cluster wait --nodes 4 --timeout 0s");
    assert!(said.contains("3 of 4 brokers are online"), "{said}");
    for _ in 0..2 {
        nodes.output("topic create orders -p 2 -r 1 -c retention.ms=1d --if-not-exists");
    }
    nodes.until("config list --topic orders", &[0, 1], "retention.ms 86400000");
    nodes.until("partition list orders", &[1], "0; 1");
    nodes.output("partition move orders --replicas 0 --wait");
    let line = format!("produce orders -p 0 -z none -b {}", nodes.0.nodes[0].bootstrap());
    let written = shell::run(&line, &format!("{}\n", "x".repeat(1000)).repeat(RECORDS));
    assert!(written.status.success(), "{written:?}");
    let mut size = String::new();
    let has_size = || {
        size = nodes.columns("topic list", &[4]);
        size.parse().is_ok_and(|bytes: usize| (RECORDS * 1000..RECORDS * 1100).contains(&bytes))
    };
    assert!(eventually(LIMIT, has_size), "{size}");
    nodes.until("topic describe orders", &[1, 7], &format!("0 {size}; 1 0"));
    nodes.until("partition list --node 0", &[1, 2, 3, 5], &format!("0 0 0 {size}; 1 0 0 0"));
    assert_eq!(nodes.output("partition list --node 1"), "");
}

fn mistakes_change_nothing(nodes: &Nodes) {
    for (line, expected) in [
        ("partition move --from 0", "pass --all"),
        ("partition move orders-0 --from 0", "write orders -p 0"),
        ("partition move orders -p 2 --from 0", "partition 2 does not exist"),
        ("partition move orders --from 7", "node 7 does not exist"),
        ("partition move orders --from 0 --to 7", "node 7 cannot take replicas"),
        ("partition move orders --from 0 --to 0", "already has a replica"),
        ("partition move orders --replicas 1,1", "names node 1 twice"),
        ("partition move orders --node 0 --to-dir disk3", "choose one of"),
        ("topic create other -c retention.ms=12abc", "expected a duration"),
        ("topic alter orders -r 4", "too few nodes"),
        ("topic alter orders -c retention.ms=1s --dry-run", "need --replication-factor"),
        ("topic trim orders --before 1", "--yes"),
        ("topic trim orders --before 9000 --yes", "past the end"),
        ("topic trim orders --before 2999-01-01 --yes", "in the future"),
    ] {
        let said = nodes.error(line);
        assert!(said.contains(expected), "{line}: {said}");
    }
    let plan = nodes.columns("partition move --all --from 0 --dry-run", &[0, 1, 2, 3]);
    assert_eq!(plan, "orders 0 0 1; orders 1 0 2");
    assert_eq!(nodes.columns("topic describe orders", &[3, 5]), "0 0; 0 0");
}

fn a_throttled_move_is_cancelled(nodes: &Nodes) {
    let moving = nodes.spawn("partition move orders -p 0 --from 0 --to 1 --throttle 10KB/s");
    nodes.until("partition list --moving", &[1, 6, 7], "0 1 0");
    assert_eq!(nodes.output("partition list --under-replicated"), "");
    assert_eq!(nodes.columns("topic list", &[0, 3]), "orders 0");
    nodes.output("cluster wait");
    for (line, expected) in [
        ("cluster wait --reassignments --timeout 0s", "moving partitions: orders-0"),
        ("partition move orders -p 0 --replicas 2", "another reassignment"),
        ("partition move orders -p 1 --replicas 2 --throttle 1MB", "node 0 already has"),
    ] {
        let said = nodes.error(line);
        assert!(said.contains(expected), "{line}: {said}");
    }
    for line in ["partition cancel --all --dry-run", "partition cancel orders"] {
        assert_eq!(nodes.columns(line, &[0, 1, 2]), "orders 0 0");
    }
    let done = shell::end(moving, "the cancelled move");
    assert!(done.status.code() == Some(1) && done.complaint.contains("cancelled"), "{done:?}");
    nodes.until("partition unthrottle --dry-run", &[0, 1], "");
    assert_eq!(nodes.columns("partition list orders", &[3]), "0; 0");
}

fn an_interrupted_move_loses_its_throttle(nodes: &Nodes) {
    let line = "partition move orders -p 0 --from 0 --to 1";
    let moving = nodes.spawn(&format!("{line} --throttle 10KB"));
    nodes.until("partition list --moving", &[1, 6], "0 1");
    moving.signal(Signal::INT);
    assert_eq!(shell::end(moving, line).status.code(), Some(130));
    nodes.until("partition unthrottle --dry-run", &[0, 1], "");
    nodes.output(&format!("{line} --wait"));
    nodes.until("topic describe orders", &[2, 3, 6], &format!("1 1 {RECORDS}; 0 0 0"));
}

fn a_replica_moves_between_disks(nodes: &Nodes) {
    let dirs = "partition list orders --node 1 --log-dirs";
    let (data, to) = (nodes.0.nodes[1].data_dir(), "partition move orders --node 1 --to-dir");
    let disk2 = data.with_file_name("disk2");
    nodes.output(&format!("{to} {} --wait", data.display()));
    let mut killed = nodes.spawn(&format!("{to} disk2 --throttle 10KB"));
    nodes.until(dirs, &[3, 4], &format!("leader {}; future {}", data.display(), disk2.display()));
    killed.kill();
    assert_eq!(nodes.columns("partition cancel orders", &[1, 4]), "0 1");
    nodes.until(dirs, &[3, 4], &format!("leader {}", data.display()));
    let removed = nodes.columns("partition unthrottle", &[0, 1]);
    assert_eq!(removed, "node 1 replica.alter.log.dirs.io.max.bytes.per.second");
    nodes.output(&format!("{to} disk2 --from-dir {} --wait", data.display()));
    assert!(disk2.join("orders-0").is_dir());
    nodes.until(dirs, &[3, 4], &format!("leader {}", disk2.display()));
}

fn the_replication_factor_rises(nodes: &Nodes) {
    // Node 2 is the only node in another rack.
    for flag in ["--dry-run", "--throttle 1GB"] {
        let plan = nodes.columns(&format!("topic alter orders -r 2 {flag}"), &[2, 3]);
        assert_eq!(plan, "1 1,2; 0 0,2");
    }
    nodes.until("partition unthrottle --dry-run", &[0, 1], "");
    // A higher minimum implies --wait.
    nodes.output("topic alter orders -r 3 -c min.insync.replicas=2");
    nodes.until("config list --topic orders", &[0, 1], "min.insync.replicas 2; ...");
    assert_eq!(nodes.columns("partition list orders", &[2, 3]), "1 1,2,0; 0 0,2,1");
    let said = nodes.error("topic alter orders -r 1");
    assert!(said.contains("min.insync.replicas=2"), "{said}");
    let done = nodes.run("topic alter orders -r 2 --dry-run");
    assert!(done.status.success() && done.complaint.contains("acks=all"), "{done:?}");
    let done = nodes.run("partition move orders --replicas 0,1");
    let expected = "replication factor of orders-0, orders-1 to 2; pass --yes";
    assert!(done.status.code() == Some(1) && done.complaint.contains(expected), "{done:?}");
}

fn the_preferred_leader_is_elected(nodes: &Nodes) {
    nodes.output("partition move orders -p 0 --replicas 0,1,2 --wait");
    for line in ["partition elect --all --dry-run", "partition elect orders"] {
        assert_eq!(nodes.columns(line, &[0, 1, 2, 3]), "orders 0 1 0");
    }
    nodes.until("partition list orders", &[2], "0; 0");
    assert_eq!(nodes.output("partition elect --all"), "");
}

fn old_records_are_trimmed(nodes: &Nodes) {
    let trim = |flags: &str| nodes.columns(&format!("topic trim orders {flags}"), &[1, 2, 3, 4]);
    assert_eq!(trim("--before 1h --yes"), "0 0 0 0; 1 0 0 0");
    assert_eq!(trim("--before end -p 0 --dry-run"), format!("0 0 {RECORDS} {RECORDS}"));
    assert_eq!(trim("--before 100 --yes"), "0 0 100 100; 1 0 0 0");
    assert_eq!(trim("--before -10 -p 0 --yes"), "0 100 7990 7890");
    assert_eq!(nodes.columns("topic describe orders", &[5, 6]), "7990 8000; 0 0");
}

/// Node 2 ends as the only in-sync replica of `fragile`, and is then killed.
fn a_node_is_lost(nodes: &mut Nodes) {
    nodes.output("topic create fragile -p 1 -r 1 -c min.insync.replicas=1");
    nodes.until("partition list fragile", &[1], "0");
    nodes.output("partition move fragile --replicas 2,1 --wait");
    nodes.0.nodes[1].pause();
    nodes.until("topic list", &[0, 4], "fragile 0; orders ...");
    nodes.0.nodes[1].kill();
    let said = nodes.error("cluster wait --timeout 0s");
    assert!(said.contains("node 1"), "{said}");
    nodes.until("partition list --under-replicated", &[0, 1], "fragile 0; orders 0; orders 1");
    let smaller = "topic alter orders -r 2 -c min.insync.replicas=1 --wait --yes";
    assert_eq!(nodes.columns(smaller, &[3]), "0,2; 0,2");

    nodes.0.nodes[2].kill();
    nodes.0.nodes[1].resume();
    nodes.until(
        "partition list --offline --log-dirs",
        &[0, 2, 3],
        "fragile 1 out of sync; fragile 2 offline",
    );
    let elect = "partition elect fragile --unclean";
    assert_eq!(nodes.columns(&format!("{elect} --dry-run"), &[0, 3]), "fragile 1");
    let unconfirmed = nodes.run(elect);
    assert!(unconfirmed.complaint.contains("pass --yes"), "{unconfirmed:?}");
    assert_eq!(nodes.columns("partition list fragile", &[2]), "-1");
    let done = nodes.run(&format!("{elect} --yes"));
    assert!(done.status.success() && done.complaint.contains("offsets of lost ones"), "{done:?}");
    assert!(done.complaint.contains("A transaction can lose some records"), "{done:?}");
    assert!(done.complaint.contains("elected leaders for 1 partition"), "{done:?}");
    nodes.until("partition list fragile", &[2], "1");
    let said = nodes.error("partition elect fragile");
    assert!(said.contains("the preferred leader of fragile-0 is not in sync"), "{said}");
}

fn wait_outlasts_a_restart(nodes: &mut Nodes) {
    // The command starts while its only bootstrap server is down.
    let line = format!("cluster wait --output json -b {}", nodes.0.nodes[2].bootstrap());
    let waiting = spawn(&line);
    nodes.0.nodes[2].launch();
    assert_eq!(shell::end(waiting, &line).out, "{\"healthy\":true,\"problems\":[]}\n");
    // The metadata of the other nodes may not show this crash yet.
    nodes.0.nodes[2].kill();
    let said = nodes.error("cluster wait --timeout 0s");
    assert!(said.contains("node 2"), "{said}");
    nodes.0.nodes[2].launch();
    nodes.output("cluster wait");
    for node in &nodes.0.nodes {
        let line = format!("partition list --under-replicated -b {}", node.bootstrap());
        let done = shell::run(&line, "");
        assert!(done.status.success() && done.out.is_empty(), "{done:?}");
    }
}

fn spawn(line: &str) -> Process {
    let mut command = gofka_command();
    command.args(line.split(' '));
    let mut command = behind(&["env", "--default-signal=INT"], &command);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Process::spawn(&mut command, None).expect("the binary starts")
}

impl Nodes {
    fn start(kind: Kind) -> Self {
        if kind == Kind::Kafka {
            Tool::Kafka.ensure();
        }
        let settings = [("auto.leader.rebalance.enable", "false")];
        let mut cluster = Cluster::prepare(kind, &settings, Environment::Loopback, JVM);
        for (node, rack) in cluster.nodes.iter_mut().zip(["a", "a", "b"]) {
            let (data, disk2) = (node.data_dir(), node.data_dir().with_file_name("disk2"));
            if kind == Kind::Kafka {
                // Kafka needs a formatted directory, and gives it an ID if it has none.
                let format = fs::read_to_string(data.join("meta.properties")).expect("a file");
                let lines = format.lines().filter(|line| !line.starts_with("directory.id"));
                fs::create_dir(&disk2).expect("a new directory");
                let format = lines.collect::<Vec<_>>().join("\n");
                fs::write(disk2.join("meta.properties"), format).expect("a new file");
            }
            node.set("log.dirs", &format!("{},{}", data.display(), disk2.display()));
            node.set("broker.rack", rack);
        }
        cluster.form();
        Self(cluster)
    }

    fn spawn(&self, line: &str) -> Process {
        spawn(&format!("{line} -b {}", self.0.nodes[0].bootstrap()))
    }

    fn run(&self, line: &str) -> CommandOutput {
        shell::end(self.spawn(line), line)
    }

    /// The output of a command that succeeds and prints nothing on stderr.
    fn output(&self, line: &str) -> String {
        let done = self.run(line);
        assert!(done.status.success() && done.complaint.is_empty(), "{line}: {done:?}");
        done.out
    }

    /// The one error line of a command that fails.
    fn error(&self, line: &str) -> String {
        let done = self.run(line);
        let outcome = (done.status.code(), done.complaint.lines().count());
        assert_eq!(outcome, (Some(1), 1), "{line}: {done:?}");
        done.complaint
    }

    fn columns(&self, line: &str, columns: &[usize]) -> String {
        select(&self.output(line), columns)
    }

    /// Waits until a change has reached node 0. A final `...` in `expected` stands for any text.
    fn until(&self, line: &str, columns: &[usize], expected: &str) {
        let is_expected = || {
            let done = self.run(line);
            let found = select(&done.out, columns);
            let start = expected.strip_suffix("...");
            done.status.success() && start.map_or(found == expected, |it| found.starts_with(it))
        };
        assert!(eventually(LIMIT, is_expected), "{line}: not {expected}: {:?}", self.run(line));
    }
}

/// These columns of TSV, with spaces between columns and semicolons between rows.
fn select(tsv: &str, columns: &[usize]) -> String {
    let rows = tsv.lines().map(|row| {
        let fields: Vec<&str> = row.split('\t').collect();
        columns.iter().map(|column| fields[*column]).collect::<Vec<_>>().join(" ")
    });
    rows.collect::<Vec<_>>().join("; ")
}
