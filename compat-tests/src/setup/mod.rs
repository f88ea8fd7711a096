//! Installs the tools that the tests drive, below the target directory and only once: each step is
//! stamped with the manifest it was built from, and runs again when that changes.
//!
//! Called by the `setup` binary and by the tests themselves; a file lock keeps two of them apart.

mod azurite;
mod cargo_deny;
mod chromium;
mod conda;
mod connect;
mod docker_guest;
mod examples;
pub mod frameworks;
mod go;
mod http_peers;
mod java;
mod kafka;
mod kcat;
mod linters;
mod logins;
mod node;
pub mod old_clients;
mod prometheus;
mod python;
mod python_package;
mod recovery;
mod released;
mod rust;
mod suites;
mod system;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{io, thread};

pub use azurite::script as azurite;
pub use cargo_deny::program as cargo_deny;
pub use chromium::PROGRAM as CHROMIUM;
pub use conda::{
    actionlint, docker_compose, helm, minio, nginx, oldest_rust, postgresql, seaweedfs, shellcheck,
};
pub use connect::{plugins as connect_plugins, source as connect_source};
pub use docker_guest::directory as docker_guest;
pub use examples::folder as example;
pub use go::{
    agent as go_agent, bench as go_bench, dashboards, driver as go_driver, faults,
    oauth as go_oauth, requests as go_requests, secured as go_secured,
    serializers as go_serializers, shipping as go_shipping,
};
pub use java::class_path as java_class_path;
pub use kafka::{Release, class_archive, streams_smoke_test};
pub use linters::{eslint_modules, program as linter};
pub use logins::{go_kerberos, kdc, keycloak};
pub use node::modules as node_modules;
pub use prometheus::program as prometheus;
pub use python::{interpreter as python, with_old_kafka_python};
pub use python_package::{
    newest_interpreter as newest_python, oldest_interpreter as oldest_python,
    readme_interpreter as readme_python, source as package_source,
};
pub use recovery::{drive_server, probes};
pub use released::{
    LAST_RELEASE, RELEASE_0_1, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, released,
};
pub use rust::driver as rust_driver;
pub use suites::{franz_source, franz_suite, node_suite, rust_suite, rust_suite_source};
pub use system::{Packages, ensure_system_packages};

use self::system::{apt_install, succeeds, system};
use crate::paths;

/// Set while the first tier runs. A test that asks for another tool than those of
/// [`Tool::FIRST_TIER`] then fails, even on a machine that has the tool.
pub const FIRST_TIER_VARIABLE: &str = "COMPAT_FIRST_TIER";

/// Why a tool cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("system packages are missing; install them as root: apt-get install {0}")]
    Missing(String),
    #[error("Python {0} is missing: `pyenv install {0}` or `uv python install {0}` brings it")]
    NoPython(String),
    #[error("{0} comes from conda-forge: put micromamba, mamba or conda in PATH")]
    NoConda(&'static str),
    #[error("GOFKA_RELEASED is set, but neither {0} nor {0}.xz exists: add one, or unset it")]
    NoRelease(PathBuf),
    #[error("the first tier may not need this tool: move the test in xtask/src/test/tiers.rs")]
    NotInFirstTier,
    #[error("{command} failed:\n{output}")]
    Failed { command: String, output: String },
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// What a driver needs before it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// The checker of the dependencies' licences, versions and sources.
    CargoDeny,
    /// Apache Kafka's jars, of each release that is used.
    Kafka,
    /// Python's environment with the three clients.
    Python,
    /// kafka-python 2.0.2.
    OldKafkaPython,
    /// `clients/python`, installed for the oldest and the newest Python.
    PythonPackage,
    /// `clients/python`, installed as the README says.
    ReadmePython,
    /// `examples`, with the packages that they need.
    Examples,
    /// Debian's kcat.
    Kcat,
    /// The Java driver and Apache Kafka's jars.
    Java,
    /// The Go driver.
    Go,
    /// Node's packages.
    Node,
    /// The Rust driver.
    Rust,
    /// The tools that create hosts with their own network.
    Network,
    /// Producers and consumers of four libraries, with default settings.
    Probes,
    /// The FUSE server of a drive that can hang, and the tools that format it.
    Drive,
    /// curl and openssl.
    Https,
    /// nginx, Alertmanager, syslog-ng, npm's kafka-rest and schemathesis.
    HttpPeers,
    /// Counts instructions.
    Valgrind,
    /// Creates the files of a new Debian system.
    Debootstrap,
    /// Prometheus and promtool.
    Prometheus,
    /// An S3 server, and curl as its client.
    Minio,
    /// A second S3 server.
    SeaweedFs,
    /// An emulator of Azure Blob Storage.
    Azurite,
    /// A database server.
    Postgresql,
    /// A current nginx.
    Nginx,
    /// The Rust of `rust-version` in `Cargo.toml`.
    OldestRust,
    /// A browser.
    Chromium,
    /// Lists processes.
    Pgrep,
    /// Traces system calls.
    Strace,
    /// What runs the scripts of the container image.
    Image,
    /// A virtual machine with a Docker engine.
    DockerGuest,
    /// The linters of units, containers, manifests, Python and JavaScript.
    Linters,
    /// Lints and renders the Helm chart.
    Helm,
    /// The linter of GitHub Actions workflows.
    Actionlint,
    /// MIT's KDC, clients for it, and what a broker with the feature `gssapi` is built with.
    Kerberos,
    /// A real token server.
    Keycloak,
    /// The smoke test of Kafka Streams.
    StreamsSmokeTest,
    /// Kafka Connect with Debezium, a sink and an Avro converter.
    Connect,
    /// The oldest Kafka broker that a mirror supports.
    OldestKafka,
    /// A Flink job.
    Flink,
    /// A query of Spark's Structured Streaming.
    Spark,
    /// A Spring Boot application.
    Spring,
    /// Quix Streams and Faust.
    PythonFrameworks,
    /// The broker of Kafka 3.9.
    Kafka3,
    /// Clients in five languages that send request versions which Kafka 4 has removed.
    OldClients,
    /// franz-go's tests, compiled.
    SuiteFranz,
    /// The tests of rust-rdkafka and rskafka, compiled.
    SuitesRust,
    /// node-rdkafka with its tests, compiled.
    SuiteNode,
}

