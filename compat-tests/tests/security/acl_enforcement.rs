//! Without an authorizer: which ACLs apply to which client, and what the commands say about that.

use std::fs;
use std::process::Command;

use compat_tests::broker::{Broker, Kind, NodeAddress};
use compat_tests::faults::seed::Seed;
use compat_tests::first_user::Node;
use compat_tests::ports;
use compat_tests::process::passes;
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;
use compat_tests::shell::{self, Shell};

/// Each principal, and the listener that it uses. Its settings are in a directory of that name.
const CLIENTS: [(&str, &str); 3] =
    [("ANONYMOUS", "OPEN"), ("CN=reports", "SSL"), ("ann", "GOFKA_TLS")];
/// An operation, and a command that needs it and Describe.
const OPERATIONS: [(&str, &str); 4] = [
    ("read", "consume TOPIC --to end"),
    ("write", "produce TOPIC"),
    ("describe-configs", "config list --topic TOPIC"),
    ("alter-configs", "config set --topic TOPIC retention.ms=-1"),
];
const NO_EFFECT: &str = "the Allow ACLs of CN=reports restrict nothing";

/// A node with the listeners of [`CLIENTS`], and two topics with a record each.
fn start() -> Node {
    Tool::Https.ensure();
    let dir = tempfile::tempdir().expect("a temporary directory");
    let address = NodeAddress::on_loopback(0);
    let [ssl, open, tls_address] = [(); 3].map(|()| format!("{}:{}", address.host, ports::free()));
    let plaintext = address.client_address();

    let request = format!(
        "req -x509 -nodes -subj /CN=reports -newkey ec -pkeyopt ec_paramgen_curve:P-256 -addext \
         subjectAltName=IP:{} -addext basicConstraints=CA:FALSE -keyout key.pem -out own.pem",
        address.host
    );
    passes(Command::new("openssl").current_dir(&dir).args(request.split(' ')));
    let [key, own, both] = ["key.pem", "own.pem", "both.pem"].map(|name| dir.path().join(name));
    fs::write(&both, [&key, &own].map(|file| fs::read(file).expect("a file")).concat())
        .expect("a file");
    let [key, own, both] = [key, own, both].map(|path| path.display().to_string());

    let mut broker = Broker::in_cluster(Kind::Gofka, &[], &[address], 0);
    let listeners = format!("PLAINTEXT://{plaintext},SSL://{ssl},OPEN://{open}");
    for (name, value) in [
        ("listeners", &*listeners),
        ("advertised.listeners", &listeners),
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SSL:SSL,OPEN:SSL"),
        ("ssl.keystore.location", &both),
        ("ssl.truststore.location", &own),
        ("listener.name.ssl.ssl.client.auth", "required"),
        ("tls.addr", &tls_address),
    ] {
        broker.set(name, value);
    }
    broker.resume();

    let node = Node { shell: Shell { broker }, tls_address, dir };
    // Without TLS, a command would connect as the node's owner.
    let tls = format!("security.protocol=SSL\nssl.ca.location={own}\nbootstrap.servers=");
    let certificate = format!("ssl.certificate.location={own}\nssl.key.location={key}");
    for (name, settings) in [
        ("ANONYMOUS", format!("{tls}{open}")),
        ("CN=reports", format!("{tls}{ssl}\n{certificate}")),
    ] {
        fs::create_dir(node.dir.path().join(name)).expect("a directory");
        fs::write(node.file(name, "librdkafka.conf"), settings).expect("a file");
    }

    for topic in ["orders", "pay"] {
        node.shell.output(&format!("produce {topic}"), "one\n");
    }
    node.add("ann", "--topics other --write");
    node
}

fn succeeds(node: &Node, principal: &str, command: &str) -> bool {
    let settings = node.file(principal, "librdkafka.conf");
    shell::run(&format!("{command} --command-config {}", settings.display()), "x\n")
        .status
        .success()
}

