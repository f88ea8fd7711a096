//! What the chart renders and what it refuses, without running a node.

use std::fs;
use std::process::Command;

use compat_tests::document;
use compat_tests::process::passes;
use compat_tests::setup::{self, Tool};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::chart::{Release, expand, helm, optional};
use crate::packages::{documents, elements, texts};

fn render(values: &Value) -> Release {
    Tool::Helm.ensure();
    Tool::Linters.ensure();
    Release::render(&values.to_string())
}

/// Values that use each part of the templates that the guide's example does not.
fn other_values() -> Value {
    json!({
        "image": {"tag": "1.2.3", "pullSecrets": ["registry"]},
        "replicas": 1,
        "clusterSecret": "shared",
        "extraEnv": [{"name": "GOFKA_LOG_LEVEL", "value": "warn"}],
        "extraVolumes": [{"name": "audit", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "audit", "mountPath": "/var/log/gofka"}],
        "apply": {"file": "topics: [orders]", "secrets": ["shop"], "removePermissions": true},
        "fullnameOverride": "kafka",
        "priorityClassName": "high",
        "podSecurityContext": {"runAsUser": 1_000_680_000},
        "storage": {"className": "fast"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "dedicated", "operator": "Exists"}],
        "podAnnotations": {"team": "data"},
        "podLabels": {"tier": "1"},
        "serviceAccountName": "brokers",
        "users": {"alice": {"passwordSecret": {"name": "alice"}}},
        "plaintext": {"enabled": false},
        "tls": {"secretName": "certificate"},
        "external": {"enabled": true, "type": "NodePort", "host": "a.example", "port": 30094},
        "tieredStorage": {"url": "gs://bucket", "credentialsSecret": "key"},
    })
}

#[test]
fn linters_accept_the_chart_and_the_example_of_the_guide() {
    Tool::Helm.ensure();
    Tool::Linters.ensure();
    let example =
        document::text_for("operations/packages/helm/values.rs", "docs/guides/kubernetes.md");
    let mut objects = String::new();
    for values in ["{}".to_owned(), example, other_values().to_string()] {
        helm(&["lint", "--strict"], &values).unwrap_or_else(|why| panic!("{why}"));
        // The validator has no schemas of custom resources.
        for object in Release::render(&values).0.iter().filter(|it| it["kind"] != "PodMonitor") {
            objects.extend(["---\n", &object.to_string(), "\n"]);
        }
    }
    let file = NamedTempFile::with_suffix(".yaml").expect("a file");
    fs::write(&file, objects).expect("it takes text");
    passes(Command::new(setup::linter("kubernetes-validate")).arg("--strict").arg(file.path()));
}

#[test]
fn the_default_tag_is_the_version_of_the_workspace() {
    let (release, version) = (render(&json!({})), env!("CARGO_PKG_VERSION"));
    assert_eq!(release.container()["image"], format!("registry.example/gofka:{version}"));
    assert_eq!(documents("config/helm/gofka/Chart.yaml")[0]["version"], version);
}

#[test]
fn a_repository_needs_no_registry() {
    for repository in ["gofka", "team/gofka", "localhost:5000/team/gofka"] {
        let release = render(&json!({"image": {"repository": repository, "tag": "1"}}));
        assert_eq!(release.container()["image"], format!("{repository}:1"));
    }
}

#[test]
fn invalid_values_are_refused_with_their_name() {
    Tool::Helm.ensure();
    let user = "users: {a: {passwordSecret: {name: a}}}";
    let external = |fields: &str| format!("{user}\nexternal: {{enabled: true, {fields}}}");
    let monitor = "podMonitor: {enabled: true}\nnetworkPolicy: {enabled: false}";
    let cases: &[(&str, &str)] = &[
        ("image: {repository: ''}", "image.repository is not set"),
        ("image: {repository: 'gofka:1'}", "/image/repository"),
        ("image: {repository: 'https://a.example/gofka'}", "/image/repository"),
        ("apply: {file: {topics: [a]}}", "/apply/file"),
        ("enabled: false", "condition: gofka.enabled"),
        ("fullnameOverride: a.b", "/fullnameOverride"),
        ("extraVolumes: [{name: volume}]", "extraVolumes has volume"),
        ("extraVolumeMounts: [{name: a, mountPath: /a}]", "add it to extraVolumes"),
        ("extraVolumeMounts: [{name: tmp, mountPath: /var/lib/gofka/data/}]", "the chart uses"),
        ("image: {tag: latest}", "image.tag must name one version"),
        ("replicas: 0", "/replicas"),
        ("replicas: 2", "replicas must be 1, or 3 and more"),
        ("replica: 3", "'replica' not allowed"),
        ("settings: {log.dirs: /data}", "settings has log.dirs"),
        ("extraEnv: [{name: GOFKA_PEERS, value: a}]", "extraEnv has GOFKA_PEERS"),
        ("podLabels: {app.kubernetes.io/name: a}", "podLabels has app.kubernetes.io/name"),
        ("users: {a: {}}", "passwordSecret"),
        ("users: {../a: {passwordSecret: {name: a}}}", "'../a' not allowed"),
        ("users: {a: {passwordSecret: {name: a}, read: [\"a\\nb\"]}}", "/users/a/read/0"),
        ("plaintext: {enabled: false}", "no client could connect"),
        ("external: {enabled: true, host: a}", "external.enabled needs users"),
        (&external("host: ''"), "needs external.host"),
        (&external("host: a"), "external.host must contain {node}"),
        (&external("host: a, type: NodePort"), "needs an external.port"),
        (&external("host: a, type: NodePort, sourceRanges: [10.0.0.0/8]"), "works only with"),
        ("tieredStorage: {region: a}", "tieredStorage.url is required"),
        ("tieredStorage: {url: 's3://a'}", "set either tieredStorage.credentialsSecret"),
        ("podMonitor: {enabled: true}", "needs networkPolicy.monitoring"),
        (&format!("{user}\n{monitor}\nplaintext: {{enabled: false}}"), "metrics need a login"),
    ];
    for (values, expected) in cases {
        let refusal = helm(&["template", "gofka"], values).expect_err(values);
        assert!(refusal.contains(expected), "{values}: {refusal}");
    }
}

