//! The web console: what a real browser shows of a broker, and whom the console refuses.

mod changes;
mod schemas;
mod search;

use std::env;
use std::fs;
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, NodeAddress};
use compat_tests::process::{Process, eventually, log_file};
use compat_tests::raw::{Client, NONE};
use compat_tests::setup::{self, Tool};
use compat_tests::shell::Shell;
use compat_tests::{paths, wire};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(120);
/// Those of the documents.
const PICTURES: [&str; 2] = ["console-messages", "console-group"];
const TOPICS: &str = "/console/api/topics";

/// Runs a script of `clients/node` with a new broker. Returns that, and the screenshots' directory.
fn browse(script: &str) -> (Shell, PathBuf) {
    Tool::Node.ensure();
    Tool::Chromium.ensure();
    Tool::Python.ensure();
    let shell = Shell::start(Kind::Gofka);
    let broker = &shell.broker;
    let pictures = paths::target().join("pictures");
    fs::create_dir_all(&pictures).expect("a folder");

    let dir = tempfile::tempdir().expect("a folder");
    let said = dir.path().join("said");
    let mut command = Command::new("node");
    command.env("NODE_PATH", setup::node_modules()).env("CHROMIUM", setup::CHROMIUM);
    command.env("PYTHON", setup::python()).env("GOFKA", paths::gofka());
    command.arg(paths::clients().join("node").join(script));
    command.arg(broker.bootstrap()).arg(format!("http://{}", broker.http_address()));
    command.arg(&pictures).stdin(Stdio::null()).stdout(Stdio::null());
    command.stderr(log_file(&said).expect("a file"));

    let mut browser = Process::spawn(&mut command, Some(dir.path())).expect("node starts");
    let read_log = || fs::read_to_string(&said).expect("text");

    // The script logs each step. Its total time depends on the other tests' use of the CPU.
    let mut earlier_log = String::new();
    let status = loop {
        if let Some(status) = browser.wait(LIMIT) {
            break status;
        }
        let log = read_log();
        assert_ne!(log, earlier_log, "the last step hangs");
        earlier_log = log;
    };

    assert!(status.success(), "{status}\n{}", read_log());
    (shell, pictures)
}

#[test]
fn a_browser_finds_a_record_and_deals_with_it() {
    let (shell, _) = browse("console-finding.js");

    let changes = [
        ("produce a record to topic mails", 2),
        ("set the compatibility level of subject shop.B to FULL", 1),
        ("soft-delete version 2 of subject shop.B", 1),
        ("permanently delete version 2 of subject shop.B", 1),
        ("reset the offsets of group billing", 1),
        ("delete all records of topic bills", 1),
        ("send the dead letter of job", 2),
    ];
    let is_audited = |&(change, count): &(&str, usize)| {
        shell.broker.output().matches(&format!("change=\"{change}")).count() == count
    };
    assert!(eventually(LIMIT, || changes.iter().all(is_audited)), "{}", shell.broker.output());
}

/// The checks stand in `clients/node/console.js`. Its pictures are left in `target/pictures`; those
/// of the documents are rebuilt with `UPDATE=1`.
#[test]
fn a_browser_shows_everything_and_runs_nothing_that_records_say() {
    let (shell, pictures) = browse("console.js");
    // Only the topics that its clients created: browsing creates none.
    let topics = ["_schemas", "invoices", "large", "orders", "payments", "shipments", "strange"];
    assert_eq!(names(&shell, "topic list"), topics);
    assert_eq!(
        names(&shell, "group list")[1..],
        ["billing", "mail", "packers", "search", "tracking"]
    );

    let root = paths::root();
    let (shown, made_from) = (root.join("docs/pictures"), shown_by(&root, &pictures));
    if env::var_os("UPDATE").is_some() {
        for name in PICTURES {
            let name = format!("{name}.png");
            fs::copy(pictures.join(&name), shown.join(&name)).expect("a picture");
        }
        fs::write(shown.join("made-from"), &made_from).expect("a file");
    }
    let known = fs::read_to_string(shown.join("made-from")).expect("what they were made from");
    assert_eq!(known, made_from, "the pictures are stale; UPDATE=1 makes new ones");
}

/// The first column of what a command lists.
fn names(shell: &Shell, line: &str) -> Vec<String> {
    let listed = shell.output(line, "");
    listed.lines().filter_map(|row| Some(row.split('\t').next()?.to_owned())).collect()
}

