//! The commands as people type them: the flags of each binary, files as Kafka has them, what each
//! listener tells its clients, and what a limit of connections does.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::process::{eventually, passes};
use compat_tests::program::{Program, binary, start};
use compat_tests::{ports, wire, wrong_clock};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

/// The one line of a start that fails.
fn refusal(command: Command, dir: &Path) -> String {
    let mut started = start(command, dir);
    let status = started.process.wait(LIMIT);
    let text = started.output();
    assert_eq!(status.and_then(|status| status.code()), Some(1), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
    text
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// Tries to start, and finds all of `says` in the one line that it is refused with.
fn is_refused((command, dir): (Command, PathBuf), says: &[&str]) {
    let line = refusal(command, &dir);
    for part in says {
        assert!(line.contains(part), "{part:?} is not in {line}");
    }
}

/// A node that others find at the port `raft`, and the directory that it is to run in.
fn node(dir: &TempDir, name: &str, raft: u16) -> (Command, PathBuf) {
    let folder = dir.path().join(name);
    std::fs::create_dir_all(&folder).expect("a folder");
    let mut command = gofka_command();
    command.arg(format!("--addr=127.0.0.1:{}", ports::free()));
    command.args([format!("--raft.addr=:{raft}"), "--http.addr=127.0.0.1:0".to_owned()]);
    command.arg("--log.dir=data");
    (command, folder)
}

#[test]
fn a_node_that_cannot_join_reports_why() {
    let dir = tempfile::tempdir().expect("a folder");
    let [first, second, third] = [(); 3].map(|()| ports::free());
    let joins = |name, raft, to: &str| {
        let (mut command, folder) = node(&dir, name, raft);
        command.arg(format!("--join={to}"));
        (command, folder)
    };
    let found = |name, raft| {
        let (command, folder) = node(&dir, name, raft);
        let started = start(command, &folder);
        started.waits_for("gofka is listening on");
        started
    };
    let founder = found("first", first);
    drop(found("second", second));
    let known = format!("localhost:{first}");
    is_refused(joins("second", second, &known), &["belongs to cluster", "empty directories"]);
    let mut same_id = joins("third", third, &known);
    same_id.0.arg("--node.id=0");
    let taken = format!(":{first}. Start this node with a different --node.id");
    is_refused(same_id, &["node.id 0 is already used by the node at ", &taken]);
    let mut ahead = joins("third", third, &known);
    wrong_clock::put_ahead(&mut ahead.0, dir.path());
    is_refused(ahead, &["clock differs from the cluster's by 3", "Correct the clock"]);

    let waits = |to: &str, says| {
        let (command, folder) = joins("third", third, to);
        let waiting = start(command, &folder);
        waiting.waits_for(says);
        assert!(waiting.output().contains("waiting to join a cluster"), "{}", waiting.output());
    };
    waits(&format!("localhost:{second}"), "no process is listening at that address");
    // Where it serves clients.
    let output = founder.output();
    let address = output.split_once("listening on ").and_then(|(_, rest)| rest.split_once(';'));
    waits(address.expect("an address").0, "does not respond like a Gofka node");
    founder.waits_for("Nodes connect to each other at raft.addr");
}

#[test]
fn a_restarted_node_reports_what_it_waits_for() {
    let dir = tempfile::tempdir().expect("a folder");
    let ports = [(); 3].map(|()| ports::free());
    let command = |at: usize| node(&dir, ["a", "b", "c"][at], ports[at]);
    let run = |(command, folder): (Command, PathBuf)| start(command, &folder);
    let mut nodes = Vec::new();
    for at in 0..3 {
        let mut joins = command(at);
        joins.0.args((at > 0).then(|| format!("--join=localhost:{}", ports[0])));
        nodes.push(run(joins));
        nodes[at].waits_for("gofka is listening on");
    }
    nodes[0].waits_for("adding nodes as voters of the metadata quorum");
    nodes.truncate(2);
    let mut ahead = command(2);
    wrong_clock::put_ahead(&mut ahead.0, dir.path());
    run(ahead).waits_for(
        "waiting before this broker serves clients: its clock differs from the other nodes by 3",
    );
    drop(nodes);
    let alone = run(command(1));
    for port in [ports[0], ports[2]] {
        alone.waits_for(&format!(":{port} (no process is listening at that address)"));
    }
}

#[test]
fn a_first_node_without_its_disk_founds_no_second_cluster() {
    let dir = tempfile::tempdir().expect("a folder");
    let first = ports::free();
    let node = |name, raft| node(&dir, name, raft);
    let (command, folder) = node("first", first);
    let mut lost = start(command, &folder);
    lost.waits_for("gofka is listening on");
    let (mut command, other) = node("second", ports::free());
    command.arg(format!("--join=localhost:{first}"));
    let second = start(command, &other);
    second.waits_for("gofka is listening on");
    // It would lead the second one beside the first.
    let copy = node("copy", ports::free());
    // A running node could rename a file while it is copied.
    lost.process.signal(rustix::process::Signal::STOP);
    passes(Command::new("cp").arg("-r").args([folder.join("data"), copy.1.join("data")]));
    lost.process.signal(rustix::process::Signal::CONT);
    is_refused(copy, &["a copy of the node's directory", "Stop one of the two processes"]);
    lost.process.kill();
    second.waits_for("lost contact with the controller quorum");
    std::fs::remove_dir_all(folder.join("data")).expect("its data");
    let refused = refusal(node("first", first).0, &folder);
    assert!(refused.contains("--join="), "{refused}");
}

#[test]
fn three_controllers_and_three_brokers_find_each_other_by_one_address() {
    let dir = tempfile::tempdir().expect("a folder");
    let first = ports::free();
    // One that is there is enough.
    let peers = format!("--peers=localhost:{},localhost:{first}", ports::free());
    let controllers = [("c1", first), ("c2", ports::free()), ("c3", ports::free())];
    let controller = |(name, raft): (&str, u16)| {
        let mut command = binary("gofka-controller");
        command.arg(format!("--node.id={name}")).arg(format!("--raft.addr=:{raft}"));
        command.args(["--raft.dir=data", "--http.addr=127.0.0.1:0"]);
        command.arg(if name == "c1" { "--bootstrap" } else { &peers });
        let folder = dir.path().join(name);
        std::fs::create_dir_all(&folder).expect("a folder");
        let started = start(command, &folder);
        started.waits_for("gofka controller is listening on");
        started
    };
    let mut voters: Vec<Program> = controllers.into_iter().map(controller).collect();
    let (mut nodes, mut ports) = (Vec::new(), Vec::new());
    for name in ["b1", "b2", "b3"] {
        let port = ports::free();
        let mut command = binary("gofka-broker");
        command.arg(format!("--node.id={name}")).arg(format!("--addr=:{port}"));
        command.args(["--log.dir=data", "--http.addr=127.0.0.1:0"]).arg(&peers);
        let folder = dir.path().join(name);
        std::fs::create_dir(&folder).expect("a folder");
        nodes.push(start(command, &folder));
        nodes.last().expect("just pushed").waits_for("gofka is listening on");
        ports.push(port);
    }
    let mut shown = String::new();
    let complete = eventually(LIMIT, || {
        let mut command = gofka_command();
        command.args(["cluster", "status", "-b"]).arg(format!("localhost:{}", ports[2]));
        let output = command.output().expect("it runs");
        shown = String::from_utf8(output.stdout).expect("utf-8");
        let lines = |what: &str| shown.lines().filter(|line| line.contains(what)).count();
        // Words have numbers from 1,000,000 up: controllers first, then brokers.
        lines("votes") == 3 && lines("in service") == 3 && lines("100000") == 6
    });
    assert!(complete, "{shown}");

    // Without a majority, records are still served, and metadata changes wait.
    let broker = format!("localhost:{}", ports[0]);
    let gofka = |line: &str| {
        let mut command = gofka_command();
        command.args(line.split(' ')).args(["-b", &broker]).output().expect("it runs")
    };
    let is_made = |line: &str| gofka(line).status.success();
    assert!(is_made("topic create orders") && is_made("produce orders /etc/hostname"));
    for voter in &mut voters[1..] {
        voter.process.kill();
    }
    let refused = gofka("topic create later");
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(!refused.status.success() && said.contains("REQUEST_TIMED_OUT"), "{said}");
    assert!(is_made("produce orders /etc/hostname -X enable.idempotence=false"));
    assert_eq!(gofka("consume orders --to end").stdout.split(|byte| *byte == b'\n').count(), 3);
    voters[1] = controller(controllers[1]);
    assert!(eventually(LIMIT, || is_made("topic create after")));
}

#[test]
fn a_broker_and_a_controller_are_gofka_by_another_name() {
    for name in ["gofka-broker", "gofka-controller"] {
        let help = passes(binary(name).arg("--help"));
        assert!(help.contains(&format!("Usage: {name} ")), "{help}");
        let version = passes(binary(name).arg("--version"));
        assert!(version.starts_with(&format!("{name} ")), "{version}");

        let dir = tempfile::tempdir().expect("a folder");
        let program = PathBuf::from(binary(name).get_program());
        let place = dir.path().join(name);
        symlink(program.with_file_name("gofka"), &place).expect("a link");
        assert_eq!(passes(Command::new(&place).arg("--help")), help);

        // Without `gofka` beside it.
        std::fs::remove_file(&place).expect("a link");
        passes(Command::new("cp").args([&program, &place]));
        let in_path = |folder: &Path| {
            let mut command = Command::new(&place);
            command.arg("--help").env("PATH", folder);
            command
        };
        assert_eq!(passes(&mut in_path(&program.with_file_name(""))), help);
        let says = [name, "cannot find gofka in this program's directory or in PATH"];
        is_refused((in_path(dir.path()), dir.path().to_owned()), &says);
    }
}

#[test]
fn a_controller_is_found_and_stopped_by_its_name() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut command = binary("gofka-controller");
    command.args(["--node.id=c1", "--raft.dir=data", "--http.addr=127.0.0.1:0", "--bootstrap"]);
    command.arg(format!("--raft.addr=127.0.0.1:{}", ports::free()));
    let mut controller = start(command, dir.path());
    controller.waits_for("gofka controller is listening on");
    let name = std::fs::read_to_string(format!("/proc/{}/comm", controller.process.id()));
    assert_eq!(name.expect("it runs"), "gofka-controlle\n", "Linux keeps 15 bytes");
    controller.process.terminate();
    assert!(controller.process.wait(LIMIT).is_some_and(|status| status.success()));
}

#[test]
fn a_controller_refuses_the_flags_of_a_broker() {
    let dir = tempfile::tempdir().expect("a folder");
    for flag in ["--addr=:1", "--log.dir=data", "--log.dirs=data", "--min.insync.replicas=2"] {
        let mut command = binary("gofka-controller");
        command.arg(flag);
        assert!(refusal(command, dir.path()).contains("is for brokers"), "{flag}");
    }
}

#[test]
fn a_moved_default_port_adds_no_line_to_a_failure() {
    let dir = tempfile::tempdir().expect("a folder");
    // Whether the default port is taken by this or by something else does not matter.
    let _taken = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 8080));
    let mut command = gofka_command();
    command.arg(format!("--addr=127.0.0.1:{}", ports::free())).arg("--log.dir=/proc/none");
    command.arg(format!("--raft.addr=127.0.0.1:{}", ports::free()));
    let line = refusal(command, dir.path());
    assert!(line.contains("/proc/none"), "{line}");
}

