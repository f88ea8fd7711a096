//! What encoding, decoding and options share: fields, extensions, and types with a JSON form.

use prost_reflect::{
    Cardinality, DescriptorPool, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor,
};

/// A field or an extension of a message.
pub(super) enum Member {
    Field(FieldDescriptor),
    Extension(ExtensionDescriptor),
}

/// Calls a method that fields and extensions both have.
macro_rules! either {
    ($member:expr, $method:ident) => {
        match $member {
            Member::Field(field) => field.$method(),
            Member::Extension(extension) => extension.$method(),
        }
    };
}

impl Member {
    pub(super) fn by_number(message: &MessageDescriptor, number: u32) -> Option<Self> {
        let field = message.get_field(number).map(Self::Field);
        field.or_else(|| message.get_extension(number).map(Self::Extension))
    }

    /// Finds a member by its name in the .proto file or by its JSON name.
    pub(super) fn by_name(message: &MessageDescriptor, name: &str) -> Option<Self> {
        let field =
            message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name));
        field
            .map(Self::Field)
            .or_else(|| message.get_extension_by_json_name(name).map(Self::Extension))
    }

    /// The name of a field, or the full name of an extension in square brackets.
    pub(super) fn name(&self) -> &str {
        match self {
            Self::Field(field) => field.name(),
            Self::Extension(extension) => extension.json_name(),
        }
    }

    pub(super) fn number(&self) -> u32 {
        either!(self, number)
    }

    pub(super) fn kind(&self) -> Kind {
        either!(self, kind)
    }

    pub(super) fn cardinality(&self) -> Cardinality {
        either!(self, cardinality)
    }

    pub(super) fn is_group(&self) -> bool {
        either!(self, is_group)
    }

    pub(super) fn is_packed(&self) -> bool {
        either!(self, is_packed)
    }

    pub(super) fn supports_presence(&self) -> bool {
        either!(self, supports_presence)
    }

    /// The type of the entries, if this is a map.
    pub(super) fn map_entry(&self) -> Option<MessageDescriptor> {
        self.kind().as_message().filter(|_| either!(self, is_map)).cloned()
    }
}

/// How a message is written in JSON.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JsonForm {
    /// An object with the message's fields.
    Object,
    /// The value of field 1.
    Wrapper,
    /// A string in a format of its own.
    Text,
    /// Any JSON value.
    Value,
    /// An object with `@type`.
    Any,
}

impl JsonForm {
    pub(super) fn of(message: &MessageDescriptor) -> Self {
        match message.full_name().strip_prefix("google.protobuf.") {
            Some("Any") => Self::Any,
            Some("Value") => Self::Value,
            Some("Timestamp" | "Duration" | "FieldMask") => Self::Text,
            Some(
                "Struct" | "ListValue" | "BoolValue" | "StringValue" | "BytesValue" | "FloatValue"
                | "DoubleValue" | "Int32Value" | "Int64Value" | "UInt32Value" | "UInt64Value",
            ) => Self::Wrapper,
            _ => Self::Object,
        }
    }
}

/// Whether `kind` is the enum whose JSON form is `null`.
pub(super) fn is_null_value(kind: &Kind) -> bool {
    kind.as_enum().is_some_and(|values| values.full_name() == "google.protobuf.NullValue")
}

/// The message with this name in `pool`, or else in `google/protobuf/*`.
pub(super) fn find_message(pool: &DescriptorPool, name: &str) -> Option<MessageDescriptor> {
    pool.get_message_by_name(name).or_else(|| DescriptorPool::global().get_message_by_name(name))
}

/// The message that the type URL of an `Any` names.
pub(super) fn type_of_any(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    find_message(any.parent_pool(), url.rsplit('/').next()?)
}
