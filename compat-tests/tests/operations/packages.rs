//! What others run: the systemd unit, the Debian package's files, the container's file, compose and
//! Kubernetes manifests. Linters judge them, and the real binary is started as they say. This
//! requires root.

mod containers;
mod docker;
mod helm;
mod image;
mod service;

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use compat_tests::cluster::network::{Network, run};
use compat_tests::faults::namespace;
use compat_tests::process::passes;
use compat_tests::setup::{self, Tool};
use compat_tests::{document, paths, wire};
use containers::{Container, Containers, forward};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(60);
/// Tenths of what `systemd-analyze security` calls exposure; 100 is an unprotected service.
const EXPOSURE_MAX: u32 = 15;
/// For a test with containers, and what it takes.
const DEPLOYMENT_LIMIT: Duration = Duration::from_secs(300);
const DEPLOYMENT_TOOLS: &[Tool] = &[Tool::Linters, Tool::Network, Tool::Kcat];
/// Of the service at which clients begin in Kubernetes.
const CLUSTER_IP: Ipv4Addr = Ipv4Addr::new(10, 96, 0, 1);
/// What the image's C library and compiler bring (`ldd` names them).
const LIBRARIES: &[&str] =
    &["ld-linux-", "libc.so", "libdl.so", "libgcc_s.so", "libm.so", "libpthread.so", "linux-vdso"];

fn read(path: &str) -> String {
    fs::read_to_string(paths::root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is no text")).to_owned()
}

fn texts(value: &Value) -> Vec<String> {
    elements(value).iter().map(text).collect()
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_else(|| panic!("{value} is no list"))
}

/// The documents of a YAML file.
fn documents(path: &str) -> Vec<Value> {
    const TO_JSON: &str =
        "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(sys.stdin))))";
    let file =
        File::open(paths::root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"));
    let shown = passes(Command::new(setup::linter("python")).args(["-c", TO_JSON]).stdin(file));
    serde_json::from_str(&shown).expect("json")
}

/// The commands for its containers that the head of a manifest gives, as the page about installing
/// does: behind each `before` stand the container's name and the command.
fn documented(manifest: &str, before: &str) -> Vec<(String, String)> {
    let command = |rest: &str| {
        let line = rest.split(['\n', '#', '`']).next().unwrap_or_default();
        let (name, command) = line.split_once(' ').expect("a container and a command");
        (name.to_owned(), command.trim_start_matches("-- ").trim().to_owned())
    };
    let [head, page]: [Vec<_>; 2] = [manifest, "docs/getting-started/installing.md"]
        .map(|path| read(path).split(before).skip(1).map(command).collect());
    assert_eq!(head, page);
    head
}

/// The services of a compose file.
fn services(path: &str) -> Vec<Container> {
    let file = documents(path).remove(0);
    let services = file["services"].as_object().expect("services");
    let described = services.iter().map(|(name, service)| {
        let published = texts(&service["ports"]).into_iter().map(|port| {
            let (outside, inside) = port.rsplit_once(':').expect("IP:PORT:PORT");
            (outside.parse().expect("an address"), inside.parse().expect("a port"))
        });
        Container {
            name: name.clone(),
            host: name.clone(),
            published: published.collect(),
            arguments: texts(&service["command"]),
            environment: Vec::new(),
        }
    });
    described.collect()
}

/// The pods of a stateful set, with their variables as Kubernetes fills them in.
fn pods(set: &Value) -> Vec<Container> {
    let container = &set["spec"]["template"]["spec"]["containers"][0];
    let domain = format!("{}.default.svc.cluster.local", text(&set["spec"]["serviceName"]));
    let described = (0..set["spec"]["replicas"].as_u64().expect("a number")).map(|index| {
        let mut environment: Vec<(String, String)> = Vec::new();
        for variable in elements(&container["env"]) {
            let source = &variable["valueFrom"];
            let value = match source["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.namespace") => "default".to_owned(),
                Some("metadata.labels['apps.kubernetes.io/pod-index']") => index.to_string(),
                Some(other) => panic!("{other} is not known here"),
                None if source.is_null() => filled(&text(&variable["value"]), &environment),
                None => "a secret".to_owned(),
            };
            environment.push((text(&variable["name"]), value));
        }
        let name = format!("{}-{index}", text(&set["metadata"]["name"]));
        let arguments = texts(&container["args"]);
        Container {
            host: format!("{name}.{domain}"),
            name,
            published: Vec::new(),
            arguments: arguments.iter().map(|argument| filled(argument, &environment)).collect(),
            environment,
        }
    });
    described.collect()
}

fn filled(text: &str, variables: &[(String, String)]) -> String {
    let fill =
        |text: String, (name, value): &(String, String)| text.replace(&format!("$({name})"), value);
    variables.iter().fold(text.to_owned(), fill)
}

#[test]
fn linters_accept_the_files() {
    Tool::Linters.ensure();
    let config = paths::root().join("config");
    passes(Command::new(setup::linter("hadolint")).arg(config.join("container/Containerfile")));
    let mut compose = Command::new(setup::linter("check-jsonschema"));
    compose.args(["--builtin-schema", "vendor.compose-spec"]);
    let files = ["compose.yaml", "compose-cluster.yaml", "compose-monitoring.yaml"];
    passes(compose.args(files.map(|name| config.join("container").join(name))));
    let mut kubernetes = Command::new(setup::linter("kubernetes-validate"));
    passes(kubernetes.arg("--strict").arg(config.join("kubernetes/gofka.yaml")));
    passes(Command::new("sh").arg("-n").arg(config.join("debian/postinst")));

    let dir = tempfile::tempdir().expect("a temporary folder");
    let unit = dir.path().join("gofka.service");
    let program = paths::gofka().display().to_string();
    let installed = read("config/systemd/gofka.service").replace("/usr/bin/gofka", &program);
    fs::write(&unit, installed).expect("the folder takes files");
    let more = document::text_for("operations/packages.rs", "docs/getting-started/installing.md");
    fs::create_dir(dir.path().join("gofka.service.d")).expect("a folder");
    fs::write(dir.path().join("gofka.service.d/disks.conf"), more).expect("a file");
    let mut verify = Command::new("systemd-analyze");
    // Other units of this machine are not judged.
    let said = passes(verify.args(["verify", "--recursive-errors=no"]).arg(&unit));
    assert!(!said.contains("gofka.service"), "{said}");
    let mut security = Command::new("systemd-analyze");
    security.args(["security", "--offline=true", &format!("--threshold={EXPOSURE_MAX}")]);
    passes(security.arg(&unit));
}

#[test]
fn no_package_runs_the_broker_as_root() {
    let image = read("config/container/Containerfile");
    // The first stage only compiles.
    for stage in image.split("\nFROM ").skip(2) {
        let user = stage.lines().filter_map(|line| line.strip_prefix("USER ")).next_back();
        let id = user.and_then(|user| user.split(':').next()?.parse::<u32>().ok());
        assert!(id.is_some_and(|id| id > 0), "{user:?} as Kubernetes' runAsNonRoot wants it");
    }
    let unit = read("config/systemd/gofka.service");
    for line in ["Type=notify", "User=gofka", "StateDirectory=gofka", "LimitNOFILE=65536"] {
        assert!(unit.lines().any(|it| it == line), "{line}");
    }
}

#[test]
fn prometheus_beside_the_container_reads_its_settings() {
    Tool::Linters.ensure();
    Tool::Prometheus.ensure();
    let compose = documents("config/container/compose-monitoring.yaml").remove(0);
    let settings = text(&compose["configs"]["prometheus"]["content"]);
    let rules = paths::root().join("config/prometheus").display().to_string();
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, settings.replace("/etc/gofka", &rules)).expect("it takes text");
    passes(Command::new(setup::prometheus("promtool")).args(["check", "config"]).arg(file.path()));
}

