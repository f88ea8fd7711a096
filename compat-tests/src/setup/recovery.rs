//! The programs of the `recovery` test bed: clients with default settings, and the FUSE server of
//! a drive that can hang.

use std::path::PathBuf;
use std::process::Command;

use super::{Release, SetupError, go, kafka, once, python, run, system};
use crate::paths;

/// The directory with the program `franz-go` and the Java class `Probe`.
pub fn probes() -> PathBuf {
    paths::tools().join("probes")
}

/// The FUSE server.
pub fn drive_server() -> PathBuf {
    paths::tools().join("drive/server")
}

pub(super) fn install_probes() -> Result<(), SetupError> {
    kafka::install()?;
    python::install()?;
    let inputs = ["recovery/Probe.java", "go/probe/main.go", "go/go.mod"];
    let inputs = inputs.map(|file| paths::clients().join(file));
    once(&probes(), &inputs, || {
        go::build(&probes().join("franz-go"), "./probe")?;
        system("javac")?;
        let mut javac = Command::new("javac");
        javac.args(["-proc:none", "--release", "17", "-d"]).arg(probes());
        run(javac.arg("-cp").arg(Release::Newest.jars().join("*")).arg(&inputs[0]))
    })
}

pub(super) fn install_drive() -> Result<(), SetupError> {
    for program in ["losetup", "mkfs.ext4", "mkfs.xfs"] {
        system(program)?;
    }
    let source = paths::clients().join("recovery/drive");
    let inputs = ["main.go", "go.mod"].map(|file| source.join(file));
    once(&paths::tools().join("drive"), &inputs, || {
        system("go")?;
        run(Command::new("go").current_dir(&source).args(["build", "-o"]).arg(drive_server()))
    })
}
