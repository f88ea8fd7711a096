//! What others run: the systemd unit, the Debian package's files, the container's file, compose
//! and Kubernetes manifests. Linters judge them, and the real binary is started as they say, with
//! every name and port of theirs on loopback.

#[path = "packages/service.rs"]
mod service;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{NodeAddress, gofka_command};
use compat_tests::process::{Process, eventually, log_file, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::{BINARY_BYTES_MAX, document, paths, ports, shell, wire};
use serde_json::Value;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(30);
/// Tenths of what `systemd-analyze security` calls exposure; 100 is an unprotected service.
const EXPOSURE_MAX: u32 = 15;
/// Of other nodes, in every manifest.
const INTERNAL_PORT: u16 = 19093;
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

/// A container as a manifest describes it.
struct Container {
    /// What other nodes call it.
    host: String,
    /// Where its clients find it.
    clients: String,
    /// Where its users do, if the manifest says so.
    users: Option<String>,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
}

/// Containers of a manifest as processes of this machine.
struct Containers {
    nodes: Vec<(NodeAddress, Process)>,
    /// Removed when they are gone.
    dir: TempDir,
}

impl Containers {
    /// Starts all of them at once.
    fn start(described: &[Container]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let addresses: Vec<NodeAddress> =
            (0..described.len()).map(NodeAddress::on_loopback).collect();
        let mut names = Vec::new();
        for (container, node) in described.iter().zip(&addresses) {
            let internal = format!("{}:{}", node.host, node.raft_port);
            names.push((format!("{}:{INTERNAL_PORT}", container.host), internal));
            names.push((container.clients.clone(), node.client_address().to_string()));
        }
        let start = |(container, node): (&Container, NodeAddress)| {
            let data = dir.path().join(node.id.to_string()).display().to_string();
            let users = format!("{}:{}", node.host, ports::free());
            let told =
                container.users.iter().map(|it| (format!("addr={it}"), format!("addr={users}")));
            let mut places: Vec<_> = told.chain(names.clone()).collect();
            places.extend([
                (":9092".to_owned(), format!(":{}", node.port)),
                (":8080".to_owned(), format!(":{}", node.side_port)),
                ("/var/lib/gofka".to_owned(), data),
            ]);
            let here = |text: &String| {
                places.iter().fold(text.clone(), |text, (there, here)| text.replace(there, here))
            };
            let mut command = gofka_command();
            command.args(container.arguments.iter().map(here));
            let environment = image_environment().into_iter().chain(container.environment.clone());
            command.envs(environment.map(|(name, value)| (name, here(&value))));
            command.env("GOFKA_TLS_ADDR", &users);
            let log = log_file(&dir.path().join("output")).expect("an output file");
            command.stdout(log.try_clone().expect("a second handle")).stderr(log);
            let process = Process::spawn(&mut command, None).expect("the binary starts");
            (node, process)
        };
        let nodes = described.iter().zip(addresses).map(start).collect();
        Self { nodes, dir }
    }

    /// Makes the first user, who logs in at each of them, and closes the plain ports. All along,
    /// they are healthy, also by `probe`. Unlike in a container, the command reaches the published
    /// ports here: `secured_pages.rs` has a node where it does not.
    fn serve_users(&self, probe: impl Fn()) {
        let first = self.nodes[0].0.client_address();
        let add = format!("user add alice --admin --settings {}", self.dir.path().display());
        for line in [add.as_str(), "listener close"] {
            self.serve_as_one();
            probe();
            let done = shell::run(&format!("{line} -b {first}"), "");
            assert!(done.status.success() && !done.complaint.contains("is made"), "{done:?}");
        }
        self.serve_as_one();
        probe();
    }

    /// Waits until each of them says that all serve, where their clients are told to look.
    fn serve_as_one(&self) {
        let ports = self.nodes.iter().map(|(node, _)| node.client_address().to_string());
        let addresses: Vec<String> = ports.collect();
        for address in &addresses {
            let mut shown = String::new();
            let complete = eventually(LIMIT, || {
                let mut command = gofka_command();
                command.args(&health_check()[1..]).args(["-b", address]);
                let output = command.output().expect("it runs");
                shown = String::from_utf8_lossy(&output.stdout).into_owned();
                let serves = |address: &String| {
                    let mut lines = shown.lines();
                    lines.any(|line| {
                        ["votes", "in service", address.as_str()].iter().all(|w| line.contains(w))
                    })
                };
                addresses.iter().all(serves)
            });
            let output = fs::read_to_string(self.dir.path().join("output")).unwrap_or_default();
            assert!(complete, "{addresses:?}\n{shown}\n{output}");
        }
    }
}

/// What the image's health check runs: it has no shell.
fn health_check() -> Vec<String> {
    let file = read("config/container/Containerfile");
    let (_, check) = file.split_once("HEALTHCHECK ").expect("a health check");
    let (_, command) = check.split_once("CMD ").expect("a command");
    serde_json::from_str(command.lines().next().unwrap_or_default()).expect("words in brackets")
}

/// The variables that the image sets.
fn image_environment() -> Vec<(String, String)> {
    let file = read("config/container/Containerfile");
    let words =
        file.lines().filter_map(|line| line.strip_prefix("ENV ")).flat_map(str::split_whitespace);
    let pairs = words.filter_map(|word| word.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// The services of a compose file.
fn services(path: &str) -> Vec<Container> {
    let file = documents(path).remove(0);
    let services = file["services"].as_object().expect("services");
    let described = services.iter().map(|(name, service)| {
        let published = texts(&service["ports"]);
        let outside = |inside: &str| {
            let found = published.iter().find_map(|port| port.strip_suffix(inside));
            let (_, port) = found.and_then(|port| port.rsplit_once(':')).expect("IP:PORT:PORT");
            format!("localhost:{port}")
        };
        Container {
            host: name.clone(),
            clients: outside(":9092"),
            users: Some(outside(":9094")),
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
        let host = format!("{}-{index}.{domain}", text(&set["metadata"]["name"]));
        let arguments = texts(&container["args"]);
        Container {
            clients: format!("{host}:9092"),
            users: None,
            host,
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
    let more = document::text_for("packages.rs", "docs/operations/installing.md");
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
fn nobody_runs_it_as_root() {
    let image = read("config/container/Containerfile");
    let user = image.lines().filter_map(|line| line.strip_prefix("USER ")).next_back();
    let id = user.and_then(|user| user.split(':').next()?.parse::<u32>().ok());
    assert!(id.is_some_and(|id| id > 0), "{user:?} as Kubernetes' runAsNonRoot wants it");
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
fn the_binary_is_small_and_needs_only_what_the_image_has() {
    let program = paths::gofka();
    if program.parent().is_some_and(|folder| folder.ends_with("release")) {
        let size = program.metadata().expect("a built binary").len();
        assert!(size <= BINARY_BYTES_MAX, "{size} bytes");
    }
    for line in passes(Command::new("ldd").arg(&program)).lines() {
        let library = line.split_whitespace().next().unwrap_or_default();
        let name = library.rsplit('/').next().unwrap_or_default();
        assert!(LIBRARIES.iter().any(|known| name.starts_with(known)), "{line}");
    }
}

#[test]
fn compose_files_serve_clients_of_this_machine() {
    Tool::Linters.ensure();
    for (path, count) in [("compose.yaml", 1), ("compose-cluster.yaml", 3)] {
        let described = services(&format!("config/container/{path}"));
        assert_eq!(described.len(), count, "{path}");
        Containers::start(&described).serve_users(|| {});
    }
}

#[test]
fn pods_find_each_other_and_answer_their_probes() {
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

    let described = pods(set);
    assert_eq!(described.len(), 3);
    let containers = Containers::start(&described);
    let container = &template["spec"]["containers"][0];
    let mut ports = elements(&container["ports"]).iter();
    let http = ports.find(|port| port["containerPort"] == 8080).expect("the image's port of HTTP");
    containers.serve_users(|| {
        for probe in ["livenessProbe", "readinessProbe"] {
            let page = &container[probe]["httpGet"];
            assert_eq!(page["port"], http["name"], "{probe}");
            for (node, _) in &containers.nodes {
                let address = SocketAddr::from((node.host, node.side_port));
                let answer = wire::get(address, &text(&page["path"]), LIMIT).expect("an answer");
                assert!(answer.contains(" 200 OK"), "{probe}: {answer}");
            }
        }
    });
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
