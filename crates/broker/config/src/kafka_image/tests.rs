//! Tests the settings that result from the variables and files of Kafka's images.

use std::fs;

use super::*;
use crate::{Inputs, SecurityProtocol};

/// A single node, as Apache's image wants it.
const NODE: &str = "KAFKA_NODE_ID=1
    KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_LISTENERS=IN://:9092,CONTROLLER://:9093
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,CONTROLLER:PLAINTEXT
    KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093";
const SASL: &str = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT";
const TLS: &str = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SSL,CONTROLLER:PLAINTEXT";
const IMAGE: &str = "GOFKA_KAFKA_ENV=true
    GOFKA_IMAGE_ADDR=:9092
    GOFKA_IMAGE_HTTP_ADDR=:8080";

/// One variable on each line. A later one replaces an earlier one.
fn environment(parts: &[&str]) -> Vec<(String, String)> {
    let lines = parts.iter().flat_map(|part| part.lines());
    let pairs = lines.map(|line| line.trim().split_once('=').unwrap());
    let all: BTreeMap<&str, &str> = pairs.collect();
    all.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn load_exactly(environment: Vec<(String, String)>) -> Result<ServerConfig, String> {
    let inputs = Inputs { role: Role::Combined, file: None, environment, flags: BTreeMap::new() };
    ServerConfig::load(&inputs).map_err(|problems| problems.to_string())
}

fn load(parts: &[&str]) -> Result<ServerConfig, String> {
    load_exactly(environment(&[&[IMAGE], parts].concat()))
}

/// The same variables with Bitnami's prefix.
fn bitnami(part: &str) -> String {
    part.replace("KAFKA_", "KAFKA_CFG_")
}

/// The merged settings of a container that has these files, or the problems.
fn with_files(parts: &[&str], files: &[(&str, &str)]) -> Result<BTreeMap<String, String>, String> {
    let root = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let variables = Variables::new(&environment(parts), root.path().to_owned());
    let (mut layers, mut problems) = (vec![Layer::default()], Problems::default());
    if let Some(added) = add(variables, &mut layers, 1, &mut problems) {
        added.derive(&mut layers, &mut problems);
    }
    let mut settings = overrides::merge(layers, &mut problems);
    for value in settings.values_mut() {
        *value = value.replace(root.path().to_str().unwrap(), "");
    }
    let problems: Vec<String> = problems.0.into_iter().map(|problem| problem.message).collect();
    if problems.is_empty() { Ok(settings) } else { Err(problems.join("; ")) }
}

fn warnings(config: &ServerConfig, about: &str) -> usize {
    config.warnings.iter().filter(|warning| warning.contains(about)).count()
}

#[test]
fn the_variables_are_read_only_on_request() {
    let config = load_exactly(environment(&[NODE])).unwrap();
    assert_eq!(config.node.to_string(), "0");
    assert_eq!((config.warnings.len(), warnings(&config, "GOFKA_KAFKA_ENV=true")), (1, 1));
    for quiet in [&[NODE, "GOFKA_KAFKA_ENV=false"][..], &["KAFKA_BOOTSTRAP_SERVERS=a:1"]] {
        let config = load_exactly(environment(quiet)).unwrap();
        assert_eq!((config.node.to_string(), config.warnings), ("0".to_owned(), Vec::new()));
    }
    assert!(load(&["GOFKA_KAFKA_ENV=yes"]).unwrap_err().contains("must be true or false"));
}

#[test]
fn a_container_without_them_keeps_the_defaults_of_the_image() {
    let config =
        load(&["KAFKA_PORT=tcp://10.0.0.1:9092", "CLUSTER_ID=of-another-product"]).unwrap();
    assert!(config.kafka_image.is_none());
    assert_eq!(config.http.unwrap().address.to_string(), ":8080");
}

#[test]
fn a_node_gets_its_settings_and_gofkas_variables_override_them() {
    let more = "KAFKA_NUM_PARTITIONS=3\nKAFKA_LOG_RETENTION_MS=5\nGOFKA_LOG_RETENTION_MS=7";
    let config = load(&[NODE, more, "CLUSTER_ID=abc"]).unwrap();
    assert_eq!(config.listeners[0].to_string(), "IN://:9092");
    assert_eq!((config.raft.address.port, config.bootstrap), (9093, true));
    assert_eq!(
        [&config.fixed.0["num.partitions"], &config.fixed.0["log.retention.ms"]],
        ["3", "7"]
    );
    assert_eq!(config.fixed.0["advertised.cluster.id"], "abc");
    assert!(config.http.unwrap().address.is_loopback());
}

#[test]
fn options_for_the_jvm_and_unknown_names_get_one_warning_each() {
    let more = "KAFKA_HEAP_OPTS=-Xmx1g\nKAFKA_JMX_PORT=1\nKAFKA_LOG4J_LOGGERS=a=WARN
        KAFKA_NUM_PARTITION=3\nKAFKA_SECURITY_PROTOCOL=SSL\nKAFKA_CFG_NUM_PARTITIONS=s3cret";
    let config = load(&[NODE, more]).unwrap();
    assert_eq!(warnings(&config, "KAFKA_HEAP_OPTS, KAFKA_JMX_PORT, KAFKA_LOG4J_LOGGERS"), 1);
    let unknown = "KAFKA_NUM_PARTITION, KAFKA_SECURITY_PROTOCOL, KAFKA_CFG_NUM_PARTITIONS";
    assert_eq!((warnings(&config, unknown), warnings(&config, "s3cret")), (1, 0));
}

#[test]
fn what_cannot_be_honoured_stops_the_start() {
    let tls = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,CONTROLLER:SSL
        KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093";
    let users = "KAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS=c";
    let jaas = "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
        KAFKA_OPTS=-Djava.security.auth.login.config=/no/such.conf";
    let cases: [(&[&str], &str); 9] = [
        (&["KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181"], "does not use ZooKeeper"),
        (&[NODE, "KAFKA_SSL_CLIENT_AUHT=required"], "Did you mean ssl.client.auth?"),
        (&[NODE, "KAFKA_LISTENER_NAME_IN_SSL_CLIENT_AUHT=required"], "mean ssl.client.auth?"),
        (&[NODE, "KAFKA_AUTHORIZER_CLASS_NAME=a.B"], "cannot load Java classes"),
        (&[NODE, tls], "Set the same GOFKA_CLUSTER_SECRET"),
        (&[NODE, SASL, jaas], "/no/such.conf cannot be read"),
        (&[&bitnami(NODE), &bitnami(SASL), users], "2 names, but"),
        (&[&bitnami(NODE), "KAFKA_NODE_ID_COMMAND=hostname"], "Set KAFKA_CFG_NODE_ID"),
        (&[NODE, "GOFKA_IMAGE_SCRAM_USERS=SCRAM-SHA-512=[name=a]"], "--add-scram must"),
    ];
    for (parts, expected) in cases {
        let problems = load(parts).unwrap_err();
        assert!(problems.contains(expected), "{problems}");
    }
}

#[test]
fn a_volume_with_kafkas_data_stops_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let variable = format!("KAFKA_LOG_DIRS={}", dir.path().display());
    assert!(load(&[NODE, &variable]).is_ok());
    fs::write(dir.path().join("bootstrap.checkpoint"), "").unwrap();
    assert!(load(&[NODE, &variable]).unwrap_err().contains("has data of Apache Kafka"));
}

