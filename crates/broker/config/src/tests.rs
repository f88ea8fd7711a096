//! Tests the loading of settings, and each error message.

use std::path::PathBuf;

use super::*;

fn inputs(flags: &[(&str, &str)]) -> Inputs {
    let flags = flags.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags }
}

fn load(flags: &[(&str, &str)]) -> ServerConfig {
    ServerConfig::load(&inputs(flags)).unwrap()
}

fn problems(flags: &[(&str, &str)]) -> Vec<String> {
    ServerConfig::load(&inputs(flags)).unwrap_err().0
}

#[test]
fn nothing_set_is_a_node_on_loopback() {
    let config = load(&[]);
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://localhost:9092");
    let http = config.http.unwrap();
    assert_eq!(http.address.to_string(), "127.0.0.1:8080");
    assert_eq!(config.raft.address.to_string(), "127.0.0.1:19093");
    assert!(!http.asked_for && !config.raft.asked_for);
    assert_eq!(config.log_dirs, [PathBuf::from("./gofka-data")]);
    assert_eq!(config.raft_dir, config.log_dirs[0]);
    assert_eq!(config.node.to_string(), "0");
    assert!(config.fixed.0.is_empty());
}

#[test]
fn addr_is_short_for_listeners() {
    let config = load(&[("addr", ":9092")]);
    assert_eq!(config.fixed.0["listeners"], "PLAINTEXT://:9092");
    assert!(!config.fixed.0.contains_key("addr"));
    let both = problems(&[("addr", ":1"), ("listeners", "PLAINTEXT://:2")]);
    assert_eq!(both, ["command line: addr and listeners are alternatives. Set only one of them"]);
}

#[test]
fn a_stronger_layer_wins_also_under_the_other_name() {
    let mut inputs = inputs(&[("log.dir", "/flag"), ("addr", "127.0.0.1:1")]);
    inputs.environment = [("GOFKA_LOG_DIRS", "/a,/b"), ("GOFKA_LISTENERS", "PLAINTEXT://:2")]
        .map(|(k, v)| (k.to_owned(), v.to_owned()))
        .to_vec();
    let config = ServerConfig::load(&inputs).unwrap();
    assert_eq!(config.log_dirs, [PathBuf::from("/flag")]);
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://127.0.0.1:1");
}

#[test]
fn log_dir_may_name_several() {
    let dirs = load(&[("log.dir", "/a, /b")]).log_dirs;
    assert_eq!(dirs, [PathBuf::from("/a"), PathBuf::from("/b")]);
}

#[test]
fn all_problems_are_listed_at_once() {
    let found = problems(&[
        ("num.partition", "3"),
        ("num.partitions", "0"),
        ("listeners", "SSL://:1"),
        ("node.id", "a b"),
    ]);
    assert_eq!(found.len(), 4, "{found:?}");
    for part in [
        "num.partition is not a known setting. Did you mean num.partitions?",
        "configuration num.partitions",
        "SSL://:1 uses TLS, so ssl.keystore.location must be set to a file",
        "node.id: \"a b\"",
    ] {
        assert!(found.iter().any(|problem| problem.contains(part)), "{part}: {found:?}");
    }
}

#[test]
fn other_nodes_are_named_by_gofkas_setting_or_by_kafkas() {
    let peers = |settings: &[(&str, &str)]| {
        let config = load(settings);
        let peers: Vec<String> = config.peers.iter().map(ToString::to_string).collect();
        (peers.join(" "), config.bootstrap)
    };
    assert_eq!(peers(&[("peers", "a:1, b:2")]), ("a:1 b:2".to_owned(), false));
    assert_eq!(peers(&[("peers", "a:1"), ("bootstrap", "true")]), ("a:1".to_owned(), true));
    let voters = ("controller.quorum.voters", "1@a:1,2@b:1");
    assert_eq!(peers(&[voters, ("node.id", "1")]), ("a:1 b:1".to_owned(), true));
    assert_eq!(peers(&[voters, ("node.id", "2")]), ("a:1 b:1".to_owned(), false));
    assert!(load(&[voters]).warnings.is_empty());
    for wrong in [("peers", ":1"), ("peers", "a"), ("controller.quorum.voters", "a:1")] {
        let refused = problems(&[wrong]);
        assert!(refused[0].starts_with(wrong.0), "{refused:?}");
    }
}

