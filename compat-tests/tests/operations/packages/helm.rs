//! The Helm chart: real Helm renders it, and its commands, probes and hook run as processes, with
//! kcat as the client. No Kubernetes runs here, so `kubernetes.rs`, `pod.rs` and `dns.rs` do its
//! part. This requires root.

mod apply;
mod chart;
mod dependency;
mod dns;
mod kubernetes;
mod manifest;
mod platform;
mod pod;
mod rollout;
mod sidecar;
mod values;

use std::fs;
use std::process::Command;

use compat_tests::cluster::network::Network;
use compat_tests::faults::namespace;
use compat_tests::object_store::TestStore;
use compat_tests::process::{Process, eventually, kcat_command, passes};
use compat_tests::setup::Tool;
use compat_tests::wire;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use self::chart::Release;
use self::kubernetes::{Kubernetes, MACHINE};
use super::containers::forward;
use super::{CLUSTER_IP, DEPLOYMENT_LIMIT, LIMIT, text};

const USERS_APPLIED: &str = "chart: the users match the values";
const PASSWORD: &str = "it's \"$(id)\" *";

/// Runs `test` in a private network, after installing the usual tools and `more`.
fn in_kubernetes(more: &[Tool], test: impl FnOnce(&mut Kubernetes)) {
    if namespace::is_private() {
        return test(&mut Kubernetes::new());
    }
    let tools = [&[Tool::Helm, Tool::Linters, Tool::Kcat], more].concat();
    namespace::test_again(&tools, DEPLOYMENT_LIMIT);
}

/// kcat's flags for one way into the cluster.
struct Client(Vec<String>);

impl Client {
    fn plaintext() -> Self {
        Self(vec!["-b".into(), "gofka:9092".into()])
    }

    /// A user who trusts the CA that the cluster shows.
    fn user(kubernetes: &Kubernetes, address: &str, (name, password): (&str, &str)) -> Self {
        let ca_file = kubernetes.dir().join("ca.pem");
        fs::write(&ca_file, kubernetes.gofka("cert show --pem")).expect("a file");
        let settings = [
            format!("bootstrap.servers={address}"),
            "security.protocol=SASL_SSL".to_owned(),
            "sasl.mechanism=SCRAM-SHA-512".to_owned(),
            format!("sasl.username={name}"),
            format!("sasl.password={password}"),
            format!("ssl.ca.location={}", ca_file.display()),
        ];
        Self(settings.into_iter().flat_map(|setting| ["-X".to_owned(), setting]).collect())
    }

    fn kcat(&self) -> Command {
        let mut kcat = kcat_command();
        kcat.args(&self.0);
        kcat
    }

