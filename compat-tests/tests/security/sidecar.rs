//! A service mesh's sidecar passes remote clients on to the machine's own address. They must not
//! count as local programs. This requires root.

use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::network::run;
use compat_tests::faults::namespace;
use compat_tests::process::{eventually, passes};
use compat_tests::setup::Tool;
use compat_tests::shell;

const LIMIT: Duration = Duration::from_secs(120);
const POD: &str = "10.77.0.2";

fn status(source: &str, url: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--output", "/dev/null"]);
    curl.args(["--write-out", "%{http_code}", "--header", "Host: localhost"]);
    passes(curl.args(["--interface", source, url]))
}

fn kcat(address: &str, line: &str) -> Command {
    let mut kcat = Command::new("timeout");
    kcat.args(["30", "kcat", "-q", "-b", address]).args(line.split(' '));
    kcat
}

#[test]
fn only_a_connection_to_loopback_needs_no_credentials() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Https, Tool::Kcat], LIMIT);
    }
    run(&format!("ip addr add {POD}/32 dev lo"));
    let mut broker = Broker::prepare(Kind::Gofka, &[]);
    let port = broker.address().port();
    let http = broker.http_address().port();
    broker.set("listeners", &format!("PLAINTEXT://:{port}"));
    broker.set("advertised.listeners", &format!("PLAINTEXT://{POD}:{port}"));
    broker.set("http.addr", &format!(":{http}"));
    broker.resume();
    let produced = shell::run(&format!("produce orders -b {}", broker.bootstrap()), "tea\n");
    assert!(produced.status.success(), "{produced:?}");
    let remote = format!("{POD}:{port}");
    passes(&mut kcat(&remote, "-L"));
    shell::output_at(&broker, "user add root --admin");
    shell::output_at(&broker, "listener close");

    assert!(eventually(LIMIT, || !kcat(&remote, "-L -m 1").output().unwrap().status.success()));
    // The advertised address would refuse this client.
    assert_eq!(passes(&mut kcat(&broker.bootstrap(), "-C -t orders -c 1")), "tea\n");
    for command in ["topic list", "schema list"] {
        let as_owner = shell::run(&format!("{command} -b {remote}"), "");
        assert!(as_owner.status.success(), "{as_owner:?}");
    }
    for path in ["metrics", "registry/subjects", "console/api/topics"] {
        assert_eq!(status("127.0.0.1", &format!("http://127.0.0.1:{http}/{path}")), "200");
        for source in ["127.0.0.6", POD] {
            let url = format!("http://{POD}:{http}/{path}");
            assert_eq!(status(source, &url), "401", "{path} from {source}");
        }
    }
}
