//! A node that runs out of file descriptors closes files of its logs, and keeps writing.

use std::process::Command;

use compat_tests::broker::{Broker, Kind};
use compat_tests::raw::{Client, NONE};

const PARTITIONS: i32 = 300;

#[test]
fn writes_succeed_while_unsynced_segments_take_all_descriptors() {
    let broker = Broker::start(Kind::Gofka, &[("durability", "page-cache")]);
    let mut client = Client::connect(broker.address());
    assert_eq!(client.create("orders", PARTITIONS, &[]), NONE);

    // The node has divided a higher limit, so its logs do not leave any descriptor free.
    let pid = broker.pid().expect("it runs").to_string();
    let limited = Command::new("prlimit").args(["--nofile=128:128", "--pid", &pid]).status();
    assert!(limited.expect("prlimit, of util-linux").success());

    for offset in 0..2 {
        for partition in 0..PARTITIONS {
            let written = client.send("orders", partition, &[b"v"]);
            assert_eq!(written, (NONE, offset), "partition {partition}:\n{}", broker.output());
        }
    }
}
