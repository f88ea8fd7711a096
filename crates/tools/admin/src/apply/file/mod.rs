//! Reads a cluster file, and checks all that needs no cluster. `docs/reference/cluster-file.md`
//! describes the format.

mod acls;
mod cluster;
mod quotas;
mod schemas;
#[cfg(test)]
mod tests;
mod topics;
mod users;

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use gofka_core::config::encoding;
use gofka_core::user_messages::plain;

use super::at_line;
use super::document::{self, Node, Value};
use crate::{Error, Result, fail};
pub(super) use acls::{AclEntry, RESOURCES};
pub(super) use cluster::{ClusterEntry, access_name};
pub(super) use quotas::{DEFAULT_ENTITY, ENTITY_FIELDS, Quota, entity_name};
pub(super) use schemas::Schema;
pub(super) use topics::Queue;
pub use topics::{Records, Setting, Settings, Topic};
pub use users::{Password, User};

/// More records belong in a `records_file`, which has no limit.
const BYTES_MAX: usize = 16 << 20;
/// The files of a directory that are read.
const EXTENSIONS: [&str; 4] = ["yaml", "yml", "toml", "json"];

/// What a cluster should have. Has no `Debug`, because it contains passwords.
#[derive(Default)]
pub struct ClusterFile {
    /// For messages, and as the base of relative paths.
    pub path: PathBuf,
    /// Includes the topics that the queues need.
    pub topics: Vec<Topic>,
    pub users: Vec<User>,
    /// Entries that are valid, but probably not meant as they are written.
    pub warnings: Vec<String>,
    pub(super) cluster: Option<ClusterEntry>,
    /// Includes the entries of `groups`.
    pub(super) queues: Vec<Queue>,
    pub(super) acls: Vec<AclEntry>,
    pub(super) quotas: Vec<Quota>,
    pub(super) schemas: Vec<Schema>,
}

impl ClusterFile {
    /// Reads a file, or all files of a directory as one. The path `-` means standard input.
    pub fn read(path: &Path) -> Result<Self> {
        let file = if path.is_dir() {
            Self::read_directory(path)
        } else {
            read_text(path, BYTES_MAX).and_then(|text| Self::parse(&text, path))
        };
        file.map_err(|error| error.after(format_args!("{}: ", path.display())))
    }

    fn read_directory(path: &Path) -> Result<Self> {
        let mut all = Self { path: path.to_owned(), ..Self::default() };
        let mut room = BYTES_MAX;

        for name in file_names(path)? {
            let in_file = |error: Error| error.after(format_args!("{name}: "));
            let text = read_text(&path.join(&name), room).map_err(in_file)?;
            room = room.saturating_sub(text.len());

            let mut root = document::parse(&text).map_err(in_file)?;
            // Each value has a copy of its line, and a command reads only one directory.
            root.set_file(name.leak());
            all.add(root)?;
        }
        all.complete()
    }

    /// Opens no other file.
    pub(super) fn parse(text: &str, path: &Path) -> Result<Self> {
        let mut file = Self { path: path.to_owned(), ..Self::default() };
        file.add(document::parse(text)?)?;
        file.complete()
    }

    fn add(&mut self, mut root: Node) -> Result<()> {
        if let Value::Table(members) = &mut root.value {
            // A place for anchors, as in compose files.
            members.retain(|(name, _)| !name.starts_with("x-"));
        }
        let known = ["cluster", "topics", "queues", "groups", "users", "acls", "quotas", "schemas"];
        let fields = root.fields("the file", &known)?;

        if let Some(node) = fields.get("cluster")
            && let Some(first) = self.cluster.replace(ClusterEntry::parse(node)?)
        {
            return Err(node.error(format!("cluster is also in {}; keep only one", first.line)));
        }

        let warnings = &mut self.warnings;
        self.topics.extend(each(fields.list("topics")?, Topic::parse)?);
        self.queues.extend(each(fields.list("queues")?, |node| Queue::parse(node, warnings))?);
        self.queues.extend(each(fields.list("groups")?, Queue::parse_group)?);
        self.users.extend(each(fields.list("users")?, User::parse)?);
        self.acls.extend(each(fields.list("acls")?, |node| AclEntry::parse(node, warnings))?);
        self.quotas.extend(each(fields.list("quotas")?, |node| Quota::parse(node, warnings))?);
        self.schemas.extend(each(fields.list("schemas")?, Schema::parse)?);
        Ok(())
    }

