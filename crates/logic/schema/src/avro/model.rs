//! The types of a schema and of its references, in one table.
//!
//! Types refer to each other by their position, so a recursive type needs no special case.

use std::collections::HashMap;
use std::sync::Arc;

use super::decimal::Decimal;
use super::json::{Json, JsonType};
use super::name::Name;
use super::time::Temporal;

/// A position in [`Model::types`].
pub(super) type TypeId = usize;

#[derive(Debug)]
pub(super) struct Model {
    pub(super) types: Vec<Type>,
    pub(super) root: TypeId,
    /// The size of the texts that the types come from.
    pub(super) text_bytes: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Type {
    pub(super) kind: Kind,
    /// The full name of a named type, or else a word such as `int` or `array`.
    pub(super) name: Name,
    pub(super) aliases: Vec<Name>,
    pub(super) logical: Option<Logical>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Primitive(Primitive),
    Array(TypeId),
    Map(TypeId),
    Union(Box<Union>),
    Record(Record),
    Enum(Enum),
    Fixed(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

/// The logical types that have a JSON form of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Logical {
    Decimal(Decimal),
    Temporal(Temporal),
    /// A UUID in a fixed type of 16 bytes.
    Uuid,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Union {
    pub(super) branches: Vec<TypeId>,
    /// The position of the branch with each [`Type::name`].
    pub(super) positions: HashMap<Arc<str>, usize>,
    /// The positions of the branches with each [`Type::json_type`].
    pub(super) by_json_type: [Vec<usize>; 6],
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) fields: Vec<Field>,
    pub(super) positions: HashMap<String, usize>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) type_id: TypeId,
    pub(super) aliases: Vec<String>,
    /// The default as it is written. It may not match the field's type.
    pub(super) default: Option<Json>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Enum {
    pub(super) symbols: Vec<String>,
    pub(super) positions: HashMap<String, usize>,
    pub(super) has_default: bool,
}

impl Model {
    /// The first part of the path to a field.
    pub(super) fn root_name(&self) -> &str {
        self.types[self.root].name.short()
    }
}

impl Primitive {
    pub(super) fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "null" => Self::Null,
            "boolean" => Self::Boolean,
            "int" => Self::Int,
            "long" => Self::Long,
            "float" => Self::Float,
            "double" => Self::Double,
            "bytes" => Self::Bytes,
            "string" => Self::String,
            _ => return None,
        })
    }
}

impl Type {
    /// The word `record`, `enum` or `fixed`, if this is a named type.
    pub(super) fn keyword(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Record(_) => Some("record"),
            Kind::Enum(_) => Some("enum"),
            Kind::Fixed(_) => Some("fixed"),
            _ => None,
        }
    }

    /// The type in a message, such as `int` or `record shop.Order`.
    pub(super) fn describe(&self) -> String {
        match self.keyword() {
            Some(keyword) => format!("{keyword} {}", self.name.full()),
            None => self.name.full().to_owned(),
        }
    }

    /// The JSON type that values usually decode to. NaN, for example, is an exception.
    pub(super) fn json_type(&self) -> JsonType {
        match (&self.kind, self.logical) {
            (_, Some(Logical::Temporal(_)))
            | (Kind::Primitive(Primitive::Bytes | Primitive::String), None)
            | (Kind::Enum(_) | Kind::Fixed(_), None | Some(Logical::Uuid)) => JsonType::String,
            (Kind::Primitive(Primitive::Null), _) => JsonType::Null,
            (Kind::Primitive(Primitive::Boolean), _) => JsonType::Bool,
            (Kind::Array(_), _) => JsonType::Array,
            (Kind::Map(_) | Kind::Record(_) | Kind::Union(_), _) => JsonType::Object,
            _ => JsonType::Number,
        }
    }
}

impl Union {
    pub(super) fn with_json_type(&self, json_type: JsonType) -> &[usize] {
        &self.by_json_type[json_type as usize]
    }

    /// The position of the only branch other than `null`, if there is exactly one.
    pub(super) fn only_value_branch(&self) -> Option<usize> {
        match (self.branches.len(), self.with_json_type(JsonType::Null)) {
            (1, []) => Some(0),
            (2, [null]) => Some(1 - null),
            _ => None,
        }
    }
}
