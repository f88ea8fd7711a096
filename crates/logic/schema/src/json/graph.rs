//! A schema as a graph of subschemas, with the keywords of draft 2020-12 and without references.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{BitAnd, BitOr};

use serde_json::{Map, Value};

/// The position of a subschema in its graph.
pub(super) type Id = usize;

/// The subschemas of a schema and of its imports.
pub(super) type Graph = Vec<Node>;

/// The schema itself.
pub(super) const ROOT: Id = 0;

/// A set of JSON types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Types(u8);

impl Types {
    pub(super) const NONE: Self = Self(0);
    const NULL: Self = Self(1);
    const BOOLEAN: Self = Self(2);
    const INTEGER: Self = Self(4);
    /// Integers and fractions.
    pub(super) const NUMBER: Self = Self(4 | 8);
    pub(super) const STRING: Self = Self(16);
    pub(super) const ARRAY: Self = Self(32);
    pub(super) const OBJECT: Self = Self(64);
    pub(super) const ALL: Self = Self(127);

    const NAMED: [(&'static str, Self); 7] = [
        ("object", Self::OBJECT),
        ("array", Self::ARRAY),
        ("string", Self::STRING),
        ("number", Self::NUMBER),
        ("integer", Self::INTEGER),
        ("boolean", Self::BOOLEAN),
        ("null", Self::NULL),
    ];

    pub(super) fn from_name(name: &str) -> Option<Self> {
        Self::NAMED.into_iter().find(|named| named.0 == name).map(|named| named.1)
    }

    pub(super) fn of(value: &Value) -> Self {
        match value {
            Value::Null => Self::NULL,
            Value::Bool(_) => Self::BOOLEAN,
            Value::Number(number) if number.as_f64().is_some_and(|n| n.fract() == 0.0) => {
                Self::INTEGER
            }
            Value::Number(_) => Self::NUMBER,
            Value::String(_) => Self::STRING,
            Value::Array(_) => Self::ARRAY,
            Value::Object(_) => Self::OBJECT,
        }
    }

    pub(super) fn contains(self, other: Self) -> bool {
        self & other == other
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self & other != Self::NONE
    }

    /// The types in this set with their names. `integer` appears only without `number`.
    pub(super) fn split(self) -> impl Iterator<Item = (&'static str, Self)> {
        Self::NAMED.into_iter().filter(move |&(_, one)| {
            self.contains(one) && !(one == Self::INTEGER && self.contains(Self::NUMBER))
        })
    }

    pub(super) fn names(self) -> Vec<&'static str> {
        self.split().map(|(name, _)| name).collect()
    }
}

impl Default for Types {
    fn default() -> Self {
        Self::ALL
    }
}

impl BitAnd for Types {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for Types {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// One subschema. The default accepts every value, and the schema `false` has no types.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Node {
    pub(super) types: Types,
    /// The values that `enum` and `const` allow, as canonical JSON.
    pub(super) values: Option<BTreeSet<String>>,
    /// The types of `values`.
    pub(super) value_types: Types,
    /// The bounds, `multipleOf`, `pattern`, `format` and `uniqueItems`.
    pub(super) assertions: Map<String, Value>,
    pub(super) required: BTreeSet<String>,
    pub(super) dependent_required: BTreeMap<String, BTreeSet<String>>,
    pub(super) dependent_schemas: BTreeMap<String, Id>,
    pub(super) properties: BTreeMap<String, Id>,
    pub(super) pattern_properties: BTreeMap<String, Id>,
    pub(super) prefix_items: Vec<Id>,
    /// The keywords that hold one subschema, such as `items` and `not`.
    pub(super) children: Vec<(&'static str, Id)>,
    /// The members of `allOf`, and the target of `$ref`.
    pub(super) all_of: Vec<Id>,
    pub(super) any_of: Vec<Id>,
    pub(super) one_of: Vec<Id>,
    pub(super) has_default: bool,
    /// Whether a reference leads here. Every other subschema has at most one parent.
    pub(super) is_target: bool,
}

impl Node {
    pub(super) fn child(&self, keyword: &str) -> Option<Id> {
        self.children.iter().find(|child| child.0 == keyword).map(|child| child.1)
    }

    /// Whether a keyword other than `allOf`, `anyOf` and `oneOf` restricts values.
    pub(super) fn has_keywords(&self) -> bool {
        self.types != Types::ALL
            || self.values.is_some()
            || !(self.assertions.is_empty()
                && self.required.is_empty()
                && self.dependent_required.is_empty()
                && self.dependent_schemas.is_empty()
                && self.properties.is_empty()
                && self.pattern_properties.is_empty()
                && self.prefix_items.is_empty()
                && self.children.is_empty())
    }

    /// The subschemas that may apply to the same value as this one, except that of `not`.
    pub(super) fn in_place(&self) -> impl Iterator<Item = Id> {
        let combined = self.all_of.iter().chain(&self.any_of).chain(&self.one_of);
        let conditional = ["if", "then", "else"].into_iter().filter_map(|name| self.child(name));
        combined.chain(self.dependent_schemas.values()).copied().chain(conditional)
    }
}