/// What stands for all that the pictures show: the page, and the text that the broker gave for it.
fn shown_by(root: &Path, pictures: &Path) -> String {
    let console = fs::read_dir(root.join("crates/tools/console/pages")).expect("a folder");
    let mut files: Vec<_> = console.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension != "rs"));
    files.sort();
    let scripts = ["node/console.js", "node/console-visitor.js"];
    files.extend(scripts.map(|script| paths::clients().join(script)));
    files.extend(PICTURES.map(|name| pictures.join(format!("{name}.txt"))));
    compat_tests::compare::checksum(&files)
}

/// The status line and body for a client that calls the server `host`.
fn get(http: SocketAddr, path: &str, host: &str) -> String {
    ask(http, "GET", path, host)
}

fn ask(http: SocketAddr, method: &str, path: &str, host: &str) -> String {
    let mut stream = wire::connect(http, LIMIT).expect("a connection");
    let request = format!("{method} {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("a request");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    answer
}

/// The headers with which the console's page sends a POST request.
const FROM_PAGE: &str = "Host: localhost\r\nOrigin: http://localhost\r\nX-Gofka-Console: 1";

/// Sends a POST request with these header lines, and returns the status and the JSON body.
fn post_with(broker: &Broker, headers: &str, route: &str, body: &Value) -> (u16, Value) {
    send(broker, "POST", &format!("/console/api/{route}"), headers, body)
}

fn send(broker: &Broker, method: &str, path: &str, headers: &str, body: &Value) -> (u16, Value) {
    let mut stream = wire::connect(broker.http_address(), LIMIT).expect("a connection");
    let body = body.to_string();
    let request = format!(
        "{method} {path} HTTP/1.1\r\n{headers}\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).expect("a request");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    let (head, body) = response.split_once("\r\n\r\n").expect("a body");
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).expect("a status");
    (status, serde_json::from_str(body).expect("json"))
}

/// The response to a POST request that must succeed.
#[track_caller]
pub(super) fn post(broker: &Broker, route: &str, body: &Value) -> Value {
    let (status, response) = post_with(broker, FROM_PAGE, route, body);
    assert_eq!(status, 200, "{route}: {response}");
    response
}

/// This machine's address on its network. No packet is sent.
fn outward_address() -> Ipv4Addr {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).expect("a socket");
    socket.connect((Ipv4Addr::new(192, 0, 2, 1), 9)).expect("a network besides loopback");
    match socket.local_addr().expect("a bound socket").ip() {
        IpAddr::V4(ip) => ip,
        IpAddr::V6(ip) => panic!("{ip} is no IPv4 address"),
    }
}

/// The console's response to a query.
pub(super) fn shown(broker: &Broker, question: &str) -> Value {
    let path = format!("/console/api/{question}");
    let mut answer = String::new();
    let is_shown = eventually(LIMIT, || {
        answer = get(broker.http_address(), &path, "localhost");
        answer.starts_with("HTTP/1.1 200")
    });
    assert!(is_shown, "{question}: {answer}");
    let (_, body) = answer.split_once("\r\n\r\n").expect("a body");
    serde_json::from_str(body).expect("json")
}

#[test]
fn the_console_needs_no_address_that_only_clients_reach() {
    let elsewhere = [("advertised.listeners", "PLAINTEXT://127.0.0.1:1")];
    let broker = Broker::start(Kind::Gofka, &elsewhere);
    assert_eq!(Client::connect(broker.address()).create("orders", 1, &[]), NONE);
    for question in ["cluster", "groups", "node?id=0", "topic?name=orders", "records?topic=orders"]
    {
        shown(&broker, question);
    }
}

#[test]
fn browsing_the_console_changes_nothing() {
    let settings = [("auto.create.topics.enable", "true")];
    let shell = Shell { broker: Broker::start(Kind::Gofka, &settings) };
    shell.output("produce orders", "1\n");
    assert_eq!(shell.output("consume orders -g readers -n 1", ""), "1\n");
    let all = || ["topic list --internal", "group list"].map(|line| names(&shell, line));
    let before = all();
    let http = shell.broker.http_address();
    for path in ["/console/", TOPICS, "/console/api/topic?name=orders"] {
        for method in ["POST", "PUT", "DELETE"] {
            let answer = ask(http, method, path, "localhost");
            assert!(answer.starts_with("HTTP/1.1 405"), "{method} {path}: {answer}");
        }
    }
    for missing in ["records?topic=nothing", "topic?name=nothing", "group?name=nobody"] {
        let answer = get(http, &format!("/console/api/{missing}"), "localhost");
        assert!(answer.starts_with("HTTP/1.1 404"), "{missing}: {answer}");
    }
    shown(&shell.broker, "records?topic=orders");
    assert_eq!(all(), before);
}

