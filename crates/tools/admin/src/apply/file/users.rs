//! The entries of `users`, and the sources of their passwords.

use std::fs::File;
use std::path::PathBuf;

use gofka_core::config::encoding;
use gofka_core::secrets::shown_path;
use gofka_core::user_messages::plain;

use super::{ClusterFile, read_up_to};
use crate::Result;
use crate::apply::document::{Node, Value};
use crate::apply::{Line, at_line};
use crate::users::permissions::Permissions;
use crate::users::{PASSWORD_BYTES_MAX, check_password, check_spelling};

/// Has no `Debug`, because it may contain a password.
pub struct User {
    pub line: Line,
    pub name: String,
    pub password: Option<Password>,
    pub permissions: Permissions,
}

pub enum Password {
    Text(String),
    File(PathBuf),
    Variable(String),
}

impl User {
    pub(super) fn parse(node: &Node) -> Result<Self> {
        let known = [
            "name",
            "password",
            "password_file",
            "password_env",
            "topics",
            "groups",
            "transactional_ids",
            "subjects",
            "read",
            "write",
            "metrics",
            "admin",
        ];
        let fields = node.fields("a user", &known)?;
        let name = fields.required("name")?;
        check_spelling(&name).map_err(|error| node.error(error))?;
        let file = fields.text("password_file")?;
        let password = match (fields.get("password"), file, fields.text("password_env")?) {
            (None, None, None) => None,
            (Some(Node { value: Value::Text(text), .. }), None, None) => {
                Some(Password::Text(text.clone()))
            }
            (Some(other), None, None) => return Err(other.error("a password must be in quotes")),
            (None, Some(path), None) => Some(Password::File(path.into())),
            (None, None, Some(variable)) => Some(Password::Variable(variable)),
            _ => {
                return Err(node.error("give only one of password, password_file and password_env"));
            }
        };
        let permissions = Permissions {
            topics: fields.names("topics")?,
            groups: fields.names("groups")?,
            transactional_ids: fields.names("transactional_ids")?,
            subjects: fields.names("subjects")?,
            read: fields.flag("read")?,
            write: fields.flag("write")?,
            metrics: fields.flag("metrics")?,
            admin: fields.flag("admin")?,
        };
        if !permissions.topics.is_empty() && !permissions.read && !permissions.write {
            return Err(node.error("a user's topics require that read, write or both are true"));
        }
        permissions.acls(&name, false).map_err(|why| node.error(why))?;
        Ok(Self { line: node.line, name, password, permissions })
    }

    /// A user with all permissions that is in no file.
    pub fn administrator(name: &str) -> Self {
        let permissions = Permissions { admin: true, ..Permissions::default() };
        Self { line: Line::default(), name: name.to_owned(), password: None, permissions }
    }

    pub fn is_administrator(&self) -> bool {
        self.permissions.admin
    }

    /// The password from its source, if the entry names one.
    pub fn read_password(&self, file: &ClusterFile) -> Result<Option<String>> {
        let password = self.password.as_ref().map(|source| source.read(file)).transpose();
        password.map_err(|error| at_line(self.line, error.after(format!("user {}: ", self.name))))
    }
}

impl Password {
    /// Whether the file or the variable exists.
    pub fn is_present(&self, file: &ClusterFile) -> bool {
        match self {
            Self::Text(_) => true,
            Self::File(path) => file.resolve(path).exists(),
            Self::Variable(name) => std::env::var_os(name).is_some(),
        }
    }

    /// The errors allow for a password that was written in the place of its source.
    fn read(&self, file: &ClusterFile) -> Result<String> {
        let bytes = match self {
            Self::Text(text) => text.clone().into_bytes(),
            Self::File(path) => File::open(file.resolve(path))
                .and_then(|mut input| read_up_to(&mut input, PASSWORD_BYTES_MAX))
                .map_err(|error| {
                    format!("password_file {}: {}", shown_path(path), plain(&error))
                })?,
            Self::Variable(name) => std::env::var_os(name)
                .ok_or("the variable in password_env is not set; set it, and name it without a $")?
                .into_encoded_bytes(),
        };
        let text = encoding::text(&bytes);
        // Editors and `echo` add a trailing newline.
        let text = text.strip_suffix('\n').unwrap_or(&text);
        let text = text.strip_suffix('\r').unwrap_or(text);
        check_password(text, bytes.len())?;
        Ok(text.to_owned())
    }
}
