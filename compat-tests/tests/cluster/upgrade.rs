//! One node and three go from the last release to this one while clients of three languages write
//! and read: a bounded part of `cargo xtask upgrade`. Takes the program of that release, and does
//! nothing where it is not kept beside the project.

use compat_tests::cluster::upgrade::{self, Programs};
use compat_tests::paths;
use compat_tests::setup::{LAST_RELEASE, Tool, last_release};

#[test]
fn the_last_release_is_upgraded_under_load() {
    let earlier = last_release().unwrap_or_else(|error| panic!("{error}"));
    let Some(earlier) = earlier else {
        println!("nothing is upgraded: the program of {LAST_RELEASE} is not there");
        return;
    };
    for tool in [Tool::Go, Tool::Python, Tool::Java] {
        tool.ensure();
    }
    let later = paths::gofka();
    for nodes in upgrade::SIZES {
        let programs = Programs { earlier: &earlier, later: &later };
        let report = upgrade::run(programs, nodes).unwrap_or_else(|error| panic!("{error}"));
        println!("{report}");
        assert!(report.complaints.is_empty(), "{report}");
    }
}