#[test]
fn a_page_begins_at_a_time() {
    let shell = Shell::start(Kind::Gofka);
    shell.write_old_and_new("orders");
    for (from, expected) in [("1h", &["new"][..]), ("3h", &["old", "new"])] {
        let found = shown(&shell.broker, &format!("records?topic=orders&from={from}"));
        let records = found["records"].as_array().expect("a list");
        let values: Vec<&Value> = records.iter().map(|record| &record["value"]).collect();
        assert_eq!(values, expected, "{from}");
    }
}

#[test]
fn the_size_of_a_page_is_limited() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let mut client = Client::connect(broker.address());
    let large = vec![b'x'; 1_000_000];
    for (topic, values, times) in
        [("small", vec![&b"x"[..]; 1_100], 1), ("large", vec![&large[..]], 10)]
    {
        assert_eq!(client.create(topic, 1, &[]), NONE);
        for _ in 0..times {
            assert!(eventually(LIMIT, || client.send(topic, 0, &values).0 == NONE));
        }
    }
    let records = |topic: &str| {
        let found = shown(&broker, &format!("records?topic={topic}&from=beginning&count=5000"));
        (found["records"].as_array().map_or(0, Vec::len), found["cut"].clone())
    };
    assert_eq!(records("small").0, 1_000);
    let (count, is_cut) = records("large");
    assert!(count < 10 && is_cut == true, "{count} {is_cut}");
}

#[test]
fn only_an_address_is_a_name_of_the_console() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let http = broker.http_address();
    for host in ["localhost:8080", "127.0.0.1", "[::1]:8080"] {
        let answer = get(http, TOPICS, host);
        assert!(answer.starts_with("HTTP/1.1 200"), "{host}: {answer}");
    }
    // A name of another site may lead here, and the site's scripts would read what is answered.
    for path in ["/console/", TOPICS] {
        let answer = get(http, path, "evil.example");
        assert!(answer.starts_with("HTTP/1.1 403"), "{path}: {answer}");
    }
}

#[test]
fn only_this_machine_is_admitted_by_default() {
    for (setting, host, status) in [
        (None, "localhost", 403),
        (Some("localhost"), "evil.example", 403),
        (Some("localhost"), "localhost:8080", 200),
        (Some("all"), "evil.example", 200),
    ] {
        let node = NodeAddress { host: outward_address(), ..NodeAddress::on_loopback(0) };
        let given = setting.map(|access| ("console.access", access));
        let mut broker = Broker::in_cluster(Kind::Gofka, given.as_slice(), &[node], 0);
        broker.resume();
        let answer = get(broker.http_address(), TOPICS, host);
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{setting:?}: {answer}");
        assert_eq!(answer.contains("console.access=all"), status == 403, "{answer}");
    }
}

#[test]
fn a_page_of_another_website_reads_neither_schemas_nor_metrics() {
    // As in a container, the clients are not on the node's machine.
    let node = NodeAddress { host: outward_address(), ..NodeAddress::on_loopback(0) };
    let mut broker = Broker::in_cluster(Kind::Gofka, &[], &[node], 0);
    broker.resume();
    for path in ["/metrics", "/registry/subjects"] {
        for (headers, status) in [
            ("evil.example\r\nAccept-Language: en", "403"),
            ("gofka\r\nAccept-Language: en", "200"),
            ("kafka.corp.example\r\nUser-Agent: Prometheus/3.5", "200"),
        ] {
            let response = get(broker.http_address(), path, headers);
            assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{path} {response:.300}");
        }
    }
}

#[test]
fn the_pages_of_a_topic_have_each_record_once() {
    let shell = Shell::start(Kind::Gofka);
    shell.output("topic create orders -p 3", "");
    for (partition, lines) in [(0, "a\nb\nc\n"), (2, "d\n"), (0, "e\n"), (1, "f\ng\n")] {
        shell.output(&format!("produce orders -p {partition}"), lines);
    }
    for (first, next, parameter, expected) in
        [("", "older", "before", "fg de bc a"), ("&from=beginning", "newer", "after", "ab cd ef g")]
    {
        let (mut place, mut pages) = (Some(first.to_owned()), Vec::new());
        while let Some(query) = place {
            let page = shown(&shell.broker, &format!("records?topic=orders&count=2{query}"));
            let records = page["records"].as_array().expect("a list").iter();
            pages.push(records.filter_map(|it| it["value"].as_str()).collect::<String>());
            place = page[next].as_str().map(|position| format!("&{parameter}={position}"));
        }
        assert_eq!(pages.join(" "), expected);
    }
}
