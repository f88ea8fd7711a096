//! Builds the tree from the events of a YAML parser, with anchors and merge keys (`<<`).
//!
//! Only JSON's notation makes a number, so names such as `007` and `no` stay text.

use std::collections::{HashMap, HashSet};

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::value::RawValue;

use super::node::{Lines, Node, Value};
use crate::Result;
use crate::apply::at_line;

const DEPTH_MAX: usize = 64;
const INDENTATION_MAX: usize = 16;
/// The memory for all copies that anchors and aliases make.
const COPIED_BYTES_MAX: usize = 64 << 20;

pub(super) fn parse(text: &str) -> Result<Node> {
    // The parser would take this character for the end of the text.
    if let Some(offset) = text.find('\0') {
        let line = Lines::new(text).at(offset);
        return Err(at_line(line, "the text has a zero byte; save the file as UTF-8"));
    }

    read(text).or_else(|error| match with_indented_brackets(text) {
        Some(indented) => read(&indented),
        None => Err(error),
    })
}

/// The standard does not allow a closing bracket at the start of a line, but most parsers do.
/// Returns `None` if the text has none.
fn with_indented_brackets(text: &str) -> Option<String> {
    let mut indented = String::new();
    let mut depth = 0;

    for line in text.split_inclusive('\n') {
        if line.starts_with([']', '}']) {
            indented.push_str(&" ".repeat(depth.clamp(1, INDENTATION_MAX)));
        } else if !line.trim().is_empty() && !line.starts_with('#') {
            depth = line.len() - line.trim_start_matches(' ').len();
        }
        indented.push_str(line);
    }

    (indented.len() > text.len()).then_some(indented)
}

fn read(text: &str) -> Result<Node> {
    let mut reader =
        Reader { parser: Parser::new_from_str(text), anchors: HashMap::new(), copied_bytes: 0 };
    let mut root = None;
    loop {
        match reader.event()? {
            (Event::StreamEnd, _) => break,
            (Event::DocumentStart(_), line) => {
                let document = reader.node(0)?.filter(|node| !matches!(node.value, Value::Null));
                if root.is_some() && document.is_some() {
                    return Err(at_line(line, "a second YAML document begins; merge the two"));
                }
                root = root.or(document);
            }
            _ => {}
        }
    }
    Ok(root.unwrap_or(Node { line: 1.into(), value: Value::Table(Vec::new()) }))
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: HashMap<usize, Node>,
    copied_bytes: usize,
}

impl<'a> Reader<'a> {
    /// The next event and its line.
    fn event(&mut self) -> Result<(Event<'a>, usize)> {
        match self.parser.next_event() {
            None => Ok((Event::StreamEnd, 0)),
            Some(Ok((event, span))) => Ok((event, span.start.line())),
            Some(Err(error)) => {
                // What follows is a character of the file.
                let why = error.info().split(": `").next().unwrap_or_default();
                let advice = "check the indentation, and quote a value that begins with a symbol \
                              such as *";
                let message = format!("this is not valid YAML: {why}; {advice}");
                Err(at_line(error.marker().line(), message))
            }
        }
    }

    /// The next value, or `None` at the end of a list or a table.
    fn node(&mut self, depth: usize) -> Result<Option<Node>> {
        let (event, line) = self.event()?;
        check_depth(depth, line)?;
        let (value, anchor) = match event {
            Event::Scalar(.., Some(_))
            | Event::SequenceStart(_, Some(_))
            | Event::MappingStart(_, Some(_)) => {
                let why = "YAML tags are not supported; quote a value that begins with !";
                return Err(at_line(line, why));
            }
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) => (plain(&text), anchor),
            Event::Scalar(text, _, anchor, _) => (Value::Text(text.into_owned()), anchor),
            Event::SequenceStart(anchor, _) => {
                let mut items = Vec::new();
                while let Some(item) = self.node(depth + 1)? {
                    items.push(item);
                }
                (Value::List(items), anchor)
            }
            Event::MappingStart(anchor, _) => (self.table(depth + 1)?, anchor),
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor);
                let node =
                    node.ok_or_else(|| at_line(line, "an alias is inside its own anchor"))?;
                count_copy(node, depth, line, &mut self.copied_bytes)?;
                (node.value.clone(), 0)
            }
            _ => return Ok(None),
        };
        let node = Node { line: line.into(), value };
        if anchor != 0 {
            count_copy(&node, depth, line, &mut self.copied_bytes)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(Some(node))
    }

    fn table(&mut self, depth: usize) -> Result<Value> {
        let mut members = Vec::new();
        let mut names = HashSet::new();
        let mut merged = Vec::new();
        while let Some(key) = self.node(depth)? {
            let name = key.text("a key")?;
            let value = self.node(depth)?.map_or(Value::Null, |node| node.value);
            if !names.insert(name.clone()) {
                return Err(key.error("this key is given twice; remove one, or add a missing -"));
            }
            match (name.as_str(), value) {
                ("<<", Value::List(tables)) => merged = tables,
                ("<<", value) => merged.push(Node { line: key.line, value }),
                (_, value) => members.push((name, Node { line: key.line, value })),
            }
        }
        for table in merged {
            let Value::Table(inherited) = table.value else {
                return Err(table.error("<< requires a table, or a list of tables"));
            };
            members.extend(inherited.into_iter().filter(|(name, _)| names.insert(name.clone())));
        }
        Ok(Value::Table(members))
    }
}

/// The meaning of a value without quotes.
fn plain(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => Value::Bool(true),
        "false" | "False" | "FALSE" => Value::Bool(false),
        _ if text.starts_with(|first: char| first == '-' || first.is_ascii_digit())
            && serde_json::from_str::<&RawValue>(text).is_ok() =>
        {
            Value::Number(text.to_owned())
        }
        _ => Value::Text(text.to_owned()),
    }
}

fn check_depth(depth: usize, line: usize) -> Result<()> {
    if depth > DEPTH_MAX {
        return Err(at_line(line, format!("values may be nested at most {DEPTH_MAX} levels deep")));
    }
    Ok(())
}

/// Adds the size of `node` to `bytes`, and checks the limits for a copy at `depth`.
fn count_copy(node: &Node, depth: usize, line: usize, bytes: &mut usize) -> Result<()> {
    check_depth(depth, line)?;
    *bytes += size_of::<(String, Node)>();
    match &node.value {
        Value::Null | Value::Bool(_) => {}
        Value::Number(text) | Value::Text(text) => *bytes += text.len(),
        Value::List(items) => {
            for item in items {
                count_copy(item, depth + 1, line, bytes)?;
            }
        }
        Value::Table(members) => {
            for (name, member) in members {
                *bytes += name.len();
                count_copy(member, depth + 1, line, bytes)?;
            }
        }
    }
    if *bytes > COPIED_BYTES_MAX {
        let why = format!("aliases may expand to at most {} MiB", COPIED_BYTES_MAX >> 20);
        return Err(at_line(line, why));
    }
    Ok(())
}
