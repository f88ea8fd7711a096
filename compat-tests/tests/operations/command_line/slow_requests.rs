//! How `gofka doctor --slow`, the metrics and the console report a request that is slow for a known
//! reason, that they ignore a requested wait, and which users may see the report.

use std::io::{Read as _, Write as _};

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::first_user::Node;
use compat_tests::process::{eventually, kcat_command, passes};
use compat_tests::setup::Tool;
use compat_tests::{shell, wire};
use serde_json::Value;

use super::LIMIT;

/// It would clear a terminal.
const CLIENT: &str = "till\u{1b}[2J";

fn gofka(node: &Broker, line: &str, input: &str) -> shell::CommandOutput {
    shell::run(&format!("{line} -b {}", node.bootstrap()), input)
}

fn page(node: &Broker, path: &str) -> String {
    let mut stream = wire::connect(node.http_address(), LIMIT).expect("a connection");
    write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("a request");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    answer.split_once("\r\n\r\n").expect("a body").1.to_owned()
}

/// All series of a page of metrics together that begin with `name`.
fn sum(metrics: &str, name: &str) -> f64 {
    let lines = metrics.lines().filter(|line| line.starts_with(name));
    lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

fn is_the_one(row: &Value) -> bool {
    row["client_id"] == CLIENT && row["error"] == "REQUEST_TIMED_OUT"
}

/// Makes a record wait half a second for a paused follower, and returns its leader.
fn write_while_a_follower_stands_still(cluster: &Cluster) -> usize {
    let mut leader = 0;
    // On a machine that stalls, the follower may be counted out before the record comes.
    let has_timed_out = eventually(LIMIT, || {
        assert!(eventually(LIMIT, || cluster.is_in_sync("orders")), "{}", cluster.output());
        leader = cluster.leader("orders").expect("it is led");
        let controller = cluster.controller();
        let follower = (0..NODES).find(|node| *node != leader && Some(*node) != controller);
        let follower = &cluster.nodes[follower.expect("there are three")];
        follower.pause();
        let settings = "-X request.timeout.ms=500 -X retries=0 -X enable.idempotence=false";
        let line = format!("produce orders {settings} -X client.id={CLIENT}");
        let written = gofka(&cluster.nodes[leader], &line, "tea\n");
        follower.wake();
        let errors = "gofka_request_errors_total{api_key=\"Produce\",error_code=\"REQUEST_TIMED";
        !written.status.success() && sum(&page(&cluster.nodes[leader], "/metrics"), errors) > 0.0
    });
    assert!(has_timed_out, "{}", cluster.output());
    cluster.wait_until_whole();
    leader
}

#[test]
fn a_record_that_waits_for_a_replica_is_named_and_a_long_poll_is_not() {
    Tool::Kcat.ensure();
    let cluster = Cluster::start(Kind::Gofka, &[], Environment::Loopback);
    let made = gofka(&cluster.nodes[0], "topic create orders -p 1 -r 3", "");
    assert!(made.status.success(), "{made:?}");
    let id = write_while_a_follower_stands_still(&cluster);
    let (leader, other) = (&cluster.nodes[id], &cluster.nodes[(id + 1) % NODES]);

    let listed = gofka(other, "doctor --slow -n 1000 --output json", "");
    assert!(listed.status.success(), "{listed:?}");
    let mut rows = listed.out.lines().map(|row| serde_json::from_str::<Value>(row).expect("json"));
    let row = rows.find(is_the_one).unwrap_or_else(|| panic!("{listed:?}"));
    assert_eq!((&row["node"], &row["api"]), (&id.into(), &"Produce".into()), "{row}");
    assert_eq!((&row["principal"], &row["sync_ms"]), (&"User:ANONYMOUS".into(), &Value::Null));
    assert!(row["replicas_ms"].as_f64() >= Some(500.0), "{row}");
    assert!(row["total_ms"].as_f64() >= row["replicas_ms"].as_f64(), "{row}");
    let table = gofka(other, "doctor --slow -n 1000 --output table", "").out;
    assert!(table.contains("till\\u{1b}[2J") && !table.contains('\u{1b}'), "{table}");
    assert_eq!(gofka(other, "doctor --slow -n 1", "").out.lines().count(), 1);

    let mut activity = Value::Null;
    let is_drawn = eventually(LIMIT, || {
        activity = serde_json::from_str(&page(other, "/console/api/activity")).expect("json");
        let stages = activity["charts"]["p99_us"].as_array().into_iter().flatten();
        let mut values = stages
            .filter(|line| line[0] == "replicas")
            .flat_map(|line| &line[1].as_array().expect("values")[..]);
        values.any(|p99| p99.as_u64() > Some(250_000))
    });
    assert!(is_drawn, "{activity}");
    assert!(activity["slow"].as_array().expect("a list").iter().any(is_the_one), "{activity}");

    let mut reader = kcat_command();
    reader.args(["-b", &leader.bootstrap(), "-C", "-t", "orders", "-o", "end", "-e"]);
    passes(reader.args(["-X", "fetch.wait.max.ms=700"]));
    let metrics: String = cluster.nodes.iter().map(|node| page(node, "/metrics")).collect();
    let stages = "gofka_request_stage_seconds_sum{api_key=";
    assert!(sum(&metrics, &format!("{stages}\"Produce\",stage=\"replicas\"")) >= 0.5, "{metrics}");
    let [quick, all] = ["0.25", "+Inf"].map(|bound| {
        let labels = format!("le=\"{bound}\",api_key=\"Produce\",stage=\"replicas\"");
        sum(&metrics, &format!("gofka_request_stage_seconds_bucket{{{labels}"))
    });
    assert!(quick < all, "{metrics}");
    let whole = sum(&metrics, "gofka_request_duration_seconds_sum{api_key=\"Fetch\"");
    let staged = ["request_queue", "local", "remote", "response_queue"]
        .map(|stage| sum(&metrics, &format!("{stages}\"Fetch\",stage=\"{stage}\"")));
    assert!(whole - staged.iter().sum::<f64>() > 0.69, "{whole} {staged:?}");
}

#[test]
fn requests_of_other_clients_require_describe_on_the_cluster() {
    let node = Node::start(&[]);
    node.add("alice", "--topics orders --groups billing --read");
    let refused = node.as_user("alice", "doctor --slow");
    assert!(refused.contains("--allow describe --cluster"), "{refused}");

    let settings = node.file("alice", "librdkafka.conf");
    let checked = shell::run(&format!("doctor --command-config {}", settings.display()), "").out;
    assert!(checked.contains("disk\twarning\tnot checked"), "{checked}");

    node.shell.output("acl add alice --allow describe --cluster", "");
    assert_eq!(node.as_user("alice", "doctor --slow"), "");
}
