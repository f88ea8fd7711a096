//! A bare `proxy_pass` on the node's machine. Its requests look like those of a local program.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use compat_tests::first_user::{Node, PASSWORD};
use compat_tests::ports;
use compat_tests::process::{Process, eventually, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::time_limits::HANG;

const ROUTES: [(&str, &str); 4] = [
    ("rest.access", "/rest/topics"),
    ("console.access", "/console/api/cluster"),
    ("registry.access", "/registry/subjects"),
    ("metrics.access", "/metrics"),
];
const WARNING: &str = "rest.access=users admits programs on this machine without credentials";

fn start_nginx(node: &Node) -> (Process, SocketAddr) {
    Tool::Nginx.ensure();
    let address = SocketAddr::from(([127, 0, 0, 1], ports::free()));
    let upstream = node.shell.broker.http_address();
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = temporary.map(|kind| format!("{kind}_temp_path {kind};")).concat();
    let settings = format!(
        "daemon off; master_process off; user root root; pid nginx.pid; events {{}}
        http {{ access_log off; {temporary}
            server {{ listen {address}; location / {{ proxy_pass http://{upstream}; }} }} }}"
    );
    fs::write(node.dir.path().join("nginx.conf"), settings).expect("a file");

    let mut nginx = Command::new(setup::nginx());
    nginx.arg("-p").arg(node.dir.path()).args(["-c", "nginx.conf", "-e", "error.log"]);
    let process = Process::spawn(&mut nginx, None).expect("nginx starts");
    assert!(eventually(HANG, || TcpStream::connect(address).is_ok()), "nginx does not listen");
    (process, address)
}

fn status(proxy: SocketAddr, path: &str, flags: &[&str]) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--output", "/dev/null", "--write-out"]);
    passes(curl.arg("%{http_code}").args(flags).arg(format!("http://{proxy}{path}")))
}

fn doctor(node: &Node) -> String {
    node.shell.run("doctor --output tsv", "").out
}

#[test]
fn with_login_no_client_of_the_proxy_gets_in_without_credentials() {
    Tool::Https.ensure();
    let node = Node::start(&ROUTES.map(|(setting, _)| (setting, "login")));
    let (_nginx, proxy) = start_nginx(&node);
    for (_, path) in ROUTES {
        assert!(["401", "403"].contains(&&*status(proxy, path, &[])), "{path}");
    }

    node.add("root", "--admin");
    for (_, path) in ROUTES {
        assert_eq!(status(proxy, path, &[]), "401", "{path}");
        assert_eq!(status(proxy, path, &["--user", &format!("root:{PASSWORD}")]), "200", "{path}");
    }

    let closed = "nobody to metrics, the console, the REST API, the schema registry";
    assert!(doctor(&node).contains(closed), "{}", doctor(&node));
    node.shell.output("listener close", "");
}

#[test]
fn a_login_for_only_the_rest_api_gets_a_warning() {
    let node = Node::start(&[("rest.access", "login"), ("registry.access", "login")]);
    let warning = "rest.access=login does not cover the console";

    assert!(eventually(HANG, || node.shell.broker.output().contains(warning)));
    assert!(doctor(&node).contains(warning));
}

#[test]
fn with_users_the_start_the_command_and_the_doctor_warn() {
    Tool::Https.ensure();
    let node = Node::start(&[("rest.access", "users")]);
    let (_nginx, proxy) = start_nginx(&node);
    node.add("root", "--admin");

    assert!(node.shell.broker.output().contains(WARNING));
    assert!(node.shell.run("listener close", "").complaint.contains(WARNING));
    let found = doctor(&node);
    assert!(found.contains(WARNING), "{found}");
    assert!(found.contains("local programs to the health status, metrics, the console"), "{found}");
    assert_eq!(status(proxy, "/rest/topics", &[]), "200", "the warning is true");

    assert_eq!(node.as_user("root", "listener close --local"), "");
    assert!(eventually(HANG, || status(proxy, "/rest/topics", &[]) == "401"));
}
