//! How commands find a schema registry, and which registry gets which password.

use std::fs;
use std::sync::{Arc, Mutex};

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::first_user::{Node, PASSWORD};
use compat_tests::process::passes;
use compat_tests::shell::{Shell, run};
use serde_json::{Value, json};

use super::relay;
use super::schemas::file;

const LISTED: &str = "orders-value\t1\t1\tAVRO\tfalse\n";

/// The output of a command that succeeds, or the error of one that fails.
fn outcome(line: &str) -> String {
    let done = run(line, "");
    assert_eq!(done.status.success(), done.complaint.is_empty(), "{line}: {done:?}");
    done.out + &done.complaint
}

#[test]
fn the_registry_is_found_and_only_it_gets_the_password() {
    let node = Node::start(&[]);
    let schema = file(&node.shell, "v1.avsc", "\"int\"");
    node.shell.output(&format!("schema register payments-value {schema}"), "");
    node.add("ann", "--topics orders --groups billing --read --write");
    let ann = format!("--command-config {}", node.dir.path().join("ann").display());
    // This user may not describe the cluster or its settings.
    assert_eq!(
        outcome(&format!("schema register orders-value {schema} {ann}")),
        "orders-value\t1\t1\n"
    );
    assert_eq!(outcome(&format!("schema list {ann}")), LISTED);
    assert!(run(&format!("produce orders --schema orders-value {ann}"), "5\n").status.success());
    assert_eq!(outcome(&format!("consume orders --to end --decode {ann}")), "5\n");
    // The node's owner may do everything, unless a URL sends the request over HTTP.
    node.shell.output("schema compatibility --set FULL", "");
    let plain = format!("--registry http://{}/registry", node.shell.broker.http_address());
    let denied = node.shell.complaint(&format!("schema mode --set READONLY {plain}"));
    assert!(denied.contains("anonymous") && denied.contains("--command-config"), "{denied}");
    let own = format!("https://{}/registry", node.shell.broker.http_address());
    assert_eq!(outcome(&format!("schema list --registry {own} {ann}")), LISTED);

    the_files_for_serializers_work(&node, &own);
    let other = Shell { broker: Broker::start(Kind::Gofka, &[]) };
    other.output(&format!("schema register other {schema}"), "");
    another_registry_gets_only_its_own_credentials(&node, &other, &ann);
    another_registry_at_the_reported_port_is_refused(&node, &other);
    a_broker_may_serve_the_registry_elsewhere_or_not_at_all(other);
}

fn the_files_for_serializers_work(node: &Node, url: &str) {
    let read = |name| fs::read_to_string(node.file("ann", name)).expect("it was written");
    let python: Value = serde_json::from_str(&read("schema-registry.json")).expect("JSON");
    let ca = node.file("ann", "ca.pem").display().to_string();
    let user_info = format!("ann:{PASSWORD}");
    let values = [&python["url"], &python["basic.auth.user.info"], &python["ssl.ca.location"]];
    assert_eq!(values, [url, &user_info, &ca]);
    assert!(!read("librdkafka.conf").contains("registry"));
    let list = |settings: &str| {
        let (path, broker) =
            (file(&node.shell, "registry.conf", settings), node.shell.broker.bootstrap());
        outcome(&format!("schema list -b {broker} --command-config {path}"))
    };
    let java = read("schema-registry.properties");
    assert_eq!(list(&java), LISTED);
    let untrusting = format!("schema.registry.url={url}\nbasic.auth.user.info={user_info}\n");
    assert!(list(&untrusting).contains("schema.registry.ssl.ca.location"));
    assert_eq!(list(&format!("{untrusting}schema.registry.ssl.ca.location={ca}\n")), LISTED);
    let rejected = list(&java.replace(PASSWORD, "wrong-secret"));
    assert!(rejected.contains("rejected user ann") && !rejected.contains("secret"), "{rejected}");

    // A profile keeps these settings, and other commands accept them without a note.
    let path = node.file("ann", "schema-registry.properties").display().to_string();
    let with_profiles = |line: &str| {
        passes(gofka_command().env("XDG_CONFIG_HOME", node.dir.path()).args(line.split(' ')))
    };
    let flags = format!("-b {} --command-config {path}", node.shell.broker.bootstrap());
    with_profiles(&format!("profile add ann {flags}"));
    assert_eq!(with_profiles("schema list --profile ann"), LISTED);
    assert!(!outcome(&format!("topic list {flags}")).contains("ignored"));
}

