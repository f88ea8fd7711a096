//! The Java driver, compiled against Apache Kafka's jars. With its tools aside, it uses only what
//! the Java client has in every [`Release`], and runs with each.

use std::fs;
use std::path::{Path, PathBuf};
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
    let sources = files(&paths::clients().join("java/src/gofka/compat"), "java")?;
    once(&classes(), &sources, || {
        system("javac", "-version", "default-jdk-headless")?;
        run(Command::new("javac")
            .args(["-nowarn", "--release", "17", "-d"])
            .arg(classes())
            .arg("-cp")
            .arg(Release::Newest.jars().join("*"))
            .args(&sources))
    })
}

/// The files of a folder with this extension, in the order of their names.
pub(super) fn files(dir: &Path, extension: &str) -> Result<Vec<PathBuf>, SetupError> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|e| e == extension) {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
