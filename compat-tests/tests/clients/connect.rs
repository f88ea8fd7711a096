//! Kafka Connect with Debezium and PostgreSQL. The tests are in `compat-tests/connect`.

use compat_tests::setup::{self, Release, Tool};

use crate::pytest::{command, passes};

#[test]
fn debezium_delivers_every_change_through_a_broker_restart() {
    let mut python = command("connect", &[Tool::Postgresql, Tool::Connect]);
    python.env("KAFKA_JARS", Release::Newest.jars());
    python.env("CONNECT_PLUGINS", setup::connect_plugins());
    python.env("POSTGRESQL_BIN", setup::postgresql());
    passes(python.arg(setup::connect_source()));
}
