//! The brokers of the headline table, and how one node of each is started.
//!
//! Only a single Gofka node with default settings syncs a record before it acknowledges it. Krabka
//! is in no package registry, so the user builds it. It listens on its default ports, in the
//! benchmark's own network namespace.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use compat_tests::broker::{Broker, Kind, SHIPPED_JVM};
use compat_tests::process::Process;
use tempfile::TempDir;

use crate::pair::SETTINGS;
use crate::run::{Target, pid};

const KRABKA_ADDRESS: &str = "127.0.0.1:9092";
const KRABKA_PROGRAMS: [&str; 2] = ["crabka-format", "crabka-broker"];

pub(super) enum System {
    Gofka,
    GofkaPageCache,
    Kafka,
    /// With the paths of [`KRABKA_PROGRAMS`].
    Krabka([PathBuf; 2]),
}

/// One node with a formatted directory. It ends when this is dropped.
pub(super) enum Node {
    Known(Box<Broker>),
    Krabka { process: Option<Process>, program: PathBuf, dir: TempDir },
}

impl System {
    pub(super) fn krabka(dir: &Path) -> Result<Self, String> {
        let programs = KRABKA_PROGRAMS.map(|name| dir.join(name));
        match programs.iter().find(|program| !program.is_file()) {
            Some(missing) => Err(format!(
                "{} is missing; build Krabka with `cargo build --release`, and pass its \
                 target/release to --krabka",
                missing.display()
            )),
            None => Ok(Self::Krabka(programs)),
        }
    }

    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Gofka => "Gofka, default",
            Self::GofkaPageCache => "Gofka, page-cache",
            Self::Kafka => "Apache Kafka 4.4.0",
            Self::Krabka(_) => "Krabka",
        }
    }

    /// `None` for a system of which no cluster is measured.
    pub(super) fn kind(&self) -> Option<Kind> {
        match self {
            Self::Gofka => Some(Kind::Gofka),
            Self::Kafka => Some(Kind::Kafka),
            // By default, a cluster already acknowledges from the page cache.
            Self::GofkaPageCache | Self::Krabka(_) => None,
        }
    }

    pub(super) fn prepare(&self) -> Result<Node, String> {
        let broker = match self {
            Self::Gofka => Broker::prepare(Kind::Gofka, &[]),
            Self::GofkaPageCache => Broker::prepare(Kind::Gofka, &SETTINGS),
            Self::Kafka => Broker::prepare(Kind::Kafka, &[]).in_jvm(SHIPPED_JVM),
            Self::Krabka([format, broker]) => {
                let dir = TempDir::new().map_err(|cause| cause.to_string())?;
                let mut command = Command::new(format);
                command.args([
                    "--standalone",
                    "--node-id",
                    "1",
                    "--controller-listener",
                    "127.0.0.1:9093",
                ]);
                compat_tests::process::passes(command.arg("--log-dir").arg(dir.path()));
                return Ok(Node::Krabka { process: None, program: broker.clone(), dir });
            }
        };
        Ok(Node::Known(Box::new(broker)))
    }
}

impl Node {
    pub(super) fn bootstrap(&self) -> String {
        match self {
            Self::Known(broker) => broker.bootstrap(),
            Self::Krabka { .. } => KRABKA_ADDRESS.to_owned(),
        }
    }

    /// Starts it, without waiting for it.
    pub(super) fn launch(&mut self) -> Result<Target, String> {
        let (pid, data_dir) = match self {
            Self::Known(broker) => {
                broker.launch();
                (pid(broker)?, broker.data_dir())
            }
            Self::Krabka { process, program, dir } => {
                let mut command = Command::new(&*program);
                // By default it logs every request, which the other brokers do not.
                command.env("RUST_LOG", "warn");
                command
                    .arg("--log-dir")
                    .arg(dir.path())
                    .stdout(Stdio::null())
                    .stderr(Stdio::null());
                let started = Process::spawn(&mut command, Some(dir.path()));
                let started = started.map_err(|cause| format!("{}: {cause}", program.display()))?;
                (process.insert(started).id(), dir.path().to_owned())
            }
        };
        Ok(Target { bootstrap: self.bootstrap(), pids: vec![pid], data_dirs: vec![data_dir] })
    }
}