#[test]
fn kafkas_own_file_for_one_node_is_taken() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    let text = "process.roles=broker,controller\nnode.id=1\n\
        controller.quorum.bootstrap.servers=localhost:9093\n\
        listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n\
        advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n\
        controller.listener.names=CONTROLLER\n\
        listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n\
        num.network.threads=3\nlog.dirs=/tmp/kraft-combined-logs\nnum.partitions=1\n\
        offsets.topic.replication.factor=1\ntransaction.state.log.min.isr=1\n";
    std::fs::write(&path, text).unwrap();
    let config = ServerConfig::load(&Inputs { file: Some(path), ..inputs(&[]) }).unwrap();
    assert_eq!(config.node.to_string(), "1");
    assert_eq!(config.listeners.len(), 1);
    assert_eq!(config.raft.address.to_string(), ":9093");
    assert_eq!(config.advertised[0].to_string(), "PLAINTEXT://localhost:9092");
    assert_eq!(config.warnings.len(), 1, "{:?}", config.warnings);
    assert!(config.warnings[0].contains("no effect in Gofka: "), "{:?}", config.warnings);
    assert!(config.warnings[0].contains(", num.network.threads"), "{:?}", config.warnings);
}

#[test]
fn what_cannot_be_honoured_yet_is_refused() {
    let found = problems(&[
        ("authorizer.class.name", "org.apache.kafka.any.Authorizer"),
        ("super.users", "User:admin"),
        ("inter.broker.listener.name", "INTERNAL"),
        ("max.connections.per.ip", "0"),
        ("max.connections.per.ip.overrides", "x"),
    ]);
    for part in [
        "command line: authorizer.class.name = org.apache.kafka",
        "inter.broker.listener.name: INTERNAL is not in listeners",
        "configuration max.connections.per.ip.overrides: x is not of the form address:limit",
    ] {
        assert!(found.iter().any(|problem| problem.contains(part)), "{part}: {found:?}");
    }
    assert_eq!(found.len(), 3, "{found:?}");
    let shut = problems(&[("max.connections.per.ip", "0")]);
    assert!(shut[0].contains("so no client could connect"), "{shut:?}");
}

#[test]
fn each_of_kafkas_ways_to_protect_nodes_has_them_speak_tls() {
    let (protocol, between) = ("security.inter.broker.protocol", "inter.broker.listener.name");
    let controller = "controller.listener.names";
    let listeners =
        [("listeners", "PLAINTEXT://:1,IN://:2"), ("ssl.keystore.location", "/key.pem")];
    for (setting, value, of_in, is_asked) in [
        (protocol, "SASL_SSL", "PLAINTEXT", true),
        (protocol, "PLAINTEXT", "SSL", false),
        (between, "in", "SSL", true),
        (between, "PLAINTEXT", "SSL", false),
        (controller, "OTHER,IN", "SASL_PLAINTEXT", true),
        (controller, "IN", "PLAINTEXT", false),
    ] {
        let map = format!("PLAINTEXT:PLAINTEXT,IN:{of_in}");
        let own = [(setting, value), ("listener.security.protocol.map", &map)];
        let config = load(&[listeners, own].concat());
        assert_eq!(config.tls_between_nodes, is_asked.then_some(setting), "{setting}={value}");
    }
}

#[test]
fn two_sockets_on_one_port_are_refused() {
    let map = ("listener.security.protocol.map", "A:PLAINTEXT,B:PLAINTEXT");
    let found = problems(&[("listeners", "A://:1,B://localhost:1"), map]);
    assert_eq!(found, ["listener B and listener A cannot both listen on localhost:1"]);
    let found = problems(&[("addr", ":1"), ("http.addr", ":1"), ("raft.addr", "127.0.0.1:1")]);
    assert_eq!(found.len(), 3, "{found:?}");
    load(&[("listeners", "A://127.0.0.1:1,B://[::1]:1"), map]);
    load(&[("addr", ":8080")]);
}

