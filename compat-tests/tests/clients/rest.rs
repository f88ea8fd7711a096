//! The REST API, with a plain HTTP client. The tests are in `compat-tests/rest`.

use std::process::Command;

use compat_tests::setup;

use crate::pytest::{command, passes};

fn pytest(files: &[&str]) -> Command {
    let mut python = command("rest", &[]);
    python.args(files);
    python
}

#[test]
fn records_are_written_and_read() {
    passes(&mut pytest(&["test_writes.py", "test_reads.py"]));
}

#[test]
fn jobs_are_leased_and_acknowledged() {
    passes(&mut pytest(&["test_queues.py"]));
}

#[test]
fn only_admitted_clients_are_served() {
    passes(&mut pytest(&["test_access.py"]));
}

#[test]
fn a_broker_of_release_0_4_gets_no_tunnel() {
    let released = setup::released(setup::RELEASE_0_4).expect("the binary of release 0.4.0");
    let scratch = tempfile::tempdir().expect("a directory");
    let mut python = pytest(&["test_upgrade.py"]);
    passes(python.arg("--basetemp").arg(scratch.path()).env("GOFKA_0_4", released));
}
