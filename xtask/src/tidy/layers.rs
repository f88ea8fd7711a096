//! The crates are walls: which of ours may know which.

use super::SourceFile;

/// The dependencies that a crate without IO must not have.
const IO: &[&str] = &["tokio", "rustix", "openraft", "kafka-protocol", "tracing"];
/// The dependencies that a crate without sockets must not have.
const NETWORK: &[&str] = &["tokio", "openraft", "kafka-protocol", "axum"];
/// The dependencies that the parts of the broker must not have.
const ABOVE_THE_BROKER: &[&str] = &["openraft", "clap", "rdkafka", "openssl"];
/// The helpers that the tests of any crate may use.
const FOR_TESTS: &str = "pages";

/// A crate, the crates of ours that it may depend on without their prefix `gofka-`, and the other
/// crates that it must not depend on.
const LAYERS: &[(&str, &[&str], &[&str])] = &[
    ("gofka-core", &["openssl-check"], IO),
    ("gofka-balance", &[], IO),
    ("gofka-groups", &["core"], IO),
    ("gofka-auth", &["core"], IO),
    ("gofka-mirror", &["core", "auth"], IO),
    ("gofka-schema", &[], IO),
    ("gofka-filter", &[], IO),
    ("gofka-registry", &["core", "auth", "schema"], IO),
    ("gofka-rest-format", &["core", "schema"], IO),
    ("gofka-storage", &["core"], NETWORK),
    ("gofka-tiered", &["core", "storage"], &["openraft", "kafka-protocol", "axum"]),
    ("gofka-raft", &["core", "auth", "balance", "mirror", "storage"], &["kafka-protocol", "axum"]),
    ("gofka-tls", &["core", "auth"], NETWORK),
    ("gofka-wire", &["core"], &["tokio", "openraft", "axum"]),
    ("gofka-faults", &["core", "wire"], &["openraft", "kafka-protocol"]),
    ("gofka-client", &["core", "auth", "wire"], &["openraft", "axum", "openssl", "rdkafka"]),
    (
        "gofka-admin",
        &[
            "core",
            "auth",
            "balance",
            "openssl-check",
            "client",
            "filter",
            "mirror",
            "schema",
            "tls",
            "wire",
        ],
        &["openraft", "axum", "rdkafka", "indicatif"],
    ),
    (
        "gofka-console",
        &["core", "auth", "admin", "balance", "client", "filter", "schema"],
        &["openraft", "rdkafka", "clap"],
    ),
    (
        "gofka-cli",
        &[
            "core", "auth", "admin", "balance", "client", "faults", "filter", "mirror", "schema",
            "tls", "wire",
        ],
        &["openraft"],
    ),
    (
        "gofka-config",
        &["auth", "core", "faults", "raft", "storage", "tiered", "tls"],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-node",
        &["auth", "config", "core", "raft", "registry", "storage", "tls", "wire"],
        ABOVE_THE_BROKER,
    ),
    ("gofka-replicas", &["core", "node", "raft", "storage", "tiered", "wire"], ABOVE_THE_BROKER),
    (
        "gofka-cluster",
        &["balance", "config", "core", "node", "raft", "replicas", "storage", "wire"],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-coordinators",
        &["cluster", "core", "groups", "node", "raft", "registry", "replicas", "storage", "wire"],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-services",
        &[
            "auth",
            "client",
            "cluster",
            "config",
            "coordinators",
            "core",
            "groups",
            "mirror",
            "node",
            "raft",
            "registry",
            "replicas",
            "schema",
            "storage",
            "tiered",
            "tls",
            "wire",
        ],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-assembly",
        &[
            "auth",
            "cluster",
            "config",
            "coordinators",
            "core",
            "faults",
            "groups",
            "node",
            "raft",
            "replicas",
            "services",
            "storage",
        ],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-requests",
        &[
            "assembly",
            "auth",
            "config",
            "coordinators",
            "core",
            "node",
            "raft",
            "replicas",
            "storage",
            "wire",
        ],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-api",
        &[
            "assembly",
            "auth",
            "balance",
            "cluster",
            "config",
            "coordinators",
            "core",
            "groups",
            "mirror",
            "node",
            "raft",
            "replicas",
            "requests",
            "services",
            "storage",
            "tiered",
            "wire",
        ],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-listeners",
        &[
            "api", "assembly", "auth", "cluster", "config", "core", "node", "raft", "replicas",
            "requests", "tls", "wire",
        ],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-rest",
        &[
            "assembly",
            "auth",
            "cluster",
            "coordinators",
            "core",
            "groups",
            "node",
            "raft",
            "registry",
            "replicas",
            "requests",
            "rest-format",
            "schema",
            "services",
            "wire",
        ],
        ABOVE_THE_BROKER,
    ),
    (
        "gofka-server",
        &[
            "api",
            "assembly",
            "auth",
            "cli",
            "cluster",
            "config",
            "console",
            "coordinators",
            "core",
            "faults",
            "features",
            "groups",
            "listeners",
            "mirror",
            "node",
            "raft",
            "registry",
            "replicas",
            "requests",
            "rest",
            "rest-format",
            "schema",
            "services",
            "storage",
            "tiered",
            "tls",
            "wire",
        ],
        &["openraft", "rdkafka", "openssl"],
    ),
    ("gofka-sim", &["core", "auth", "mirror", "raft", "storage", "tiered"], NETWORK),
    ("gofka-node-sim", &["core", "wire", "client", "sim-preload"], &[]),
    ("gofka-sim-preload", &[], &[]),
    ("compat-tests", &[], &[]),
];

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for (name, allowed, banned) in LAYERS {
        let Some(manifest) = files.iter().find(|file| file.package_name() == Some(name)) else {
            complaints.push(format!("tidy/layers.rs: the crate {name} does not exist"));
            continue;
        };
        let path = &manifest.path;
        for dependency in dependencies(&manifest.text) {
            let ours = dependency
                .strip_prefix("gofka-")
                .is_some_and(|name| name != FOR_TESTS && !allowed.contains(&name));
            if ours || banned.contains(&dependency) {
                complaints.push(format!("{path}: {name} must not depend on {dependency}"));
            }
        }
    }
    complaints
}

/// The names under every `dependencies` table.
fn dependencies(manifest: &str) -> Vec<&str> {
    let mut inside = false;
    let mut names = Vec::new();
    for line in manifest.lines() {
        if line.starts_with('[') {
            inside = line.ends_with("dependencies]");
        } else if inside && line.starts_with(|c: char| c.is_ascii_alphabetic()) {
            names.extend(line.split(['.', ' ', '=']).next());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dependency_through_a_wall_is_found() {
        let manifest =
            "name = \"gofka-core\"\n[dependencies]\nbytes.workspace = true\ntokio = \"1\"\n";
        let file =
            SourceFile { path: "crates/logic/core/Cargo.toml".into(), text: manifest.into() };
        let complaints = check(&[file]);
        assert!(
            complaints.iter().any(|c| c.contains("must not depend on tokio")),
            "{complaints:?}"
        );
        assert!(!complaints.iter().any(|c| c.contains("bytes")), "{complaints:?}");
    }
}