    fn produce(&self, topic: &str, partition: usize, record: &str) -> Command {
        let kcat = self.kcat();
        let mut shell = Command::new("sh");
        shell.args(["-c", r#"echo "$0" | kcat "$@""#, record]).args(kcat.get_args());
        shell.args(["-P", "-X", "enable.idempotence=true"]);
        shell.args(["-t", topic, "-p", &partition.to_string()]);
        shell
    }

    /// Writes `record` to each of the first `partitions` of `orders`.
    fn write(&self, partitions: usize, record: &str) {
        for partition in 0..partitions {
            passes(&mut self.produce("orders", partition, record));
        }
    }

    /// Asserts that each of the `partitions` of `orders` has exactly these records.
    fn reads(&self, partitions: usize, records: &[&str]) {
        let mut kcat = self.kcat();
        let output = kcat.args(["-C", "-e", "-q", "-t", "orders", "-f", "%p %s\n"]).output();
        let output = output.expect("kcat runs");
        assert!(output.status.success(), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stdout);
        for partition in 0..partitions {
            let prefix = format!("{partition} ");
            let read: Vec<_> = printed.lines().filter_map(|it| it.strip_prefix(&prefix)).collect();
            assert_eq!(read, records, "partition {partition}");
        }
    }

    /// Asserts that a node rejects the user's password. kcat itself would keep trying.
    fn is_rejected(&self) {
        let log = NamedTempFile::new().expect("a file");
        let mut kcat = self.kcat();
        kcat.arg("-L").stderr(log.reopen().expect("a second handle"));
        let _kcat = Process::spawn(&mut kcat, None).expect("kcat starts");
        let said = || fs::read_to_string(&log).expect("text");
        assert!(eventually(LIMIT, || said().contains("SASL authentication error")), "{}", said());
    }
}

/// The values of a cluster that admits only the administrator `root`, whose Secret this creates.
fn with_administrator(kubernetes: &mut Kubernetes, replicas: usize) -> Value {
    kubernetes.set("Secret", "root", "password", &format!("{PASSWORD}\r\n"));
    json!({
        "replicas": replicas,
        "plaintext": {"enabled": false},
        "users": {"root": {"passwordSecret": {"name": "root"}, "admin": true}},
    })
}

/// One column of `gofka cluster status`.
fn nodes(kubernetes: &Kubernetes, field: &str) -> Value {
    let status = kubernetes.gofka("cluster status --output json");
    let status: Value = serde_json::from_str(&status).expect("json");
    super::elements(&status["nodes"]).iter().map(|node| node[field].clone()).collect()
}

#[test]
fn one_node_serves_clients_the_registry_and_metrics_and_keeps_its_records() {
    in_kubernetes(&[], |kubernetes| {
        let monitored = json!({"monitoring": [{"namespaceSelector": {}}]});
        let mut values =
            json!({"replicas": 1, "podMonitor": {"enabled": true}, "networkPolicy": monitored});
        kubernetes.install(&values);
        Client::plaintext().write(1, "before");
        let subjects = wire::get((CLUSTER_IP, 8081).into(), "/subjects", LIMIT).expect("a page");
        assert!(subjects.contains(" 200 OK") && subjects.ends_with("[]"), "{subjects}");
        let endpoint = &kubernetes.release.the("PodMonitor")["spec"]["podMetricsEndpoints"][0];
        let address = (Network::address(0), kubernetes.release.port(&endpoint["port"]));
        let metrics = wire::get(address.into(), &text(&endpoint["path"]), LIMIT).expect("a page");
        assert!(metrics.contains("\ngofka_broker_up 1\n"), "{metrics}");

        values["settings"] = json!({"num.partitions": 2});
        kubernetes.upgrade(&values).expect("no node leaves");
        Client::plaintext().reads(1, &["before"]);
        passes(&mut Client::plaintext().produce("created-later", 1, "in the second partition"));
    });
}

#[test]
fn tiered_storage_uses_the_keys_of_a_secret() {
    in_kubernetes(&[Tool::Minio], |kubernetes| {
        let store = TestStore::minio();
        for (name, value) in store.settings() {
            match name.trim_start_matches("remote.storage.") {
                "endpoint" => {
                    let server = value.trim_start_matches("http://").parse().expect("an address");
                    forward((MACHINE, 9000).into(), vec![server]);
                }
                key @ ("access.key" | "secret.key") => {
                    kubernetes.set("Secret", "store", key, &format!("{value}\n"));
                }
                _ => {}
            }
        }
        kubernetes.install(&json!({
            "replicas": 1,
            "tieredStorage": {
                "url": store.url(),
                "endpoint": format!("http://{MACHINE}:9000"),
                "credentialsSecret": "store",
            },
            "settings": {
                "remote.log.manager.task.interval.ms": 200,
                "log.retention.check.interval.ms": 200,
            },
        }));
        kubernetes.gofka(
            "topic create orders --config remote.storage.enable=true --config local.retention.ms=1",
        );
        Client::plaintext().write(1, "tiered");
        assert!(eventually(LIMIT, || !store.keys(".records").is_empty()));
        Client::plaintext().reads(1, &["tiered"]);
    });
}

#[test]
fn three_nodes_have_their_zones_as_racks() {
    in_kubernetes(&[], |kubernetes| {
        kubernetes.apply(Release::render("zones: {enabled: true}"));
        kubernetes.create_pod(0);
        assert!(!kubernetes.pod(0).wait(), "a node must not start without its zone");
        kubernetes.wait_for_log(0, "has no label topology.kubernetes.io/zone", 1);
        kubernetes.delete_pod(0);

        kubernetes.zones = vec!["north", "east", "south"];
        kubernetes.reconcile();
        assert_eq!(nodes(kubernetes, "rack"), json!(["north", "east", "south"]));
        kubernetes.gofka("topic create orders --partitions 3 --replication-factor 3");
        Client::plaintext().write(3, "replicated");
        kubernetes.delete_pod(2);
        Client::plaintext().reads(3, &["replicated"]);
    });
}

#[test]
fn a_node_that_waits_for_its_peers_is_live_but_not_ready() {
    in_kubernetes(&[], |kubernetes| {
        let waits_alone = |kubernetes: &mut Kubernetes, node, line| {
            kubernetes.create_pod(node);
            kubernetes.wait_for_log(node, line, 1);
            assert_eq!(kubernetes.probe(node, "livenessProbe"), Some(200));
            assert_eq!(kubernetes.probe(node, "readinessProbe"), Some(503));
        };
        kubernetes.apply(Release::render("{}"));
        waits_alone(kubernetes, 1, "waiting to join a cluster");
        kubernetes.delete_pod(1);
        waits_alone(kubernetes, 0, "waiting for a majority of the peers");
        kubernetes.reconcile();
        assert_eq!(kubernetes.pod(0).starts(), 1);
        kubernetes.gofka("topic create orders --partitions 3 --replication-factor 3");
        Client::plaintext().write(3, "before the outage");

        for node in 0..3 {
            kubernetes.pod(node).process().kill();
        }
        kubernetes.pods.clear();
        waits_alone(kubernetes, 2, "waiting for a majority of the controllers");
        kubernetes
            .run_hook(&Release::render("{}"), "pre-upgrade")
            .expect("an upgrade may be the repair");
        kubernetes.reconcile();
        assert_eq!(kubernetes.pod(2).starts(), 1);
        Client::plaintext().reads(3, &["before the outage"]);
    });
}

#[test]
fn users_follow_the_values_and_their_secrets() {
    in_kubernetes(&[], |kubernetes| {
        let user = |kubernetes: &Kubernetes, name, password| {
            Client::user(kubernetes, "gofka:9094", (name, password))
        };
        let mut values = with_administrator(kubernetes, 1);
        values["users"]["writer"] = json!({"passwordSecret": {"name": "apps", "key": "writer"}});
        values["users"]["writer"]["write"] = json!(["ord*"]);
        values["users"]["reader"] = json!({"passwordSecret": {"name": "apps", "key": "reader"}});
        values["users"]["reader"]["read"] = json!(["orders", "invoices"]);
        values["users"]["reader"]["groups"] = json!(["-$(id) *"]);
        kubernetes.set("Secret", "apps", "writer", "ends with a newline\n");
        kubernetes.install(&values);
        kubernetes.wait_for_log(0, "user reader has no password", 1);
        kubernetes.wait_for_log(0, "set the password of user writer", 1);
        kubernetes.set("Secret", "apps", "reader", "has no line ending");
        kubernetes.wait_for_log(0, USERS_APPLIED, 1);
        user(kubernetes, "writer", "ends with a newline").write(1, "first");
        user(kubernetes, "root", PASSWORD).write(1, "second");
        let reader = user(kubernetes, "reader", "has no line ending");
        reader.reads(1, &["first", "second"]);
        let denied = reader.produce("orders", 0, "denied").output().expect("kcat runs");
        let denied = String::from_utf8_lossy(&denied.stderr);
        assert!(denied.contains("authorization failed"), "{denied}");
        assert!(!wire::answers((Network::address(0), 9092).into()), "plaintext is open");
        let subjects = wire::get((CLUSTER_IP, 8081).into(), "/subjects", LIMIT).expect("a page");
        assert!(subjects.contains(" 401 ") || subjects.contains(" 403 "), "{subjects}");

        kubernetes.set("Secret", "apps", "reader", "rotated");
        kubernetes.wait_for_log(0, "set the password of user reader", 2);
        reader.is_rejected();
        user(kubernetes, "reader", "rotated").reads(1, &["first", "second"]);

        kubernetes.gofka("user add manual");
        values["users"].as_object_mut().expect("users").remove("writer");
        values["users"]["reader"]["read"] = json!(["orders"]);
        kubernetes.upgrade(&values).expect("no node leaves");
        kubernetes.wait_for_log(0, USERS_APPLIED, 1);
        assert!(!kubernetes.pod(0).log().contains("set the password"), "clients were disconnected");
        user(kubernetes, "writer", "ends with a newline").is_rejected();
        assert!(kubernetes.gofka("user list").contains("manual"));
        let acls = kubernetes.gofka("acl list --principal reader --output tsv");
        let mut names: Vec<_> = acls.lines().filter_map(|acl| acl.split('\t').nth(4)).collect();
        names.sort_unstable();
        assert_eq!(names, ["-$(id) ", "orders", "orders"]);
    });
}

/// Checks that the nodes advertise only `addresses`, and serve a user there.
fn serves_outside(kubernetes: &Kubernetes, addresses: &[&str]) {
    kubernetes.wait_for_log(0, USERS_APPLIED, 1);
    let client = Client::user(kubernetes, addresses[0], ("root", PASSWORD));
    kubernetes.gofka(&format!("topic create orders --partitions {}", addresses.len()));
    client.write(addresses.len(), "from outside");
    client.reads(addresses.len(), &["from outside"]);
    let metadata = passes(client.kcat().arg("-L"));
    for (node, address) in addresses.iter().enumerate() {
        assert!(metadata.contains(&format!("broker {node} at {address}")), "{metadata}");
    }
}

#[test]
fn users_outside_reach_each_node_at_its_node_port() {
    in_kubernetes(&[], |kubernetes| {
        let mut values = with_administrator(kubernetes, 3);
        values["external"] =
            json!({"enabled": true, "type": "NodePort", "host": "machine.example", "port": 30094});
        kubernetes.install(&values);
        let addresses = ["machine.example:30094", "machine.example:30095", "machine.example:30096"];
        serves_outside(kubernetes, &addresses);
    });
}

#[test]
fn users_outside_reach_a_load_balancer_with_the_certificate_of_a_secret() {
    in_kubernetes(&[Tool::Https], |kubernetes| {
        let new = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256";
        for line in [
            format!("{new} -subj /CN=issuer -keyout ca.key -out ca.crt"),
            format!(
                "{new} -subj /CN=node -keyout tls.key -out tls.crt -CA ca.crt -CAkey ca.key \
                 -addext subjectAltName=DNS:gofka-0.example -addext basicConstraints=CA:FALSE"
            ),
        ] {
            passes(Command::new("openssl").current_dir(kubernetes.dir()).args(line.split(' ')));
        }
        let dir = kubernetes.dir().to_owned();
        let read = |name| fs::read_to_string(dir.join(name)).expect("openssl wrote it");
        for name in ["tls.crt", "tls.key", "ca.crt"] {
            kubernetes.set("Secret", "certificate", name, &read(name));
        }
        let mut values = with_administrator(kubernetes, 1);
        values["tls"] = json!({"secretName": "certificate"});
        values["external"] = json!({"enabled": true, "host": "gofka-{node}.example", "port": 443});
        kubernetes.install(&values);
        serves_outside(kubernetes, &["gofka-0.example:443"]);
        let client = Client::user(kubernetes, "gofka-0.example:443", ("root", PASSWORD));
        fs::write(dir.join("ca.pem"), read("ca.crt")).expect("only the issuer is trusted");
        client.reads(1, &["from outside"]);
    });
}

/// How many directories with the files of a removed node are on the volume of `node`.
fn set_aside(kubernetes: &Kubernetes, node: usize) -> usize {
    let volume = fs::read_dir(kubernetes.dir().join(format!("volume-gofka-{node}")));
    let dirs = volume.expect("the volume is retained").flatten();
    let removed = dirs.filter(|dir| dir.file_name().to_string_lossy().starts_with("removed-"));
    removed.filter(|dir| dir.path().join("meta.properties").exists()).count()
}

#[test]
fn three_nodes_scale_down_to_one_and_up_again_without_losing_a_record() {
    in_kubernetes(&[], |kubernetes| {
        let [one, three] = [1, 3].map(|replicas| json!({"replicas": replicas}));
        kubernetes.install(&three);
        kubernetes.gofka("topic create orders --partitions 3 --replication-factor 1");
        Client::plaintext().write(3, "on three");
        // Each node has the only replica of one partition.
        assert_eq!(nodes(kubernetes, "copies"), json!([1, 1, 1]));
        kubernetes.gofka("topic create wide --replication-factor 2");
        let refusal = kubernetes.upgrade(&one).expect_err("one node cannot have two replicas");
        assert!(refusal.contains("is above 1: wide."), "{refusal}");
        assert_eq!(nodes(kubernetes, "node"), json!([0, 1, 2]));

        kubernetes.gofka("topic alter wide --replication-factor 1 --wait --yes");
        kubernetes.upgrade(&one).unwrap_or_else(|log| panic!("{log}"));
        assert_eq!(nodes(kubernetes, "node"), json!([0]));
        Client::plaintext().write(3, "on one");

        kubernetes.upgrade(&three).expect("no node leaves");
        assert_eq!(nodes(kubernetes, "node"), json!([0, 1, 2]));
        assert_eq!([0, 1, 2].map(|node| set_aside(kubernetes, node)), [0, 1, 1]);
        Client::plaintext().write(3, "on three again");
        Client::plaintext().reads(3, &["on three", "on one", "on three again"]);
    });
}

#[test]
fn a_cluster_with_users_scales_down_as_its_administrator_and_up_again() {
    in_kubernetes(&[], |kubernetes| {
        let [three, four] = [3, 4].map(|replicas| with_administrator(kubernetes, replicas));
        kubernetes.install(&four);
        kubernetes.wait_for_log(0, USERS_APPLIED, 1);
        let client = Client::user(kubernetes, "gofka:9094", ("root", PASSWORD));
        kubernetes.gofka("topic create orders --partitions 4 --replication-factor 1");
        client.write(4, "on four");
        assert_eq!(nodes(kubernetes, "copies"), json!([1, 1, 1, 1]));
        let refusal = kubernetes.upgrade(&three).expect_err("the hook cannot verify the nodes");
        assert!(refusal.contains("in the ConfigMap gofka-ca"), "{refusal}");

        kubernetes.set("ConfigMap", "gofka-ca", "ca.pem", &kubernetes.gofka("cert show --pem"));
        // A member keeps its files when its pod is replaced.
        kubernetes.delete_pod(3);
        kubernetes.reconcile();
        let has_served = ["test", "-e", "/tmp/has-served"];
        assert!(eventually(LIMIT, || kubernetes.pod(3).exec(has_served).status.success()));
        let release = Release::render(&three.to_string());
        kubernetes.run_hook(&release, "pre-rollback").unwrap_or_else(|log| panic!("{log}"));
        // The kubelet restarts the decommissioned node before Helm removes its pod.
        assert!(kubernetes.pod(3).wait());
        kubernetes.restart_container(3);
        kubernetes.wait_for_log(3, "the other nodes refuse its certificate", 1);
        assert_eq!(set_aside(kubernetes, 3), 0);
        kubernetes.apply(release);
        kubernetes.reconcile();
        assert_eq!(nodes(kubernetes, "node"), json!([0, 1, 2]));
        client.write(4, "on three");

        kubernetes.upgrade(&four).expect("no node leaves");
        assert_eq!(nodes(kubernetes, "node"), json!([0, 1, 2, 3]));
        assert_eq!(set_aside(kubernetes, 3), 1);
        client.write(4, "on four again");
        client.reads(4, &["on four", "on three", "on four again"]);
    });
}
