//! The kinds of files that a node writes, from a listing of its data directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use compat_tests::partition_files::has_extension;

pub(super) const METADATA: &str = "__cluster_metadata-0";
/// Takes the place of the topic for files that belong to no partition.
pub(super) const NODE: &str = "node";

/// The contents of files, by their paths within the data directory.
pub(super) type Listing = BTreeMap<PathBuf, Vec<u8>>;

/// What damage to a file may cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Nothing.
    Derived,
    /// A single node may lose records, which it must name.
    Records,
    /// The node may refuse to start, with advice that works.
    Essential,
}

/// A file or a partition's directory that the matrix damages.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) topic: String,
    /// A name without offsets, such as `middle.index`.
    pub(super) kind: String,
    pub(super) path: PathBuf,
    pub(super) role: Role,
}

/// Reads all files, except those that the node is about to rename or remove.
pub(super) fn read(data_dir: &Path) -> Listing {
    let mut listing = Listing::new();
    let mut directories = vec![data_dir.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).expect("a directory") {
            let path = entry.expect("an entry").path();
            if has_extension(&path, "tmp") || has_extension(&path, "deleted") {
                continue;
            }

            if path.is_dir() {
                directories.push(path);
            } else if let Ok(bytes) = fs::read(&path) {
                listing.insert(path.strip_prefix(data_dir).expect("a prefix").to_owned(), bytes);
            }
        }
    }
    listing
}

/// One file of each kind in each directory. Panics at a file of an unknown kind.
pub(super) fn targets(listing: &Listing) -> Vec<Target> {
    let mut targets = Vec::new();
    for path in listing.keys() {
        let text = path.to_str().expect("UTF-8");
        let (directory, name) = text.rsplit_once('/').unwrap_or(("", text));
        let extension = if name.starts_with("0000") { name.rsplit('.').next() } else { None };
        let role = role(directory, extension.unwrap_or(name));

        let mut kind = name.to_owned();
        if let Some(extension) = extension {
            let Some(position) = position(listing, path, extension) else { continue };
            kind = format!("{position}.{extension}");
        }
        if directory == METADATA {
            kind = format!("metadata-{kind}");
        }

        let topic = match directory.rsplit_once('-') {
            Some((topic, _)) if directory != METADATA => topic,
            _ => NODE,
        };
        targets.push(Target { topic: topic.into(), kind, path: path.clone(), role });
        if name == "partition.metadata" && topic != NODE {
            targets.push(Target {
                topic: topic.into(),
                kind: "directory".into(),
                path: directory.into(),
                role: Role::Records,
            });
        }
    }
    targets
}

/// `name` is only the extension if the file is named after an offset.
fn role(directory: &str, name: &str) -> Role {
    match (directory, name) {
        ("", "meta.properties" | ".gofka_journal_0" | ".gofka_journal_1")
        | (METADATA, "log" | "checkpoint" | "quorum-state" | "purged" | "rollback-evidence") => {
            Role::Essential
        }
        (_, "log") => Role::Records,
        (METADATA, "committed" | "reserve")
        | (
            "",
            ".lock"
            | ".kafka_cleanshutdown"
            | ".gofka_registration"
            | ".gofka_incarnation"
            | ".gofka_summaries"
            | ".gofka_segments"
            | ".gofka_new_segments"
            | "recovery-point-offset-checkpoint"
            | "log-start-offset-checkpoint"
            | "replication-offset-checkpoint"
            | "cleaner-offset-checkpoint",
        )
        | (
            _,
            "index"
            | "timeindex"
            | "txnindex"
            | "snapshot"
            | "leader-epoch-checkpoint"
            | "partition.metadata"
            | ".gofka_manifest",
        ) => Role::Derived,
        _ => panic!("{directory}/{name} is a file of an unknown kind; add it to {}", file!()),
    }
}

/// Whether a file is the first, the middle or the last one with its extension in its directory.
fn position(listing: &Listing, path: &Path, extension: &str) -> Option<&'static str> {
    let siblings = listing.keys().filter(|other| other.parent() == path.parent());
    let siblings: Vec<_> = siblings.filter(|other| has_extension(other, extension)).collect();

    let positions = [(siblings.len() - 1, "last"), (0, "first"), (siblings.len() / 2, "middle")];
    positions.into_iter().find(|(index, _)| siblings[*index] == path).map(|(_, name)| name)
}