#[test]
fn listeners_follow_from_the_advertised_ones() {
    let config = load(&["KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092"]).unwrap();
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://:29092");
}

#[test]
fn a_value_is_read_as_in_a_properties_file() {
    let mut variables = environment(&[IMAGE, NODE, SASL, "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN"]);
    let module = "a.PlainLoginModule required \\\n  user_ann=\"tea\";\n";
    variables.push(("KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG".to_owned(), module.to_owned()));
    let config = load_exactly(variables).unwrap();
    assert_eq!(format!("{:?}", config.logins["IN"].plain_users), "{\"ann\"}");
    assert_eq!(config.fixed.0["console.access"], "none");
}

#[test]
fn a_listeners_own_section_of_the_jaas_file_takes_precedence() {
    let variables = "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
        KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config==/jaas.conf";
    let general = "\u{feff}KafkaClient { a.PlainLoginModule required user_c=1; };\r\n\
                   KafkaServer { a.ScramLoginModule required; a.PlainLoginModule required b=1; };";
    let module = |file: &str| {
        let settings = with_files(&[NODE, SASL, variables], &[("jaas.conf", file)])?;
        Ok::<_, String>(settings["listener.name.in.plain.sasl.jaas.config"].clone())
    };
    assert_eq!(module(general).unwrap(), "a.PlainLoginModule required b=1;");
    let own = format!("{general}\nin.KafkaServer {{ a.PlainLoginModule required a=1; }};");
    assert_eq!(module(&own).unwrap(), "a.PlainLoginModule required a=1;");
    let problem =
        module("KafkaServer {\n a.PlainLoginModule required a=\"s3cret\"\n};").unwrap_err();
    assert!(problem.contains("/jaas.conf, line 2") && !problem.contains("s3cret"), "{problem}");
}

