//! The Java driver, compiled against Apache Kafka's jars. With its tools aside, it uses only what
//! the Java client has in every [`Release`], and runs with each.

use std::path::PathBuf;
use std::process::Command;

use super::{Release, SetupError, kafka, once, run, system};
use crate::paths;

/// The class path of the driver and all that it uses, with the client of `release`.
pub fn class_path(release: Release) -> String {
    let jars = release.jars().join("*");
    format!("{}:{}", jars.display(), classes().display())
}

fn classes() -> PathBuf {
    paths::tools().join("java")
}

pub(super) fn install() -> Result<(), SetupError> {
    kafka::install()?;
    let sources = paths::files(&paths::clients().join("java/src/gofka/compat"), "java")?;
    once(&classes(), &sources, || {
        system("javac")?;
        run(Command::new("javac")
            .args(["-nowarn", "--release", "17", "-d"])
            .arg(classes())
            .arg("-cp")
            .arg(Release::Newest.jars().join("*"))
            .args(&sources))
    })
}
