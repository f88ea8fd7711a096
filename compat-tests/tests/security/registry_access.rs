//! Who may use the schema registry: what curl gets from this machine and from another address,
//! anonymously, with a password and with a certificate.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::network::run;
use compat_tests::faults::namespace;
use compat_tests::first_user::{Node, PASSWORD};
use compat_tests::logins::{fails, tells};
use compat_tests::process::passes;
use compat_tests::registry::{Client, avro, registration};
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;
use compat_tests::time_limits::HANG;
use compat_tests::user::as_owner;
use compat_tests::{ports, wire};
use serde_json::json;

/// The client counts as another machine, although this address is in the test's own network.
const AFAR: &str = "--interface 10.77.0.2";

/// A base URL, and the CA that signs its certificate.
struct Site<'a>(String, &'a Path);

impl Site<'_> {
    /// curl with these `flags`, each with its value after the first space.
    fn curl(&self, path: &str, flags: &[&str]) -> Command {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--noproxy", "*", "--write-out", " %{http_code}"]);
        if self.0.starts_with("https") {
            curl.arg("--cacert").arg(self.1);
        }
        curl.args(flags.iter().flat_map(|flag| flag.splitn(2, ' ')));
        curl.arg(format!("{}{path}", self.0));
        curl
    }

    #[track_caller]
    fn expect(&self, path: &str, flags: &[&str], status: u16, words: &str) {
        let response = passes(&mut self.curl(path, flags));
        let fits = response.ends_with(&format!(" {status}")) && response.contains(words);
        assert!(fits, "{}{path} {flags:?}: {response}", self.0);
    }
}

fn site<'a>(scheme: &str, broker: &Broker, authority: &'a Path) -> Site<'a> {
    Site(format!("{scheme}://{}/registry", broker.http_address()), authority)
}

#[test]
fn only_users_and_clients_of_the_plaintext_listener_are_admitted() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Https], Duration::from_secs(180));
    }
    run("ip addr add 10.77.0.2/32 dev lo");
    let own_port = format!("127.0.0.1:{}", ports::free());
    let node = Node::start(&[("metrics.access", "all"), ("registry.addr", &own_port)]);
    let (broker, authority) = (&node.shell.broker, node.file("writer", "ca.pem"));
    let (http, https) = (site("http", broker, &authority), site("https", broker, &authority));
    let pages = Site(format!("http://{}", broker.http_address()), &authority);
    let own = Site(format!("http://{own_port}"), &authority);
    assert_eq!(Client::of(broker).register("payments-value", &avro("secret")), 1);

    pages.expect("/metrics", &[AFAR], 200, "gofka_registry_versions 1\n");
    for site in [&http, &own] {
        site.expect("/subjects", &[], 200, "payments-value");
        site.expect("/subjects", &[AFAR], 403, "PLAINTEXT Kafka listener");
    }
    pages.expect("/metrics", &[], 200, "gofka_registry_requests_total{status=\"4xx\"} 2\n");
    own.expect("/metrics", &[], 404, "error_code");
    browsers_and_proxies_are_not_local(&http, broker);
    connections_and_bodies_have_room(broker);
    users_have_the_permissions_of_their_topics(&node, &http, &https);
    let own_https = Site(format!("https://{own_port}"), &authority);
    own_https.expect("/subjects", &[AFAR, &login("reader")], 200, "orders-value");
    a_revoked_password_stops_working_at_once(&node, &https);
    the_registry_is_as_open_as_the_plaintext_listener();
    a_node_can_turn_the_registry_off();
    a_node_can_serve_the_registry_only_on_its_own_port();
}

/// A firewall may admit other machines to the HTTP port, and not to the Kafka port.
#[test]
fn other_machines_reach_records_only_with_rest_access() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Https], Duration::from_secs(180));
    }
    run("ip addr add 10.77.0.2/32 dev lo");
    for (access, anonymous, user) in [("auto", 403, 403), ("users", 401, 200), ("all", 401, 200)] {
        let node = Node::start(&[("rest.access", access)]);
        let authority = node.file("writer", "ca.pem");
        let [http, https] = ["http", "https"].map(|scheme| {
            Site(format!("{scheme}://{}/rest", node.shell.broker.http_address()), &authority)
        });
        http.expect("/topics", &[AFAR], if access == "all" { 200 } else { 403 }, "");
        node.add("writer", "--topics orders --write");
        http.expect("/topics/orders", &["--data local"], 200, "offsets");
        https.expect("/topics/orders/records", &[], 401, "");
        http.expect("/topics/orders/records", &[AFAR], anonymous, "");
        https.expect("/topics/orders", &[AFAR, &login("writer"), "--data x"], user, "");
        http.expect("/topics/orders", &[AFAR, &login("writer"), "--data x"], 403, "");
    }
}

