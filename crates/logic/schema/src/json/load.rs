//! Checks the keywords of each subschema, and builds the graph.
//!
//! A keyword that the draft does not know is ignored. A queue takes the place of recursion, so a
//! chain of references may have any length.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ptr;

use jsonschema::Draft;
use serde_json::{Value, json};

use super::graph::{Graph, Id, Node, Types};
use super::messages::{quoted, shortened};
use super::patterns;
use super::references::{Documents, Place};
use super::tree::{Json, Layout};
use crate::limits::TOTAL_BYTES_MAX;
use crate::types::InvalidSchema;

/// The number of subschemas in a schema, with those of its imports that it uses.
const SUBSCHEMAS_MAX: usize = 200_000;

/// The keywords that hold one subschema, with the draft that introduced each.
const CHILD_KEYWORDS: [(&str, Draft); 9] = [
    ("additionalProperties", Draft::Draft4),
    ("not", Draft::Draft4),
    ("contains", Draft::Draft6),
    ("propertyNames", Draft::Draft6),
    ("if", Draft::Draft7),
    ("then", Draft::Draft7),
    ("else", Draft::Draft7),
    ("unevaluatedItems", Draft::Draft201909),
    ("unevaluatedProperties", Draft::Draft201909),
];

type Loaded<T> = Result<T, InvalidSchema>;

pub(super) fn graph(main: &Json, imports: &[(&str, Json)]) -> Loaded<Graph> {
    let documents = Documents::new(main, imports)?;
    let place = documents.root();
    let mut loader = Loader {
        documents,
        place,
        queue: Vec::new(),
        ids: HashMap::new(),
        targets: Vec::new(),
        value_bytes: 0,
    };
    loader.enqueue(place)?;
    let mut graph = Graph::new();
    while let Some(&place) = loader.queue.get(graph.len()) {
        loader.place = place;
        graph.push(loader.node()?);
    }
    for target in loader.targets {
        graph[target].is_target = true;
    }
    Ok(graph)
}

struct Loader<'a> {
    documents: Documents<'a>,
    /// The subschema that is being read.
    place: Place<'a>,
    /// All subschemas that were found, by their id.
    queue: Vec<Place<'a>>,
    ids: HashMap<*const Json, Id>,
    targets: Vec<Id>,
    /// The size of all values of `enum` and `const`. A `$ref` can lead into such a value, so one
    /// part of the text can count many times.
    value_bytes: usize,
}

impl<'a> Loader<'a> {
    fn node(&mut self) -> Loaded<Node> {
        let mut node = Node::default();
        let object = match self.place.json {
            Json::Object(object) => object,
            Json::Bool(true) => return Ok(node),
            Json::Bool(false) => return Ok(Node { types: Types::NONE, ..node }),
            other => return Err(self.invalid(other, "a schema must be an object or a boolean")),
        };
        let draft = self.documents.draft(self.place);
        let only_reference = draft <= Draft::Draft7 && object.get("$ref").is_some();
        for (keyword, value) in object.members() {
            match keyword {
                "default" => node.has_default = true,
                "$ref" => node.all_of.push(self.reference(value, Documents::target)?),
                "definitions" | "$defs" if matches!(value, Json::Object(_)) => {
                    self.named_schemas(value)?;
                }
                _ if only_reference => {}
                _ => {
                    self.read_subschemas(&mut node, keyword, value, draft)?;
                    self.read_assertion(&mut node, keyword, value, draft)?;
                }
            }
        }
        // What `if` has matched counts as evaluated.
        let users = ["then", "else", "unevaluatedItems", "unevaluatedProperties"];
        if node.child("if").is_none() || users.iter().all(|it| node.child(it).is_none()) {
            node.children.retain(|(keyword, _)| !matches!(*keyword, "if" | "then" | "else"));
        }
        // In draft 4, `exclusiveMinimum: true` changes the meaning of `minimum`.
        for (flag, bound) in [("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")] {
            if matches!(object.get(flag), Some(Json::Bool(true)))
                && let Some(limit) = node.assertions.remove(bound)
            {
                node.assertions.insert(flag.to_owned(), limit);
            }
        }
        Ok(node)
    }