#[test]
fn key_stores_and_their_passwords_are_read_from_the_secrets_directory() {
    let variables = "KAFKA_SSL_KEYSTORE_FILENAME=a.jks\nKAFKA_SSL_KEYSTORE_CREDENTIALS=s3cret
        KAFKA_SSL_TRUSTSTORE_CREDENTIALS=unused";
    let files = [("etc/kafka/secrets/s3cret", "tea\r\n")];
    let settings = with_files(&[NODE, TLS, variables], &files).unwrap();
    assert_eq!(settings["ssl.keystore.location"], "/etc/kafka/secrets/a.jks");
    assert_eq!(settings["ssl.keystore.password"], "tea");
    let problem = with_files(&[NODE, TLS, variables], &[]).unwrap_err();
    assert!(problem.contains("KEYSTORE_CREDENTIALS") && !problem.contains("s3cret"), "{problem}");
}

#[test]
fn bitnamis_image_requires_client_certificates_by_default() {
    let files = [
        ("bitnami/kafka/config/certs/kafka.keystore.jks", ""),
        ("opt/bitnami/kafka/config/certs/kafka.truststore.jks", ""),
        ("run/password", "tea\n"),
    ];
    let parts = [&bitnami(NODE), &bitnami(TLS), "KAFKA_CERTIFICATE_PASSWORD_FILE=/run/password"];
    let settings = with_files(&parts, &files).unwrap();
    assert_eq!(settings["ssl.client.auth"], "required");
    assert_eq!(settings["ssl.keystore.location"], format!("/{}", files[0].0));
    assert_eq!(settings["ssl.truststore.location"], format!("/{}", files[1].0));
    assert_eq!(settings["ssl.truststore.password"], "tea");
}

#[test]
fn bitnamis_users_get_every_enabled_mechanism() {
    let users = |variables: &str| {
        let config = load(&[&bitnami(NODE), &bitnami(SASL), variables]).unwrap();
        assert_eq!(config.listeners[0].protocol, SecurityProtocol::SaslPlaintext);
        let warned = warnings(&config, "default password");
        let plain = format!("{:?}", config.logins["IN"].plain_users);
        (plain, config.kafka_image.unwrap().users.len(), warned)
    };
    let two = "KAFKA_CLIENT_USERS=ann,bob\nKAFKA_CLIENT_PASSWORDS=t\"e\\a,c0ffee";
    assert_eq!(users(two), ("{\"ann\", \"bob\"}".to_owned(), 4, 0));
    assert_eq!(users("A=1"), ("{\"user\"}".to_owned(), 2, 1));
    let own =
        "KAFKA_CFG_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG=PlainLoginModule required user_a=b;";
    assert_eq!(users(own), ("{\"a\"}".to_owned(), 0, 0));
    assert_eq!(users("KAFKA_INTER_BROKER_PASSWORD=tea"), ("{\"user\"}".to_owned(), 2, 0));
}