fn login(user: &str) -> String {
    format!("--user {user}:{PASSWORD}")
}

fn browsers_and_proxies_are_not_local(http: &Site<'_>, broker: &Broker) {
    let own_origin = format!("--header Origin: http://{}", broker.http_address());
    http.expect("/subjects", &[&own_origin], 200, "payments");
    http.expect("/subjects", &["--header Host: localhost:1"], 200, "payments");
    let (host, origin) = ("--header Host: shop.example", "--header Origin: http://shop.example");
    let delete = "--request DELETE";
    for flags in
        [&[delete, origin][..], &[delete, origin, host], &[delete, "--header Origin: null"]]
    {
        http.expect("/subjects/payments-value", flags, 403, "other websites");
    }
    for flag in [host, "--header X-Forwarded-For: 192.0.2.7", "--http1.0"] {
        http.expect("/subjects", &[flag], 403, "use localhost in the URL");
    }
}

fn connections_and_bodies_have_room(broker: &Broker) {
    // These clients do not connect again if the node has closed their connection.
    let mut clients: Vec<Client> = (0..500).map(|_| Client::of(broker)).collect();
    for _ in 0..2 {
        for client in &mut clients {
            assert_eq!(client.get("/schemas/ids/1").ok()["schema"], avro("secret"));
        }
    }
    let refused = clients[0].send("POST", "/subjects/large/versions", &" ".repeat(30 << 20));
    assert_eq!(refused.code(), 42209, "{refused:?}");
    assert_eq!(clients[0].get("/subjects").ok(), json!(["payments-value"]));
}

