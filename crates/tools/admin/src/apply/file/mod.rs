//! Reads a cluster file, and checks all that needs no cluster. `docs/reference/cluster-file.md`
//! describes the format.

mod acls;
mod quotas;
mod schemas;
#[cfg(test)]
mod tests;
mod topics;
mod users;

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use gofka_core::config::encoding;
use gofka_core::user_messages::plain;

use super::at_line;
use super::document::{self, Node, Value};
use crate::{Result, fail};
pub(super) use acls::{AclEntry, RESOURCES};
pub(super) use quotas::{DEFAULT_ENTITY, ENTITY_FIELDS, Quota};
pub(super) use schemas::Schema;
pub(super) use topics::Queue;
pub use topics::{Records, Setting, Settings, Topic};
pub use users::{Password, User};

/// More records belong in a `records_file`, which has no limit.
const BYTES_MAX: usize = 16 << 20;

/// What a cluster should have. Has no `Debug`, because it contains passwords.
#[derive(Default)]
pub struct ClusterFile {
    /// For messages, and as the base of relative paths.
    pub path: PathBuf,
    /// Includes the topics that the queues need.
    pub topics: Vec<Topic>,
    pub users: Vec<User>,
    pub(super) queues: Vec<Queue>,
    pub(super) acls: Vec<AclEntry>,
    pub(super) quotas: Vec<Quota>,
    pub(super) schemas: Vec<Schema>,
}

impl ClusterFile {
    /// The path `-` means standard input.
    pub fn read(path: &Path) -> Result<Self> {
        let bytes = if path.as_os_str() == "-" {
            read_up_to(&mut io::stdin(), BYTES_MAX)
        } else {
            File::open(path).and_then(|mut file| read_up_to(&mut file, BYTES_MAX))
        };
        let file = match bytes {
            Err(error) => Err(plain(&error).into()),
            Ok(bytes) if bytes.len() > BYTES_MAX => fail!(
                "the file may have at most {} MiB; move records and schemas to files of their own",
                BYTES_MAX >> 20
            ),
            Ok(bytes) => Self::parse(&encoding::text(&bytes), path),
        };
        file.map_err(|error| error.after(format_args!("{}: ", path.display())))
    }

    /// Opens no other file.
    pub(super) fn parse(text: &str, path: &Path) -> Result<Self> {
        let mut root = document::parse(text)?;
        if let Value::Table(members) = &mut root.value {
            // A place for anchors, as in compose files.
            members.retain(|(name, _)| !name.starts_with("x-"));
        }
        let lists = ["topics", "queues", "users", "acls", "quotas", "schemas"];
        let fields = root.fields("the file", &lists)?;
        let mut file = Self {
            path: path.to_owned(),
            topics: each(fields.list("topics")?, Topic::parse)?,
            queues: each(fields.list("queues")?, Queue::parse)?,
            users: each(fields.list("users")?, User::parse)?,
            acls: each(fields.list("acls")?, AclEntry::parse)?,
            quotas: each(fields.list("quotas")?, Quota::parse)?,
            schemas: each(fields.list("schemas")?, Schema::parse)?,
        };
        for queue in &file.queues {
            queue.add_topics(&mut file.topics)?;
        }
        file.check_repetitions()?;
        Ok(file)
    }

    fn check_repetitions(&self) -> Result<()> {
        let topic = "topic, or one that differs only in . and _,";
        let topics =
            self.topics.iter().map(|entry| (topic, entry.name.replace('.', "_"), entry.line));
        let queues = self.queues.iter().map(|entry| ("queue", entry.group.clone(), entry.line));
        let users = self.users.iter().map(|entry| ("user", entry.name.clone(), entry.line));
        let quotas = self.quotas.iter().map(|entry| ("quota", entry.name(), entry.line));
        let mut lines = HashMap::new();
        for (kind, name, line) in topics.chain(queues).chain(users).chain(quotas) {
            if let Some(first) = lines.insert((kind, name), line) {
                let why = format!("the same {kind} is in line {first}; keep only one");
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

    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
            && self.users.is_empty()
            && self.queues.is_empty()
            && self.quotas.is_empty()
            && !self.has_acls()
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
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }
}

fn each<T>(nodes: &[Node], parse: fn(&Node) -> Result<T>) -> Result<Vec<T>> {
    nodes.iter().map(parse).collect()
}

/// Returns one byte more than `limit` if the input is longer.
fn read_up_to(input: &mut dyn Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
