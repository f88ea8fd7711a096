//! Data directories of earlier releases, kept as archives under `fixtures/` and opened by a test
//! forever after: `NAME-clean.tar.gz`, `NAME-killed.tar.gz`, and `NAME.json` with what a client
//! reads from either. Sets whose names end in `-cluster` are of three nodes that were stopped:
//! `NAME-0.tar.gz` to `NAME-2.tar.gz`. Their nodes have to be where they were, on the hosts of a
//! `cluster`. Sets with other suffixes are described in [`secured`], [`tiered`], [`journal`] and
//! [`mirror`].
//!
//! `cargo run -p compat-tests --bin fixture NAME` makes a set with the binary that `GOFKA_BIN`
//! names.

pub mod journal;
pub mod mirror;
pub mod secured;
pub mod tiered;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::broker::{Broker, Kind};
use crate::cluster::{Cluster, Environment};
use crate::paths;
use crate::setup::{self, Tool};

/// How the broker ended whose directory it is.
pub const ENDINGS: [&str; 2] = ["clean", "killed"];

/// How the names of sets of three nodes end.
const OF_THREE: &str = "-cluster";

/// Whose offsets are in each set.
const GROUP: &str = "readers";

/// The day comes on which nothing in a set is young any more.
pub const NOTHING_EXPIRES: [(&str, &str); 2] =
    [("log.cleaner.enable", "false"), ("offsets.retention.minutes", "2147483647")];

/// The settings of a broker that is being filled.
pub const MAKING: [(&str, &str); 2] =
    [("log.cleaner.backoff.ms", "200"), ("offsets.topic.num.partitions", "3")];

/// Where the archives are.
pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures")
}

/// Whether a set is of three nodes.
pub fn is_cluster(name: &str) -> bool {
    name.ends_with(OF_THREE)
}

/// Whether a set has users and the newer group types.
pub fn is_secured(name: &str) -> bool {
    name.ends_with("-secured")
}

/// Whether a set has schemas and a bucket.
pub fn is_tiered(name: &str) -> bool {
    name.ends_with("-tiered")
}

/// Whether a set has records that exist only in its journal.
pub fn is_journal(name: &str) -> bool {
    name.ends_with("-journal")
}

/// Whether a set has a mirror.
pub fn is_mirror(name: &str) -> bool {
    name.ends_with("-mirror")
}

/// Whether a set is of none of the kinds above.
pub fn is_plain(name: &str) -> bool {
    !(is_cluster(name)
        || is_secured(name)
        || is_tiered(name)
        || is_journal(name)
        || is_mirror(name))
}

/// The names of the sets.
pub fn names() -> Vec<String> {
    let entries = fs::read_dir(folder()).expect("the folder is in the repository").flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<String> =
        names.filter_map(|name| name.strip_suffix(".json").map(str::to_owned)).collect();
    names.sort();
    names
}

/// A broker on the directory in an archive, not running yet.
pub fn broker_on(name: &str, ending: &str) -> Broker {
    let broker = Broker::prepare(Kind::Gofka, &NOTHING_EXPIRES);
    unpack(&broker, name, ending);
    broker
}

/// Three nodes on the directories of a set, not running yet.
pub fn cluster_on(name: &str) -> Cluster {
    let cluster = Cluster::prepare(Kind::Gofka, &NOTHING_EXPIRES, Environment::Hosts, &[]);
    for (id, node) in cluster.nodes.iter().enumerate() {
        unpack(node, name, &id.to_string());
    }
    cluster
}

/// Lets a client write every kind of data that a directory can hold, with offsets of `group`.
pub fn fill(bootstrap: &str, group: &str) {
    client("fill", bootstrap, group);
}

/// What a client reads from the brokers on one of the sets.
pub fn read(bootstrap: &str) -> String {
    read_with(bootstrap, GROUP)
}

/// What it reads where `group` has committed the offsets.
pub fn read_with(bootstrap: &str, group: &str) -> String {
    client("read", bootstrap, group)
}

/// Lets a client append to the existing records, and read all of them.
pub fn go_on(bootstrap: &str) {
    client("go_on", bootstrap, GROUP);
}

/// The expected output for a set.
pub fn expected(name: &str) -> String {
    fs::read_to_string(folder().join(format!("{name}.json"))).expect("the set is complete")
}

/// Creates a set: fills a broker, kills it, starts and stops it again.
pub fn make(name: &str) {
    let mut broker = Broker::start(Kind::Gofka, &MAKING);
    fill(&broker.bootstrap(), GROUP);
    let seen = read(&broker.bootstrap());
    broker.kill();
    pack(&broker, name, ENDINGS[1]);
    broker.resume();
    assert_eq!(read(&broker.bootstrap()), seen, "a kill has changed what is read");
    broker.stop();
    pack(&broker, name, ENDINGS[0]);
    keep(name, &seen);
}

/// Creates a set of three nodes: fills them, and writes more after a failover.
pub fn make_cluster(name: &str) {
    let mut cluster = Cluster::start(Kind::Gofka, &MAKING, Environment::Hosts);
    fill(&cluster.bootstrap(), GROUP);
    cluster.stop();
    cluster.start_again();
    go_on(&cluster.bootstrap());
    let seen = read(&cluster.bootstrap());
    cluster.stop();
    for (id, node) in cluster.nodes.iter().enumerate() {
        pack(node, name, &id.to_string());
    }
    keep(name, &seen);
}

fn keep(name: &str, seen: &str) {
    fs::write(folder().join(format!("{name}.json")), seen).expect("the folder takes files");
}

fn archive(name: &str, ending: &str) -> PathBuf {
    folder().join(format!("{name}-{ending}.tar.gz"))
}

fn unpack(broker: &Broker, name: &str, ending: &str) {
    extract(&archive(name, ending), &broker.data_dir());
}

fn extract(archive: &Path, dir: &Path) {
    fs::create_dir_all(dir).expect("a directory");
    let status = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir).status();
    assert!(status.expect("tar runs").success(), "{} does not unpack", archive.display());
}

fn pack(broker: &Broker, name: &str, ending: &str) {
    assert!(pack_dir(&broker.data_dir(), &archive(name, ending)), "{name}-{ending} was not packed");
}

/// False if tar fails, as it does if the directory changes meanwhile.
fn pack_dir(dir: &Path, archive: &Path) -> bool {
    let mut tar = Command::new("tar");
    // What is reserved for the metadata is zeros, and comes back with a start.
    tar.args(["--exclude=reserve", "--sort=name", "--owner=0", "--group=0", "-czf"]);
    tar.arg(archive).arg("-C").arg(dir).arg(".").status().expect("tar runs").success()
}

fn client(command: &str, bootstrap: &str, group: &str) -> String {
    Tool::Python.ensure();
    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/fixture.py"));
    let output = python.args([command, bootstrap, group]).output().expect("python runs");
    let text = String::from_utf8(output.stdout).expect("utf-8");
    assert!(
        output.status.success(),
        "{command}: {text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    text
}
