//! Both images, built and run by a real Docker engine in a QEMU guest.
//! `compat-tests/image/with_docker.py` has the scenarios.

use std::process::Command;

use compat_tests::process::passes;
use compat_tests::setup::{self, Tool};
use compat_tests::{paths, skip};

#[test]
fn the_images_work_under_docker() {
    skip::unless_root();
    Tool::DockerGuest.ensure();
    let directory = tempfile::tempdir().expect("a temporary directory");
    let licences = directory.path().join("licences");
    passes(Command::new(paths::target().join("debug/xtask")).arg("licences").arg(&licences));
    let mut python = Command::new("python3");
    python.arg("-B").arg(paths::root().join("compat-tests/image/in_guest.py"));
    println!("{}", passes(python.args([setup::docker_guest(), paths::gofka(), licences])));
}
