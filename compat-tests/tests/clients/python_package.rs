//! `clients/python`: its wheel, installed for the oldest and the newest Python, passes mypy and its
//! own tests against the binary, and works with Apache Kafka, also if that requires TLS and a
//! password. The programs of its README run unchanged, on both. Port 9092 is free in networks of
//! their own, which requires root.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Kind, NodeAddress, alone};
use compat_tests::faults::namespace;
use compat_tests::paths;
use compat_tests::process::{Process, log_file};
use compat_tests::secured::{Credential, Secured};
use compat_tests::setup::{self, Tool};
use compat_tests::skip;

const LIMIT: Duration = Duration::from_secs(840);

/// The package by itself, what uses it with the types of the wheel, the tests of
/// `cargo xtask dist`, which use the same libraries, and the package's tests.
const CHECKS: [&str; 4] = [
    "mypy src",
    "mypy tests ../../examples/python",
    "mypy ../../xtask/packages",
    "pytest -q -p no:cacheprovider",
];

const README_PROGRAMS: &str =
    "pytest -q -p no:cacheprovider tests/test_programs.py::test_the_readme";

fn check(python: &Path, checks: &[&str]) {
    skip::unless_root();
    Tool::Network.ensure();
    Tool::PythonPackage.ensure();
    for arguments in checks {
        let mut command = Command::new(python);
        command.arg("-m").args(arguments.split(' '));
        command.env("GOFKA_BIN", paths::gofka()).env_remove("GOFKA_BOOTSTRAP");
        // The source tree stays as it is.
        command.env("PYTHONDONTWRITEBYTECODE", "1");
        command.env("MYPY_CACHE_DIR", python.with_file_name("mypy-cache"));
        // The programs of the README want port 9092.
        passes(alone(&command).current_dir(setup::package_source()));
    }
}

/// Runs a command that must succeed, and in time.
fn passes(command: &mut Command) {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let output = dir.path().join("output");
    let log = log_file(&output).expect("an output file");
    command.stdout(log.try_clone().expect("a second handle")).stderr(log);
    let mut process = Process::spawn(command, None).expect("it is installed");
    let passed = process.wait(LIMIT).is_some_and(|status| status.success());
    let said = fs::read_to_string(output).expect("text");
    assert!(passed, "{command:?}:\n{said}");
}

fn oldest_python() -> PathBuf {
    setup::oldest_python().unwrap_or_else(|| {
        skip::because("Python 3.9 is missing: `pyenv install 3.9` or `uv python install 3.9`")
    })
}

/// This test is in the gate. The CI tier has the next one instead.
#[test]
fn the_wheel_works_with_the_oldest_python() {
    check(&oldest_python(), &CHECKS);
}

#[test]
fn the_programs_of_its_readme_work_with_the_oldest_python() {
    check(&oldest_python(), &[README_PROGRAMS]);
}

#[test]
fn the_wheel_works_with_the_newest_python() {
    check(&setup::newest_python(), &CHECKS);
}

#[test]
fn the_package_works_with_apache_kafka_and_its_security() {
    if namespace::is_private() {
        return meet_kafka();
    }
    namespace::test_again(&[Tool::Kafka, Tool::PythonPackage], LIMIT);
}

fn meet_kafka() {
    let node = NodeAddress { port: 9092, ..NodeAddress::on_loopback(0) };
    let kafka = Secured::start(Kind::Kafka, node);
    let python = setup::newest_python();
    let program = setup::package_source().join("tests/secured.py");
    let mut command = Command::new(&python);
    let certified = kafka.user(Credential::Certificate);
    command.arg("-B").arg(program).arg(&kafka.login).arg(kafka.path("ca.pem"));
    passes(command.arg(&kafka.certificate).arg(certified.file("librdkafka.conf")));

    let mut command = Command::new(&python);
    command.current_dir(setup::package_source()).env("GOFKA_BOOTSTRAP", "localhost:9092");
    passes(command.args(["-B", "-m"]).args(README_PROGRAMS.split(' ')));
}
