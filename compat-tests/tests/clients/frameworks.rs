//! Flink, Spring, Spark, Quix Streams and Faust copy numbered records from the topic `in` to `out`,
//! while they and the brokers are killed. `clients/frameworks` has the programs.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::broker::Kind;
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::process::{Process, eventually, kcat_command, log_file};
use compat_tests::setup::{Tool, frameworks};
use compat_tests::shell;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(300);
/// The records that are written at a time.
const STRETCH: u32 = 200;
/// The Python programs rely on this number.
const KEYS: u32 = 7;
/// The exit code of the Flink job's own halt.
const HALTED: i32 = 42;
const SETTINGS: [(&str, &str); 2] =
    [("offsets.topic.num.partitions", "3"), ("transaction.state.log.num.partitions", "3")];

/// A program that copies records on a cluster of three nodes.
struct Pipeline {
    /// It ends before its cluster and its directory.
    process: Option<Process>,
    program: fn() -> Command,
    variant: Option<&'static str>,
    cluster: Cluster,
    bootstrap: String,
    dir: TempDir,
    written: u32,
}

impl Pipeline {
    fn start(tool: Tool, program: fn() -> Command, variant: Option<&'static str>) -> Self {
        tool.ensure();
        Tool::Kcat.ensure();
        let cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
        let bootstrap = cluster.bootstrap();
        let dir = tempfile::tempdir().expect("a temporary directory");

        let mut pipeline =
            Self { process: None, program, variant, cluster, bootstrap, dir, written: 0 };
        pipeline.command("topic create in out --partitions 3", "");
        pipeline.launch();
        pipeline.write_and_wait();
        pipeline
    }

    fn state(&self) -> PathBuf {
        self.dir.path().join("state")
    }

    fn launch(&mut self) {
        fs::create_dir_all(self.state()).expect("the directory is writable");
        let log = || log_file(&self.dir.path().join("output")).expect("the directory is writable");

        let mut command = (self.program)();
        command.arg(&self.bootstrap).arg(self.state()).args(self.variant);
        let temporary = format!("-Djava.io.tmpdir={}", self.dir.path().display());
        command.env("JAVA_TOOL_OPTIONS", temporary).current_dir(self.dir.path());
        command.stdin(Stdio::null()).stdout(log()).stderr(log());
        self.process = Some(Process::spawn(&mut command, None).expect("the program starts"));
    }

    fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("the program was launched")
    }

    fn command(&self, line: &str, input: &str) {
        let done = shell::run(&format!("{line} -b {}", self.cluster.bootstrap()), input);
        assert!(done.status.success(), "{line}: {done:?}");
    }

    fn write(&mut self) {
        let numbers = self.written..self.written + STRETCH;
        let lines: Vec<_> =
            numbers.map(|number| format!("key-{}:{number}", number % KEYS)).collect();

        self.command("produce in -K :", &lines.join("\n"));
        self.written += STRETCH;
    }

    /// The committed numbers in `topic`, sorted.
    fn read(&self, topic: &str) -> Vec<u32> {
        let mut kcat = kcat_command();
        kcat.args(["-C", "-e", "-q", "-b", &self.cluster.bootstrap(), "-t", topic]);
        let output = kcat.args(["-E", "-X", "isolation.level=read_committed"]).output();
        let output = output.expect("kcat starts");
        assert!(output.status.success(), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stdout);

        let parse = |line: &str| line.parse().unwrap_or_else(|_| panic!("{topic} has {line}"));
        let mut numbers: Vec<u32> = printed.lines().map(parse).collect();
        numbers.sort_unstable();
        numbers
    }

    /// Writes more numbers, and waits until all have been copied.
    fn write_and_wait(&mut self) {
        self.write();

        let mut copied = BTreeSet::new();
        eventually(LIMIT, || {
            copied.extend(self.read("out"));
            copied.len() >= self.written as usize || !self.process().is_running()
        });
        assert!(copied.iter().copied().eq(0..self.written), "{}", self.report(copied.len()));
    }

    fn report(&self, copied: usize) -> String {
        let printed = fs::read_to_string(self.dir.path().join("output")).unwrap_or_default();
        let lines = printed.lines().filter(|line| !line.starts_with("\tat "));
        let lines: Vec<&str> = lines.collect();
        let last = lines[lines.len().saturating_sub(40)..].join("\n");

        format!("{copied} of {} were copied:\n{last}\n{}", self.written, self.cluster.output())
    }

    /// Kills each broker while records are on their way. The program must continue without it.
    fn kill_each_broker(&mut self) {
        for node in 0..NODES {
            self.write();
            self.cluster.nodes[node].kill();
            self.write_and_wait();

            self.cluster.start_again();
            self.command("cluster wait", "");
        }
    }

    /// Kills the program while records are on their way.
    fn kill_program(&mut self) {
        self.write();
        self.process().kill();
    }

    fn assert_exactly_once(&self) {
        let copied = self.read("out");
        assert!(copied.iter().copied().eq(0..self.written), "{}", self.report(copied.len()));
    }
}

