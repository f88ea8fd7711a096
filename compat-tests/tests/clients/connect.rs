//! Kafka Connect with Debezium and PostgreSQL. The tests are in `compat-tests/connect`.

use std::process::Command;

use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::setup::{self, Release, Tool};

#[test]
fn debezium_delivers_every_change_through_a_broker_restart() {
    for tool in [Tool::PythonPackage, Tool::Postgresql, Tool::Connect] {
        tool.ensure();
    }
    let scratch = tempfile::tempdir().expect("a directory");
    let mut python = Command::new(setup::newest_python());
    python.env("GOFKA_BIN", paths::gofka());
    python.env("KAFKA_JARS", Release::Newest.jars());
    python.env("CONNECT_PLUGINS", setup::connect_plugins());
    python.env("POSTGRESQL_BIN", setup::postgresql());
    python.args(["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "--basetemp"]);
    passes(python.arg(scratch.path().join("pytest")).arg(setup::connect_source()));
}
