//! Whether one version of a schema can read the data of another, by Confluent's rules.
//!
//! Messages are matched by their name within the package, and fields by their number. An imported
//! message is compared if a field of both versions uses it.

use std::collections::{HashMap, HashSet, VecDeque};

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
};

use crate::types::{Direction, Incompatibility};

pub(super) fn compare(
    new: &FileDescriptor,
    old: &FileDescriptor,
    direction: Direction,
) -> Vec<Incompatibility> {
    let (files, reader, writer) = match direction {
        Direction::Backward => ([new, old], "the new schema", "the old schema"),
        Direction::Forward => ([old, new], "the old schema", "the new schema"),
    };
    let (pending, seen, found) = Default::default();
    let mut comparison = Comparison { files, direction, reader, writer, pending, seen, found };
    comparison.match_messages(files[0].messages(), files[1].messages());
    while let Some((read, written)) = comparison.pending.pop_front() {
        comparison.fields(&read, &written);
        comparison.oneofs(&read, &written);
        comparison.match_messages(read.child_messages(), declared_messages(&written));
    }
    comparison.found
}

struct Comparison<'a> {
    /// The file that reads, and the file that writes.
    files: [&'a FileDescriptor; 2],
    direction: Direction,
    reader: &'static str,
    writer: &'static str,
    pending: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    seen: HashSet<(String, String)>,
    found: Vec<Incompatibility>,
}

impl Comparison<'_> {
    fn match_messages(
        &mut self,
        read: impl Iterator<Item = MessageDescriptor>,
        written: impl Iterator<Item = MessageDescriptor>,
    ) {
        let read: HashMap<_, _> = read.map(|m| (m.name().to_owned(), m)).collect();
        for message in written {
            if let Some(same) = read.get(message.name()) {
                self.enqueue(same, &message);
                continue;
            }
            let (reader, writer) = (self.reader, self.writer);
            let advice = self.advice("Keep the message", "Declare it in a referenced schema");
            let reason = format!("{writer} has this message, but {reader} does not. {advice}");
            self.found.push(Incompatibility { path: local_name(&message).to_owned(), reason });
        }
    }

    fn enqueue(&mut self, read: &MessageDescriptor, written: &MessageDescriptor) {
        if self.seen.insert((read.full_name().to_owned(), written.full_name().to_owned())) {
            self.pending.push_back((read.clone(), written.clone()));
        }
    }

    fn fields(&mut self, read: &MessageDescriptor, written: &MessageDescriptor) {
        let (reader, writer) = (self.reader, self.writer);
        for field in written.fields() {
            if let Some(same) = read.get_field(field.number()) {
                self.field(&same, &field);
            } else if is_required(&field) {
                let advice = self.advice("Keep the field", "Make it optional");
                self.report(
                    &field,
                    &format!("is required in {writer}, but not in {reader}"),
                    advice,
                );
            }
        }
        for field in read.fields().filter(is_required) {
            if !written.get_field(field.number()).is_some_and(|same| is_required(&same)) {
                let advice = self.advice("Make it optional", "Keep it as a required field");
                self.report(
                    &field,
                    &format!("is required in {reader}, but not in {writer}"),
                    advice,
                );
            }
        }
    }

    fn field(&mut self, read: &FieldDescriptor, written: &FieldDescriptor) {
        let (new, old) = match self.direction {
            Direction::Backward => (read, written),
            Direction::Forward => (written, read),
        };
        let mut is_same = read.is_group() == written.is_group();
        is_same &= match (map_types(read), map_types(written)) {
            (Some(read), Some(written)) => {
                self.can_read(&read.0, &written.0) && self.can_read(&read.1, &written.1)
            }
            (None, None) => self.can_read(&read.kind(), &written.kind()),
            _ => false,
        };
        let (now, before) = if !is_same {
            (type_name(new), type_name(old))
        } else if let (Some(now), Some(before)) = (label(new), label(old))
            && new.is_list() != old.is_list()
            && !matches!(new.kind(), Kind::String | Kind::Bytes | Kind::Message(_))
        {
            (format!("{now} {}", type_name(new)), format!("{before} {}", type_name(old)))
        } else {
            return;
        };
        let what = format!("is {now} in the new schema, but {before} in the old schema");
        self.report(new, &what, "Keep the old type, and add a field with a new number");
    }

    fn can_read(&mut self, read: &Kind, written: &Kind) -> bool {
        let (Kind::Message(read), Kind::Message(written)) = (read, written) else {
            return encoding(read) == encoding(written);
        };
        let are_local = [&read.parent_file(), &written.parent_file()] == self.files;
        let is_same = read.full_name() == written.full_name()
            || (are_local && local_name(read) == local_name(written));
        if is_same {
            self.enqueue(read, written);
        }
        is_same
    }

    fn oneofs(&mut self, read: &MessageDescriptor, written: &MessageDescriptor) {
        let (reader, writer) = (self.reader, self.writer);
        let names: HashSet<_> = real_oneofs(read).map(|oneof| oneof.name().to_owned()).collect();
        for oneof in real_oneofs(written).filter(|oneof| names.contains(oneof.name())) {
            let name = oneof.name();
            for field in oneof.fields() {
                let same = read.get_field(field.number()).and_then(|same| same.containing_oneof());
                if same.is_none_or(|same| same.name() != name) {
                    let what = format!("is in the oneof {name} in {writer}, but not in {reader}");
                    let advice = self.advice("Keep it in the oneof", "Add it outside the oneof");
                    self.report(&field, &what, advice);
                }
            }
        }
        for oneof in real_oneofs(read) {
            // The writer can set two fields at once unless they share one of its own oneofs.
            let members: Vec<_> =
                oneof.fields().filter_map(|field| written.get_field(field.number())).collect();
            let origin = |field: &FieldDescriptor| field.containing_oneof();
            if members.windows(2).all(|w| origin(&w[0]).is_some() && origin(&w[0]) == origin(&w[1]))
            {
                continue;
            }
            let name = oneof.name();
            for field in members.iter().filter(|f| origin(f).is_none_or(|o| o.name() != name)) {
                let what = format!(
                    "is in the oneof {name} in {reader}, but {writer} can set it together with \
                     another field of that oneof"
                );
                let advice = self.advice("Keep it outside that oneof", "Keep it in the oneof");
                self.report(field, &what, advice);
            }
        }
    }

    /// What to change in the new schema, which reads or writes depending on the direction.
    const fn advice(&self, backward: &'static str, forward: &'static str) -> &'static str {
        match self.direction {
            Direction::Backward => backward,
            Direction::Forward => forward,
        }
    }

    fn report(&mut self, field: &FieldDescriptor, what: &str, advice: &str) {
        let message = field.parent_message();
        let file = message.parent_file();
        let place = if self.files.contains(&&file) {
            String::new()
        } else {
            format!(" (in the import {:?})", file.name())
        };
        self.found.push(Incompatibility {
            path: format!("{}.{}", local_name(message), field.name()),
            reason: format!("field {}{place} {what}. {advice}", field.number()),
        });
    }
}

