//! Resolves the names in a schema, and builds its table of types and its printed form.
//!
//! The printed form is what `Schema.toString()` returns in Java: members have a fixed order, a
//! namespace appears only where it changes, and an imported type is only a name.

use std::collections::{HashMap, HashSet};

use super::json::{Json, Members, java_double, quote};
use super::json_parser::{is_number, parse_schema};
use super::limits::NAMES_MAX;
use super::model::{Enum, Field, Kind, Logical, Model, Primitive, Record, Type, TypeId, Union};
use super::name::{Name, check_length};
use super::normalize::{field_properties, type_properties};
use super::validate;
use crate::types::{Import, InvalidSchema};

/// A result together with its printed form.
type Parsed<T> = Result<(T, Json), InvalidSchema>;

pub(super) fn parse(text: &str, imports: &[Import<'_>]) -> Parsed<Model> {
    let mut parser = Parser::default();
    for import in imports {
        parser.document(import.text).map_err(|error| {
            prefixed(error, &format!("in the reference {}", quote(import.name)))
        })?;
    }
    let (root, printed) = parser.document(text)?;
    let text_bytes = text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>();
    Ok((Model { types: parser.types, root, text_bytes }, printed))
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    named: HashMap<Name, TypeId>,
    /// Equal unnamed types share an id, so two definitions can be compared without recursion.
    unnamed: HashMap<Unnamed, TypeId>,
    /// The named types that enclose the current position.
    unfinished: Vec<TypeId>,
    /// The innermost type or field at the current position, for errors.
    place: Option<String>,
    name_count: usize,
}

#[derive(PartialEq, Eq, Hash)]
enum Unnamed {
    Primitive(Primitive, Option<Logical>),
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
}

impl Parser {
    fn document(&mut self, text: &str) -> Parsed<TypeId> {
        self.schema(&parse_schema(text)?, "").map_err(|error| match &self.place {
            Some(place) => prefixed(error, place),
            None => error,
        })
    }

    fn schema(&mut self, json: &Json, namespace: &str) -> Parsed<TypeId> {
        let type_name = match json {
            Json::Array(branches) => return self.union(branches, namespace),
            Json::String(name) => name.as_str(),
            Json::Object(_) => required_string(json, "type", "a schema")?,
            _ => {
                let found = json.describe();
                return malformed(format!(
                    "a schema must be a type name, an object or an array, but it is {found}"
                ));
            }
        };
        if let Some(primitive) = Primitive::from_name(type_name) {
            return Ok(self.primitive(primitive, type_name, json));
        }
        match (json, type_name) {
            (Json::Object(_), "record" | "error" | "enum" | "fixed") => {
                let outer = self.place.clone();
                let parsed = self.named(type_name, json, namespace)?;
                self.place = outer;
                Ok(parsed)
            }
            (Json::Object(_), "array" | "map") => self.collection(type_name, json, namespace),
            _ => self.reference(type_name, namespace),
        }
    }

    fn add_unnamed(&mut self, key: Unnamed, name: &str, kind: Kind) -> TypeId {
        let logical = if let Unnamed::Primitive(_, logical) = key { logical } else { None };
        *self.unnamed.entry(key).or_insert_with(|| {
            self.types.push(Type { kind, name: Name(name.into()), aliases: Vec::new(), logical });
            self.types.len() - 1
        })
    }

    fn primitive(&mut self, primitive: Primitive, name: &str, json: &Json) -> (TypeId, Json) {
        let key = Unnamed::Primitive(primitive, validate::logical_type(json));
        let id = self.add_unnamed(key, name, Kind::Primitive(primitive));
        let mut printed = type_properties(json);
        if printed.is_empty() {
            return (id, name.into());
        }
        printed.insert(0, member("type", name));
        (id, Json::Object(printed))
    }

    fn collection(&mut self, name: &str, json: &Json, namespace: &str) -> Parsed<TypeId> {
        let attribute = if name == "array" { "items" } else { "values" };
        let Some(element) = json.get(attribute) else {
            return malformed(format!("the {name} needs the attribute \"{attribute}\""));
        };
        let (element, printed_element) = self.schema(element, namespace)?;
        let id = match name {
            "array" => self.add_unnamed(Unnamed::Array(element), name, Kind::Array(element)),
            _ => self.add_unnamed(Unnamed::Map(element), name, Kind::Map(element)),
        };
        let mut printed = vec![member("type", name), member(attribute, printed_element)];
        printed.extend(type_properties(json));
        Ok((id, Json::Object(printed)))
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Parsed<TypeId> {
        let (mut union, mut printed) = (Union::default(), Vec::new());
        for (position, branch) in branches.iter().enumerate() {
            if matches!(branch, Json::Array(_)) {
                return malformed("a union contains another union. Merge the two".to_owned());
            }
            let (id, printed_branch) = self.schema(branch, namespace)?;
            let branch = &self.types[id];
            if union.positions.insert(branch.name.0.clone(), position).is_some() {
                return malformed(format!("a union contains {} twice", branch.describe()));
            }
            union.by_json_type[branch.json_type() as usize].push(position);
            union.branches.push(id);
            printed.push(printed_branch);
        }
        let key = Unnamed::Union(union.branches.clone());
        Ok((self.add_unnamed(key, "union", Kind::Union(union.into())), Json::Array(printed)))
    }

    fn reference(&self, written: &str, namespace: &str) -> Parsed<TypeId> {
        let name = Name::new(written, namespace)?;
        // Like Java, look for a type without a namespace if the enclosing namespace has none.
        let found = self.named.get(&name).or_else(|| self.named.get(&Name(written.into())));
        let Some(&id) = found else {
            return malformed(format!(
                "the type {} is not defined. Define it before its first use, or add a reference \
                 to the subject that defines it",
                quote(name.full())
            ));
        };
        Ok((id, self.print_reference(id, namespace)))
    }

    fn print_reference(&self, id: TypeId, namespace: &str) -> Json {
        let name = &self.types[id].name;
        // Java omits the dot of `.Name`, which is only correct if no other type hides that one.
        let is_hidden =
            || Name::new(name.short(), namespace).is_ok_and(|it| self.named.contains_key(&it));
        if name.namespace().is_empty() && !is_hidden() {
            return name.full().into();
        }
        Json::String(name.relative_to(namespace))
    }

    fn named(&mut self, keyword: &str, json: &Json, enclosing: &str) -> Parsed<TypeId> {
        let written = required_string(json, "name", &format!("the {keyword}"))?;
        let name = Name::new(written, json.string("namespace").unwrap_or(enclosing))?;
        if Primitive::from_name(name.full()).is_some() {
            return malformed(format!("\"{written}\" is a primitive type. Choose another name"));
        }
        self.place = Some(name.full().to_owned());
        let aliases = self.type_aliases(json, &name)?;
        let earlier = self.named.get(&name).copied();
        let id = earlier.unwrap_or_else(|| self.declare(&name));
        if self.unfinished.contains(&id) {
            return malformed("the type is defined again inside itself. Use its name".to_owned());
        }

        let mut printed = vec![member("type", keyword), member("name", name.short())];
        if name.namespace() != enclosing {
            printed.push(member("namespace", name.namespace()));
        }
        printed.extend(json.string("doc").map(|doc| member("doc", doc)));
        self.unfinished.push(id);
        let (kind, logical) = match keyword {
            "enum" => (enumeration(json, &mut printed)?, None),
            "fixed" => (fixed(json, &mut printed)?, validate::logical_type(json)),
            _ => (self.record(json, &name, &mut printed)?, None),
        };
        self.unfinished.pop();
        validate::definition(&name, &kind, json)?;
        printed.extend(type_properties(json));
        let relative = aliases.iter().map(|alias| alias.relative_to(name.namespace()));
        printed.extend(print_aliases(relative.collect()));

        let definition = Type { kind, name, aliases, logical };
        if earlier.is_none() {
            self.types[id] = definition;
            Ok((id, Json::Object(printed)))
        } else if self.types[id] == definition {
            Ok((id, self.print_reference(id, enclosing)))
        } else {
            let why = "the type has two different definitions. Make them equal, or rename one";
            malformed(why.to_owned())
        }
    }

    /// Gives a type its id before its definition is read, because a record can refer to itself.
    fn declare(&mut self, name: &Name) -> TypeId {
        let kind = Kind::Record(Record::default());
        self.named.insert(name.clone(), self.types.len());
        self.types.push(Type { kind, name: name.clone(), aliases: Vec::new(), logical: None });
        self.types.len() - 1
    }

    fn type_aliases(&mut self, json: &Json, name: &Name) -> Result<Vec<Name>, InvalidSchema> {
        let written = aliases(json)?;
        self.name_count += 1 + written.len();
        if self.name_count > NAMES_MAX {
            return Err(InvalidSchema::TooLarge(format!(
                "the schema and its references exceed the limit of {NAMES_MAX} named types and \
                 aliases"
            )));
        }
        let names = written.iter().map(|alias| Name::new(alias, name.namespace()));
        Ok(distinct(names.collect::<Result<_, _>>()?))
    }

    fn record(
        &mut self,
        json: &Json,
        name: &Name,
        printed: &mut Members,
    ) -> Result<Kind, InvalidSchema> {
        let Some(Json::Array(written)) = json.get("fields") else {
            return malformed("the record needs an array \"fields\"".to_owned());
        };
        let (mut record, mut printed_fields) = (Record::default(), Vec::new());
        for json in written {
            let outer = self.place.clone();
            let (field, printed_field) = self.field(json, name)?;
            self.place = outer;
            record.positions.insert(field.name.clone(), record.fields.len());
            record.fields.push(field);
            printed_fields.push(printed_field);
        }
        printed.push(member("fields", Json::Array(printed_fields)));
        Ok(Kind::Record(record))
    }

    fn field(&mut self, json: &Json, record: &Name) -> Parsed<Field> {
        let name = required_string(json, "name", "each field")?;
        check_length(name)?;
        self.place = Some(format!("{}.{}", record.full(), name.escape_debug()));
        let Some(schema) = json.get("type") else {
            return malformed("the field needs the attribute \"type\"".to_owned());
        };
        let (type_id, printed_type) = self.schema(schema, record.namespace())?;
        let default = json.get("default").map(|it| field_default(it, &self.types[type_id]));
        let aliases = aliases(json)?;

        let mut printed = vec![member("name", name), member("type", printed_type)];
        printed.extend(json.string("doc").map(|doc| member("doc", doc)));
        printed.extend(default.clone().map(|default| member("default", default)));
        if let Some(order) = json.get("order") {
            match order.as_str().map(str::to_ascii_lowercase).as_deref() {
                Some("ascending") => {}
                Some(order @ ("descending" | "ignore")) => printed.push(member("order", order)),
                _ => return malformed("\"order\" must be ascending, descending or ignore".into()),
            }
        }
        printed.extend(print_aliases(aliases.clone()));
        printed.extend(field_properties(json));
        Ok((Field { name: name.to_owned(), type_id, aliases, default }, Json::Object(printed)))
    }
}

fn enumeration(json: &Json, printed: &mut Members) -> Result<Kind, InvalidSchema> {
    let Some(symbols) = json.get("symbols").and_then(strings) else {
        return malformed("the enum needs an array of strings \"symbols\"".to_owned());
    };
    let default = json.string("default");
    printed.push(member("symbols", print_strings(symbols.clone())));
    printed.extend(default.map(|default| member("default", default)));
    let positions = symbols.iter().cloned().zip(0..).collect();
    Ok(Kind::Enum(Enum { symbols, positions, has_default: default.is_some() }))
}

fn fixed(json: &Json, printed: &mut Members) -> Result<Kind, InvalidSchema> {
    let Some(size) = json.count("size").filter(|size| i32::try_from(*size).is_ok()) else {
        return malformed(format!("the fixed type needs a \"size\" from 0 to {}", i32::MAX));
    };
    printed.push(member("size", Json::Number(size.to_string())));
    Ok(Kind::Fixed(size))
}

/// Java reads a number in quotes as a number, if it is the default of a float or a double.
fn field_default(default: &Json, field_type: &Type) -> Json {
    if let Kind::Primitive(Primitive::Float | Primitive::Double) = field_type.kind
        && let Some(text) = default.as_str().filter(|text| is_number(text))
        && let Ok(number) = text.parse::<f64>()
        && number.is_finite()
    {
        return Json::Number(java_double(number));
    }
    default.clone()
}

fn aliases(json: &Json) -> Result<Vec<String>, InvalidSchema> {
    match json.get("aliases").map_or(Some(Vec::new()), strings) {
        Some(aliases) => Ok(distinct(aliases)),
        None => malformed("\"aliases\" must be an array of strings".to_owned()),
    }
}

fn print_aliases(aliases: Vec<String>) -> Option<(String, Json)> {
    (!aliases.is_empty()).then(|| member("aliases", print_strings(aliases)))
}

fn distinct<T: Clone + Eq + std::hash::Hash>(mut items: Vec<T>) -> Vec<T> {
    let mut seen = HashSet::new();
    items.retain(|item| seen.insert(item.clone()));
    items
}

fn strings(json: &Json) -> Option<Vec<String>> {
    let Json::Array(items) = json else { return None };
    items.iter().map(|item| item.as_str().map(str::to_owned)).collect()
}

fn print_strings(strings: Vec<String>) -> Json {
    Json::Array(strings.into_iter().map(Json::String).collect())
}

fn required_string<'a>(json: &'a Json, key: &str, owner: &str) -> Result<&'a str, InvalidSchema> {
    json.string(key).ok_or_else(|| {
        InvalidSchema::Malformed(format!("{owner} needs the attribute \"{key}\", as a string"))
    })
}

fn member(key: &str, value: impl Into<Json>) -> (String, Json) {
    (key.to_owned(), value.into())
}

fn malformed<T>(why: String) -> Result<T, InvalidSchema> {
    Err(InvalidSchema::Malformed(why))
}

fn prefixed(error: InvalidSchema, place: &str) -> InvalidSchema {
    match error {
        InvalidSchema::Malformed(why) => InvalidSchema::Malformed(format!("{place}: {why}")),
        InvalidSchema::TooLarge(why) => InvalidSchema::TooLarge(format!("{place}: {why}")),
    }
}
