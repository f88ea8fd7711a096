//! Orders the declarations in a file or a message, so that each message keeps its position.
//!
//! The layout has fields first and nested messages last. But a map field and a group declare a
//! message too, which counts in the message indexes of records. So a message that was declared
//! before such a field stays before it.

use std::collections::HashMap;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto};

use super::literal::{camel_case, simple_name};

/// The kinds of declarations. A blank line separates them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Section {
    Fields,
    Oneofs,
    ExtensionRanges,
    Types,
    Extends,
}

/// The text of one declaration.
pub(super) struct Item {
    pub(super) section: Section,
    pub(super) text: String,
    /// The positions of the messages that it declares as map entries or groups.
    pub(super) positions: Vec<usize>,
}

/// The messages of a file, or the nested messages of a message.
pub(super) struct Scope<'a> {
    /// The fully qualified name, with a leading dot.
    pub(super) name: &'a str,
    messages: &'a [DescriptorProto],
    /// The positions of the messages that no field has declared so far.
    explicit: HashMap<&'a str, usize>,
    has_groups: bool,
}

impl<'a> Scope<'a> {
    pub(super) fn new(name: &'a str, messages: &'a [DescriptorProto]) -> Self {
        let explicit = messages.iter().map(DescriptorProto::name).zip(0..).collect();
        Self { name, messages, explicit, has_groups: false }
    }

    /// The map entry or the group that `field` declares, and its position.
    pub(super) fn take_declared(
        &mut self,
        field: &FieldDescriptorProto,
    ) -> Option<(usize, &'a DescriptorProto)> {
        let name = simple_name(field.type_name());
        let position = *self.explicit.get(name)?;
        let message = &self.messages[position];
        let is_group = field.r#type() == Type::Group;
        let is_local = [name, &format!("{}.{name}", self.name)].contains(&field.type_name());
        if !(is_local && (is_group || is_map(field, message))) {
            return None;
        }
        self.has_groups |= is_group;
        self.explicit.remove(name);
        Some((position, message))
    }

    /// Puts the other messages between `items`, and returns the text of each section. The messages
    /// go before the item of [`Section::Types`] where they can.
    pub(super) fn sections(
        self,
        mut items: Vec<Item>,
        print: impl Fn(&DescriptorProto) -> String,
    ) -> Vec<String> {
        // Map entries may swap positions, because a record is never a map entry. Groups may not.
        if self.has_groups {
            items.sort_by_key(|item| item.positions.iter().min().copied());
        }
        let mut explicit: Vec<_> = self.explicit.into_values().collect();
        explicit.sort_unstable();
        let has_implicit = explicit.len() < self.messages.len();
        let mut explicit = explicit.into_iter().peekable();
        let mut texts = Vec::new();
        let mut declared = 0;
        for (index, item) in items.into_iter().enumerate() {
            let is_first = index == 0 && has_implicit;
            if is_first || item.section == Section::Types || !item.positions.is_empty() {
                while let Some(position) = explicit.next_if(|&position| position <= declared) {
                    texts.push((Section::Types, print(&self.messages[position])));
                    declared += 1;
                }
            }
            declared += item.positions.len();
            texts.push((item.section, item.text));
        }
        texts.extend(explicit.map(|position| (Section::Types, print(&self.messages[position]))));
        texts.retain(|(_, text)| !text.is_empty());
        let sections = texts.chunk_by(|a, b| a.0 == b.0);
        sections.map(|section| section.iter().map(|(_, text)| text.as_str()).collect()).collect()
    }
}

/// Whether `map<key, value>` says everything about `field` and `entry`.
fn is_map(field: &FieldDescriptorProto, entry: &DescriptorProto) -> bool {
    let plain = |options: &prost_reflect::prost_types::MessageOptions| {
        options.map_entry() && options.uninterpreted_option.is_empty()
    };
    field.label() == Label::Repeated
        && field.extendee.is_none()
        && entry.name() == camel_case(&format!("_{}Entry", field.name()))
        && entry.options.as_ref().is_some_and(plain)
        && entry.field.len() == 2
        && entry.nested_type.is_empty()
        && entry.enum_type.is_empty()
        && entry.extension.is_empty()
}