#[test]
fn the_package_holds_files_that_are_there() {
    let manifest = read("gofka-server/Cargo.toml");
    let (_, package) = manifest.split_once("[package.metadata.deb]").expect("a Debian package");
    let quoted = package.split('"').filter(|word| word.starts_with("../"));
    let sources: Vec<PathBuf> =
        quoted.map(|path| paths::root().join("gofka-server").join(path)).collect();
    assert!(sources.len() >= 4, "{sources:?}");
    for source in sources {
        assert!(source.exists(), "{} is not there", source.display());
    }
}

#[test]
fn the_binary_needs_only_what_the_image_has() {
    let program = paths::gofka();
    for line in passes(Command::new("ldd").arg(&program)).lines() {
        let library = line.split_whitespace().next().unwrap_or_default();
        let name = library.rsplit('/').next().unwrap_or_default();
        assert!(LIBRARIES.iter().any(|known| name.starts_with(known)), "{line}");
    }
}

/// Goes through what the head of a compose file says. Its users are on the containers' machine, and
/// log in at `logins`: one for each node.
fn compose_gets_its_first_user(file: &str, logins: &[&str]) {
    if !namespace::is_private() {
        return namespace::test_again(DEPLOYMENT_TOOLS, DEPLOYMENT_LIMIT);
    }
    let path = format!("config/container/{file}");
    let described = services(&path);
    assert_eq!(described.len(), logins.len());
    let containers = Containers::start(described, "");
    let commands = documented(&path, &format!("docker compose --file {path} exec "));
    let health = |at| containers.health_check(at);
    let said = containers.get_first_user(("localhost:9092", logins), &commands, &health);
    assert_eq!(said.contains("reachable only from outside"), logins.len() > 1, "{said}");
}

#[test]
fn one_container_gets_its_first_user() {
    compose_gets_its_first_user("compose.yaml", &["localhost:9094"]);
}

