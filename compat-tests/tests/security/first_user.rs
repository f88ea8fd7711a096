//! `gofka user add` on a node with nothing set: the port and the certificate that it creates serve
//! every family of clients, and from then on only the node's owner and administrators change
//! anything. This requires root.

use std::fs;
use std::io::Write as _;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, NodeAddress, behind, gofka_command, kafka_command};
use compat_tests::cluster::network;
use compat_tests::faults::namespace;
use compat_tests::first_user::{Node, PASSWORD};
use compat_tests::process::{eventually, kcat_command, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::skip;
use compat_tests::{paths, shell, wire};

const LIMIT: Duration = Duration::from_secs(60);
/// Another system user, and root of a container that shares the node's network.
const STRANGERS: [&[&str]; 2] = [
    &["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"],
    &["unshare", "--pid", "--fork"],
];

/// The complaint of `gofka LINE` by one of the [`STRANGERS`], who names no user.
fn as_stranger(node: &Node, stranger: &[&str], line: &str) -> String {
    // Another user may not get to where the program was built.
    let program = node.dir.path().join("gofka");
    if !program.exists() {
        fs::copy(paths::gofka(), &program).expect("the folder takes files");
        let open = fs::Permissions::from_mode(0o755);
        fs::set_permissions(node.dir.path(), open).expect("its own folder");
    }
    let mut command = Command::new(program);
    command.args(line.split(' ')).args(["-b", &node.shell.broker.bootstrap()]);
    let output = behind(stranger, &command).output().expect("util-linux has both");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn every_client_family_connects_with_the_files_of_one_command() {
    for needed in [Tool::Kafka, Tool::Kcat, Tool::Python, Tool::Go] {
        needed.ensure();
    }
    let mut node = Node::start(&[]);
    let rights = node.add("alice", "--topics orders,orders.* --groups billing --read --write");
    assert_eq!(rights.lines().count(), 9, "{rights}");
    node.add("root", "--admin");
    node.shell.broker.kill();
    node.shell.broker.resume();
    assert!(eventually(LIMIT, || node.as_user("alice", "topic list").is_empty()));

    let mut java = kafka_command("org.apache.kafka.tools.VerifiableProducer");
    java.args(["--bootstrap-server", &node.tls_address, "--command-config"]);
    java.arg(node.file("alice", "java.properties"));
    let sent = passes(java.args(["--topic", "orders.java", "--max-messages", "2"]));
    assert!(sent.contains("\"acked\":2"), "{sent}");
    let mut kcat = kcat_command();
    kcat.args(["-q", "-F"]).arg(node.file("alice", "librdkafka.conf"));
    let read = passes(kcat.args("-e -o beginning -G billing orders.java".split(' ')));
    assert_eq!(read, "0\n1\n");
    let refused = node.as_user("alice", "topic create payments");
    assert!(refused.contains("TOPIC_AUTHORIZATION_FAILED"), "{refused}");

    fs::rename(node.file("alice", ""), node.file("moved", "")).expect("its own folder");
    assert_eq!(node.as_user("moved", "topic list"), "");

    let authority = node.file("root", "ca.pem");
    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/secured.py"));
    let read = passes(python.arg(&node.tls_address).arg(&authority).args(["root", PASSWORD]));
    for client in ["kafka-python", "aiokafka", "confluent-kafka"] {
        assert!(read.contains(&format!("from {client}\n")), "{client}: {read}");
    }
    let mut go = Command::new(setup::go_secured());
    go.arg(&node.tls_address).arg(&authority).args(["root", PASSWORD, "franz-go"]);
    assert_eq!(passes(&mut go), "from Go\n");
    let page = wire::get(node.shell.broker.http_address(), "/metrics", LIMIT).expect("a page");
    assert!(page.contains("{listener=\"GOFKA_TLS\"} 89."), "{page}");
}

#[test]
fn a_user_beyond_its_quota_is_slowed_and_loses_nothing() {
    const LINES: usize = 1_500;
    Tool::Kafka.ensure();
    Tool::Kcat.ensure();
    let node = Node::start(&[]);
    node.add("root", "--admin");
    let mut quota = kafka_command("org.apache.kafka.tools.ConfigCommand");
    quota.args(["--bootstrap-server", &node.tls_address, "--command-config"]);
    quota.arg(node.file("root", "java.properties"));
    let words =
        "--entity-type users --entity-name root --alter --add-config producer_byte_rate=100000";
    passes(quota.args(words.split(' ')));
    let file = node.file("root", "records");
    fs::write(&file, format!("{}\n", "x".repeat(999)).repeat(LINES)).expect("its own folder");
    let mut kcat = kcat_command();
    kcat.args("-P -t orders -X batch.size=500000 -F".split(' '));
    passes(kcat.arg(node.file("root", "librdkafka.conf")).arg("-l").arg(file));
    let page = wire::get(node.shell.broker.http_address(), "/metrics", LIMIT).expect("a page");
    let counted = "gofka_throttle_time_seconds_count{quota=\"producer_byte_rate\"} ";
    let pauses = page.lines().find_map(|line| line.strip_prefix(counted));
    assert!(pauses.is_some_and(|count| count != "0"), "{page}");
    let last = node.shell.output("consume orders --from -1 --to end -f %o", "");
    assert_eq!(last, (LINES - 1).to_string());
}

#[test]
fn loopback_is_no_identity() {
    skip::unless_root();
    let node = Node::start(&[]);
    let setting = "config set --brokers log.retention.ms=-1";
    for stranger in STRANGERS {
        assert_eq!(as_stranger(&node, stranger, setting), "");
        for first in ["user add mallory", "cluster invite", "cert renew"] {
            let refused = as_stranger(&node, stranger, first);
            assert!(refused.contains("root or as the node's system user"), "{first}: {refused}");
        }
    }
    node.add("alice", "--topics orders --groups billing --read");
    node.add("root", "--admin");
    assert!(node.shell.output("acl explain alice read orders", "").starts_with("allowed"));
    assert!(
        node.shell.complaint("user add ANONYMOUS").contains("reserved for unauthenticated clients")
    );
    let changes =
        [setting, "acl add alice --allow write --topic orders", "user passwd alice", "cert renew"];
    for change in changes {
        for stranger in STRANGERS {
            assert_ne!(as_stranger(&node, stranger, change), "", "{stranger:?}: {change}");
        }
        assert_ne!(node.as_user("alice", change), "", "{change}");
    }
    assert_eq!(as_stranger(&node, STRANGERS[0], "topic create orders"), "", "nobody is cut off");
    for change in changes {
        assert_eq!(node.as_user("root", change), "");
        node.shell.output(change, "");
    }
    nobody_locks_themselves_out(&node);
    let data = node.shell.broker.data_dir();
    for folder in ["tls", "__cluster_metadata-0"] {
        only_the_owner_reads(&data.join(folder));
    }
    let mut dump = gofka_command();
    let dumped =
        passes(dump.args(["log", "dump", "--records"]).arg(data.join("__cluster_metadata-0")));
    // The first two bytes of a credential, and of an ACL.
    assert!(dumped.contains("[hidden]") && !dumped.contains("\"010b"), "{dumped}");
    assert!(dumped.contains("\"0112") || dumped.contains("\\u0001\\u0012"), "{dumped}");
}

fn nobody_locks_themselves_out(node: &Node) {
    let refused = node.shell.complaint("listener close --local");
    assert!(refused.contains("--admin"), "{refused}");
    assert_eq!(node.as_user("root", "listener close --local"), "");
    let is_served = || as_stranger(node, STRANGERS[0], "topic list").is_empty();
    assert!(eventually(LIMIT, || !is_served()));
    // The owner needs no password, and sets a new one for a user who has lost theirs.
    node.shell.output("user passwd root", "");
    node.shell.output("listener open", "");
    assert!(eventually(LIMIT, is_served));
}

fn only_the_owner_reads(folder: &Path) {
    let files = fs::read_dir(folder).expect("it is there").map(|file| file.expect("a file").path());
    for path in files.chain([folder.to_owned()]) {
        // A file may be replaced just now.
        let mode = fs::metadata(&path).map_or(0, |file| file.permissions().mode());
        assert_eq!(mode & 0o077, 0, "{}", path.display());
    }
}

#[test]
fn the_owner_of_a_stopped_nodes_directory_can_reset_a_password() {
    let mut node = Node::start(&[]);
    node.add("root", "--admin");
    node.shell.broker.stop();
    let folder = node.shell.broker.data_dir().display().to_string();
    let mut aside =
        Broker::start(Kind::Gofka, &[("log.dir", &folder), ("tls.addr", "127.0.0.1:0")]);
    let line = format!("user passwd root --password-file - -b {}", aside.bootstrap());
    assert!(shell::run(&line, "another").status.success());
    aside.stop();
    node.shell.broker.resume();
    let refused = node.as_user("root", "topic list");
    assert!(refused.contains("SASL_AUTHENTICATION_FAILED"), "{refused}");
    let file = node.file("root", "librdkafka.conf");
    let settings = fs::read_to_string(&file).expect("its settings").replace(PASSWORD, "another");
    fs::write(file, settings).expect("its own file");
    assert_eq!(node.as_user("root", "topic list"), "");
}

#[test]
fn an_open_node_says_so_and_finds_a_port_for_users() {
    if !namespace::is_private() {
        return namespace::test_again(&[], LIMIT);
    }
    // A network without a way out of it.
    for line in [
        "link add lan type veth peer name far",
        "addr add 10.77.0.1/24 dev lan",
        "link set lan up",
        "link set far up",
    ] {
        network::run(&format!("ip {line}"));
    }
    rustix::process::umask(rustix::fs::Mode::empty());
    let _taken = TcpListener::bind("[::]:9094").expect("the network is this test's own");
    let everywhere = NodeAddress { host: Ipv4Addr::UNSPECIFIED, ..NodeAddress::on_loopback(0) };
    let raft = ("raft.addr", "127.0.0.1:19093");
    let mut node = Broker::in_cluster(Kind::Gofka, &[raft], &[everywhere], 0);
    node.resume();
    let here = format!("-b 127.0.0.1:{}", node.node_address().port);
    for said in [node.output(), shell::run(&format!("doctor {here}"), "").out] {
        let tells =
            |line: &str| line.contains("anyone who can reach") && line.contains("gofka user add");
        assert!(said.lines().any(tells), "{said}");
    }
    let rights = "--topics orders --transactional-ids till --write";
    let added = shell::run(&format!("user add alice {rights} {here}"), "");
    assert!(
        added.out.contains("10.77.0.1:9095") && added.out.contains("TransactionalId"),
        "{added:?}"
    );
    for folder in ["tls", "__cluster_metadata-0"] {
        only_the_owner_reads(&node.data_dir().join(folder));
    }
}

#[test]
fn many_failed_handshakes_are_throttled_and_lock_no_client_out() {
    let node = Node::start(&[]);
    node.add("root", "--admin");
    let broker = &node.shell.broker;
    let NodeAddress { side_port, raft_port, .. } = broker.node_address();
    let others = [side_port, raft_port].map(|port| format!("127.0.0.1:{port}"));
    for (before, address) in others.iter().chain([&node.tls_address]).enumerate() {
        let is_slowed = || {
            for _ in 0..100 {
                let mut socket = TcpStream::connect(address).expect("it listens");
                // The first byte of a handshake, and no more.
                socket.write_all(&[22]).expect("there is room");
            }
            broker.output().matches("TLS connections from the address are throttled").count()
                > before
        };
        assert!(eventually(LIMIT, is_slowed), "{address}: {}", broker.output());
    }
    assert_eq!(node.as_user("root", "topic list"), "");
}

#[test]
fn a_node_that_has_lost_its_keys_gets_a_new_ca() {
    let mut node = Node::start(&[]);
    node.add("alice", "--topics orders --groups billing --read");
    node.shell.broker.stop();
    fs::remove_dir_all(node.shell.broker.data_dir().join("tls")).expect("its own folder");
    node.shell.broker.resume();
    let is_told = || node.shell.run("cert show", "").complaint.contains("gofka cert replace");
    assert!(eventually(LIMIT, is_told), "{:?}", node.shell.run("cert show", ""));
    let gofka = |line: &str| {
        passes(gofka_command().args(line.split(' ')).args(["-b", &node.shell.broker.bootstrap()]))
    };
    assert_eq!(gofka("cert replace").matches("BEGIN CERTIFICATE").count(), 2);
    let new = gofka("cert replace --finish");
    let is_refused = || node.as_user("alice", "topic list").contains("is not trusted");
    assert!(eventually(LIMIT, is_refused), "{}", node.as_user("alice", "topic list"));
    fs::write(node.file("alice", "ca.pem"), new).expect("its own file");
    assert_eq!(node.as_user("alice", "topic list"), "");
}
