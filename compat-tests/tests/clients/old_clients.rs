//! Real clients that send request versions which Kafka 4 has removed.
//!
//! Each program in `clients/old` takes some of these commands, followed by `BOOTSTRAP TOPIC`:
//! - `create` creates the topic, and checks its settings;
//! - `produce ... CODEC VALUE...` sends the values in order;
//! - `consume ... COUNT` prints offsets and values in the group of the topic's name, and commits.

use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::broker::{Kind, behind};
use compat_tests::process::{Process, eventually};
use compat_tests::raw::{self, Producer};
use compat_tests::setup::{Tool, old_clients};
use compat_tests::shell::{self, Shell, output_at};
use compat_tests::{batch, wire};

const HANG: Duration = Duration::from_secs(60);
const TOPIC: &str = "old";
const ALL_CODECS: &[&str] = &["none", "gzip", "snappy", "lz4"];
/// The other codecs need further packages.
const BUILT_IN_CODECS: &[&str] = &["none", "gzip"];

/// One client with a broker of its own.
struct Trial {
    shell: Shell,
    program: fn() -> Command,
    /// The offsets and values of the records that the client has not consumed yet.
    unread: Vec<String>,
    end: usize,
}

impl Trial {
    fn start(program: fn() -> Command) -> Self {
        Tool::OldClients.ensure();
        Self { shell: Shell::start(Kind::Gofka), program, unread: Vec::new(), end: 0 }
    }

    fn with_topic(program: fn() -> Command) -> Self {
        let trial = Self::start(program);
        output_at(&trial.shell.broker, "topic create old --partitions 1");
        trial
    }

