//! Resolves a file's imports, type names and options. Imports come only from the references and
//! from the built-in files.

use std::collections::{BTreeSet, HashMap};

use prost::Message as _;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{
    FieldDescriptorProto, FileDescriptorProto, SourceCodeInfo, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::check::{self, Checker};
use super::limits::{LIST_MAX, NAME_BYTES_MAX, at_most};
use super::{builtin, descriptor, literal, source, visit, wire};
use crate::types::{Import, InvalidSchema};

/// The number of `dependency` in `FileDescriptorProto`.
const DEPENDENCY: u32 = 3;

/// Holds the files that one schema imports.
pub(super) struct Linker<'a> {
    references: HashMap<&'a str, &'a str>,
    /// The name of the schema's own file, which Confluent calls `default`.
    name: String,
    imported: DescriptorPool,
    /// The public imports of each file. A file whose imports are still being loaded has `None`.
    exports: HashMap<String, Option<Vec<String>>>,
    checker: Checker,
}

impl<'a> Linker<'a> {
    pub(super) fn new(imports: &[Import<'a>]) -> Self {
        let references: HashMap<_, _> = imports.iter().map(|i| (i.name, i.text)).collect();
        let mut name = "default".to_owned();
        while references.contains_key(name.as_str()) {
            name.push('_');
        }
        let (imported, exports, checker) = Default::default();
        Self { references, name, imported, exports, checker }
    }

    /// Resolves the types of the schema's own file, and ignores its options.
    pub(super) fn link_types(
        &mut self,
        written: &FileDescriptorProto,
    ) -> Result<FileDescriptor, InvalidSchema> {
        let mut file = self.prepare(written.clone(), self.name.clone())?;
        keep_only_wire_options(&mut file);
        self.checker.clone().file(&file)?;
        let linked = add(&mut self.imported.clone(), file)?;
        check::extension_numbers(linked.parent_pool())?;
        Ok(linked)
    }

    /// Interprets the options of a file that passed [`Self::link_types`], and returns the file as
    /// protoc would encode it.
    pub(super) fn link_options(
        mut self,
        written: &FileDescriptorProto,
    ) -> Result<Vec<u8>, InvalidSchema> {
        let mut file = self.prepare(written.clone(), self.name.clone())?;
        visit::option_lists(&mut file).into_iter().flatten().for_each(adapt_option);
        let linked = add(&mut self.imported, file)?.encode_to_vec();
        let imports = FileDescriptorProto {
            dependency: written.dependency.clone(),
            public_dependency: written.public_dependency.clone(),
            weak_dependency: written.weak_dependency.clone(),
            ..FileDescriptorProto::default()
        };
        let (mut rest, mut bytes) = (linked.as_slice(), Vec::new());
        while let Ok((number, raw)) = wire::read(&mut rest) {
            if number != DEPENDENCY {
                wire::write(number, raw, &mut bytes);
            }
        }
        bytes.extend(imports.encode_to_vec());
        Ok(bytes)
    }

    /// Loads a file's imports, and lists every file that it can see as a direct import, because
    /// `prost-reflect` does not follow chains of public imports.
    fn prepare(
        &mut self,
        mut file: FileDescriptorProto,
        name: String,
    ) -> Result<FileDescriptorProto, InvalidSchema> {
        let mut visible = BTreeSet::new();
        for import in &file.dependency {
            self.load(import)?;
            if !visible.insert(import.clone()) {
                return Err(InvalidSchema::Malformed(format!("{import:?} is imported twice")));
            }
        }
        let mut pending = std::mem::take(&mut file.dependency);
        while let Some(import) = pending.pop() {
            let exports = self.exports.get(&import).and_then(Option::as_deref).unwrap_or_default();
            self.checker.count(exports.len())?;
            pending.extend(exports.iter().filter(|name| visible.insert((*name).clone())).cloned());
        }
        file.name = Some(name);
        file.dependency = visible.into_iter().collect();
        file.public_dependency.clear();
        file.weak_dependency.clear();
        visit::fields(&mut file, respell_default);
        Ok(file)
    }

    fn load(&mut self, name: &str) -> Result<(), InvalidSchema> {
        at_most(name.len(), NAME_BYTES_MAX, "bytes in the name of an imported file")?;
        match self.exports.get(name) {
            Some(Some(_)) => return Ok(()),
            Some(None) => return Err(InvalidSchema::Malformed(format!("{name:?} imports itself"))),
            None => self.exports.insert(name.to_owned(), None),
        };
        at_most(self.exports.len(), LIST_MAX, "imported files")?;
        let in_import = |error| match error {
            InvalidSchema::Malformed(why) => {
                InvalidSchema::Malformed(format!("in {name:?}: {why}"))
            }
            InvalidSchema::TooLarge(why) => InvalidSchema::TooLarge(format!("in {name:?}: {why}")),
        };
        let Some(mut file) = self.open(name).map_err(in_import)? else {
            return Err(InvalidSchema::Malformed(format!(
                "the import {name:?} is not built in. Add a reference with that name"
            )));
        };
        keep_only_wire_options(&mut file);
        self.checker.file(&file).map_err(in_import)?;
        let public = file.public_dependency.iter().collect::<BTreeSet<_>>().into_iter();
        let exports = public.filter_map(|&i| file.dependency.get(i as usize)).cloned().collect();
        let file = self.prepare(file, name.to_owned())?;
        add(&mut self.imported, file).map_err(in_import)?;
        self.exports.insert(name.to_owned(), Some(exports));
        Ok(())
    }

    fn open(&self, name: &str) -> Result<Option<FileDescriptorProto>, InvalidSchema> {
        let Some(text) = self.references.get(name) else { return builtin::file(name) };
        match descriptor::from_base64(text)? {
            Some(bytes) => descriptor::parse(&bytes).map(Some),
            None => source::parse(text).map(Some),
        }
    }
}

fn add(
    pool: &mut DescriptorPool,
    mut file: FileDescriptorProto,
) -> Result<FileDescriptor, InvalidSchema> {
    // The library would search all positions for each option and for each error.
    let SourceCodeInfo { location } = file.source_code_info.take().unwrap_or_default();
    let name = file.name().to_owned();
    if let Err(error) = pool.add_file_descriptor_proto(file) {
        let place = location.iter().find(|place| Some(place.path.as_slice()) == error.path());
        return Err(InvalidSchema::Malformed(match place.and_then(|place| place.span.first()) {
            Some(line) => format!("line {}: {error}", line + 1),
            None => error.to_string(),
        }));
    }
    Ok(pool.get_file_by_name(&name).expect("the pool has the file that was just added"))
}

/// Spells a default value as protoc does, which is what other runtimes can read.
fn respell_default(field: &mut FieldDescriptorProto) {
    let Some(value) = field.default_value.as_ref().filter(|_| field.type_name().is_empty()) else {
        return;
    };
    let respelled = match field.r#type() {
        Type::Bytes => Some(literal::escape(&literal::unescape(value))),
        Type::Float | Type::Double => value.parse::<f64>().ok().map(literal::float),
        _ => None,
    };
    if respelled.is_some() {
        field.default_value = respelled;
    }
}

