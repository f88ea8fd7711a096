//! Starts SeaweedFS with its S3 gateway on loopback, without telemetry.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;

use super::s3::{ACCESS_KEY, S3, SECRET_KEY};
use crate::ports;
use crate::process::{Process, log_file};
use crate::setup::{self, Tool};

pub(super) fn start() -> S3 {
    Tool::SeaweedFs.ensure();
    let dir = tempfile::Builder::new().prefix("compat-weed-").tempdir().expect("a directory");
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::free()));
    let log = log_file(&dir.path().join("output.log")).expect("an output file");
    let mut command = Command::new(setup::seaweedfs());
    command.env_clear().env("HOME", dir.path()).current_dir(dir.path());
    command.envs([("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)]);
    command.args(["server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1"]);
    command.args(["-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=0"]);
    for server in ["master", "volume", "filer"] {
        command.arg(format!("-{server}.port={}", ports::free()));
        command.arg(format!("-{server}.port.grpc={}", ports::free()));
    }
    command.args(["-s3", "-s3.port.iceberg=0", &format!("-s3.port={}", address.port())]);
    command.arg(format!("-s3.port.grpc={}", ports::free()));
    command.stdout(log.try_clone().expect("a second handle")).stderr(log);
    let server = Process::spawn(&mut command, Some(dir.path())).expect("SeaweedFS starts");
    S3 { _server: server, dir, address, ca_file: None }.with_bucket()
}