/// What Kafka 4 ships as `server.properties` sets, with other ports and directories.
fn kafkas_file(dir: &Path, port: u16, controller: u16) -> String {
    format!(
        "! comments of both kinds\nprocess.roles=broker,controller\nnode.id = 1\n\
         controller.quorum.bootstrap.servers=localhost:{controller}\n\
         listeners=PLAINTEXT://:{port},\\\n    CONTROLLER://:{controller}\n\
         inter.broker.listener.name=PLAINTEXT\n\
         advertised.listeners=PLAINTEXT\\://localhost\\:{port},CONTROLLER://a:{controller}\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n\
         num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\n\
         socket.receive.buffer.bytes=102400\nsocket.request.max.bytes=104857600\n\
         log.dirs={}\nnum.partitions=1\nnum.recovery.threads.per.data.dir=1\n\
         offsets.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n\
         transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
         log.retention.hours=168\nlog.segment.bytes=1073741824\n\
         log.retention.check.interval.ms=300000\n",
        dir.join("data").display()
    )
}

#[test]
fn kafkas_file_starts_a_node_and_what_it_cannot_do_is_refused() {
    let dir = tempfile::tempdir().expect("a folder");
    let [port, controller] = [(); 2].map(|()| ports::free());
    let text = kafkas_file(dir.path(), port, controller);
    std::fs::write(dir.path().join("server.properties"), &text).expect("a file");
    let http = format!("--http.addr=127.0.0.1:{}", ports::free());

    let closed = format!("{text}authorizer.class.name=org.example.Authorizer\n");
    std::fs::write(dir.path().join("closed.properties"), closed).expect("a file");
    let mut command = gofka_command();
    command.arg("closed.properties").arg(&http);
    let line = refusal(command, dir.path());
    assert!(line.contains("authorizer.class.name"), "{line}");
    assert!(line.contains("cannot load Java classes"), "{line}");
    assert!(!dir.path().join("data").exists());

    let mut command = gofka_command();
    command.args(["server.properties", "--override", "num.partitions=3"]).arg(&http);
    let node = start(command, dir.path());
    node.waits_for("gofka is listening on");
    assert!(wire::answers(loopback(port)));
    let unused = |line: &&str| line.contains("have no effect") && line.contains("num.io.threads");
    assert_eq!(node.output().lines().filter(unused).count(), 1, "{}", node.output());
}