/// Interprets the options that affect types and data, and removes the others.
fn keep_only_wire_options(file: &mut FileDescriptorProto) {
    fn flag(options: &[UninterpretedOption], name: &str) -> Option<bool> {
        let option = options.iter().find(|option| {
            matches!(&option.name[..], [part] if !part.is_extension && part.name_part == name)
        });
        option?.identifier_value().parse().ok()
    }
    visit::messages(file, |message| {
        if let Some(options) = &mut message.options {
            options.map_entry =
                flag(&options.uninterpreted_option, "map_entry").or(options.map_entry);
        }
    });
    visit::fields(file, |field| {
        if let Some(options) = &mut field.options {
            options.packed = flag(&options.uninterpreted_option, "packed").or(options.packed);
        }
    });
    visit::enums(file, |values| {
        if let Some(options) = &mut values.options {
            let written = flag(&options.uninterpreted_option, "allow_alias");
            options.allow_alias = written.or(options.allow_alias);
        }
    });
    visit::option_lists(file).into_iter().for_each(Vec::clear);
}

/// Rewrites an option that is valid in protoc or in Confluent's registry for `prost-reflect`.
fn adapt_option(option: &mut UninterpretedOption) {
    if matches!(option.identifier_value(), "inf" | "nan") {
        option.double_value = option.identifier_value().parse().ok();
    }
    if let Some(value) = &mut option.aggregate_value {
        *value = literal::escape_unicode(value);
    }
    // Confluent finds its options even in a package such as `io.confluent`, which hides them.
    if let Some(first) = option.name.first_mut()
        && let Some(name) = first.name_part.strip_prefix("confluent.")
        && name.ends_with("_meta")
        && !name.contains('.')
    {
        first.name_part.insert(0, '.');
    }
}
