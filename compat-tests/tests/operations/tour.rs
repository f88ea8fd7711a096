//! The documents are correct: their blocks are run in order, as a reader would
//! (`compat_tests::doc_test`). The programs that they tell to install are already there. This
//! requires root.

use std::collections::BTreeSet;
use std::env;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use compat_tests::broker::kafka_command;
use compat_tests::doc_test::DocTest;
use compat_tests::document::{self, blocks};
use compat_tests::faults::namespace::{self, TemporaryFileSystem};
use compat_tests::lan::Terminal;
use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::program::binary;
use compat_tests::setup::{self, Tool};
use compat_tests::skip;

/// What is not run, and why. The files that it names are there, and a shell understands it.
const ELSEWHERE: [(&str, &str); 7] = [
    ("apt", "`cargo xtask package` installs, uses and removes the package"),
    ("cargo", "it is what builds and runs this"),
    ("docker", "there is none where tests run; packages.rs starts what its files say"),
    ("helm", "there is no Kubernetes where tests run; helm.rs starts what the chart renders"),
    ("kubectl", "as docker"),
    ("ssh", "nobody answers"),
    ("systemctl", "as docker: packages.rs has the unit judged, and starts what it says"),
];

/// The classes of Apache Kafka's tools, by the names of their scripts.
const TOOLS: [(&str, &str); 11] = [
    ("kafka-acls.sh", "AclCommand"),
    ("kafka-client-metrics.sh", "ClientMetricsCommand"),
    ("kafka-cluster.sh", "ClusterTool"),
    ("kafka-configs.sh", "ConfigCommand"),
    ("kafka-features.sh", "FeatureCommand"),
    ("kafka-consumer-groups.sh", "consumer.group.ConsumerGroupCommand"),
    ("kafka-leader-election.sh", "LeaderElectionCommand"),
    ("kafka-log-dirs.sh", "LogDirsCommand"),
    ("kafka-metadata-quorum.sh", "MetadataQuorumCommand"),
    ("kafka-reassign-partitions.sh", "reassign.ReassignPartitionsCommand"),
    ("kafka-topics.sh", "TopicCommand"),
];

/// The programs that the documents name, each in a directory of `PATH`.
fn programs(dir: &Path) -> String {
    for (name, class) in TOOLS {
        let java = kafka_command(&format!("org.apache.kafka.tools.{class}"));
        let words: Vec<_> = java.get_args().map(|word| word.to_string_lossy()).collect();
        let script = format!("#!/bin/sh\nexec java '{}' \"$@\"\n", words.join("' '"));
        fs::write(dir.join(name), script).expect("a file");
        fs::set_permissions(dir.join(name), Permissions::from_mode(0o755)).expect("its own file");
    }
    let prometheus = setup::prometheus("prometheus");
    if prometheus.is_absolute() {
        symlink(prometheus, dir.join("prometheus")).expect("a link");
    }
    let python = setup::newest_python();
    let [gofka, python] =
        [paths::gofka(), python].map(|it| it.with_file_name("").display().to_string());
    format!("{gofka}:{python}:{}:{}", dir.display(), env::var("PATH").unwrap_or_default())
}

#[test]
fn what_the_documents_say_is_true() {
    if !namespace::is_private() {
        let tools = [Tool::Https, Tool::Kafka, Tool::Kcat, Tool::Prometheus, Tool::PythonPackage];
        return namespace::test_again(&tools, Duration::from_secs(30 * 60));
    }
    // The documents run `gofka doctor`, which fails on a disk with less than 10% free space.
    let _file_system = TemporaryFileSystem::mount();
    let dir = tempfile::tempdir().expect("a folder");
    let environment = vec![format!("PATH={}", programs(dir.path()))];
    let terminal = Terminal { environment, ..Terminal::default() };

    // That page repeats the examples of `--help`, and starts no broker for them.
    let mut documents = document::all();
    documents.retain(|(path, _)| !path.ends_with("docs/reference/commands.md"));

    thread::scope(|scope| {
        for (document, text) in documents {
            let mut doc_test = DocTest::new(terminal.clone());
            scope.spawn(move || {
                doc_test.run(&document, &text).unwrap_or_else(|wrong| panic!("{wrong}"));
            });
        }
    });
}

/// What the project's first users typed, in a `/tmp/gofka` of its own.
const FIRST_COMMANDS: &str = "
```sh run
mkdir -p /tmp/gofka own && mount --bind own /tmp/gofka
```
```sh start
gofka-controller --node.id=c1 --raft.addr=:19093 --bootstrap
gofka-broker --node.id=b1 --addr=:9092 --log.dir=/tmp/gofka --peers=localhost:19093
```
```sh run
echo hello | kcat -P -b localhost:9092 -t greetings
kcat -C -e -q -b localhost:9092 -t greetings
curl --silent localhost:8080/health/ready > /dev/null && ls -d own/greetings-0
```
```text
hello
own/greetings-0
```
";

#[test]
fn a_controller_and_a_broker_start_as_they_always_did() {
    skip::unless_root();
    Tool::Kcat.ensure();
    let path = env::var("PATH").unwrap_or_default();
    let broker = binary("gofka-broker");
    let programs = Path::new(broker.get_program()).with_file_name("");
    let environment = vec![format!("PATH={}:{path}", programs.display())];
    let was_there = Path::new("/tmp/gofka").exists();
    let mut doc_test = DocTest::new(Terminal { environment, ..Terminal::default() });
    let outcome = doc_test.run(Path::new("the first commands"), FIRST_COMMANDS);
    drop(doc_test);
    if !was_there {
        fs::remove_dir("/tmp/gofka").expect("nothing but the place of the mount");
    }
    outcome.expect("they work");
}

#[test]
fn the_tour_adds_nodes_to_a_broker_that_has_a_user() {
    skip::unless_root();
    let read = |path: &str| fs::read_to_string(paths::root().join(path)).expect("a document");
    let (users, tour) = (read("docs/guides/users.md"), read("docs/getting-started/tour.md"));
    let add_user = users.lines().find(|line| line.starts_with("gofka user add")).expect("a user");
    let (_, section) = tour.split_once("## Two more nodes").expect("the section");
    let (steps, _) = section.split_once("```sh look").expect("its check");
    let text = format!("```sh start\ngofka\n```\n```sh run\n{add_user}\n```\n{steps}");
    let path = env::var("PATH").unwrap_or_default();
    let environment = vec![format!("PATH={}:{path}", paths::gofka().with_file_name("").display())];
    let mut doc_test = DocTest::new(Terminal { environment, ..Terminal::default() });
    doc_test.run(Path::new("a user and the tour"), &text).expect("the steps work");
}

#[test]
fn blocks_that_are_not_run_are_valid_shell_and_have_a_reason() {
    let root = paths::root();
    let mut met = BTreeSet::new();
    for (document, text) in document::all() {
        for block in blocks(&text).iter().filter(|block| block.info == "sh") {
            passes(Command::new("sh").args(["-n", "-c", &block.text]));
            for line in block.text.lines() {
                let mut words = line.split_whitespace();
                let program = words.clone().find(|word| !word.contains('=')).unwrap_or_default();
                let known = ELSEWHERE.iter().any(|(name, _)| *name == program);
                assert!(known, "{}: nobody runs {line}", document.display());
                met.insert(program.to_owned());
                let is_there =
                    |word: &str| !word.starts_with("config/") || root.join(word).exists();
                assert!(words.all(is_there), "{}: {line}", document.display());
            }
        }
    }
    assert_eq!(met.len(), ELSEWHERE.len(), "{met:?}: there are others that are not met");
}