/// Host and port of the only broker, as Metadata version 1 tells them.
fn told(port: u16) -> (String, i32) {
    let mut stream = wire::connect(loopback(port), LIMIT).expect("a connection");
    stream.write_all(&wire::frame(3, 1, 1, &0_i32.to_be_bytes())).expect("a request");
    let (_, body) = wire::read_response(&mut stream).expect("an answer");
    let size = usize::from(u16::from_be_bytes([body[8], body[9]]));
    let host = String::from_utf8(body[10..10 + size].to_vec()).expect("utf-8");
    let port = body[10 + size..].first_chunk::<4>().expect("a port");
    (host, i32::from_be_bytes(*port))
}

#[test]
fn each_listener_advertises_its_own_address() {
    let dir = tempfile::tempdir().expect("a folder");
    let [inside, outside] = [(); 2].map(|()| ports::free());
    let mut command = gofka_command();
    command
        .arg(format!("--listeners=INSIDE://127.0.0.1:{inside},OUTSIDE://localhost:{outside}"))
        .arg("--advertised.listeners=INSIDE://inside.example:1,OUTSIDE://outside.example:2")
        .arg("--listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT")
        .arg("--http.addr=127.0.0.1:0")
        .arg("--raft.addr=127.0.0.1:0")
        .arg("--log.dir=data");
    let node = start(command, dir.path());
    node.waits_for("gofka is listening on");
    assert_eq!(told(inside), ("inside.example".to_owned(), 1));
    assert_eq!(told(outside), ("outside.example".to_owned(), 2));
}

