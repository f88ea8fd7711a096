//! Starts MinIO on loopback, without its update check and its console.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use super::s3::{ACCESS_KEY, S3, SECRET_KEY};
use crate::ports;
use crate::process::{Process, log_file};
use crate::setup::{self, Tool};

/// With a directory of `certificates`, the server uses HTTPS.
pub(super) fn start(certificates: Option<&Path>) -> S3 {
    Tool::Minio.ensure();
    let dir = tempfile::Builder::new().prefix("compat-minio-").tempdir().expect("a directory");
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::free()));
    let log = log_file(&dir.path().join("output.log")).expect("an output file");
    let mut command = Command::new(setup::minio());
    command.env_clear().env("HOME", dir.path());
    command.envs([("MINIO_ROOT_USER", ACCESS_KEY), ("MINIO_ROOT_PASSWORD", SECRET_KEY)]);
    command.envs(["MINIO_UPDATE", "MINIO_CALLHOME_ENABLE", "MINIO_BROWSER"].map(|it| (it, "off")));
    // Without this, MinIO reserves a gigabyte for buffers.
    command.env("MINIO_CI_CD", "on");
    command.args(["server", "--quiet", "--address", &address.to_string()]);
    if let Some(certificates) = certificates {
        command.arg("--certs-dir").arg(certificates);
    }
    command.arg(dir.path().join("data"));
    command.stdout(log.try_clone().expect("a second handle")).stderr(log);
    let server = Process::spawn(&mut command, Some(dir.path())).expect("MinIO starts");
    let ca_file = certificates.map(|directory| directory.join("ca.crt"));
    S3 { _server: server, dir, address, ca_file }.with_bucket()
}
