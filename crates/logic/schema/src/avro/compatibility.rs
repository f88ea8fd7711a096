//! Checks whether one schema can read all data of another, by the rules under "Schema Resolution"
//! in the Avro specification.
//!
//! Like Confluent's registry, it ignores logical types. Each pair of records is compared once,
//! from a queue, so recursive types end and long chains of types need no stack.

use std::collections::{HashMap, HashSet, VecDeque};

use super::encode::check_default;
use super::json::{quote, shorten};
use super::limits::{INCOMPATIBILITIES_MAX, Work};
use super::model::{Enum, Field, Kind, Model, Primitive, Record, Type, TypeId, Union};
use crate::types::{Direction, Incompatibility};

/// A longer path starts again at the name of a record.
const PATH_BYTES_MAX: usize = 300;

pub(super) fn check(new: &Model, old: &Model, direction: Direction) -> Vec<Incompatibility> {
    let (reader, writer, reader_age, writer_age) = match direction {
        Direction::Backward => (new, old, "new", "old"),
        Direction::Forward => (old, new, "old", "new"),
    };
    let mut checker = Checker {
        reader,
        writer,
        direction,
        reader_age,
        writer_age,
        work: Work::for_input(new.text_bytes + old.text_bytes),
        queue: VecDeque::new(),
        queued: HashSet::new(),
        enum_reasons: HashMap::new(),
        other_names: HashMap::new(),
        found: Vec::new(),
    };
    let root = new.root_name();
    checker.compare(reader.root, writer.root, root);
    while let Some((reader, writer, path)) = checker.queue.pop_front() {
        checker.compare_records(reader, writer, &path);
    }
    if checker.work.is_exhausted() {
        let reason = "the comparison exceeds the limit of work for two schemas, so they count as \
                      incompatible. Use fewer nested defaults and fewer types with equal names";
        checker.report(root, reason.to_owned());
    } else if checker.found.len() >= INCOMPATIBILITIES_MAX {
        let why = format!("the comparison stopped at the limit of {INCOMPATIBILITIES_MAX} reasons");
        checker.report(root, why);
    }
    checker.found
}

/// The branches of a union by their keyword, and by an alias or a name without its namespace.
#[derive(Default)]
struct OtherNames<'a> {
    aliases: HashMap<(&'a str, &'a str), TypeId>,
    short: HashMap<(&'a str, &'a str), TypeId>,
}

struct Checker<'a> {
    reader: &'a Model,
    writer: &'a Model,
    direction: Direction,
    /// `new` or `old`.
    reader_age: &'static str,
    writer_age: &'static str,
    work: Work,
    /// The reader's record, the writer's record, and the shortest path to them.
    queue: VecDeque<(&'a Record, &'a Record, String)>,
    queued: HashSet<(TypeId, TypeId)>,
    enum_reasons: HashMap<(TypeId, TypeId), Option<String>>,
    other_names: HashMap<TypeId, OtherNames<'a>>,
    found: Vec<Incompatibility>,
}

impl<'a> Checker<'a> {
    fn may_continue(&mut self, steps: usize) -> bool {
        self.found.len() < INCOMPATIBILITIES_MAX && self.work.spend(steps)
    }

    fn report(&mut self, path: &str, reason: String) {
        self.found.push(Incompatibility { path: path.to_owned(), reason });
    }

    /// Selects the advice for the direction. Only the new schema can still be changed.
    fn advice<T>(&self, if_new_reads: T, if_old_reads: T) -> T {
        if self.direction == Direction::Backward { if_new_reads } else { if_old_reads }
    }