#[test]
fn three_containers_get_their_first_user() {
    let logins = ["localhost:9192", "localhost:9193", "localhost:9194"];
    compose_gets_its_first_user("compose-cluster.yaml", &logins);
}

#[test]
fn services_and_the_budget_are_about_the_pods() {
    Tool::Linters.ensure();
    let manifests = documents("config/kubernetes/gofka.yaml");
    let set = &manifests[0];
    let template = &set["spec"]["template"];
    for manifest in &manifests {
        let selector = &manifest["spec"]["selector"];
        let labels = selector.get("matchLabels").unwrap_or(selector);
        assert_eq!(*labels, template["metadata"]["labels"], "{}", manifest["kind"]);
    }
    let budget = manifests.iter().find(|manifest| manifest["kind"] == "PodDisruptionBudget");
    assert_eq!(budget.map(|it| &it["spec"]["maxUnavailable"]), Some(&1.into()));
    let names = |manifest: &&Value| manifest["metadata"]["name"] == set["spec"]["serviceName"];
    let service = manifests.iter().find(names).expect("what gives the pods their names");
    assert_eq!(service["spec"]["clusterIP"], "None");
    assert_eq!(service["spec"]["publishNotReadyAddresses"], true);

    let declared = elements(&service["spec"]["ports"]).iter().map(|port| &port["port"]);
    let ports = elements(&template["spec"]["containers"][0]["ports"]).iter();
    let mut missing = ports.map(|port| &port["containerPort"]);
    assert_eq!(missing.find(|port| declared.clone().all(|known| known != *port)), None);
}

#[test]
fn pods_get_their_first_user() {
    const FILE: &str = "config/kubernetes/gofka.yaml";
    if !namespace::is_private() {
        return namespace::test_again(DEPLOYMENT_TOOLS, DEPLOYMENT_LIMIT);
    }
    let manifests = documents(FILE);
    let described = pods(&manifests[0]);
    assert_eq!(described.len(), 3);
    let containers = Containers::start(described, &format!("{CLUSTER_IP} gofka\n"));
    let is_service = |it: &&Value| it["kind"] == "Service" && it["metadata"]["name"] == "gofka";
    let service = manifests.iter().find(is_service).expect("where clients begin");
    run(&format!("ip addr add {CLUSTER_IP}/32 dev lo"));
    let number = |port: &Value| serde_json::from_value::<u16>(port.clone()).expect("a port");
    for port in elements(&service["spec"]["ports"]).iter().map(|it| number(&it["port"])) {
        let pods = (0..3).map(|at| (Network::address(at), port).into());
        forward((CLUSTER_IP, port).into(), pods.collect());
    }
    let container = &manifests[0]["spec"]["template"]["spec"]["containers"][0];
    let probes = |at| {
        ["livenessProbe", "readinessProbe"].into_iter().try_for_each(|probe| {
            let page = &container[probe]["httpGet"];
            let port = elements(&container["ports"]).iter().find(|it| it["name"] == page["port"]);
            let port = number(&port.expect("the port has a name")["containerPort"]);
            let address = SocketAddr::from((Network::address(at), port));
            match wire::get(address, &text(&page["path"]), LIMIT) {
                Ok(answer) if answer.contains(" 200 OK") => Ok(()),
                other => Err(format!("{probe}: {other:?}")),
            }
        })
    };
    let commands = documented(FILE, "kubectl exec ");
    let said = containers.get_first_user(("gofka:9092", &["gofka:9094"]), &commands, &probes);
    assert!(!said.contains("was created, but"), "{said}");
}

#[test]
fn cert_manager_is_asked_for_the_names_and_the_files_of_the_pods() {
    const FILE: &str = "config/kubernetes/certificate.yaml";
    Tool::Linters.ensure();
    let (set, wanted) =
        (documents("config/kubernetes/gofka.yaml").remove(0), documents(FILE).remove(0));
    let pod = &set["spec"]["template"]["spec"];
    let volume = &pod["volumes"][0];
    assert_eq!(volume["secret"]["secretName"], wanted["spec"]["secretName"]);
    let mut mounts = elements(&pod["containers"][0]["volumeMounts"]).iter();
    let mount = mounts.find(|mount| mount["name"] == volume["name"]).expect("it is mounted");
    let files = ["tls.crt", "tls.key", "ca.crt"]
        .map(|name| format!("{}/{name}", text(&mount["mountPath"])));
    assert!(read(FILE).contains(&format!("GOFKA_TLS_FILES={}", files.join(","))));
    let first = pods(&set).remove(0);
    let of_service = first.arguments.iter().find_map(|it| it.strip_prefix("--tls.names="));
    let names = format!("{},{}", first.host.replace("gofka-0", "*"), of_service.expect("names"));
    assert_eq!(texts(&wanted["spec"]["dnsNames"]).join(","), names);
}
