//! `cargo run -p compat-tests --bin fixture NAME`: keeps data directories of the current binary.
//! Names that end in `-cluster`, `-journal` or `-mirror` need root.

use std::time::Duration;

use compat_tests::faults::namespace;
use compat_tests::fixture;
use compat_tests::setup::Tool;

const LIMIT: Duration = Duration::from_secs(300);

fn main() {
    let name = std::env::args().nth(1).expect("the name of the set, such as a release's");
    if fixture::is_secured(&name) {
        fixture::secured::make(&name);
    } else if fixture::is_tiered(&name) {
        fixture::tiered::make(&name);
    } else if fixture::is_cluster(&name) {
        // Nothing can be downloaded in a private network.
        Tool::Python.ensure();
        make_in_namespaces(&name, fixture::make_cluster);
    } else if fixture::is_journal(&name) {
        make_in_namespaces(&name, fixture::journal::make);
    } else if fixture::is_mirror(&name) {
        make_in_namespaces(&name, fixture::mirror::make);
    } else {
        fixture::make(&name);
    }
}

/// Calls `make` in a process with a private network and private mounts.
fn make_in_namespaces(name: &str, make: fn(&str)) {
    if namespace::is_private() {
        return make(name);
    }
    Tool::Network.ensure();
    let status = namespace::rerun_with_network(&[name.into()], LIMIT);
    assert!(status.is_ok_and(|status| status.success()), "the set was not made");
}
