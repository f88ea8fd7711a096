//! Sorts the parts of a file whose order has no meaning. Messages are never among them.

use std::collections::HashSet;

use prost_reflect::prost_types::{FieldDescriptorProto, FileDescriptorProto};

use super::visit;

pub(super) fn sorted(mut file: FileDescriptorProto) -> FileDescriptorProto {
    sort_imports(&mut file);
    sort_extensions(&mut file.extension);
    file.enum_type.sort_by(|a, b| a.name.cmp(&b.name));
    file.service.sort_by(|a, b| a.name.cmp(&b.name));
    for service in &mut file.service {
        service.method.sort_by(|a, b| a.name.cmp(&b.name));
    }
    visit::messages(&mut file, |message| {
        message.field.sort_by_key(|field| field.number);
        message.enum_type.sort_by(|a, b| a.name.cmp(&b.name));
        message.extension_range.sort_by_key(|range| range.start);
        message.reserved_range.sort_by_key(|range| range.start);
        message.reserved_name.sort();
        sort_extensions(&mut message.extension);
    });
    visit::enums(&mut file, |values| {
        // The first value is the default, and the first alias of a number is its name in JSON.
        if let Some((_, others)) = values.value.split_first_mut() {
            others.sort_by_key(|value| value.number);
        }
        values.reserved_range.sort_by_key(|range| range.start);
        values.reserved_name.sort();
    });
    file
}

fn sort_extensions(extensions: &mut [FieldDescriptorProto]) {
    extensions.sort_by(|a, b| (&a.extendee, a.number).cmp(&(&b.extendee, b.number)));
}

fn sort_imports(file: &mut FileDescriptorProto) {
    let written = file.dependency.clone();
    file.dependency.sort();
    for indexes in [&mut file.public_dependency, &mut file.weak_dependency] {
        let names: HashSet<_> = indexes.iter().map(|&index| &written[index as usize]).collect();
        let imports = (0..).zip(&file.dependency);
        *indexes = imports.filter(|(_, name)| names.contains(name)).map(|(i, _)| i).collect();
    }
}