impl Tool {
    /// What the first tier needs. The README's install line is enough to install these.
    pub const FIRST_TIER: [Self; 2] = [Self::Python, Self::ReadmePython];

    /// What the scenarios need.
    pub const DRIVERS: [Self; 7] =
        [Self::Kafka, Self::Python, Self::Kcat, Self::Java, Self::Go, Self::Node, Self::Rust];

    /// What the other tests of the CI tier need below the target directory.
    pub const OTHERS: [Self; 9] = [
        Self::OldKafkaPython,
        Self::OldClients,
        Self::Prometheus,
        Self::Linters,
        Self::PythonPackage,
        Self::Examples,
        Self::Minio,
        Self::Helm,
        Self::Probes,
    ];

    /// Installs the tool unless it is there already.
    pub fn install(self) -> Result<(), SetupError> {
        if std::env::var_os(FIRST_TIER_VARIABLE).is_some() && !Self::FIRST_TIER.contains(&self) {
            return Err(SetupError::NotInFirstTier);
        }
        // Tools that take minutes to compile do not wait for each other.
        let _lock = lock(match self {
            Self::CargoDeny => ".lock-cargo-deny",
            Self::DockerGuest => ".lock-docker-guest",
            Self::Go => ".lock-go",
            Self::Rust => ".lock-rust",
            Self::SuitesRust => ".lock-suites-rust",
            Self::SuiteNode => ".lock-suite-node",
            _ => ".lock",
        })?;
        match self {
            Self::CargoDeny => cargo_deny::install(),
            Self::Kafka => kafka::install(),
            Self::Python => python::install(),
            Self::OldKafkaPython => python::install_old(),
            Self::PythonPackage => python_package::install(),
            Self::ReadmePython => python_package::install_as_in_readme(),
            Self::Examples => examples::install(),
            Self::Kcat => kcat::install(),
            Self::Java => java::install(),
            Self::Go => go::install(),
            Self::Node => node::install(),
            Self::Rust => rust::install(),
            Self::Network => network(),
            Self::Probes => recovery::install_probes(),
            Self::Drive => recovery::install_drive(),
            Self::Https => https(),
            Self::HttpPeers => http_peers::install(),
            Self::Strace => system("strace"),
            Self::Pgrep => system("pgrep"),
            Self::Valgrind => system("valgrind"),
            Self::Debootstrap => system("debootstrap"),
            Self::Prometheus => prometheus::install(),
            Self::Minio => system("curl").and_then(|()| conda::MINIO.install()),
            Self::SeaweedFs => system("curl").and_then(|()| conda::SEAWEEDFS.install()),
            Self::Azurite => azurite::install(),
            Self::OldestRust => conda::OLDEST_RUST.install(),
            Self::Nginx => conda::NGINX.install(),
            Self::Postgresql => conda::POSTGRESQL.install(),
            Self::Chromium => chromium::install(),
            Self::Image => system("nc").and_then(|()| conda::DOCKER_COMPOSE.install()),
            Self::DockerGuest => docker_guest::install(),
            Self::Linters => linters::install().and_then(|()| conda::SHELLCHECK.install()),
            Self::Helm => conda::HELM.install(),
            Self::Actionlint => conda::ACTIONLINT.install(),
            Self::Kerberos => logins::install_kerberos(),
            Self::Keycloak => logins::install_keycloak(),
            Self::StreamsSmokeTest => kafka::install_streams_smoke_test(),
            Self::Connect => connect::install(),
            Self::OldestKafka => kafka::install_oldest(),
            Self::Flink => frameworks::install_java("flink"),
            Self::Spark => frameworks::install_java("spark"),
            Self::Spring => frameworks::install_java("spring"),
            Self::PythonFrameworks => frameworks::install_python(),
            Self::Kafka3 => Release::V3_9Broker.install(),
            Self::OldClients => old_clients::install(),
            Self::SuiteFranz => suites::install_franz(),
            Self::SuitesRust => suites::install_rust(),
            Self::SuiteNode => suites::install_node(),
        }
    }

