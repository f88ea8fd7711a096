//! Apache Kafka's jars, by Maven: the broker, its tools, the Java client, and what is used of older
//! releases.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::{SetupError, once, run, system};
use crate::{jvm, paths, ports};

/// A release of Apache Kafka; `clients/apache-kafka` has a manifest for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// What Gofka is compared with: the broker, its tools, the newest Java client.
    Newest,
    /// The Java client before the newest, and MirrorMaker.
    V4_3,
    /// The last Java client of Kafka 3, which many programs still bring.
    V3_9,
    /// The last broker that serves the request versions of old clients.
    V3_9Broker,
    /// A Java client that needs such versions.
    V0_11,
}

impl Release {
    /// The others are installed only by the tests that need them.
    const USUAL: [Self; 3] = [Self::Newest, Self::V4_3, Self::V3_9];

    /// The directory of its jars.
    pub fn jars(self) -> PathBuf {
        paths::tools().join(match self {
            Self::Newest => "apache-kafka",
            Self::V4_3 => "apache-kafka-4.3",
            Self::V3_9 => "apache-kafka-3.9",
            Self::V3_9Broker => "apache-kafka-3.9-broker",
            Self::V0_11 => "apache-kafka-0.11",
        })
    }

    pub(crate) fn manifest(self) -> PathBuf {
        let file = match self {
            Self::Newest => "pom.xml",
            Self::V4_3 => "4.3/pom.xml",
            Self::V3_9 => "3.9/pom.xml",
            Self::V3_9Broker => "3.9-broker/pom.xml",
            Self::V0_11 => "0.11/pom.xml",
        };
        paths::clients().join("apache-kafka").join(file)
    }

    pub(super) fn install(self) -> Result<(), SetupError> {
        let (manifest, jars) = (self.manifest(), self.jars());
        once(&jars, std::slice::from_ref(&manifest), || fetch(&manifest, &jars))
    }
}

pub(super) fn install() -> Result<(), SetupError> {
    for release in Release::USUAL {
        release.install()?;
    }
    archive_classes()
}

/// The classes that most JVMs with the newest jars load, parsed already (class data sharing).
pub fn class_archive() -> PathBuf {
    paths::tools().join("class-archive/kafka.jsa")
}

fn archive_classes() -> Result<(), SetupError> {
    let (archive, program) =
        (class_archive(), paths::clients().join("apache-kafka/TrainingRun.java"));
    let dir = archive.parent().expect("it has a folder of its own");
    once(dir, &[Release::Newest.manifest(), program.clone()], || {
        system("javac")?;
        let data = tempfile::tempdir()?;
        run(Command::new("timeout")
            .args(["--signal=KILL", "5m", "java"])
            .args(jvm::quick("-Xmx512m"))
            .arg(format!("-XX:ArchiveClassesAtExit={}", archive.display()))
            .arg("-cp")
            .args([&Release::Newest.jars().join("*"), &program, data.path()])
            .args([ports::free(), ports::free()].map(|port| format!("127.0.0.1:{port}"))))
    })
}

/// The jars of Kafka Streams' smoke test. Among the others, they would change what tools log.
pub fn streams_smoke_test() -> PathBuf {
    paths::tools().join("streams-smoke-test")
}

pub(super) fn install_streams_smoke_test() -> Result<(), SetupError> {
    let (manifest, jars) = (paths::clients().join("streams/pom.xml"), streams_smoke_test());
    once(&jars, std::slice::from_ref(&manifest), || fetch(&manifest, &jars))
}

pub(super) fn install_oldest() -> Result<(), SetupError> {
    let manifest = paths::clients().join("apache-kafka/2.1/pom.xml");
    let jars = paths::tools().join("apache-kafka-2.1");
    once(&jars, std::slice::from_ref(&manifest), || fetch(&manifest, &jars))
}

/// Lets Maven put what `manifest` names into `dir`.
pub(super) fn fetch(manifest: &Path, dir: &Path) -> Result<(), SetupError> {
    system("java")?;
    system("mvn")?;
    run(Command::new("mvn")
        .args(["-q", "-B", "-f"])
        .arg(manifest)
        .arg("dependency:copy-dependencies")
        .arg(format!("-DoutputDirectory={}", dir.display())))
}