#[test]
fn settings_reach_the_node_as_they_were_written() {
    let text = "a \"b\" $(NODE) $$ `c` 'd'\n- e: {{ f }}";
    let settings = json!({"b.c": text, "log.retention.ms": 604_800_000, "a.b": false});
    let release = render(&json!({"settings": settings}));
    let variables = [("NODE".to_owned(), "0".to_owned())];
    let arguments = texts(&release.container()["args"]);
    let arguments: Vec<String> = arguments.iter().map(|it| expand(it, &variables)).collect();
    let expected = ["--a.b=false", &format!("--b.c={text}"), "--log.retention.ms=604800000"];
    assert_eq!(arguments[arguments.len() - 3..], expected);
}

#[test]
fn no_pod_takes_the_variables_of_services_for_settings() {
    let release = render(&json!({}));
    for kind in ["StatefulSet", "Job"] {
        let pod = &release.the(kind)["spec"]["template"]["spec"];
        assert_eq!(pod["enableServiceLinks"], false);
        let disabled = json!({"name": "GOFKA_KAFKA_ENV", "value": "false"});
        assert!(elements(&pod["containers"][0]["env"]).contains(&disabled), "{kind}");
    }
}

#[test]
fn selectors_match_the_nodes_and_not_the_hook() {
    let monitoring = json!([{"namespaceSelector": {}}]);
    let release = render(
        &json!({"podMonitor": {"enabled": true}, "networkPolicy": {"monitoring": monitoring}}),
    );
    let matches = |selector: &Value, kind| {
        let labels = &release.the(kind)["spec"]["template"]["metadata"]["labels"];
        let wanted = selector.get("matchLabels").unwrap_or(selector).as_object().expect("labels");
        wanted.iter().all(|(name, value)| labels[name] == *value)
    };
    let policy = &release.the("NetworkPolicy")["spec"];
    let selectors = release.0.iter().filter_map(|object| object["spec"].get("selector"));
    let selectors: Vec<&Value> = selectors.chain([&policy["podSelector"]]).collect();
    assert_eq!(selectors.len(), 6);
    for selector in selectors {
        assert!(matches(selector, "StatefulSet") && !matches(selector, "Job"), "{selector}");
    }
    let admitted = &policy["ingress"][0]["from"][0]["podSelector"];
    assert!(matches(admitted, "StatefulSet") && matches(admitted, "Job"));
}

#[test]
fn the_network_policy_admits_each_peer_only_to_its_ports() {
    // The first rule is for the release's own pods.
    let rules = |values: &Value| -> Value {
        let release = render(values);
        let rules = elements(&release.the("NetworkPolicy")["spec"]["ingress"])[1..].iter();
        let ports = |rule: &Value| -> Value {
            optional(&rule["ports"]).iter().map(|it| it["port"].clone()).collect()
        };
        rules.map(|rule| json!([rule["from"], ports(rule)])).collect()
    };
    let (namespace, other) = (json!([{"podSelector": {}}]), json!([{"namespaceSelector": {}}]));
    assert_eq!(rules(&json!({})), json!([[namespace, [9092, 9094, 8081]]]));
    assert_eq!(rules(&other_values()), json!([[namespace, [9094, 8081]], [null, [9094]]]));
    let only_prometheus = json!({"networkPolicy": {"clients": [], "monitoring": other}});
    assert_eq!(rules(&only_prometheus), json!([[other, [8080]]]));
}
