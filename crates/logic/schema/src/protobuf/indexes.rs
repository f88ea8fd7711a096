//! The message indexes in front of a record's data, which select one message of the schema.
//!
//! They are a count, and a position for each level of nesting, all as zigzag varints. A count of 0
//! means the first message.

use prost::encoding::{decode_varint, encode_varint};
use prost_reflect::{FileDescriptor, MessageDescriptor};

use super::wire::{from_zigzag, to_zigzag};
use crate::types::DataError;

/// The message that the indexes select, and the data after them.
pub(super) fn read<'a>(
    file: &FileDescriptor,
    mut data: &'a [u8],
) -> Result<(MessageDescriptor, &'a [u8]), DataError> {
    let mut next = || {
        let number = decode_varint(&mut data).ok().map(from_zigzag);
        number
            .and_then(|number| usize::try_from(number).ok())
            .ok_or_else(|| DataError("the data does not start with message indexes".to_owned()))
    };
    let mut selected: Option<MessageDescriptor> = None;
    for _ in 0..next()? {
        let index = next()?;
        let child = match &selected {
            None => file.messages().nth(index),
            // The Node serializer does not count map entries, and a record is never one.
            Some(parent) => parent.child_messages().nth(index).and_then(|child| {
                let mut others = parent.child_messages().filter(|other| !other.is_map_entry());
                if child.is_map_entry() { others.nth(index) } else { Some(child) }
            }),
        };
        let parent = selected.as_ref().map_or("the schema", MessageDescriptor::full_name);
        let missing = || DataError(format!("{parent} has no message with the index {index}"));
        selected = Some(child.ok_or_else(missing)?);
    }
    Ok((selected.map_or_else(|| find(file, None), Ok)?, data))
}

/// The indexes that select `message`.
pub(super) fn write(message: &MessageDescriptor) -> Vec<u8> {
    // The path alternates between the number of a list in the descriptor and a position in it.
    let positions: Vec<i32> = message.path().iter().skip(1).step_by(2).copied().collect();
    if positions == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    for number in std::iter::once(positions.len() as i32).chain(positions) {
        encode_varint(to_zigzag(number.into()), &mut bytes);
    }
    bytes
}

/// The message with this name, with or without its package, or else the file's first message.
pub(super) fn find(
    file: &FileDescriptor,
    name: Option<&str>,
) -> Result<MessageDescriptor, DataError> {
    let none = || DataError("the schema has no message".to_owned());
    let first = file.messages().next().ok_or_else(none)?;
    let Some(name) = name else { return Ok(first) };
    [name.to_owned(), format!("{}.{name}", file.package_name())]
        .iter()
        .filter_map(|name| file.parent_pool().get_message_by_name(name))
        .find(|message| message.parent_file() == *file && !message.is_map_entry())
        .ok_or_else(|| {
            let example = first.full_name();
            DataError(format!("the schema has no message {name:?}. Use a name such as {example}"))
        })
}
