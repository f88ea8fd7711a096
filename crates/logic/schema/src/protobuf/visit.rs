//! Finds the parts of a file that can be at any depth, in order to change them.

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};

/// Calls `visit` with each message of the file.
pub(super) fn messages(
    file: &mut FileDescriptorProto,
    mut visit: impl FnMut(&mut DescriptorProto),
) {
    let mut pending: Vec<_> = file.message_type.iter_mut().collect();
    while let Some(message) = pending.pop() {
        visit(message);
        pending.extend(&mut message.nested_type);
    }
}

/// Calls `visit` with each field and each extension of the file.
pub(super) fn fields(file: &mut FileDescriptorProto, visit: impl Fn(&mut FieldDescriptorProto)) {
    file.extension.iter_mut().for_each(&visit);
    messages(file, |message| {
        message.field.iter_mut().chain(&mut message.extension).for_each(&visit);
    });
}

/// Calls `visit` with each enum of the file.
pub(super) fn enums(file: &mut FileDescriptorProto, visit: impl Fn(&mut EnumDescriptorProto)) {
    file.enum_type.iter_mut().for_each(&visit);
    messages(file, |message| message.enum_type.iter_mut().for_each(&visit));
}

/// The options of each part of the file, as they are written.
pub(super) fn option_lists(file: &mut FileDescriptorProto) -> Vec<&mut Vec<UninterpretedOption>> {
    let mut lists = Vec::new();
    // Each part has another type for its options.
    macro_rules! add {
        ($parts:expr) => {
            for options in $parts {
                lists.extend(options.as_mut().map(|options| &mut options.uninterpreted_option));
            }
        };
    }
    add!([&mut file.options]);
    add!(file.extension.iter_mut().map(|part| &mut part.options));
    for service in &mut file.service {
        add!([&mut service.options]);
        add!(service.method.iter_mut().map(|part| &mut part.options));
    }
    let mut enums: Vec<_> = file.enum_type.iter_mut().collect();
    let mut pending: Vec<_> = file.message_type.iter_mut().collect();
    while let Some(message) = pending.pop() {
        add!([&mut message.options]);
        add!(message.field.iter_mut().map(|part| &mut part.options));
        add!(message.extension.iter_mut().map(|part| &mut part.options));
        add!(message.oneof_decl.iter_mut().map(|part| &mut part.options));
        add!(message.extension_range.iter_mut().map(|part| &mut part.options));
        enums.extend(&mut message.enum_type);
        pending.extend(&mut message.nested_type);
    }
    for enumeration in enums {
        add!([&mut enumeration.options]);
        add!(enumeration.value.iter_mut().map(|part| &mut part.options));
    }
    lists
}
