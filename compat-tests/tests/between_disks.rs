//! Apache Kafka's tool moves a partition to another log directory of its node while a client writes
//! to it, and the node is killed on the way.

use std::io::Write;
use std::process::Stdio;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, gofka_command, kafka_command};
use compat_tests::process::{Process, eventually, kcat_command, passes};
use compat_tests::setup::Tool;

const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn a_partition_moves_to_another_disk_while_it_is_written() {
    Tool::Kafka.ensure();
    Tool::Kcat.ensure();
    let root = tempfile::tempdir().expect("a temporary folder");
    let [first, second, plan] = ["a", "b", "plan.json"].map(|name| root.path().join(name));
    let dirs = format!("{},{}", first.display(), second.display());
    let mut broker = Broker::start(Kind::Gofka, &[("log.dirs", &dirs)]);
    let address = broker.bootstrap();
    let tool = |class: &str, line: &str| {
        let mut command = kafka_command(&format!("org.apache.kafka.tools.{class}"));
        passes(command.args(["--bootstrap-server", &address]).args(line.split(' ')))
    };
    let reassign = |flags: &str| {
        let line = format!("--reassignment-json-file {} {flags}", plan.display());
        tool("reassign.ReassignPartitionsCommand", &line)
    };
    passes(gofka_command().args(["topic", "create", "moved", "--partitions", "1", "-b", &address]));
    assert!(first.join("moved-0").is_dir());

    let mut kcat = kcat_command();
    kcat.args(["-P", "-E", "-b", &address, "-t", "moved", "-X", "enable.idempotence=true"]);
    let mut producer = Process::spawn(kcat.stdin(Stdio::piped()), None).expect("kcat starts");
    let mut input = producer.child().stdin.take().expect("it is piped");
    let mut written = 0;
    let mut write = |count: usize| {
        (written..written + count).for_each(|it| writeln!(input, "{it:0100}").expect("kcat reads"));
        written += count;
    };
    write(20_000);

    let place = format!(r#""replicas":[0],"log_dirs":["{}"]"#, second.display());
    let text =
        format!(r#"{{"version":1,"partitions":[{{"topic":"moved","partition":0,{place}}}]}}"#);
    std::fs::write(&plan, text).expect("the folder takes files");
    reassign("--execute --replica-alter-log-dirs-throttle 100");
    broker.kill();
    broker.resume();
    let described = tool("LogDirsCommand", "--describe --topic-list moved");
    assert!(described.contains(r#""isFuture":true"#), "{described}");

    reassign("--execute --additional --replica-alter-log-dirs-throttle 2000000");
    let has_moved = eventually(LIMIT, || {
        write(50);
        !first.join("moved-0").exists()
    });
    assert!(has_moved, "{}", broker.output());
    write(1_000);
    let verified = reassign("--verify");
    assert!(verified.contains("moved-0-0 completed successfully"), "{verified}");
    drop(input);
    assert!(producer.wait(LIMIT).is_some_and(|status| status.success()));

    broker.kill();
    broker.resume();
    let read = passes(kcat_command().args(["-C", "-e", "-q", "-b", &address, "-t", "moved"]));
    assert!(read.lines().map(|line| line.parse().ok()).eq((0..written).map(Some)));
    assert!(second.join("moved-0").is_dir());
}