    /// Installs these tools side by side, as far as their locks allow, and returns each result.
    pub fn install_all(tools: &[Self]) -> Vec<(Self, Result<(), SetupError>)> {
        thread::scope(|scope| {
            let start = |tool: Self| (tool, scope.spawn(move || tool.install()));
            let running: Vec<_> = tools.iter().copied().map(start).collect();
            running.into_iter().map(|(tool, it)| (tool, it.join().expect("no panic"))).collect()
        })
    }

    /// As [`Tool::install`], for tests: a failure ends the test with its one line.
    pub fn ensure(self) {
        if let Err(error) = self.install() {
            panic!("{self:?}: {error}");
        }
    }
}

/// Held while something is installed. Released when the file is closed.
fn lock(name: &str) -> Result<File, SetupError> {
    fs::create_dir_all(paths::tools())?;
    let file = File::create(paths::tools().join(name))?;
    file.lock()?;
    Ok(file)
}

/// Runs `make` on an emptied `dir` unless it was already made from the same `manifests`.
fn once(
    dir: &Path,
    manifests: &[PathBuf],
    make: impl FnOnce() -> Result<(), SetupError>,
) -> Result<(), SetupError> {
    let mut made_from = Vec::new();
    for manifest in manifests {
        made_from.extend(fs::read(manifest)?);
    }
    let stamp = dir.join(".made-from");
    if fs::read(&stamp).is_ok_and(|found| found == made_from) {
        return Ok(());
    }
    if dir.exists() {
        fs::remove_dir_all(dir)?;
    }
    fs::create_dir_all(dir)?;
    make()?;
    fs::write(stamp, made_from)?;
    Ok(())
}

/// Runs a command to its end; its output is part of the error.
fn run(command: &mut Command) -> Result<(), SetupError> {
    let output = command.output().map_err(|error| SetupError::Failed {
        command: format!("{command:?}"),
        output: error.to_string(),
    })?;
    if output.status.success() {
        return Ok(());
    }
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    text += &String::from_utf8_lossy(&output.stderr);
    Err(SetupError::Failed { command: format!("{command:?}"), output: text })
}

/// This toolchain's cargo, with `target` for what it builds.
fn cargo(target: &Path) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.env("CARGO_TARGET_DIR", target);
    command
}

/// Lets npm install what the manifest in `folder` names; `action` is `ci` or `install`.
fn npm(folder: &Path, action: &str) -> Result<(), SetupError> {
    system("node")?;
    system("npm")?;
    let arguments = [action, "--no-audit", "--no-fund", "--loglevel=error"];
    run(Command::new("npm").current_dir(folder).args(arguments))
}

fn network() -> Result<(), SetupError> {
    system("ip")?;
    system("nft")
}

fn https() -> Result<(), SetupError> {
    system("curl")?;
    system("openssl")
}

/// Puts the files of Debian's `packages` into `dir`, so that none of their services begins to run.
fn unpack(dir: &Path, packages: &[&str]) -> Result<(), SetupError> {
    once(dir, &[], || {
        // As for what is installed: an old index may do, and only root has a new one made.
        let _stale = run(Command::new("apt-get").args(["update", "-qq"]));
        for package in packages {
            run(Command::new("apt-get").current_dir(dir).args(["download", "-qq", package]))
                .map_err(|_| SetupError::Missing((*package).to_owned()))?;
        }
        for package in paths::files(dir, "deb")? {
            run(Command::new("dpkg-deb").arg("-x").arg(&package).arg(dir))?;
            fs::remove_file(package)?;
        }
        Ok(())
    })
}
