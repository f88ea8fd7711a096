//! The rules and limits that `prost-reflect` relies on but does not check.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};
use prost_reflect::{DescriptorPool, FieldDescriptor, Kind};

use super::limits::{DEPTH_MAX, ELEMENTS_MAX, LIST_MAX, MEMBERS_MAX, NAME_BYTES_MAX, at_most};
use super::literal::{package_scope, simple_name};
use crate::types::InvalidSchema;

type Checked = Result<(), InvalidSchema>;

/// Checks the files of one schema, and counts what they define.
#[derive(Clone, Default)]
pub(super) struct Checker {
    definitions: usize,
    extensions: usize,
}

impl Checker {
    pub(super) fn file(&mut self, file: &FileDescriptorProto) -> Checked {
        let scope = package_scope(file.package());
        at_most(scope.split('.').count() - 1, DEPTH_MAX, "parts in the name of a package")?;
        at_most(file.package().len(), NAME_BYTES_MAX, "bytes in a fully qualified name")?;
        for part in scope.split('.').skip(1) {
            self.name("", part)?;
        }
        for service in &file.service {
            let name = self.name(&scope, service.name())?;
            for method in &service.method {
                self.name(&name, method.name())?;
            }
        }
        self.types(&scope, &file.message_type, &file.enum_type, &file.extension)?;
        check_groups(&scope, file.extension.iter(), &file.message_type)
    }

    pub(super) fn count(&mut self, definitions: usize) -> Checked {
        self.definitions += definitions;
        at_most(self.definitions, ELEMENTS_MAX, "definitions, with those of its imports")
    }

    /// Checks a name, and returns it fully qualified.
    fn name(&mut self, scope: &str, name: &str) -> Result<String, InvalidSchema> {
        self.count(1)?;
        at_most(scope.len() + name.len(), NAME_BYTES_MAX, "bytes in a fully qualified name")?;
        let valid = name.starts_with(|c: char| !c.is_ascii_digit())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !valid {
            let why = format!("the name {name:?} is invalid. Use letters, digits and underscores");
            return Err(InvalidSchema::Malformed(why));
        }
        Ok(format!("{scope}.{name}"))
    }

    fn types(
        &mut self,
        scope: &str,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
        extensions: &[FieldDescriptorProto],
    ) -> Checked {
        self.extensions += extensions.len();
        at_most(self.extensions, LIST_MAX, "extensions")?;
        for extension in extensions {
            let name = self.name(scope, extension.name())?;
            require(extension.extendee.is_some(), &name, "extends no message")?;
        }
        enums.iter().try_for_each(|values| self.enumeration(scope, values))?;
        messages.iter().try_for_each(|message| self.message(scope, message))
    }

    fn enumeration(&mut self, scope: &str, values: &EnumDescriptorProto) -> Checked {
        let name = self.name(scope, values.name())?;
        at_most(values.value.len(), MEMBERS_MAX, "values in one enum")?;
        let reserved: HashSet<_> = values.reserved_name.iter().map(String::as_str).collect();
        for value in &values.value {
            let name = self.name(scope, value.name())?;
            require(!reserved.contains(value.name()), &name, "has a reserved name")?;
        }
        let ranges = values.reserved_range.iter();
        check_ranges(&name, ranges.map(|r| r.start().into()..i64::from(r.end()) + 1).collect())
    }

    fn message(&mut self, scope: &str, message: &DescriptorProto) -> Checked {
        let name = self.name(scope, message.name())?;
        at_most(message.field.len(), MEMBERS_MAX, "fields in one message")?;
        let reserved: HashSet<_> = message.reserved_name.iter().map(String::as_str).collect();
        let mut oneof_sizes = HashMap::new();
        for field in &message.field {
            let name = self.name(&name, field.name())?;
            require(!reserved.contains(field.name()), &name, "has a reserved name")?;
            if let Some(oneof) = field.oneof_index {
                let size = oneof_sizes.entry(oneof).or_insert(0);
                *size += 1;
                at_most(*size, LIST_MAX, "fields in one oneof")?;
            }
        }
        for oneof in &message.oneof_decl {
            self.name(&name, oneof.name())?;
        }
        let reserved = message.reserved_range.iter().map(|r| r.start().into()..r.end().into());
        let extensions = message.extension_range.iter().map(|r| r.start().into()..r.end().into());
        check_ranges(&name, reserved.chain(extensions).collect())?;
        check_groups(&name, message.field.iter().chain(&message.extension), &message.nested_type)?;
        if message.options.as_ref().is_some_and(|options| options.map_entry == Some(true)) {
            require(is_map_entry(message), &name, "is not a valid map entry. Use map<key, value>")?;
        }
        check_well_known(&name, message)?;
        self.types(&name, &message.nested_type, &message.enum_type, &message.extension)
    }
}