/// One ApiVersions and its response.
fn round_trip(stream: &mut TcpStream, correlation_id: i32) -> io::Result<()> {
    stream.write_all(&wire::api_versions(correlation_id))?;
    let (answered, _) = wire::read_response(stream)?;
    assert_eq!(answered, correlation_id);
    Ok(())
}

/// A connection that is within the limits, since it got a response.
fn admitted(address: SocketAddr) -> TcpStream {
    let mut found = None;
    // The probe that saw the broker answer has gone, but perhaps only just.
    let tried = eventually(LIMIT, || {
        let mut stream = wire::connect(address, LIMIT).expect("a connection");
        found = round_trip(&mut stream, 1).ok().map(|()| stream);
        found.is_some()
    });
    assert!(tried, "no connection is answered");
    found.expect("it was found")
}

#[test]
fn connections_beyond_the_limit_of_an_address_are_closed() {
    let one = Broker::start(Kind::Gofka, &[("max.connections.per.ip.overrides", "127.0.0.1:1")]);
    let mut first = admitted(one.address());
    let mut second = wire::connect(one.address(), LIMIT).expect("a connection");
    let end = second.read(&mut [0]);
    let closed = match &end {
        Ok(bytes) => *bytes == 0,
        Err(error) => error.kind() == ErrorKind::ConnectionReset,
    };
    assert!(closed, "{end:?}");
    round_trip(&mut first, 2).expect("the first one stays");
    drop(first);
    drop(admitted(one.address()));
}