    fn compare(&mut self, reader_id: TypeId, writer_id: TypeId, path: &str) {
        let (reader, writer) = (&self.reader.types[reader_id], &self.writer.types[writer_id]);
        if !self.may_continue(1 + reader.aliases.len()) {
            return;
        }
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(union)) => {
                for &branch in &union.branches {
                    self.compare(reader_id, branch, path);
                }
            }
            (Kind::Union(union), _) => match self.find_branch(reader_id, union, writer) {
                Some(branch) => self.compare_branch(branch, writer_id, path),
                None => self.report_missing_branch(writer, path),
            },
            (Kind::Array(reader), Kind::Array(writer)) => {
                self.compare(*reader, *writer, &format!("{path}[]"));
            }
            (Kind::Map(reader), Kind::Map(writer)) => {
                self.compare(*reader, *writer, &format!("{path}{{}}"));
            }
            (Kind::Primitive(reader), Kind::Primitive(writer)) if reads(*reader, *writer) => {}
            _ if reader.keyword().is_some() && reader.keyword() == writer.keyword() => {
                self.compare_named(reader_id, writer_id, path);
            }
            _ => {
                let (reading, writing) = (self.reader_age, self.writer_age);
                let reason = format!(
                    "the {reading} schema has {}, which cannot read the {writing} schema's {}. \
                     Keep the type, or add a field with another name for the new type",
                    reader.describe(),
                    writer.describe()
                );
                self.report(path, reason);
            }
        }
    }

    /// The branches of a union at the top of a schema are named after themselves.
    fn compare_branch(&mut self, branch: TypeId, writer_id: TypeId, path: &str) {
        let of = &self.reader.types[branch];
        let is_top = path == "union" && of.keyword().is_some();
        self.compare(branch, writer_id, if is_top { of.name.short() } else { path });
    }

    fn report_missing_branch(&mut self, writer: &Type, path: &str) {
        let reason = format!(
            "the {} schema can write {}, but the union in the {} schema has no type that reads \
             it. {}",
            self.writer_age,
            writer.describe(),
            self.reader_age,
            self.advice("Add that type to the union", "Remove that type, or use a new field")
        );
        self.report(path, reason);
    }

    /// The branch that a reader selects for a value of the type `writer`.
    fn find_branch(&mut self, id: TypeId, union: &'a Union, writer: &'a Type) -> Option<TypeId> {
        let types = &self.reader.types;
        let named = |name: &str| {
            let branch = union.branches[*union.positions.get(name)?];
            (types[branch].keyword() == writer.keyword()).then_some(branch)
        };
        if let Some(branch) = named(writer.name.full()) {
            return Some(branch);
        }
        if let Kind::Primitive(written) = writer.kind {
            let mut promoted =
                ["long", "float", "double", "string", "bytes"].into_iter().filter_map(named);
            return promoted.find(
                |branch| matches!(types[*branch].kind, Kind::Primitive(it) if reads(it, written)),
            );
        }
        let keyword = writer.keyword()?;
        let others = self.other_names.entry(id).or_insert_with(|| {
            let mut others = OtherNames::default();
            // In reverse, so that the first branch with a name remains.
            for &branch in union.branches.iter().rev() {
                let of = &types[branch];
                if let Some(keyword) = of.keyword()
                    && self.work.spend(1 + of.aliases.len())
                {
                    others.short.insert((keyword, of.name.short()), branch);
                    let aliases = of.aliases.iter().map(|alias| ((keyword, alias.full()), branch));
                    others.aliases.extend(aliases);
                }
            }
            others
        });
        let by_alias = others.aliases.get(&(keyword, writer.name.full()));
        by_alias.or_else(|| others.short.get(&(keyword, writer.name.short()))).copied()
    }

    fn compare_named(&mut self, reader_id: TypeId, writer_id: TypeId, path: &str) {
        let (reader, writer) = (&self.reader.types[reader_id], &self.writer.types[writer_id]);
        let (reading, writing) = (self.reader_age, self.writer_age);
        if reader.name.short() != writer.name.short() && !reader.aliases.contains(&writer.name) {
            let alias = format!("Keep the name, or add the alias {}", quote(writer.name.full()));
            let reason = format!(
                "the {reading} schema has {}, but the {writing} schema has {}. {}",
                reader.describe(),
                writer.describe(),
                self.advice(alias.as_str(), "Keep the name")
            );
            self.report(path, reason);
        }
        let pair = (reader_id, writer_id);
        match (&reader.kind, &writer.kind) {
            (Kind::Record(reading), Kind::Record(writing)) if self.queued.insert(pair) => {
                let path = if path.len() > PATH_BYTES_MAX { reader.name.short() } else { path };
                // An entry takes memory, so each of its bytes counts as a step.
                self.work.spend(64 + path.len());
                self.queue.push_back((reading, writing, path.to_owned()));
            }
            (Kind::Enum(reader), Kind::Enum(writer)) if !reader.has_default => {
                if !self.enum_reasons.contains_key(&pair) {
                    let reason = self.missing_symbols(reader, writer);
                    self.enum_reasons.insert(pair, reason);
                }
                if let Some(reason) = self.enum_reasons[&pair].clone() {
                    self.report(path, reason);
                }
            }
            (Kind::Fixed(reader), Kind::Fixed(writer)) if reader != writer => {
                let reason = format!(
                    "the fixed type has {reader} bytes in the {reading} schema, but {writer} in \
                     the {writing} schema. Keep the size"
                );
                self.report(path, reason);
            }
            _ => {}
        }
    }

    fn missing_symbols(&mut self, reader: &Enum, writer: &Enum) -> Option<String> {
        self.work.spend(writer.symbols.iter().map(|symbol| 1 + symbol.len() / 8).sum());
        let symbols = writer.symbols.iter().map(String::as_str);
        let missing: Vec<_> = symbols.filter(|it| !reader.positions.contains_key(*it)).collect();
        (!missing.is_empty()).then(|| {
            format!(
                "the {} schema can write {}, which the enum in the {} schema lacks. {}",
                self.writer_age,
                shorten(&missing.join(", "), 500),
                self.reader_age,
                self.advice(
                    "Keep every symbol, or give the enum a default",
                    "First register a version in which the enum has a default, then add symbols"
                )
            )
        })
    }

    fn compare_records(&mut self, reader: &Record, writer: &Record, path: &str) {
        for field in &reader.fields {
            let aliases = field.aliases.iter().filter(|alias| **alias != field.name);
            if !self.may_continue(1 + aliases.clone().map(|it| 1 + it.len() / 8).sum::<usize>()) {
                return;
            }
            let path = format!("{path}.{}", field.name);
            let names = std::iter::once(&field.name).chain(aliases);
            let mut matches = names.filter_map(|name| writer.positions.get(name));
            match (matches.next(), matches.next()) {
                (None, _) => self.require_default(field, &path),
                (Some(&only), None) => {
                    self.compare(field.type_id, writer.fields[only].type_id, &path);
                }
                (Some(&first), Some(&second)) => {
                    let reason = format!(
                        "through its aliases, the {} schema's field matches both {} and {} in the \
                         {} schema. {}",
                        self.reader_age,
                        writer.fields[first].name,
                        writer.fields[second].name,
                        self.writer_age,
                        self.advice("Remove an alias", "Rename one of the two")
                    );
                    self.report(&path, reason);
                }
            }
        }
    }

    /// Reports a field that the writer lacks, unless the reader can fill it in.
    fn require_default(&mut self, field: &Field, path: &str) {
        let problem = match &field.default {
            None => "has no default".to_owned(),
            Some(it) => match check_default(self.reader, field.type_id, it, &mut self.work) {
                Err(fault) if !self.work.is_exhausted() => {
                    format!("has an invalid default ({})", fault.reason)
                }
                _ => return,
            },
        };
        let reason = self.advice(
            format!(
                "the new schema adds this field, which {problem}, so it cannot read the old \
                 schema's data. Give the field a valid default, or an alias if it was renamed"
            ),
            format!(
                "the new schema removes this field, which {problem} in the old schema. Keep the \
                 field, or first register a version that gives it a valid default"
            ),
        );
        self.report(path, reason);
    }
}

/// Whether the types are equal, or Avro promotes the writer's type to the reader's.
fn reads(reader: Primitive, writer: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    reader == writer
        || matches!(
            (writer, reader),
            (Int, Long)
                | (Int | Long, Float)
                | (Int | Long | Float, Double)
                | (String, Bytes)
                | (Bytes, String)
        )
}
