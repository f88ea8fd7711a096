//! Damage on a node that starts idle logs from their summaries. The matrix cannot cover this,
//! because a summary does not apply to a copy of its log.

use std::fs;

use compat_tests::damage_report::damaged_offsets;
use compat_tests::process::eventually;
use compat_tests::raw::{CORRUPT_MESSAGE, NONE};
use compat_tests::time_limits::HANG;

use super::files::{Listing, NODE, Role, Target};
use super::harm::{Harm, put_back};
use super::nodes::{Nodes, until_ok};
use super::orders::{self, TOPIC, lines, read, remove_segment, write};

const FILE: &str = ".gofka_summaries";

/// How many entries of the file are about the topic.
fn entries(nodes: &Nodes) -> usize {
    let bytes = fs::read(nodes.all[0].data_dir().join(FILE)).unwrap_or_default();
    String::from_utf8_lossy(&bytes).matches(TOPIC).count()
}

/// Kills the node once the file has this many entries about the topic, and returns the file.
fn kill_with_summary(nodes: &mut Nodes, count: usize) -> Listing {
    assert!(eventually(HANG, || entries(nodes) >= count), "the topic gets no summary");
    nodes.all[0].kill();

    let bytes = fs::read(nodes.all[0].data_dir().join(FILE)).expect("the summaries");
    Listing::from([(FILE.into(), bytes)])
}

#[test]
fn damaged_summaries_change_nothing_and_intact_ones_hide_no_loss() {
    let mut nodes = orders::start(1, &[]);
    assert_eq!(nodes.client().create("idle", 1000, &[]), NONE);
    let older = kill_with_summary(&mut nodes, 1);
    nodes.resume();
    let count = entries(&nodes);
    write(&nodes, 60..70);
    let copies = [older, kill_with_summary(&mut nodes, count + 1)];

    let data_dir = nodes.all[0].data_dir();
    let target =
        Target { topic: NODE.into(), kind: FILE.into(), path: FILE.into(), role: Role::Derived };
    for harm in Harm::ALL {
        let change = harm.plan(&target, &copies, 1).expect("each harm changes the file");
        change.apply(&data_dir, &target.path, &copies);
        nodes.resume();
        assert_eq!(read(&nodes), lines(0..70), "{change:?}");
        until_ok(|| nodes.check_health());

        nodes.all[0].kill();
        put_back(&data_dir, &target.path, &copies[1]);
    }

    remove_segment(&nodes.files(0, TOPIC, "log")[1]);
    nodes.resume();
    assert_eq!(nodes.client().poll(TOPIC, &[(0, 15)], 1 << 20)[0].error, CORRUPT_MESSAGE);
    assert_eq!(damaged_offsets(&nodes.all[0], TOPIC), [15..=29]);
}
