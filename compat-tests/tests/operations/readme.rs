//! The README's commands work for any user, beside a broker that this user may already be running.
//!
//! So the commands get free ports. `tour.rs` runs them with their own ports, which needs root.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::{env, net};

use compat_tests::doc_test::DocTest;
use compat_tests::lan::Terminal;
use compat_tests::setup::{self, Tool};
use compat_tests::{paths, ports};

#[test]
fn its_commands_print_what_it_shows() {
    Tool::ReadmePython.ensure();
    let [kafka, http, tls, raft] = [(); 4].map(|()| ports::free());
    let programs = tempfile::tempdir().expect("a temporary directory");
    let (binary, script) = (paths::gofka(), programs.path().join("gofka"));
    let binary = binary.display();
    let with_free_ports = format!(
        "#!/bin/sh
        case \"$*\" in
        '') exec '{binary}' --addr=localhost:{kafka} --http.addr=127.0.0.1:{http} \
            --tls.addr=127.0.0.1:{tls} --raft.addr=127.0.0.1:{raft} ;;
        *--command-config*) exec '{binary}' \"$@\" ;;
        *) exec '{binary}' \"$@\" -b localhost:{kafka} ;;
        esac"
    );
    fs::write(&script, with_free_ports).expect("a new file");
    fs::set_permissions(&script, Permissions::from_mode(0o755)).expect("its own file");

    let mut readme = fs::read_to_string(paths::root().join("README.md")).expect("the README");
    if net::TcpListener::bind("[::1]:0").is_err() {
        readme = readme.replace(" and [::1]:9092", "");
    }
    let readme =
        readme.replace(":9092", &format!(":{kafka}")).replace(":8080", &format!(":{http}"));
    let python = setup::readme_python().with_file_name("");
    let path = env::var("PATH").unwrap_or_default();
    let path = format!("PATH={}:{}:{path}", programs.path().display(), python.display());
    let terminal = Terminal { environment: vec![path], ..Terminal::default() };
    let outcome = DocTest::on_this_machine(terminal).run(Path::new("README.md"), &readme);
    outcome.unwrap_or_else(|wrong| panic!("{wrong}"));
}
