//! Clients that come through a service mesh's sidecar, which connects from inside the pod.

use std::process::Command;

use compat_tests::cluster::network::Network;
use compat_tests::process::passes;
use compat_tests::setup::Tool;

use super::{Client, PASSWORD, USERS_APPLIED, in_kubernetes, with_administrator};

const SCHEMA: &[&str] =
    &["--header", "Content-Type: application/json", "--data", r#"{"schema": "\"string\""}"#];

/// The status of a request that is sent from `source` in the network of pod 0.
fn status(source: &str, url: &str, flags: &[&str]) -> String {
    let mut curl = Command::new("nsenter");
    curl.arg(format!("--net={}", Network::namespace(0)));
    curl.args(["curl", "--silent", "--show-error", "--noproxy", "*", "--interface", source]);
    passes(curl.args(["--output", "/dev/null", "--write-out", "%{http_code}", url]).args(flags))
}

#[test]
fn a_client_behind_a_sidecar_needs_credentials_for_everything_but_the_probes() {
    in_kubernetes(&[Tool::Https], |kubernetes| {
        let values = with_administrator(kubernetes, 1);
        kubernetes.install(&values);
        kubernetes.wait_for_log(0, USERS_APPLIED, 1);
        Client::user(kubernetes, "gofka:9094", ("root", PASSWORD)).write(1, "private");
        let pod = kubernetes.dns.address(0).to_string();
        let ca_file = kubernetes.dir().join("ca.pem").display().to_string();
        let credentials = format!("root:{PASSWORD}");
        let as_user = [&["--cacert", &ca_file, "--user", &credentials], SCHEMA].concat();
        let versions = format!("https://{}:8081/subjects/a/versions", kubernetes.release.host(0));
        let requests: [(&str, &[&str], &str); 8] = [
            ("8081/subjects", &[], "401"),
            ("8081/subjects/b/versions", SCHEMA, "401"),
            ("8081/subjects/a", &["--request", "DELETE"], "401"),
            ("8080/metrics", &[], "401"),
            ("8080/console/", &[], "401"),
            ("8080/console/api/cluster", &[], "401"),
            ("8080/health/live", &[], "200"),
            ("8080/health/ready", &[], "200"),
        ];
        let mut wrong = Vec::new();
        for source in ["127.0.0.6", &pod] {
            assert_eq!(status(source, &versions, &as_user), "200");
            for host in [&pod, "gofka", "localhost"] {
                let header = format!("Host: {host}");
                for (target, flags, expected) in requests {
                    let flags = [&["--header", &header], flags].concat();
                    let found = status(source, &format!("http://{pod}:{target}"), &flags);
                    if found != expected {
                        wrong.push(format!("{found} for {target} from {source} with {header}"));
                    }
                }
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
        // This is how `kubectl port-forward` connects.
        assert_eq!(status("127.0.0.1", "http://127.0.0.1:8080/metrics", &[]), "200");
    });
}
