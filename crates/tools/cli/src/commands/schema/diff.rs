//! `gofka schema diff`: the differences between two schemas of a subject, as a unified diff.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::PathBuf;

use clap::Args;
use gofka_admin::registry::{Definition, LineKind, Reference, Registry, about, diff};
use gofka_admin::{List, fail};

use super::file::FileFlags;
use super::show::{print_text, readable};
use crate::output::Format;
use crate::{Output, Stop, say};

/// The number of unchanged lines that are shown around a change.
const CONTEXT_LINES: usize = 3;

#[derive(Args, Debug)]
pub(super) struct Diff {
    /// The subject
    subject: String,
    /// A version number, latest, or a file
    old: Option<String>,
    /// A version number, latest, or a file
    new: Option<String>,
    #[command(flatten)]
    flags: FileFlags,
}

/// One of the two schemas.
enum Side {
    /// A version, or the latest one.
    Version(Option<i32>),
    File(PathBuf),
}

impl Side {
    fn parse(text: &str) -> Self {
        match text.parse() {
            Ok(number) => Self::Version(Some(number)),
            Err(_) if text.eq_ignore_ascii_case("latest") => Self::Version(None),
            Err(_) => Self::File(text.into()),
        }
    }
}

impl Diff {
    pub(super) fn run(self, registry: &Registry, output: Output) -> Result<(), Stop> {
        let [old, new] = self.sides(registry)?;
        let (old_name, old_text) = self.load(registry, &old, None)?;
        let (new_name, new_text) = self.load(registry, &new, Some(&old))?;
        let lines = diff(&old_text, &new_text);
        if output.format() == Format::Json {
            let mut list = List::new(&["kind", "line"]);
            for (kind, line) in lines {
                list.push([kind.name().into(), line.into()]);
            }
            return output.print(&list);
        }
        if old_text != new_text {
            return print_text(&format!("--- {old_name}\n+++ {new_name}\n{}", hunks(&lines)));
        }
        if output.is_table() {
            say("there are no differences");
        }
        Ok(())
    }

    fn sides(&self, registry: &Registry) -> Result<[Side; 2], String> {
        let subject = &self.subject;
        let [old, new] = [&self.old, &self.new].map(|text| text.as_deref().map(Side::parse));
        Ok(match (old, new) {
            (Some(old), Some(new)) => [old, new],
            (Some(file @ Side::File(_)), None) => [Side::Version(None), file],
            (Some(old), None) => [old, Side::Version(None)],
            (None, _) => match registry.versions(subject, false).map_err(about(subject))?[..] {
                [.., old, new] => [Side::Version(Some(old)), Side::Version(Some(new))],
                _ => {
                    return fail!(
                        "subject {subject} has only one version; name a file to compare it with"
                    );
                }
            },
        })
    }

    /// The name and the text of one side. A file has the metadata and the rules of the version that
    /// it follows, and also its references unless the flags give any.
    fn load(
        &self,
        registry: &Registry,
        side: &Side,
        follows: Option<&Side>,
    ) -> Result<(String, String), String> {
        let subject = &self.subject;
        let stored = |number: Option<i32>| {
            registry.stored(subject, number, number.is_some()).map_err(about(subject))
        };
        let path = match side {
            Side::File(path) => path,
            Side::Version(number) => {
                let found = stored(*number)?;
                let text = readable(registry, &found.definition, subject)?;
                let name = format!("{subject} version {}", found.number);
                return Ok((name, text + &attachments(&found.definition)));
            }
        };
        let mut file = self.flags.read(path, registry, subject)?;
        if let Some(Side::Version(number)) = follows {
            let Definition { references, metadata, rule_set, .. } = stored(*number)?.definition;
            (file.metadata, file.rule_set) = (metadata, rule_set);
            if file.references.is_empty() {
                file.references = references;
            }
        }
        let name = path.display().to_string();
        let parsed = registry.parse(&file, subject).map_err(|why| format!("{name}: {why}"))?;
        Ok((name, format!("{}\n{}", parsed.schema.readable().trim_end(), attachments(&file))))
    }
}

/// Lines for the parts of a version that are not in the schema's text.
fn attachments(definition: &Definition) -> String {
    let mut text = String::new();
    for Reference { name, subject, version } in &definition.references {
        let _ = writeln!(text, "reference {name}={subject}@{version}");
    }
    for (name, value) in [("metadata", &definition.metadata), ("rules", &definition.rule_set)] {
        if let Some(value) = value {
            let _ = writeln!(text, "{name} {value:#}");
        }
    }
    text
}

/// The changed lines with their context, under the headers of a unified diff.
fn hunks(lines: &[(LineKind, &str)]) -> String {
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for (index, _) in lines.iter().enumerate().filter(|(_, (kind, _))| *kind != LineKind::Same) {
        let start = index.saturating_sub(CONTEXT_LINES);
        let end = lines.len().min(index + 1 + CONTEXT_LINES);
        match ranges.last_mut() {
            Some(last) if start <= last.end => last.end = end,
            _ => ranges.push(start..end),
        }
    }
    let (mut text, mut old_line, mut new_line, mut position) = (String::new(), 1, 1, 0);
    for range in ranges {
        let (skipped, hunk) = (range.start - position, &lines[range.clone()]);
        let without = |other| hunk.iter().filter(|(kind, _)| *kind != other).count();
        let (old, new) = (without(LineKind::Added), without(LineKind::Removed));
        let (old_start, new_start) = (old_line + skipped, new_line + skipped);
        let _ = writeln!(text, "@@ -{old_start},{old} +{new_start},{new} @@");
        for (kind, line) in hunk {
            let sign = match kind {
                LineKind::Same => ' ',
                LineKind::Removed => '-',
                LineKind::Added => '+',
            };
            let _ = writeln!(text, "{sign}{line}");
        }
        (old_line, new_line, position) = (old_start + old, new_start + new, range.end);
    }
    text
}