fn is_explained_as_allowed(node: &Node, (principal, listener): (&str, &str), what: &str) -> bool {
    let rows = node.shell.output(&format!("acl explain {principal} {what}"), "");
    let mut rows = rows.lines().map(|row| row.split('\t').collect::<Vec<_>>());

    let own =
        rows.find(|row| row.get(2).is_none_or(|names| names.split(',').any(|it| it == listener)));
    own.expect("each listener has a row")[0] == "allowed"
}

#[test]
fn an_allow_acl_without_effect_is_reported_until_acls_are_enforced() {
    let node = start();
    let file = "acls: [{principal: CN=reports, allow: [read], topic: orders*}]";
    let doctor = || node.shell.run("doctor", "").out;
    let reads = |topic| succeeds(&node, "CN=reports", &format!("consume {topic} --to end"));

    let added = node.shell.run("acl add CN=reports --allow read --topic orders*", "");
    for said in [added.complaint, node.shell.run("apply - --yes", file).complaint, doctor()] {
        assert!(said.contains(NO_EFFECT) && said.contains("run gofka acl enforce"), "{said}");
    }
    assert!(reads("pay"));
    assert!(node.shell.complaint("acl enforce").contains("--yes"));
    assert!(!succeeds(&node, "ANONYMOUS", "acl enforce --yes"));

    let file = format!("{file}\ncluster: {{enforce_acls: true}}");
    assert_eq!(node.shell.run("apply - --yes", &file).status.code(), Some(3));
    assert!(node.shell.run("apply - --yes --remove-permissions", &file).status.success());
    assert!(reads("orders") && !reads("pay") && !doctor().contains(NO_EFFECT));
    assert!(!succeeds(&node, "CN=reports", "topic delete pay --yes"));
    assert!(doctor().contains("nobody to listener SSL"), "{}", doctor());

    node.shell.output("acl enforce --off --yes", "");
    assert!(reads("pay"));
}

#[test]
fn explain_agrees_with_real_requests_on_each_listener() {
    let node = start();
    let mut random = Seed::new(1);
    let mut outcomes = [0; 2];

    for round in 0..8 {
        let mut acls = Vec::new();
        for _ in 0..=random.below(5) {
            let principal = random.choose(&["ANONYMOUS", "CN=reports", "ann", "*"]);
            let permission = random.choose(&["allow", "allow", "deny"]);
            let operation =
                random.choose(&["all", "all", "read", "write", "describe", "alter-configs"]);
            let topic = random.choose(&["pay", "p*", "*", "orders"]);
            acls.push(format!(
                "{{principal: '{principal}', {permission}: {operation}, topic: '{topic}'}}"
            ));
        }
        let (acls, is_enforced) = (acls.join(", "), round % 2 == 1);
        let file = format!(
            "cluster: {{enforce_acls: {is_enforced}}}\nusers: [{{name: ann}}]\nacls: [{acls}]"
        );
        let applied = node.shell.run("apply - --yes --prune", &file);
        assert!(applied.status.success(), "{file}: {applied:?}");

        for client in CLIENTS {
            let describes = is_explained_as_allowed(&node, client, "describe pay");
            for (operation, command) in OPERATIONS {
                let is_allowed =
                    is_explained_as_allowed(&node, client, &format!("{operation} pay"));
                // Settings are read and changed without a look at the topic itself.
                let expected = is_allowed && (describes || operation.ends_with("configs"));
                let found = succeeds(&node, client.0, &command.replace("TOPIC", "pay"));
                assert_eq!(found, expected, "{client:?} {operation} with {file}");
                outcomes[usize::from(found)] += 1;
            }
        }
    }
    assert!(outcomes.iter().all(|count| *count > 15), "{outcomes:?}");
}

#[test]
fn a_permission_on_the_cluster_does_not_override_the_deny_acl_of_a_topic() {
    let node = start();
    node.add("root", "--admin");
    node.shell.output("acl add * --deny create,delete --topic p*", "");

    for principal in ["ANONYMOUS", "CN=reports", "root"] {
        for command in ["topic delete pay --yes", "topic create pay2", "produce pay3"] {
            assert!(!succeeds(&node, principal, command), "{principal}: {command}");
        }
        assert!(!is_explained_as_allowed(&node, (principal, "SSL"), "delete pay"), "{principal}");
        assert!(succeeds(&node, principal, "topic create new"), "{principal}");
        assert!(succeeds(&node, principal, "topic delete new --yes"), "{principal}");
    }

    node.shell.output("acl add ann --allow create --cluster", "");
    assert!(is_explained_as_allowed(&node, CLIENTS[2], "create new"));
    assert!(succeeds(&node, "ann", "topic create new"));
}

