//! Finds the target of a `$ref` in the schema and its imports, and nowhere else.

use std::collections::HashMap;
use std::fmt::Write;
use std::ptr;

use jsonschema::{Draft, Uri, uri};

use super::messages::{quoted, shortened};
use super::tree::Json;
use crate::types::InvalidSchema;

/// The number of `$id`s that name a resource, together with the imports.
const RESOURCES_MAX: usize = 20_000;
/// The length of the URI that an `$id` resolves to.
const URI_BYTES_MAX: usize = 2048;

/// A value in one of the documents, and the resource that contains it.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) json: &'a Json,
    resource: usize,
}

/// A document, or a subschema with an `$id` of its own.
struct Resource<'a> {
    root: &'a Json,
    base: Uri<String>,
    draft: Draft,
}

pub(super) struct Documents<'a> {
    main: &'a Json,
    imports: &'a [(&'a str, Json)],
    resources: Vec<Resource<'a>>,
    by_root: HashMap<*const Json, usize>,
    by_uri: HashMap<String, usize>,
    by_import_name: HashMap<String, usize>,
    anchors: HashMap<(usize, &'a str), &'a Json>,
}

impl<'a> Documents<'a> {
    pub(super) fn new(
        main: &'a Json,
        imports: &'a [(&'a str, Json)],
    ) -> Result<Self, InvalidSchema> {
        let mut documents = Self {
            main,
            imports,
            resources: Vec::new(),
            by_root: HashMap::new(),
            by_uri: HashMap::new(),
            by_import_name: HashMap::new(),
            anchors: HashMap::new(),
        };
        let nowhere = uri::from_str("").expect("the empty reference is valid");
        documents.add_document(main, &nowhere)?;
        // A direct import comes after those that it imports, and wins if they share a name.
        for (name, root) in imports.iter().rev() {
            let name = name.trim_end_matches('#');
            let base = resolve(&nowhere, name).unwrap_or_else(|| nowhere.clone());
            let resource = documents.add_document(root, &base)?;
            documents.by_import_name.entry(name.to_owned()).or_insert(resource);
            for uri in resolve(&documents.resources[0].base, name).into_iter().chain([base]) {
                documents.by_uri.entry(uri.into_string()).or_insert(resource);
            }
        }
        Ok(documents)
    }

    fn add_document(&mut self, root: &'a Json, base: &Uri<String>) -> Result<usize, InvalidSchema> {
        let draft = draft_of(root).unwrap_or(Draft::Draft7);
        let own = id_of(root, draft).and_then(|id| resolve(base, split_fragment(id).0));
        let base = own.unwrap_or_else(|| base.clone());
        let resource = self.add_resource(Resource { root, base, draft })?;
        self.index(root, resource)?;
        Ok(resource)
    }

    fn add_resource(&mut self, resource: Resource<'a>) -> Result<usize, InvalidSchema> {
        let (position, uri) = (self.resources.len(), resource.base.as_str());
        if position == RESOURCES_MAX {
            let why = format!("the schema exceeds the limit of {RESOURCES_MAX} different $ids");
            return Err(InvalidSchema::TooLarge(why));
        }
        if uri.len() > URI_BYTES_MAX {
            let why = format!("the URI {} exceeds the limit of {URI_BYTES_MAX} bytes", quoted(uri));
            return Err(InvalidSchema::TooLarge(why));
        }
        self.by_uri.entry(uri.to_owned()).or_insert(position);
        self.by_root.insert(resource.root, position);
        self.resources.push(resource);
        Ok(position)
    }

    /// Records the `$id`s and anchors in `json`. Any unknown keyword may hold definitions.
    fn index(&mut self, json: &'a Json, mut resource: usize) -> Result<(), InvalidSchema> {
        let object = match json {
            Json::Object(object) => object,
            Json::Array(items) => return items.iter().try_for_each(|x| self.index(x, resource)),
            _ => return Ok(()),
        };
        let outer = &self.resources[resource];
        let draft = draft_of(json).unwrap_or(outer.draft);
        let (id, fragment) = split_fragment(id_of(json, draft).unwrap_or_default());
        if !id.is_empty()
            && !ptr::eq(json, outer.root)
            && let Some(base) = resolve(&outer.base, id)
            && base != outer.base
        {
            resource = self.add_resource(Resource { root: json, base, draft })?;
        }
        let anchors = ["$anchor", "$dynamicAnchor"].map(|key| object.get(key)?.as_str());
        for anchor in anchors.into_iter().flatten().chain([fragment]) {
            self.anchors.entry((resource, anchor)).or_insert(json);
        }
        for (keyword, value) in object.members() {
            match (keyword, value) {
                ("enum" | "const" | "default" | "examples", _) => {}
                ("properties" | "definitions" | "$defs", Json::Object(named)) => {
                    named.members().try_for_each(|(_, schema)| self.index(schema, resource))?;
                }
                _ => self.index(value, resource)?,
            }
        }
        Ok(())
    }

    pub(super) fn root(&self) -> Place<'a> {
        Place { json: self.main, resource: 0 }
    }

    /// The place of a value inside `parent`.
    pub(super) fn inside(&self, parent: Place<'a>, json: &'a Json) -> Place<'a> {
        let own = self.by_root.get(&ptr::from_ref(json));
        Place { json, resource: own.copied().unwrap_or(parent.resource) }
    }

    pub(super) fn draft(&self, place: Place<'a>) -> Draft {
        self.resources[place.resource].draft
    }

    /// The target of a `$ref` that stands at `from`.
    pub(super) fn target(&self, from: Place<'a>, reference: &str) -> Option<Place<'a>> {
        let (name, fragment) = split_fragment(reference);
        let resource = if name.is_empty() {
            from.resource
        } else {
            let uri = resolve(&self.resources[from.resource].base, name);
            let by_uri = uri.and_then(|uri| self.by_uri.get(uri.as_str()));
            // An import may have the same `$id` as the schema, if it is an earlier version.
            *self.by_import_name.get(name).filter(|_| by_uri.is_none_or(|&x| x == 0)).or(by_uri)?
        };
        let mut place = Place { json: self.resources[resource].root, resource };
        let fragment = percent_decoded(fragment);
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return Some(Place { json: self.anchors.get(&(resource, &*fragment))?, resource });
        }
        for token in fragment.split('/').skip(1) {
            let json = match place.json {
                Json::Array(items) => items.get(token.parse::<usize>().ok()?)?,
                json => json.get(&token.replace("~1", "/").replace("~0", "~"))?,
            };
            place = self.inside(place, json);
        }
        Some(place)
    }

    /// The target of a `$dynamicRef` or `$recursiveRef`. The main schema can override the anchor,
    /// but an import on the way to the reference cannot.
    pub(super) fn dynamic_target(&self, from: Place<'a>, reference: &str) -> Option<Place<'a>> {
        let fragment = split_fragment(reference).1;
        let is_dynamic = |place: &Place<'_>| {
            matches!(place.json.get("$recursiveAnchor"), Some(Json::Bool(true)))
                || place.json.get("$dynamicAnchor").and_then(Json::as_str) == Some(fragment)
        };
        let target = self.target(from, reference)?;
        let outermost = self.target(self.root(), &format!("#{fragment}")).filter(is_dynamic);
        Some(outermost.filter(|_| is_dynamic(&target)).unwrap_or(target))
    }

    /// Where a value stands, such as `money.json#/properties/amount`. This searches all documents.
    pub(super) fn location(&self, json: &Json) -> String {
        let imports = self.imports.iter().map(|(name, root)| (*name, root));
        let mut documents = [("", self.main)].into_iter().chain(imports);
        let found = documents.find_map(|(name, root)| Some((name, pointer(root, json)?)));
        let (name, pointer) = found.unwrap_or_default();
        format!("{}#{pointer}", shortened(name)).replace(char::is_control, " ")
    }
}

