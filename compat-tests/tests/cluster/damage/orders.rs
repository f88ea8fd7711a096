//! The topic of the single cases, which the raw client writes and kcat reads.

use std::ops::Range;
use std::path::Path;
use std::process::Stdio;

use compat_tests::batch::{self, now_ms};
use compat_tests::process::{Process, kcat_command};
use compat_tests::setup::Tool;
use compat_tests::shell;

use super::data::append;
use super::harm::remove;
use super::nodes::{Nodes, SMALL_SEGMENTS};

pub(super) const TOPIC: &str = "orders";

/// Nodes with the offsets 0 to 59, in four segments of 15 records.
pub(super) fn start(count: usize, settings: &[(&str, &str)]) -> Nodes {
    let mut nodes = Nodes::start(count, settings);
    nodes.create(TOPIC, &[("internal.segment.bytes", "2600"), SMALL_SEGMENTS[1]]);
    write(&nodes, 0..60);

    let segments = nodes.files(0, TOPIC, "log");
    assert!(segments.len() == 4 && segments[2].ends_with(format!("{:020}.log", 30)));
    nodes
}

/// A batch of about 170 bytes.
pub(super) fn record(key: &str, value: &str) -> Vec<u8> {
    batch::of(&[(Some(key.as_bytes()), Some(format!("{value:100}").as_bytes()))], now_ms())
}

/// Writes records that must get these offsets.
#[track_caller]
pub(super) fn write(nodes: &Nodes, offsets: Range<i64>) {
    let mut client = nodes.client();
    for offset in offsets {
        let actual = append(&mut client, TOPIC, &record("k", &offset.to_string()));
        assert_eq!(actual, offset, "the offset of a new record");
    }
}

/// What `read` returns for the records that `write` has written at these offsets.
pub(super) fn lines(offsets: impl Iterator<Item = i64>) -> Vec<String> {
    offsets.map(|offset| format!("{offset} k={offset}")).collect()
}

/// The committed records from the beginning, as `OFFSET KEY=VALUE`.
pub(super) fn read(nodes: &Nodes) -> Vec<String> {
    read_from(nodes, &["-o", "beginning"])
}

pub(super) fn read_from(nodes: &Nodes, arguments: &[&str]) -> Vec<String> {
    Tool::Kcat.ensure();
    let mut kcat = kcat_command();
    kcat.args(["-C", "-b", &nodes.all[0].bootstrap(), "-t", TOPIC, "-e", "-f", "%o %k=%s\n"]);
    kcat.args(["-X", "isolation.level=read_committed", "-X", "check.crcs=true"]).args(arguments);
    kcat.stdout(Stdio::piped()).stderr(Stdio::piped());

    let done = shell::end(Process::spawn(&mut kcat, None).expect("kcat starts"), "kcat");
    assert!(done.status.success(), "kcat: {}", done.complaint);
    done.out.lines().map(|line| line.trim_end().to_owned()).collect()
}

/// Removes a sealed segment with its indexes.
pub(super) fn remove_segment(log: &Path) {
    for extension in ["log", "index", "timeindex"] {
        remove(&log.with_extension(extension));
    }
}
