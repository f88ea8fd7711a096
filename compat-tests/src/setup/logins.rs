//! What `cargo xtask logins` needs: Keycloak by Maven, and Debian's MIT Kerberos. Its KDC is
//! unpacked below the target directory: where it is installed, a service begins to run.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::{SetupError, apt_install, go, kafka, kcat, once, run, unpack};
use crate::paths;

/// To build the broker with, for the KDC to run with, `kinit`, and what kcat authenticates with.
const LIBRARIES: [&str; 7] = [
    "libkrb5-dev",
    "libclang-dev",
    "pkg-config",
    "libverto1",
    "libverto-libev1",
    "krb5-user",
    "libsasl2-modules-gssapi-mit",
];

/// Where the packages of the KDC are unpacked.
pub fn kdc() -> PathBuf {
    paths::tools().join("kdc")
}

/// franz-go, which authenticates with a ticket.
pub fn go_kerberos() -> PathBuf {
    paths::tools().join("go-kerberos/kerberos")
}

/// Keycloak's directory.
pub fn keycloak() -> PathBuf {
    paths::tools().join("keycloak/home")
}

pub(super) fn install_kerberos() -> Result<(), SetupError> {
    kafka::install()?;
    kcat::install()?;
    for package in LIBRARIES {
        let status = ["--show", "--showformat=${db:Status-Status}", package];
        let found = Command::new("dpkg-query").args(status).output();
        if !found.is_ok_and(|found| found.stdout == b"installed") {
            apt_install(&[package])?;
        }
    }
    unpack(&kdc(), &["krb5-kdc", "krb5-admin-server"])?;
    let source = paths::clients().join("go");
    let inputs = [source.join("kerberos/main.go"), source.join("go.sum")];
    once(&paths::tools().join("go-kerberos"), &inputs, || go::build(&go_kerberos(), "./kerberos"))
}

pub(super) fn install_keycloak() -> Result<(), SetupError> {
    let (manifest, dir) =
        (paths::clients().join("keycloak/pom.xml"), paths::tools().join("keycloak"));
    once(&dir, std::slice::from_ref(&manifest), || {
        kafka::fetch(&manifest, &dir)?;
        for archive in paths::files(&dir, "zip")? {
            run(Command::new("jar").current_dir(&dir).arg("xf").arg(&archive))?;
            fs::remove_file(archive)?;
        }
        // One directory, with the version in its name.
        for unpacked in fs::read_dir(&dir)?.collect::<Result<Vec<_>, _>>()? {
            fs::rename(unpacked.path(), keycloak())?;
        }
        // With a database in memory, each start is a first one.
        run(Command::new("sh").arg(keycloak().join("bin/kc.sh")).args(["build", "--db=dev-mem"]))
    })
}