/// The draft that `$schema` names, in any spelling that contains its number.
fn draft_of(schema: &Json) -> Option<Draft> {
    let uri = schema.get("$schema")?.as_str()?.to_ascii_lowercase();
    let drafts = [
        ("2020-12", Draft::Draft202012),
        ("2019-09", Draft::Draft201909),
        ("draft-07", Draft::Draft7),
        ("draft-06", Draft::Draft6),
        ("draft-04", Draft::Draft4),
    ];
    drafts.into_iter().find(|(name, _)| uri.contains(name)).map(|(_, draft)| draft)
}

fn id_of(schema: &Json, draft: Draft) -> Option<&str> {
    schema.get(draft.id_keyword()).or_else(|| schema.get("$id"))?.as_str()
}

fn split_fragment(reference: &str) -> (&str, &str) {
    reference.split_once('#').unwrap_or((reference, ""))
}

/// Resolves a reference, which may contain characters that a URI must escape.
fn resolve(base: &Uri<String>, reference: &str) -> Option<Uri<String>> {
    let mut escaped = String::new();
    for byte in reference.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~:/?@!$&'()*+,;=%".contains(&byte) {
            escaped.push(char::from(byte));
        } else {
            let _ = write!(escaped, "%{byte:02X}");
        }
    }
    uri::resolve_against(&base.borrow(), &escaped).ok()
}

fn percent_decoded(fragment: &str) -> String {
    match uri::EncodedString::new(fragment) {
        Some(encoded) => encoded.decode().to_string_lossy().into_owned(),
        None => fragment.to_owned(),
    }
}

/// The JSON Pointer from `json` to `wanted`.
fn pointer(json: &Json, wanted: &Json) -> Option<String> {
    match json {
        _ if ptr::eq(json, wanted) => Some(String::new()),
        Json::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| pointer(item, wanted).map(|rest| format!("/{index}{rest}"))),
        Json::Object(object) => object.members().find_map(|(key, value)| {
            let rest = pointer(value, wanted)?;
            Some(format!("/{}{rest}", shortened(key).replace('~', "~0").replace('/', "~1")))
        }),
        _ => None,
    }
}