#[test]
fn listeners_with_none_for_clients_are_refused() {
    let found =
        problems(&[("listeners", "CONTROLLER://:1"), ("controller.listener.names", "CONTROLLER")]);
    assert_eq!(found, ["listeners: a broker requires at least one listener for clients"]);
}

#[test]
fn two_different_ids_are_refused() {
    let found = problems(&[("node.id", "1"), ("broker.id", "2")]);
    assert_eq!(found, ["node.id is 1, but its older name broker.id is 2. Set only one of them"]);
    load(&[("node.id", "1"), ("broker.id", "1")]);
}

#[test]
fn advertised_listeners_are_checked() {
    let found = problems(&[("advertised.listeners", "X://a:1")]);
    assert_eq!(found, ["advertised.listeners: X is not in listeners"]);
    let found = problems(&[("advertised.listeners", "PLAINTEXT://0.0.0.0:1")]);
    assert!(found[0].ends_with("must have a host that clients can connect to"), "{found:?}");
    for accepted in ["PLAINTEXT://:1", "PLAINTEXT://[::]:1"] {
        load(&[("advertised.listeners", accepted)]);
    }
}

#[test]
fn a_controller_has_its_own_default_port() {
    let mut inputs = inputs(&[]);
    inputs.role = Role::Controller;
    let port = |inputs: &Inputs| ServerConfig::load(inputs).unwrap().http.unwrap().address.port;
    assert_eq!(port(&inputs), 8081);
    inputs.flags.insert("http.addr".to_owned(), ":8080".to_owned());
    assert_eq!(port(&inputs), 8080);
}

#[test]
fn http_can_be_turned_off() {
    for value in ["", " ", "none"] {
        assert_eq!(load(&[("http.addr", value), ("raft.addr", ":8080")]).http, None, "{value:?}");
    }
    let wrong = problems(&[("http.addr", "nowhere")]);
    assert_eq!(wrong, ["http.addr: \"nowhere\" must have the form host:port"]);
}

#[test]
fn the_largest_request_holds_the_largest_batch() {
    assert_eq!(load(&[]).request_bytes_max(), 104_857_600);
    let large = load(&[("message.max.bytes", "200000000")]);
    assert!(large.request_bytes_max() > 200_000_000);
}

#[test]
fn broker_id_is_the_older_name() {
    assert_eq!(load(&[("broker.id", "7")]).node.to_string(), "7");
    assert_eq!(load(&[("broker.id", "-1")]).node.to_string(), "0");
    assert_eq!(load(&[("node.id", "b1")]).node, NodeName::Word("b1".to_owned()));
}

#[test]
fn what_kafka_has_retired_or_never_knew_is_named_and_left_out() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    let text = "inter.broker.protocol.version=3.9\nlog.message.format.version=3.0\n\
        controlled.shutdown.max.retries=3\nzookeeper.connect=localhost:2181\n\
        confluent.license.topic.replication.factor=1\nmy.company.plugin.setting=1\n\
        num.partitions=3\n";
    std::fs::write(&path, text).unwrap();
    let config = ServerConfig::load(&Inputs { file: Some(path), ..inputs(&[]) }).unwrap();
    assert_eq!(config.integer(gofka_core::config::broker_setting::NUM_PARTITIONS), 3);
    let [warning] = &config.warnings[..] else { panic!("{:?}", config.warnings) };
    let expected = "these are not Kafka 4 broker settings and have no effect: \
                    confluent.license.topic.replication.factor, controlled.shutdown.max.retries, \
                    inter.broker.protocol.version, log.message.format.version, \
                    my.company.plugin.setting, zookeeper.connect";
    assert!(warning.ends_with(expected), "{warning}");
}

#[test]
fn more_replicas_than_nodes_are_warned_of() {
    let warnings = |replicas| load(&[("default.replication.factor", replicas)]).warnings;
    assert!(warnings("1").is_empty());
    let found = warnings("3");
    let [warning] = &found[..] else { panic!("{found:?}") };
    assert!(warning.contains("is 3, but this cluster has 1 node"), "{warning}");
    assert!(warning.ends_with("Set default.replication.factor to 1"), "{warning}");
}

