//! The programs in `clients/frameworks`: Flink, Spark and Spring by Maven, and the stream
//! processors of Python.

use std::path::PathBuf;
use std::process::Command;

use super::python::install_environment;
use super::{SetupError, kafka, once, run, system};
use crate::{jvm, paths};

/// The packages of the JDK that Flink and Spark use through reflection.
const OPENED: [&str; 6] =
    ["java.lang", "java.lang.invoke", "java.net", "java.nio", "java.util", "sun.nio.ch"];

/// The program in the directory `name`.
pub fn java(name: &str) -> Command {
    let mut command = Command::new("java");
    command.args(jvm::quick("-Xmx1g")).arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=warn");
    command.args(OPENED.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
    command.arg("-cp").arg(class_path(name)).arg("gofka.compat.Copy");
    command
}

/// The Python program `file`.
pub fn python(file: &str) -> Command {
    let mut command = Command::new(home("python").join("bin/python"));
    command.arg("-B").arg(source(file));
    command
}

pub(super) fn install_java(name: &str) -> Result<(), SetupError> {
    let inputs = ["pom.xml", "Copy.java"].map(|file| source(name).join(file));
    let [manifest, program] = &inputs;

    once(&home(name), &inputs, || {
        kafka::fetch(manifest, &home(name))?;
        system("javac")?;

        let mut javac = Command::new("javac");
        javac.args(["-proc:none", "--release", "17", "-cp", &class_path(name), "-d"]);
        run(javac.arg(home(name).join("classes")).arg(program))
    })
}

pub(super) fn install_python() -> Result<(), SetupError> {
    install_environment(&home("python"), &source("requirements.txt"))
}

fn class_path(name: &str) -> String {
    format!("{0}/classes:{0}/*", home(name).display())
}

fn source(name: &str) -> PathBuf {
    paths::clients().join("frameworks").join(name)
}

fn home(name: &str) -> PathBuf {
    paths::tools().join("frameworks").join(name)
}
