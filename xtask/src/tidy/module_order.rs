//! The order of the top-level modules of `gofka-server`: each imports only those that follow it.
//!
//! Tests do not count. `cycles.rs` finds the paths that a file names.

use std::collections::BTreeSet;

use super::{SourceFile, cycles};

/// From the top down.
const ORDER: &[&str] = &[
    "cli",
    "restore",
    "broker",
    "internal_listener",
    "http",
    "faults",
    "net",
    "api",
    "assembly",
    "mirror",
    "registry",
    "share",
    "tiered",
    "cluster",
    "coordinator",
    "replication",
    "security",
    "partition",
    "transport",
    "telemetry",
    "trace",
    "audit",
    "metrics",
    "client_quotas",
    "config",
    "logging",
    "wire",
    "quorum_runtime",
    "platform",
    "tasks",
    "log",
    "clock",
    "generated",
    "allocator",
];

pub(super) fn check(files: &[SourceFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        let module = cycles::module_path(&file.path).unwrap_or_default();
        let ["gofka-server", own, ..] = module[..] else { continue };
        let Some(rank) = ORDER.iter().position(|name| *name == own) else {
            complaints.push(format!("{}: add `{own}` to tidy/module_order.rs", file.path));
            continue;
        };
        let paths = cycles::paths(file);
        let imported: BTreeSet<&str> =
            paths.iter().filter_map(|path| top_module(module.len() - 1, path)).collect();
        for above in ORDER[..rank].iter().filter(|name| imported.contains(*name)) {
            complaints.push(format!(
                "{}: `{own}` must not import `{above}`, which is above it; move what they share \
                 down",
                file.path
            ));
        }
    }
    complaints
}

/// The top-level module that `path` names, if it leads through the crate's root. The path is
/// written in a module that is `depth` levels below the root.
fn top_module(depth: usize, path: &str) -> Option<&str> {
    let from_root = path.strip_prefix("crate::");
    let from_root = from_root.or_else(|| path.strip_prefix(&"super::".repeat(depth)))?;
    from_root.split([':', ' ']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complaints(path: &str, text: &str) -> Vec<String> {
        check(&[SourceFile { path: path.to_owned(), text: text.to_owned() }])
    }

    #[test]
    fn an_upward_import_is_reported_once_in_any_spelling() {
        for text in [
            "use crate::net::A;\nuse crate::net::B;",
            "use crate::{clock::Clock, net::{self, A}};",
            "use crate::net as network;",
            "pub use crate::net::A;",
            "use super::super::net::A;",
            "fn f() { crate::net::run(); }",
        ] {
            let found = complaints("gofka-server/src/security/a.rs", text);
            assert_eq!(found.len(), 1, "{text}");
            assert!(found[0].contains("`security` must not import `net`"), "{found:?}");
        }
    }

    #[test]
    fn super_leads_to_the_root_only_from_a_top_level_module() {
        assert_eq!(complaints("gofka-server/src/security/mod.rs", "use super::net::A;").len(), 1);
        assert!(complaints("gofka-server/src/security/a.rs", "use super::net::A;").is_empty());
    }

    #[test]
    fn downward_imports_comments_tests_and_other_crates_are_allowed() {
        for (path, text) in [
            ("gofka-server/src/net/a.rs", "use crate::{net::A, security::B};"),
            ("gofka-server/src/clock.rs", "/// See [`crate::net`]."),
            ("gofka-server/src/clock.rs", "#[cfg(test)]\nmod tests {\n    use crate::net::A;\n}"),
            ("gofka-server/src/security/tests.rs", "use crate::net::A;"),
            ("gofka-server/src/lib.rs", "pub use crate::net::A;"),
            ("crates/tools/cli/src/security/a.rs", "use crate::net::A;"),
        ] {
            assert!(complaints(path, text).is_empty(), "{path}: {text}");
        }
    }

    #[test]
    fn a_new_module_must_be_added_to_the_order() {
        let found = complaints("gofka-server/src/new/mod.rs", "");
        assert_eq!(found, ["gofka-server/src/new/mod.rs: add `new` to tidy/module_order.rs"]);
    }
}