/// The nested messages, except those that come and go with a map field or a group.
fn declared_messages(message: &MessageDescriptor) -> impl Iterator<Item = MessageDescriptor> {
    let groups = message.fields().filter(FieldDescriptor::is_group);
    let groups: HashSet<_> = groups.map(|group| kind_name(&group.kind())).collect();
    message.child_messages().filter(move |m| !m.is_map_entry() && !groups.contains(m.full_name()))
}

/// The oneofs, except those that stand for `optional` in proto3.
fn real_oneofs(message: &MessageDescriptor) -> impl Iterator<Item = OneofDescriptor> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic())
}

/// The name of a message without its package.
fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

fn is_required(field: &FieldDescriptor) -> bool {
    field.cardinality() == Cardinality::Required
}

/// The label that the field has in the text.
fn label(field: &FieldDescriptor) -> Option<&'static str> {
    let is_proto2 = field.parent_file().syntax() == Syntax::Proto2;
    match field.cardinality() {
        Cardinality::Repeated => Some("repeated"),
        Cardinality::Required => Some("required"),
        Cardinality::Optional => field
            .containing_oneof()
            .map_or(is_proto2, |oneof| oneof.is_synthetic())
            .then_some("optional"),
    }
}

/// One type that stands for all types with the same encoding.
fn encoding(kind: &Kind) -> Kind {
    match kind {
        Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int32,
        Kind::Sint64 => Kind::Sint32,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::Bytes => Kind::String,
        other => other.clone(),
    }
}

fn map_types(field: &FieldDescriptor) -> Option<(Kind, Kind)> {
    let kind = field.kind();
    let entry = kind.as_message().filter(|_| field.is_map())?;
    Some((entry.map_entry_key_field().kind(), entry.map_entry_value_field().kind()))
}

fn type_name(field: &FieldDescriptor) -> String {
    match map_types(field) {
        Some((key, value)) => format!("map<{}, {}>", kind_name(&key), kind_name(&value)),
        None if field.is_group() => format!("group {}", kind_name(&field.kind())),
        None => kind_name(&field.kind()),
    }
}

fn kind_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(values) => values.full_name().to_owned(),
        scalar => format!("{scalar:?}"),
    }
}
