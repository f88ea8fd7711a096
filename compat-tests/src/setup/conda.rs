//! Programs from conda-forge, each in a prefix of its own below the target directory.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::system::succeeds;
use super::{SetupError, once, run};
use crate::paths;

pub(super) const DOCKER_COMPOSE: Package = Package { name: "docker-compose", version: "5.5.1" };
pub(super) const SHELLCHECK: Package = Package { name: "shellcheck", version: "0.11.0" };
pub(super) const ACTIONLINT: Package = Package { name: "actionlint", version: "1.7.12" };
pub(super) const MINIO: Package = Package { name: "minio-server", version: "2025.01.20.14.49.07" };
pub(super) const SEAWEEDFS: Package = Package { name: "seaweedfs", version: "4.18" };
pub(super) const HELM: Package = Package { name: "kubernetes-helm", version: "4.2.0" };
pub(super) const NGINX: Package = Package { name: "nginx", version: "1.31.1" };
pub(super) const POSTGRESQL: Package = Package { name: "postgresql", version: "18.6" };
pub(super) const OLDEST_RUST: Package =
    Package { name: "rust", version: env!("CARGO_PKG_RUST_VERSION") };

/// A program of the oldest Rust that Gofka supports, such as `cargo`.
pub fn oldest_rust(program: &str) -> PathBuf {
    OLDEST_RUST.program(program)
}

/// The directory of PostgreSQL's programs.
pub fn postgresql() -> PathBuf {
    POSTGRESQL.home().join("prefix/bin")
}

/// A current nginx, which sends HTTP/1.1 to its upstream servers.
pub fn nginx() -> PathBuf {
    NGINX.home().join("prefix/sbin/nginx")
}

/// Helm, which lints and renders the chart.
pub fn helm() -> PathBuf {
    HELM.program("helm")
}

/// The linter of GitHub Actions workflows.
pub fn actionlint() -> PathBuf {
    ACTIONLINT.program("actionlint")
}

/// SeaweedFS, another S3 server.
pub fn seaweedfs() -> PathBuf {
    SEAWEEDFS.program("weed")
}

/// MinIO, an S3 server.
pub fn minio() -> PathBuf {
    MINIO.program("minio")
}

/// Docker Compose, which reads compose files without an engine.
pub fn docker_compose() -> PathBuf {
    DOCKER_COMPOSE.program("docker-compose")
}

/// The linter of shell scripts.
pub fn shellcheck() -> PathBuf {
    SHELLCHECK.program("shellcheck")
}

/// A package of conda-forge.
pub(super) struct Package {
    pub(super) name: &'static str,
    pub(super) version: &'static str,
}

impl Package {
    fn home(&self) -> PathBuf {
        paths::tools().join(format!("{}-{}", self.name, self.version))
    }

    fn program(&self, name: &str) -> PathBuf {
        self.home().join("prefix/bin").join(name)
    }

    pub(super) fn install(&self) -> Result<(), SetupError> {
        once(&self.home(), &[], || self.download(&self.home().join("prefix")))
    }

    /// Installs the package in `prefix`.
    pub(super) fn download(&self, prefix: &Path) -> Result<(), SetupError> {
        let Self { name, version } = *self;
        let conda =
            ["micromamba", "mamba", "conda"].into_iter().find(|it| succeeds(&[it, "--version"]));
        let mut create = Command::new(conda.ok_or(SetupError::NoConda(name))?);
        create.args(["create", "--yes", "--quiet", "--override-channels", "-c", "conda-forge"]);
        run(create.arg("--prefix").arg(prefix).arg(format!("{name}={version}")))
    }
}