    fn run(&self, command: &str, arguments: &[String]) -> String {
        let mut program = behind(&["timeout", "180"], &(self.program)());
        program.args([command, &self.shell.broker.bootstrap(), TOPIC]).args(arguments);

        let output = program.output().expect("the program starts");
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// The values of the next records.
    fn expect(&mut self, count: usize) -> Vec<String> {
        let offsets = self.end..self.end + count;
        self.end += count;

        self.unread.extend(offsets.clone().map(|offset| format!("{offset} value-{offset}")));
        offsets.map(|offset| format!("value-{offset}")).collect()
    }

    /// A current consumer must get what the client produces.
    fn produce(&mut self, codecs: &[&str]) {
        for codec in codecs {
            let values = self.expect(20);
            self.run("produce", &[vec![(*codec).to_owned()], values].concat());
        }

        let read = self.shell.output("consume old --from beginning --to end", "");
        let values = (0..self.end).map(|offset| format!("value-{offset}"));
        assert_eq!(read.lines().collect::<Vec<_>>(), values.collect::<Vec<_>>());
    }

    /// The client must get what current producers write, and continue after its last commit.
    fn consume(&mut self, codecs: &[&str]) {
        for codec in codecs {
            let lines = self.expect(20).join("\n");
            self.shell.output(&format!("produce old -H name=value -z {codec}"), &lines);
        }
        self.consume_unread();

        self.write_transaction();
        self.write_transaction();
        let lines = self.expect(1).join("\n");
        self.shell.output("produce old", &lines);
        self.consume_unread();
    }

    fn write_transaction(&mut self) {
        let value = self.expect(1).remove(0);
        let record = batch::of(&[(None, Some(value.as_bytes()))], batch::now_ms());
        let mut client = raw::Client::connect(self.shell.broker.address());
        let mut producer = Producer::new(&mut client, Some("current"));
        producer.send(&mut client, TOPIC, record);
        producer.end(&mut client, true);

        // The marker takes an offset.
        self.end += 1;
        assert!(eventually(HANG, || client.offset(TOPIC, 0, -1) == self.end as i64));
    }

    fn consume_unread(&mut self) {
        let printed = self.run("consume", &[self.unread.len().to_string()]);
        assert_eq!(printed.lines().collect::<Vec<_>>(), std::mem::take(&mut self.unread));
    }

    /// The metric must list at least these requests, such as `Fetch 3`.
    fn assert_sent(&self, requests: &[&str]) {
        let page = wire::get(self.shell.broker.http_address(), "/metrics", HANG);
        let page = page.expect("the broker serves its metrics");
        let series: Vec<_> =
            page.lines().filter(|line| line.starts_with("gofka_old_requests_total{")).collect();

        for request in requests {
            let (api, version) = request.split_once(' ').expect("an API and a version");
            let labels = format!("api_key=\"{api}\",api_version=\"{version}\"}}");
            assert!(series.iter().any(|line| line.contains(&labels)), "{request}: {series:#?}");
        }
    }
}

#[test]
fn shopify_sarama_commits_its_offsets() {
    let mut trial = Trial::start(old_clients::shopify_sarama);
    trial.run("create", &[]);
    trial.produce(ALL_CODECS);
    trial.consume(ALL_CODECS);

    trial.assert_sent(&["OffsetCommit 1", "DescribeConfigs 0"]);
}

#[test]
fn sarama_works_as_telegraf_configures_it() {
    let mut trial = Trial::start(old_clients::ibm_sarama);
    trial.run("create", &[]);
    trial.produce(ALL_CODECS);
    trial.consume(ALL_CODECS);

    trial.assert_sent(&["Fetch 3", "Produce 2", "CreateTopics 1"]);
}

#[test]
fn kafka_python_works_with_the_versions_of_kafka_0_10() {
    let mut trial = Trial::with_topic(|| old_clients::python("with_kafka_python.py"));
    trial.produce(BUILT_IN_CODECS);
    trial.consume(BUILT_IN_CODECS);

    trial.assert_sent(&["Fetch 3", "Produce 2"]);
}

#[test]
fn pykafka_works_with_format_0() {
    let mut trial = Trial::with_topic(|| old_clients::python("with_pykafka.py"));
    trial.produce(BUILT_IN_CODECS);
    trial.consume(BUILT_IN_CODECS);

    trial.assert_sent(&["Fetch 1", "Produce 0", "ListOffsets 0", "OffsetCommit 1"]);
}

#[test]
fn pykafka_is_reported_when_it_stops_at_a_marker() {
    let mut trial = Trial::with_topic(|| old_clients::python("with_pykafka.py"));
    trial.write_transaction();
    trial.write_transaction();
    let broker = &trial.shell.broker;

    let mut program = (trial.program)();
    program.args(["consume-with-defaults", &broker.bootstrap(), TOPIC, "2"]).stdout(Stdio::null());
    let _consumer = Process::spawn(&mut program, None).expect("the program starts");

    let problem = "is stuck at offset 1 of old-0, because that offset is a transaction marker";
    assert!(eventually(HANG, || broker.output().contains(problem)), "{}", broker.output());
    let report = shell::run(&format!("doctor -b {}", broker.bootstrap()), "").out;
    assert!(report.contains(problem) && report.contains("compacted_topic=True"), "{report}");
}

#[test]
fn kafka_node_works() {
    let mut trial = Trial::with_topic(old_clients::kafka_node);
    trial.produce(BUILT_IN_CODECS);
    trial.consume(BUILT_IN_CODECS);

    trial.assert_sent(&["Fetch 2", "Produce 2", "ListOffsets 0"]);
}

#[test]
fn the_java_client_of_kafka_0_11_works() {
    let mut trial = Trial::start(old_clients::java);
    trial.run("create", &[]);
    trial.produce(&["lz4"]);
    trial.consume(&["lz4"]);

    trial.assert_sent(&["DescribeConfigs 0"]);
}

#[test]
fn lua_in_nginx_produces() {
    let mut trial = Trial::with_topic(old_clients::lua);
    trial.produce(&["none"]);

    trial.assert_sent(&["Produce 0"]);
}