#[test]
fn connections_beyond_the_limit_of_the_broker_wait() {
    let all = Broker::start(Kind::Gofka, &[("max.connections", "1")]);
    let mut first = admitted(all.address());
    let mut second = wire::connect(all.address(), LIMIT).expect("a connection");
    second.write_all(&wire::api_versions(2)).expect("a request");
    // Time enough for a broker without a limit.
    for turn in 0..200 {
        round_trip(&mut first, turn).expect("the first one is served");
    }
    second.set_nonblocking(true).expect("a socket");
    let early = second.read(&mut [0]).expect_err("no place is free");
    assert_eq!(early.kind(), ErrorKind::WouldBlock);
    second.set_nonblocking(false).expect("a socket");
    drop(first);
    assert_eq!(wire::read_response(&mut second).expect("an answer").0, 2);
}

#[test]
fn an_idle_connection_is_closed() {
    let broker = Broker::start(Kind::Gofka, &[("connections.max.idle.ms", "200")]);
    let mut idle = wire::connect(broker.address(), LIMIT).expect("a connection");
    assert_eq!(idle.read(&mut [0]).expect("an end"), 0);
}

#[test]
fn every_line_of_json_logs_is_json() {
    let dir = tempfile::tempdir().expect("a folder");
    let port = ports::free();
    let mut command = gofka_command();
    command
        .arg(format!("--addr=127.0.0.1:{port}"))
        .args(["--http.addr=127.0.0.1:0", "--raft.addr=127.0.0.1:0", "--log.dir=data"])
        .args(["--log.encoding=json", "--log.level=debug", "--num.io.threads=1"]);
    let mut node = start(command, dir.path());
    node.waits_for("gofka is listening on");
    let mut stream = wire::connect(loopback(port), LIMIT).expect("a connection");
    stream.write_all(b"GET / HTTP/1.1\r\n\r\n").expect("a request");
    node.waits_for("sent an HTTP request");
    node.process.terminate();
    assert!(node.process.wait(LIMIT).is_some_and(|status| status.success()));
    for line in node.output().lines() {
        let value: serde_json::Value = serde_json::from_str(line).expect(line);
        assert!(value["message"].is_string() && value["level"].is_string(), "{line}");
    }
}

#[test]
fn a_large_machine_shows_its_default_number_of_fetchers_and_accepts_more() {
    let mut broker = Broker::prepare(Kind::Gofka, &[]);
    broker.set_variable("TOKIO_WORKER_THREADS", Path::new("16"));
    broker.resume();
    let config = |words: &[&str]| {
        passes(gofka_command().arg("config").args(words).args(["-b", &broker.bootstrap()]))
    };
    let list = ["list", "--broker", &broker.id().to_string(), "--all"];

    assert!(config(&list).contains("num.replica.fetchers\t4\tdefault"));

    config(&["set", "--brokers", "num.replica.fetchers=8"]);
    assert!(config(&list).contains("num.replica.fetchers\t8\t"));
}