    fn read_subschemas(
        &mut self,
        node: &mut Node,
        keyword: &str,
        value: &'a Json,
        draft: Draft,
    ) -> Loaded<()> {
        let recent = draft >= Draft::Draft201909;
        let items_is_tuple = matches!(self.place.json.get("items"), Some(Json::Array(_)));
        match keyword {
            "$dynamicRef" | "$recursiveRef" if recent => {
                node.all_of.push(self.reference(value, Documents::dynamic_target)?);
            }
            "allOf" => node.all_of.extend(self.schemas(value)?),
            "anyOf" | "oneOf" if matches!(value, Json::Array(items) if items.is_empty()) => {
                return Err(self.invalid(value, "the array needs at least one schema"));
            }
            "anyOf" => node.any_of = self.schemas(value)?,
            "oneOf" => node.one_of = self.schemas(value)?,
            "properties" => node.properties = self.named_schemas(value)?,
            "patternProperties" => {
                node.pattern_properties = self.named_schemas(value)?;
                for pattern in node.pattern_properties.keys() {
                    patterns::check_syntax(pattern).map_err(|why| self.invalid(value, &why))?;
                }
            }
            "items" if items_is_tuple => node.prefix_items = self.schemas(value)?,
            "prefixItems" if draft >= Draft::Draft202012 => {
                node.prefix_items = self.schemas(value)?;
            }
            "additionalItems" if !items_is_tuple => {}
            "items" | "additionalItems" => node.children.push(("items", self.schema(value)?)),
            "dependentRequired" | "dependentSchemas" if !recent => {}
            "dependencies" | "dependentRequired" | "dependentSchemas" => {
                for (name, dependency) in self.members(value)? {
                    if matches!(dependency, Json::Array(_)) {
                        node.dependent_required.insert(name.to_owned(), self.names(dependency)?);
                    } else {
                        node.dependent_schemas.insert(name.to_owned(), self.schema(dependency)?);
                    }
                }
            }
            _ => {
                let known = |&(name, since): &(&str, Draft)| name == keyword && draft >= since;
                if let Some((name, _)) = CHILD_KEYWORDS.into_iter().find(known) {
                    node.children.push((name, self.schema(value)?));
                }
            }
        }
        Ok(())
    }

    fn read_assertion(
        &mut self,
        node: &mut Node,
        keyword: &str,
        value: &'a Json,
        draft: Draft,
    ) -> Loaded<()> {
        match (keyword, value) {
            ("type", _) => node.types = self.types(value)?,
            ("required", _) => node.required = self.names(value)?,
            ("enum", _) => self.restrict_values(node, self.items(value)?)?,
            ("const", _) if draft >= Draft::Draft6 => {
                self.restrict_values(node, std::slice::from_ref(value))?;
            }
            ("pattern", _) => {
                let pattern = self.string(value)?;
                patterns::check_syntax(pattern).map_err(|why| self.invalid(value, &why))?;
                node.assertions.insert(keyword.to_owned(), pattern.into());
            }
            // From draft 2019-09 on, `format` is only an annotation.
            ("format", Json::String(_)) if draft <= Draft::Draft7 => {
                node.assertions.insert(keyword.to_owned(), value.to_value());
            }
            ("exclusiveMinimum" | "exclusiveMaximum", Json::Bool(_))
            | ("uniqueItems", Json::Bool(false)) => {}
            ("minContains" | "maxContains", _) if draft >= Draft::Draft201909 => {
                node.assertions.insert(keyword.to_owned(), self.checked("minItems", value)?);
            }
            (
                "minimum" | "maximum" | "exclusiveMinimum" | "exclusiveMaximum" | "multipleOf"
                | "minLength" | "maxLength" | "minItems" | "maxItems" | "uniqueItems"
                | "minProperties" | "maxProperties",
                _,
            ) => {
                node.assertions.insert(keyword.to_owned(), self.checked(keyword, value)?);
            }
            _ => {}
        }
        Ok(())
    }