/// Checks that no two extensions of one message have the same number.
pub(super) fn extension_numbers(pool: &DescriptorPool) -> Checked {
    let mut numbers = HashSet::new();
    for extension in pool.all_extensions() {
        let key = (extension.containing_message().full_name().to_owned(), extension.number());
        require(numbers.insert(key), extension.full_name(), "has the number of another extension")?;
    }
    Ok(())
}

fn require(valid: bool, name: &str, otherwise: &str) -> Checked {
    if valid {
        return Ok(());
    }
    Err(InvalidSchema::Malformed(format!("{} {otherwise}", name.trim_start_matches('.'))))
}

fn check_ranges(name: &str, mut ranges: Vec<Range<i64>>) -> Checked {
    at_most(ranges.len(), LIST_MAX, "ranges of numbers in one message or enum")?;
    ranges.sort_by_key(|range| range.start);
    require(!ranges.iter().any(Range::is_empty), name, "has a range that ends before it starts")?;
    let apart = ranges.windows(2).all(|pair| pair[0].end <= pair[1].start);
    require(apart, name, "has ranges of numbers that overlap")
}

/// Text can declare a group only together with its message.
fn check_groups<'a>(
    scope: &str,
    fields: impl Iterator<Item = &'a FieldDescriptorProto>,
    siblings: &[DescriptorProto],
) -> Checked {
    let siblings: HashSet<_> = siblings.iter().map(DescriptorProto::name).collect();
    for group in fields.filter(|field| field.r#type() == Type::Group) {
        let message = simple_name(group.type_name());
        let valid = siblings.contains(message)
            && group.name() == message.to_ascii_lowercase()
            && [message, &format!("{scope}.{message}")].contains(&group.type_name());
        require(valid, group.name(), "is a group whose message is not declared with it")?;
    }
    Ok(())
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    let [key, value] = &message.field[..] else { return false };
    let is_key = !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes);
    (key.name(), key.number(), value.name(), value.number()) == ("key", 1, "value", 2)
        && is_key
        && key.type_name().is_empty()
        && value.r#type() != Type::Group
        && message.field.iter().all(|field| field.label() == Label::Optional)
}

/// A schema can have its own version of a file in `google/protobuf`. Options and the JSON mapping
/// depend on the types of the fields in these files.
fn check_well_known(name: &str, message: &DescriptorProto) -> Checked {
    if !name.starts_with(".google.protobuf.") {
        return Ok(());
    }
    let Some(standard) = DescriptorPool::global().get_message_by_name(&name[1..]) else {
        return Ok(());
    };
    let same_fields = message.field.iter().all(|field| {
        let standard = standard.get_field(field.number() as u32);
        standard.is_none_or(|standard| is_same_field(field, &standard, message))
    });
    let extended = standard.fields().any(|field| {
        let number = field.number() as i32;
        message.extension_range.iter().any(|r| (r.start()..r.end()).contains(&number))
    });
    require(same_fields && !extended, name, "differs from Protobuf's message with that name")
}

fn is_same_field(
    field: &FieldDescriptorProto,
    standard: &FieldDescriptor,
    message: &DescriptorProto,
) -> bool {
    let expected = standard.field_descriptor_proto();
    let type_name = simple_name(expected.type_name());
    let same_type = match standard.kind() {
        Kind::Enum(values)
            if values.parent_message() == Some(standard.parent_message().clone()) =>
        {
            [type_name, expected.type_name()].contains(&field.type_name())
                && message.enum_type.iter().any(|values| values.name() == type_name)
        }
        Kind::Enum(_) | Kind::Message(_) => simple_name(field.type_name()) == type_name,
        _ => field.type_name().is_empty() && field.r#type() == expected.r#type(),
    };
    same_type && field.name() == expected.name() && field.label() == expected.label()
}