#[test]
fn bitnamis_users_can_have_a_line_each() {
    let files = [("run/users", "ann\r\nbob\r\n"), ("run/passwords", "a\r\n\r\nb\r\n")];
    let users = "KAFKA_CLIENT_USERS_FILE=/run/users\nKAFKA_CLIENT_PASSWORDS_FILE=/run/passwords";
    let settings = with_files(&[&bitnami(NODE), &bitnami(SASL), users], &files).unwrap();
    let module = &settings["listener.name.in.plain.sasl.jaas.config"];
    assert!(module.ends_with(r#" "user_ann"="a" "user_bob"="b";"#), "{module}");
}

#[test]
fn bitnamis_variables_beside_plain_ones_are_not_dropped_silently() {
    let closed = "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=false";
    let refusal = load(&[NODE, &bitnami(closed)]).unwrap_err();
    assert!(refusal.contains("Rename it to KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND"), "{refusal}");
    let config = load(&[NODE, &bitnami(closed), closed, "KAFKA_CLIENT_USERS=ann"]).unwrap();
    assert_eq!(warnings(&config, "KAFKA_CLIENT_USERS"), 1);
}

#[test]
fn an_empty_directory_leaves_the_data_on_the_volume() {
    for empty in ["KAFKA_LOG_DIRS=", "KAFKA_LOG_DIR="] {
        let config = load(&[NODE, "GOFKA_IMAGE_LOG_DIR=/volume", empty]).unwrap();
        assert_eq!(config.log_dirs, [PathBuf::from("/volume")]);
    }
}

#[test]
fn formatted_users_have_a_password_or_a_salted_one() {
    let credential = |options: &str| {
        let variable = format!("GOFKA_IMAGE_SCRAM_USERS=SCRAM-SHA-256=[name=\"ann\",{options}]");
        let user = load(&[NODE, &variable]).unwrap().kafka_image.unwrap().users.remove(0);
        assert_eq!(user.name, "ann");
        user.credential
    };
    // The example of RFC 7677.
    let salt = "salt=W22ZaJ0SNY7soEsUEjb6gQ==";
    let salted = "saltedpassword=xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=";
    let expected = credential(&format!("{salt},{salted}"));
    assert_eq!(credential(&format!("password=pencil,iterations=4096,{salt}")), expected);
}

#[test]
fn the_cluster_secret_is_as_strong_as_the_controller_listener() {
    let secret = |parts: &[&str]| {
        let config = load(&[&[NODE], parts].concat()).unwrap();
        (config.fixed.0["cluster.secret"].clone(), warnings(&config, "CONTROLLER is PLAINTEXT"))
    };
    assert_eq!(secret(&[]).1, 1);
    assert_eq!(secret(&["GOFKA_CLUSTER_SECRET=own"]), ("own".to_owned(), 0));
    let sasl = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
        KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
        KAFKA_LISTENER_NAME_CONTROLLER_PLAIN_SASL_JAAS_CONFIG=A required password=tea;";
    assert_eq!(secret(&[sasl]), ("tea".to_owned(), 0));
    let tls = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,CONTROLLER:SSL";
    assert_ne!(secret(&[tls]), secret(&[tls]));
}

#[test]
fn other_nodes_can_reach_a_broker_that_is_no_controller() {
    let broker = "KAFKA_NODE_ID=2\nKAFKA_PROCESS_ROLES=broker\nKAFKA_LISTENERS=IN://:9092";
    assert!(load(&[NODE, broker]).unwrap().raft.address.is_wildcard());
    let local = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093";
    assert!(load(&[NODE, broker, local]).unwrap().raft.address.is_loopback());
}

#[test]
fn only_the_node_that_is_the_single_bootstrap_server_founds_the_cluster() {
    let servers =
        "KAFKA_CONTROLLER_QUORUM_VOTERS=\nKAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093";
    assert!(load(&[NODE, servers, "HOSTNAME=a"]).unwrap().bootstrap);
    assert!(!load(&[NODE, servers, "HOSTNAME=b"]).unwrap().bootstrap);
}

#[test]
fn the_small_segments_of_kafka_3_are_raised_with_a_warning() {
    let config = load(&[NODE, "KAFKA_LOG_SEGMENT_BYTES=16384"]).unwrap();
    assert_eq!(config.fixed.0["log.segment.bytes"], "1048576");
    assert!(config.warnings.iter().any(|line| line.contains("raised from 16384")));
}