    /// Applies `enum` or `const`. With both, a value must satisfy both.
    fn restrict_values(&mut self, node: &mut Node, allowed: &[Json]) -> Loaded<()> {
        let mut texts: BTreeSet<_> = allowed.iter().map(|x| x.print(Layout::Canonical)).collect();
        self.value_bytes += texts.iter().map(String::len).sum::<usize>();
        if self.value_bytes > TOTAL_BYTES_MAX {
            return Err(InvalidSchema::TooLarge(format!(
                "the values of enum and const exceed the limit of {TOTAL_BYTES_MAX} bytes"
            )));
        }
        let types = allowed.iter().fold(Types::NONE, |all, x| all | Types::of(&x.to_value()));
        node.value_types = node.value_types & types;
        if let Some(earlier) = &node.values {
            texts.retain(|text| earlier.contains(text));
        }
        node.values = Some(texts);
        Ok(())
    }

    /// The value, if the meta-schema allows it for `keyword`.
    fn checked(&self, keyword: &str, value: &Json) -> Loaded<Value> {
        match jsonschema::draft7::meta::validate(&json!({ keyword: value.to_value() })) {
            Ok(()) => Ok(value.to_value()),
            Err(error) => Err(self.invalid(value, &shortened(&error.to_string()))),
        }
    }

    fn types(&self, value: &'a Json) -> Loaded<Types> {
        let names = match value {
            Json::Array(names) if !names.is_empty() => &**names,
            _ => std::slice::from_ref(value),
        };
        names.iter().try_fold(Types::NONE, |types, name| {
            let one = name.as_str().and_then(Types::from_name).ok_or_else(|| {
                let why = format!(
                    "{} is not a type. Use object, array, string, number, integer, boolean or null",
                    shortened(&name.print(Layout::Compact))
                );
                self.invalid(value, &why)
            })?;
            Ok(types | one)
        })
    }

    fn reference(
        &mut self,
        value: &'a Json,
        find: fn(&Documents<'a>, Place<'a>, &str) -> Option<Place<'a>>,
    ) -> Loaded<Id> {
        let reference = self.string(value)?;
        let Some(target) = find(&self.documents, self.place, reference) else {
            let why = format!(
                "{} is neither in the schema nor in its references. Correct it, or add a reference \
                 with that name. The registry never opens a URL or a file",
                quoted(reference)
            );
            return Err(self.invalid(value, &why));
        };
        let id = self.enqueue(target)?;
        self.targets.push(id);
        Ok(id)
    }

    fn enqueue(&mut self, place: Place<'a>) -> Loaded<Id> {
        let id = *self.ids.entry(ptr::from_ref(place.json)).or_insert(self.queue.len());
        if id == SUBSCHEMAS_MAX {
            let why = format!("the schema exceeds the limit of {SUBSCHEMAS_MAX} subschemas");
            return Err(InvalidSchema::TooLarge(why));
        }
        if id == self.queue.len() {
            self.queue.push(place);
        }
        Ok(id)
    }

    fn schema(&mut self, value: &'a Json) -> Loaded<Id> {
        self.enqueue(self.documents.inside(self.place, value))
    }

    fn schemas(&mut self, value: &'a Json) -> Loaded<Vec<Id>> {
        self.items(value)?.iter().map(|item| self.schema(item)).collect()
    }

    fn named_schemas(&mut self, value: &'a Json) -> Loaded<BTreeMap<String, Id>> {
        let members = self.members(value)?.into_iter();
        members.map(|(name, schema)| Ok((name.to_owned(), self.schema(schema)?))).collect()
    }

    fn names(&self, value: &'a Json) -> Loaded<BTreeSet<String>> {
        self.items(value)?.iter().map(|name| self.string(name).map(str::to_owned)).collect()
    }

    fn members(&self, value: &'a Json) -> Loaded<Vec<(&'a str, &'a Json)>> {
        match value {
            Json::Object(object) => Ok(object.members().collect()),
            _ => Err(self.invalid(value, "the value must be an object")),
        }
    }

    fn items(&self, value: &'a Json) -> Loaded<&'a [Json]> {
        match value {
            Json::Array(items) => Ok(items),
            _ => Err(self.invalid(value, "the value must be an array")),
        }
    }

    fn string(&self, value: &'a Json) -> Loaded<&'a str> {
        value.as_str().ok_or_else(|| self.invalid(value, "the value must be a string"))
    }

    fn invalid(&self, value: &Json, why: &str) -> InvalidSchema {
        let location = self.documents.location(value);
        InvalidSchema::Malformed(format!("the JSON Schema is invalid at {location}: {why}"))
    }
}