#[test]
fn explain_names_the_denied_describe_that_stops_a_consumer() {
    let node = start();
    node.shell.output("acl add CN=reports --deny describe --topic pay", "");

    let explain = |topic| node.shell.output(&format!("acl explain CN=reports read {topic}"), "");
    assert!(explain("pay").contains("clients also need Describe"), "{}", explain("pay"));
    assert!(!explain("orders").contains("Describe"), "{}", explain("orders"));
}

#[test]
fn a_deny_acl_applies_to_every_client_but_the_owner() {
    let node = start();
    node.shell.output("acl add * --deny all --topic pay", "");

    for principal in ["ANONYMOUS", "CN=reports"] {
        assert!(succeeds(&node, principal, "consume orders --to end"), "{principal}");
        assert!(!succeeds(&node, principal, "consume pay --to end"), "{principal}");
        assert!(!succeeds(&node, principal, "topic delete pay --yes"), "{principal}");
    }

    // This command reads as a client, also for the owner.
    assert!(node.shell.complaint("consume pay --to end").contains("TOPIC_AUTHORIZATION_FAILED"));
    node.shell.output("topic delete pay --yes", "");
}

#[test]
fn a_deny_acl_of_a_super_user_is_reported() {
    let settings = [("authorizer.class.name", STANDARD_AUTHORIZER), ("super.users", "User:root")];
    let shell = Shell { broker: Broker::start(Kind::Gofka, &settings) };
    let warning = "the Deny ACLs do not restrict root";

    for principal in ["ann", "*"] {
        let added = shell.run(&format!("acl add {principal} --deny read --topic pay"), "");
        assert!(added.status.success() && !added.complaint.contains(warning), "{added:?}");
    }

    assert!(shell.run("acl add root --deny read --topic pay", "").complaint.contains(warning));
    assert!(shell.run("doctor", "").out.contains(warning));
}

#[test]
fn doctor_says_when_it_cannot_see_all_topics() {
    let node = start();
    node.shell.output("acl enforce --yes", "");
    node.shell.output("acl add ann --allow describe --cluster", "");

    for (principal, _) in CLIENTS {
        let settings = node.file(principal, "librdkafka.conf");
        let found = shell::run(&format!("doctor --command-config {}", settings.display()), "").out;
        assert!(found.contains("partitions\twarning\tonly the topics"), "{principal}: {found}");
    }

    let found = node.shell.run("doctor", "").out;
    assert!(found.contains("partitions\tok") && !found.contains("not checked"), "{found}");
}

#[test]
fn the_owner_gets_a_result_or_an_error_from_a_listener_that_admits_nobody() {
    let node = start();
    node.add("root", "--admin");
    let settings = node.file("root", "librdkafka.conf");
    let line =
        format!("apply - --yes --remove-permissions --command-config {}", settings.display());
    let closed = shell::run(&line, "cluster: {anonymous_access: none}");
    assert!(closed.status.success(), "{closed:?}");

    for command in ["consume orders --to end", "produce orders"] {
        let said = node.shell.run(command, "x\n").complaint;
        assert!(said.contains("is closed to unauthenticated clients"), "{command}: {said}");
    }

    let found = node.shell.run("doctor", "").out;
    for row in ["bootstrap\twarning", "node 0: clock\tok", "partitions\tok"] {
        assert!(found.contains(row), "{row}: {found}");
    }

    for (user, warns) in [("{name: ann}", true), ("{name: root, admin: true}", false)] {
        let done = node.shell.run("apply - --prune --dry-run", &format!("users: [{user}]"));
        assert_eq!(done.complaint.contains("--prune leaves no administrator"), warns, "{done:?}");
    }
}