fn another_registry_gets_only_its_own_credentials(node: &Node, other: &Shell, ann: &str) {
    let seen = Arc::new(Mutex::new(String::new()));
    let traffic = seen.clone();
    let relay = relay::start(other.broker.http_address(), move |chunk| {
        traffic.lock().unwrap().push_str(&String::from_utf8_lossy(chunk));
        true
    });
    let url = format!("http://{relay}/registry");
    let authorization = |flags: &str| {
        seen.lock().unwrap().clear();
        assert_eq!(outcome(&format!("schema list {flags}")), "other\t1\t1\tAVRO\tfalse\n");
        let seen = seen.lock().unwrap();
        seen.lines().find_map(|line| line.strip_prefix("authorization: ")).map(str::to_owned)
    };
    assert_eq!(authorization(&format!("--registry {url} {ann}")), None);
    let of_own = node.file("ann", "schema-registry.properties").display().to_string();
    assert_eq!(authorization(&format!("--registry {url} --command-config {of_own}")), None);
    let in_url = format!("--registry http://a:b%40@{relay}/registry");
    assert_eq!(authorization(&in_url).as_deref(), Some("Basic YTpiQA=="));
    // Nothing listens at the first URL.
    let closed = compat_tests::ports::free();
    let settings =
        format!("schema.registry.url=http://127.0.0.1:{closed},{url}\nbearer.auth.token=t");
    let flags = format!("--command-config {}", file(other, "bearer.conf", &settings));
    assert_eq!(authorization(&flags).as_deref(), Some("Bearer t"));
    let mut by_variable = gofka_command();
    by_variable.env("GOFKA_REGISTRY", &url).args([
        "schema",
        "list",
        "-b",
        &node.shell.broker.bootstrap(),
    ]);
    assert!(passes(&mut by_variable).starts_with("other\t"));
}

/// This happens if a container publishes only the Kafka port.
fn another_registry_at_the_reported_port_is_refused(node: &Node, other: &Shell) {
    let [reported, taken] = [&node.shell, other].map(|it| it.broker.http_address().to_string());
    let relay = relay::start(node.shell.broker.address(), move |chunk| {
        if let Some(start) = relay::find(chunk, &reported) {
            chunk[start..start + reported.len()].copy_from_slice(taken.as_bytes());
        }
        true
    });
    let said = outcome(&format!("schema list -b {relay}"));
    assert!(said.contains("another cluster") && said.contains("--registry"), "{said}");
}

fn a_broker_may_serve_the_registry_elsewhere_or_not_at_all(mut shell: Shell) {
    shell.broker.stop();
    shell.broker.set("http.addr", "none");
    shell.broker.set("registry.addr", "127.0.0.1:0");
    shell.broker.resume();
    assert!(shell.output("schema list", "").starts_with("other\t"));
    shell.broker.stop();
    shell.broker.set("registry.addr", "");
    shell.broker.resume();
    assert!(shell.complaint("schema list").contains("does not serve a schema registry"));
}

#[test]
fn the_owner_registers_large_schemas_up_to_the_limit_of_the_registry() {
    let shell = Shell::start(Kind::Gofka);
    let register = |bytes| {
        let schema = json!({"type": "record", "name": "L", "doc": "x".repeat(bytes), "fields": []});
        format!("schema register large {}", file(&shell, "large.avsc", &schema.to_string()))
    };

    assert_eq!(shell.output(&register(3_900_000), ""), "large\t1\t1\n");

    let refusal = shell.complaint(&register(5_000_000));
    assert!(refusal.contains("at most 4 MiB"), "{refusal}");
}