    fn complete(mut self) -> Result<Self> {
        for queue in &self.queues {
            queue.add_topics(&mut self.topics)?;
        }

        self.check_repetitions()?;
        Ok(self)
    }

    fn check_repetitions(&self) -> Result<()> {
        let topic = "topic, or one that differs only in . and _,";
        let topics =
            self.topics.iter().map(|entry| (topic, entry.name.replace('.', "_"), entry.line));
        let queues =
            self.queues.iter().map(|entry| ("queue or group", entry.group.clone(), entry.line));
        let users = self.users.iter().map(|entry| ("user", entry.name.clone(), entry.line));
        let quotas = self.quotas.iter().map(|entry| ("quota", entry.name(), entry.line));
        let mut lines = HashMap::new();
        for (kind, name, line) in topics.chain(queues).chain(users).chain(quotas) {
            if let Some(first) = lines.insert((kind, name), line) {
                let why = format!("the same {kind} is in {first}; keep only one");
                return Err(at_line(line, why));
            }
        }
        Ok(())
    }

    /// Moves the users, ACLs and quotas to a file of their own.
    pub fn take_access_rules(&mut self) -> Self {
        Self {
            path: self.path.clone(),
            users: std::mem::take(&mut self.users),
            acls: std::mem::take(&mut self.acls),
            quotas: std::mem::take(&mut self.quotas),
            ..Self::default()
        }
    }

    /// Removes `enforce_acls` and `anonymous_access`, and returns whether there were any.
    pub fn drop_cluster_access(&mut self) -> bool {
        let Some(cluster) = &mut self.cluster else { return false };

        let had_rules = cluster.has_access_rules();
        cluster.enforces_acls = None;
        cluster.anonymous_access = None;
        had_rules
    }

    /// Whether it has users, ACLs or quotas.
    pub(super) fn has_access_rules(&self) -> bool {
        !self.users.is_empty() || self.has_acls() || !self.quotas.is_empty()
    }

    pub fn is_empty(&self) -> bool {
        self.cluster.is_none()
            && self.topics.is_empty()
            && self.queues.is_empty()
            && !self.has_access_rules()
            && !self.has_schemas()
    }

    pub fn has_acls(&self) -> bool {
        !self.acls.is_empty()
    }

    pub fn has_schemas(&self) -> bool {
        !self.schemas.is_empty()
    }

    /// A path in the file, which is relative to the file's directory.
    pub fn resolve(&self, path: &Path) -> PathBuf {
        if self.path.is_dir() {
            return self.path.join(path);
        }
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }
}

/// The names of the cluster files in `directory`, sorted.
fn file_names(directory: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory).map_err(|error| plain(&error))? {
        let entry = entry.map_err(|error| plain(&error))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let extension = name.rsplit_once('.').map(|(_, end)| end.to_ascii_lowercase());

        // Editors and Kubernetes keep their own files under names with a leading dot.
        if !name.starts_with('.') && extension.is_some_and(|end| EXTENSIONS.contains(&&*end)) {
            names.push(name);
        }
    }

    if names.is_empty() {
        return fail!("the directory has no file that ends with .yaml, .yml, .toml or .json");
    }
    names.sort();
    Ok(names)
}

fn read_text(path: &Path, bytes_max: usize) -> Result<String> {
    let bytes = if path.as_os_str() == "-" {
        read_up_to(&mut io::stdin(), bytes_max)
    } else {
        File::open(path).and_then(|mut file| read_up_to(&mut file, bytes_max))
    };

    let bytes = bytes.map_err(|error| plain(&error))?;
    if bytes.len() > bytes_max {
        return fail!(
            "a file or a directory may have at most {} MiB; move records and schemas to files of \
             their own",
            BYTES_MAX >> 20
        );
    }
    Ok(encoding::text(&bytes))
}

fn each<T>(nodes: &[Node], parse: impl FnMut(&Node) -> Result<T>) -> Result<Vec<T>> {
    nodes.iter().map(parse).collect()
}

/// Returns one byte more than `limit` if the input is longer.
fn read_up_to(input: &mut dyn Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
