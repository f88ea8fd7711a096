//! The plugins of Kafka Connect: Debezium, Kafka's file sink and an Avro converter. The worker
//! itself is among Kafka's jars.

use std::path::PathBuf;
use std::process::Command;

use super::{Release, SetupError, kafka, once, run, system};
use crate::paths;

/// The directory with the tests, the manifest and the converter's source.
pub fn source() -> PathBuf {
    paths::root().join("compat-tests/connect")
}

/// The `plugin.path` of a worker.
pub fn plugins() -> PathBuf {
    paths::tools().join("connect-plugins")
}

pub(super) fn install() -> Result<(), SetupError> {
    kafka::install()?;
    let manifest = source().join("pom.xml");
    let converter = source().join("AvroConverter.java");
    let jars = plugins().join("debezium");
    once(&jars, &[manifest.clone(), converter.clone()], || {
        kafka::fetch(&manifest, &jars)?;
        system("javac")?;
        let classes = tempfile::tempdir()?;
        let class_path = format!("{}/*:{}/*", Release::Newest.jars().display(), jars.display());
        let mut javac = Command::new("javac");
        javac.args(["-proc:none", "--release", "17", "-cp", &class_path, "-d"]);
        run(javac.arg(classes.path()).arg(&converter))?;
        let mut jar = Command::new("jar");
        jar.args(["--create", "--file"]).arg(jars.join("converter.jar"));
        run(jar.arg("-C").arg(classes.path()).arg("."))
    })
}