#[test]
fn durations_and_sizes_may_have_units() {
    let config = load(&[("log.retention.ms", "1d"), ("log.segment.bytes", "2MiB")]);
    assert_eq!(config.fixed.0.values().collect::<Vec<_>>(), ["86400000", "2097152"]);
    let [problem] = &problems(&[("log.retention.hours", "90m")])[..] else { panic!("one") };
    assert!(problem.starts_with("command line: log.retention.hours: the duration"), "{problem}");
}

#[test]
fn a_file_overrides_the_defaults_of_the_image_unless_that_abandons_data() {
    let dir = tempfile::tempdir().unwrap();
    let (file, default) = (dir.path().join("a.properties"), dir.path().to_str().unwrap());
    std::fs::write(&file, "listeners=PLAINTEXT://127.0.0.1:1\nlog.dirs=/mounted").unwrap();
    let mut inputs = Inputs { file: Some(file), ..inputs(&[]) };
    inputs.environment = [("GOFKA_IMAGE_ADDR", ":9092"), ("GOFKA_IMAGE_LOG_DIR", default)]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .to_vec();
    let config = ServerConfig::load(&inputs).unwrap();
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://127.0.0.1:1");
    assert_eq!(config.log_dirs, [PathBuf::from("/mounted")]);
    let expected = "a.properties, line 1) overrides addr=:9092 (the image's defaults)";
    assert!(config.overrides[0].ends_with(expected), "{:?}", config.overrides);
    std::fs::write(dir.path().join("meta.properties"), "").unwrap();
    let refused = ServerConfig::load(&inputs).unwrap_err().to_string();
    assert!(refused.contains("line 2: log.dirs is /mounted, which has no data"), "{refused}");
}

#[test]
fn an_error_names_the_line_of_its_setting() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("a.properties");
    for line in [
        "advertised.listeners=OTHER://a:1",
        "controller.quorum.voters=a:1",
        "http.addr=nonsense",
        "listeners=SSL://:1",
        "listeners=nonsense",
        "log.retention.ms=0",
        "max.connections.per.ip=0",
        "registry.addr.only=true",
        "remote.backup.interval.ms=60000",
        "tls.names=a b",
        // The messages of these two do not begin with the setting's name and a space.
        "remote.log.storage.system.enable=true",
        "remote.storage.url=s3://a?b",
    ] {
        std::fs::write(&file, format!("# comment\r\n\r\n{line}\r\n")).unwrap();
        let inputs = Inputs { file: Some(file.clone()), ..inputs(&[]) };
        let errors = ServerConfig::load(&inputs).expect_err(line).0;
        assert_eq!(errors[0].matches("a.properties, line 3: ").count(), 1, "{line}: {errors:?}");
    }
}

#[test]
fn ids_and_voters_mean_what_they_mean_in_kafka() {
    for (id, voters, first, founds) in [
        (("broker.id", "1"), "1@kafka:9093", "kafka:9093", true),
        (("node.id", "01"), "+1@kafka:9093", "kafka:9093", true),
        (("node.id", "1"), "1@CONTROLLER://kafka:9093", "kafka:9093", true),
        (("node.id", "1"), "1@:9093", "localhost:9093", true),
        (("node.id", "1"), "1@::1:9093", "[::1]:9093", true),
        (("broker.id", "1"), "0@[a]:9093, 1@b:9093", "a:9093", false),
    ] {
        let config = load(&[id, ("controller.quorum.voters", voters)]);
        assert_eq!(config.peers[0].to_string(), first, "{voters}");
        assert_eq!(config.bootstrap, founds, "{voters}");
    }
    assert_eq!(load(&[("node.id", "01"), ("broker.id", "1")]).node.to_string(), "1");
}

#[test]
fn the_only_bootstrap_server_founds_the_cluster_at_its_first_controller_listener() {
    for (server, founds) in [("kafka:9093", true), ("kafka:9095", false), ("other:9093", false)] {
        let config = load(&[
            ("listeners", "PLAINTEXT://:9092,SECOND://:9095,FIRST://:9093"),
            ("advertised.listeners", "PLAINTEXT://kafka:9092"),
            ("controller.listener.names", "FIRST,SECOND"),
            ("controller.quorum.bootstrap.servers", server),
        ]);
        assert_eq!((config.raft.address.port, config.bootstrap), (9093, founds), "{server}");
    }
}