fn users_have_the_permissions_of_their_topics(node: &Node, http: &Site<'_>, https: &Site<'_>) {
    node.add("writer", "--topics orders --write");
    node.add("reader", "--topics orders --groups billing --read");
    node.add("root", "--admin");
    let [writer, reader, root] = ["writer", "reader", "root"].map(login);
    let versions = "/subjects/orders-value/versions";
    let schema = format!("--data {}", registration(&avro("order")));
    https.expect("/subjects", &[AFAR], 401, "HTTP Basic");
    http.expect("/subjects", &[AFAR, &root], 403, "only accepted over HTTPS");
    https.expect(versions, &[AFAR, &reader, &schema], 403, "Write permission");
    https.expect(versions, &[AFAR, &writer, &schema], 200, "\"id\":2");
    https.expect("/schemas/ids/2", &[AFAR, &reader], 200, "order");
    https.expect("/schemas/ids/1", &[AFAR, &reader], 403, "40301");
    https.expect("/subjects", &[AFAR, &reader], 200, "[\"orders-value\"]");
    let (put, level) = ("--request PUT", r#"--data {"compatibility":"NONE"}"#);
    https.expect("/config/orders-value", &[AFAR, &writer, put, level], 403, "AlterConfigs");
    http.expect("/config", &[put, level], 403, "AlterConfigs");
    https.expect("/config", &[AFAR, &root, put, level], 200, "NONE");
    let token = format!("--oauth2-bearer {}", node.shell.output("user token root", "").trim());
    https.expect("/subjects", &[AFAR, &token], 401, "only OAuth tokens");

    let broker = &node.shell.broker;
    tells(broker, &["schema change made", "orders-value", "User:writer", "peer=10.77.0.2:"]);
    tells(broker, &["denied", "User:reader", "Write", "orders", "peer=10.77.0.2:"]);
    assert!(!broker.output().contains(PASSWORD), "{}", broker.output());
}

fn a_revoked_password_stops_working_at_once(node: &Node, https: &Site<'_>) {
    https.expect("/subjects", &[AFAR, "--user reader:wrong"], 401, "authentication failed");
    for (user, change) in [("reader", "user passwd reader"), ("writer", "user remove writer --yes")]
    {
        https.expect("/subjects", &[AFAR, &login(user)], 200, "orders-value");
        node.shell.output(change, "");
        https.expect("/subjects", &[AFAR, &login(user)], 401, "authentication failed");
    }
}

fn the_registry_is_as_open_as_the_plaintext_listener() {
    let mut broker = Broker::prepare(Kind::Gofka, &[]);
    broker.set("listeners", &format!("PLAINTEXT://:{}", broker.address().port()));
    broker.resume();
    let dir = tempfile::tempdir().expect("a folder");
    let http = site("http", &broker, dir.path());
    http.expect("/subjects", &[AFAR], 200, "[]");
    as_owner(&broker, &format!("user add root --admin --settings {}", dir.path().display()));
    http.expect("/subjects", &[AFAR], 200, "[]");
    as_owner(&broker, "listener close");
    http.expect("/subjects", &[AFAR], 401, "40101");
    http.expect("/subjects", &[], 200, "[]");
    let settings = dir.path().join("java.properties");
    let close = format!("listener close --local --command-config {}", settings.display());
    assert_eq!(compat_tests::shell::run(&close, "").complaint, "");
    http.expect("/subjects", &[], 401, "40101");
}

fn a_node_can_turn_the_registry_off() {
    let broker = Broker::start(Kind::Gofka, &[("registry.enable", "false")]);
    assert_eq!(Client::of(&broker).get("/subjects").status, 404);
    assert!(!wire::get(broker.http_address(), "/", HANG).expect("a page").contains("/registry"));
}

fn a_node_can_serve_the_registry_only_on_its_own_port() {
    let own = SocketAddr::from(([127, 0, 0, 1], ports::free()));
    let settings = [("registry.addr", &*own.to_string()), ("registry.addr.only", "true")];
    let broker = Broker::start(Kind::Gofka, &settings);
    assert_eq!(Client::of(&broker).get("/subjects").status, 404);
    let shell = compat_tests::shell::Shell { broker };
    assert!(shell.output("schema compatibility", "").contains("BACKWARD"));
    assert_eq!(Client::new(own, "").get("/subjects").ok(), json!([]));
}

#[test]
fn a_client_certificate_names_the_user_on_the_port_of_the_registry() {
    let dir = super::certificate_kinds::make_certificates();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let [ssl, sasl, own_port] = [(); 3].map(|()| format!("localhost:{}", ports::free()));
    let mut broker = Broker::prepare(Kind::Gofka, &[]);
    let listeners = format!("PLAINTEXT://{},SSL://{ssl},SASL_SSL://{sasl}", broker.bootstrap());
    let users = "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"a\";";
    for (name, value) in [
        ("listeners", &*listeners),
        ("registry.addr", &own_port),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", &path("localhost.pem")),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.location", &path("trust.pem")),
        ("listener.name.ssl.ssl.client.auth", "required"),
        ("ssl.principal.mapping.rules", "RULE:^CN=(ordinary),O=shop$/$1/"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.sasl_ssl.plain.sasl.jaas.config", users),
        ("authorizer.class.name", STANDARD_AUTHORIZER),
        ("super.users", "User:ANONYMOUS;User:ann"),
    ] {
        broker.set(name, value);
    }
    broker.resume();
    let authority = dir.path().join("ca.crt");
    let own = Site(format!("https://{own_port}"), &authority);
    let [ordinary, unmapped, untrusted] =
        ["ordinary.pem", "any-usage.pem", "stranger.pem"].map(|it| format!("--cert {}", path(it)));
    let versions = "/subjects/orders-value/versions";
    let schema = format!("--data {}", registration(&avro("order")));
    own.expect(versions, &[&ordinary, &schema], 403, "Write permission");
    as_owner(&broker, "acl add ordinary --allow write --topic orders");
    own.expect(versions, &[&ordinary, &schema], 200, "\"id\":1");
    tells(&broker, &["schema change made", "User:ordinary"]);
    own.expect(versions, &[&unmapped], 401, "authentication failed");
    tells(&broker, &["no rule in ssl.principal.mapping.rules", "any-usage"]);
    fails(&mut own.curl(versions, &[&untrusted]));
    // The listener requires a certificate, but the registry's port also serves other clients.
    own.expect(versions, &["--user ann:a"], 200, "[1]");
    // The HTTP port asks for no certificate, so this client is the anonymous super user.
    let pages = Site(format!("https://localhost:{}", broker.http_address().port()), &authority);
    pages.expect("/registry/subjects/orders-value/versions", &[&untrusted], 200, "[1]");
}