fn check_flink(naming_strategy: &'static str) {
    let mut flink =
        Pipeline::start(Tool::Flink, || frameworks::java("flink"), Some(naming_strategy));
    flink.kill_each_broker();

    let halt = flink.state().join("halt");
    fs::write(&halt, "").expect("the directory is writable");
    flink.write();
    let status = flink.process().wait(LIMIT);
    assert_eq!(status.and_then(|status| status.code()), Some(HALTED), "{}", flink.report(0));
    fs::remove_file(halt).expect("the file was written");

    // The job has to commit the transactions of its checkpoint.
    flink.launch();
    flink.write_and_wait();
    flink.assert_exactly_once();
}

#[test]
fn flink_copies_exactly_once_with_new_transactional_ids() {
    check_flink("INCREMENTING");
}

#[test]
fn flink_copies_exactly_once_with_a_pool_of_transactional_ids() {
    check_flink("POOLING");
}

#[test]
fn spring_copies_exactly_once_in_transactions() {
    let mut spring =
        Pipeline::start(Tool::Spring, || frameworks::java("spring"), Some("transactions"));
    spring.kill_each_broker();

    spring.kill_program();
    spring.launch();
    spring.write_and_wait();
    spring.assert_exactly_once();
}

#[test]
fn spring_retries_through_its_topics() {
    let mut spring = Pipeline::start(Tool::Spring, || frameworks::java("spring"), Some("retries"));
    spring.kill_each_broker();

    for (topic, step) in [("in-retry", 10), ("in-dlt", 50)] {
        let numbers = spring.read(topic);
        let mut failed = (0..spring.written).step_by(step);
        assert!(failed.all(|number| numbers.contains(&number)), "{topic}: {numbers:?}");
    }
}

#[test]
fn spark_copies_everything_through_kills_and_added_partitions() {
    let mut spark = Pipeline::start(Tool::Spark, || frameworks::java("spark"), None);
    spark.kill_each_broker();

    spark.command("topic alter in --partitions 7", "");
    spark.write_and_wait();

    spark.kill_program();
    spark.launch();
    spark.write_and_wait();
}

/// The program copies a number only if its state knows the earlier numbers of that key.
fn restore_state(group: &str, program: fn() -> Command) -> Pipeline {
    let mut pipeline = Pipeline::start(Tool::PythonFrameworks, program, None);
    // A program that has committed nothing would begin again, and need no state.
    let lag =
        || shell::run(&format!("group lag {group} -b {} --output json", pipeline.bootstrap), "");
    let is_done = |line: &&str| line.contains(r#""topic":"in""#) && line.contains(r#""lag":0"#);
    let has_committed = || lag().out.lines().filter(is_done).count() == 3;
    assert!(eventually(LIMIT, has_committed), "{:?}", lag());

    pipeline.kill_program();
    fs::remove_dir_all(pipeline.state()).expect("the program has ended");
    pipeline.launch();
    pipeline.write_and_wait();
    pipeline
}

#[test]
fn python_quix_restores_its_state() {
    restore_state("quix", || frameworks::python("with_quix.py")).assert_exactly_once();
}

#[test]
fn python_faust_restores_its_table() {
    restore_state("faust", || frameworks::python("with_faust.py"));
}
