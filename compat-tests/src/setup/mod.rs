//! Installs the tools that the tests drive, below the target directory and only once: each step
//! is stamped with the manifest it was made from, and made again when that changes.
//!
//! Called by the `setup` binary and by the tests themselves; a file lock keeps two of them apart.

mod chromium;
mod examples;
mod go;
mod java;
mod kafka;
mod kcat;
mod linters;
mod logins;
mod node;
mod prometheus;
mod python;
mod python_package;
mod released;
mod rust;
mod suites;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

pub use chromium::PROGRAM as CHROMIUM;
pub use examples::folder as example;
pub use go::{
    bench as go_bench, dashboards, driver as go_driver, faults, oauth as go_oauth,
    requests as go_requests, secured as go_secured,
};
pub use java::class_path as java_class_path;
pub use kafka::{Release, class_archive, streams_smoke_test};
pub use linters::{eslint_modules, program as linter};
pub use logins::{go_kerberos, kdc, keycloak};
pub use node::modules as node_modules;
pub use prometheus::program as prometheus;
pub use python::interpreter as python;
pub use python_package::{interpreters as package_pythons, source as package_source};
pub use released::{LAST_RELEASE, last_release};
pub use rust::driver as rust_driver;
pub use suites::{franz_source, franz_suite, node_suite, rust_suite, rust_suite_source};

use crate::paths;

/// Why a tool cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("`{program}` is missing and could not be installed: apt-get install {package}")]
    Missing { program: &'static str, package: &'static str },
    #[error("Python {0} is missing: `pyenv install {0}` or `uv python install {0}` brings it")]
    NoPython(String),
    #[error("{command} failed:\n{output}")]
    Failed { command: String, output: String },
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// What a driver needs before it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// Apache Kafka's jars, of each release that is used.
    Kafka,
    /// Python's environment with the three clients.
    Python,
    /// `clients/python`, installed for the oldest and the newest Python.
    PythonPackage,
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
    /// What makes hosts with a network of their own.
    Network,
    /// curl and openssl.
    Https,
    /// What counts instructions.
    Valgrind,
    /// What makes the files of a new Debian.
    Debootstrap,
    /// Prometheus and promtool.
    Prometheus,
    /// A browser.
    Chromium,
    /// What judges units, containers and manifests, Python and JavaScript.
    Linters,
    /// MIT's KDC, clients for it, and what a broker with the feature `gssapi` is built with.
    Kerberos,
    /// A real server that makes tokens.
    Keycloak,
    /// The smoke test of Kafka Streams.
    StreamsSmokeTest,
    /// franz-go's tests, compiled.
    SuiteFranz,
    /// The tests of rust-rdkafka and rskafka, compiled.
    SuitesRust,
    /// node-rdkafka with its tests, compiled.
    SuiteNode,
}

impl Tool {
    /// What the scenarios need.
    pub const DRIVERS: [Self; 7] =
        [Self::Kafka, Self::Python, Self::Kcat, Self::Java, Self::Go, Self::Node, Self::Rust];

    /// What single tests need.
    pub const OTHERS: [Self; 8] = [
        Self::Valgrind,
        Self::Network,
        Self::Https,
        Self::Prometheus,
        Self::Chromium,
        Self::Linters,
        Self::PythonPackage,
        Self::Examples,
    ];

    /// Installs the tool unless it is there already.
    pub fn install(self) -> Result<(), SetupError> {
        // What takes minutes to compile does not wait for each other.
        let _lock = lock(match self {
            Self::Rust => ".lock-rust",
            Self::SuitesRust => ".lock-suites-rust",
            Self::SuiteNode => ".lock-suite-node",
            _ => ".lock",
        })?;
        match self {
            Self::Kafka => kafka::install(),
            Self::Python => python::install(),
            Self::PythonPackage => python_package::install(),
            Self::Examples => examples::install(),
            Self::Kcat => kcat::install(),
            Self::Java => java::install(),
            Self::Go => go::install(),
            Self::Node => node::install(),
            Self::Rust => rust::install(),
            Self::Network => network(),
            Self::Https => https(),
            Self::Valgrind => system("valgrind", "--version", "valgrind"),
            Self::Debootstrap => system("debootstrap", "--version", "debootstrap"),
            Self::Prometheus => prometheus::install(),
            Self::Chromium => chromium::install(),
            Self::Linters => linters::install(),
            Self::Kerberos => logins::install_kerberos(),
            Self::Keycloak => logins::install_keycloak(),
            Self::StreamsSmokeTest => kafka::install_streams_smoke_test(),
            Self::SuiteFranz => suites::install_franz(),
            Self::SuitesRust => suites::install_rust(),
            Self::SuiteNode => suites::install_node(),
        }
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

/// Has npm install what the manifest in `folder` names; `action` is `ci` or `install`.
fn npm(folder: &Path, action: &str) -> Result<(), SetupError> {
    system("node", "--version", "nodejs")?;
    system("npm", "--version", "npm")?;
    let arguments = [action, "--no-audit", "--no-fund", "--loglevel=error"];
    run(Command::new("npm").current_dir(folder).args(arguments))
}

fn network() -> Result<(), SetupError> {
    system("ip", "-V", "iproute2")?;
    system("nft", "--version", "nftables")
}

fn https() -> Result<(), SetupError> {
    system("curl", "--version", "curl")?;
    system("openssl", "version", "openssl")
}

/// Whether `program` starts with `argument`.
fn starts(program: &str, argument: &str) -> bool {
    Command::new(program).arg(argument).output().is_ok_and(|output| output.status.success())
}

/// Sees to it that `program` is there: as root by apt-get, else by naming the package.
fn system(program: &'static str, argument: &str, package: &'static str) -> Result<(), SetupError> {
    let is_there = || starts(program, argument);
    if is_there() || (apt_install(package) && is_there()) {
        return Ok(());
    }
    Err(SetupError::Missing { program, package })
}

/// Whether `package` could be installed, which takes root.
fn apt_install(package: &str) -> bool {
    if !rustix::process::getuid().is_root() {
        return false;
    }
    let apt = |arguments: &[&str]| {
        run(Command::new("apt-get").env("DEBIAN_FRONTEND", "noninteractive").args(arguments))
    };
    // Without a fresh index an install fails on a new machine; offline, an old one may do.
    let _stale = apt(&["update", "-qq"]);
    apt(&["install", "-y", "-qq", package]).is_ok()
}

/// Puts the files of Debian's `packages` into `dir`, so that none of their services begins to run.
fn unpack(dir: &Path, packages: &[&'static str]) -> Result<(), SetupError> {
    once(dir, &[], || {
        // As for what is installed: an old index may do, and only root has a new one made.
        let _stale = run(Command::new("apt-get").args(["update", "-qq"]));
        for package in packages {
            run(Command::new("apt-get").current_dir(dir).args(["download", "-qq", package]))
                .map_err(|_| SetupError::Missing { program: package, package })?;
        }
        for package in paths::files(dir, "deb")? {
            run(Command::new("dpkg-deb").arg("-x").arg(&package).arg(dir))?;
            fs::remove_file(package)?;
        }
        Ok(())
    })
}
