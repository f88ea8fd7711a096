//! Reads flags as Kafka's tools do, which clap cannot: one dash is as good as two.
//!
//! A tool takes each flag that it uses. One that is left over is an error, so none is ignored.

use std::fmt::Write as _;
use std::str::FromStr;

use gofka_admin::{Error, Result, fail};
use gofka_core::config::{encoding, properties};
use gofka_core::secrets::shown_path;
use gofka_core::user_messages;

use crate::{Stop, say};

const COMMON: &str = "bootstrap-server|broker-list|b= command-config= help|h version";

/// One of Kafka's scripts.
pub(super) struct Tool {
    pub(super) name: &'static str,
    /// The commands that do the same work.
    pub(super) instead: &'static str,
    /// Its flags besides those for the connection. `|` joins the spellings of a flag. A flag that
    /// requires a value ends with `=`, and one that may have a value ends with `?`.
    pub(super) flags: &'static str,
    pub(super) run: fn(Flags) -> Result<(), Stop>,
}

/// The flags that the tool has not taken yet.
pub(super) struct Flags {
    tool: &'static Tool,
    /// The first spelling of each flag and its value, in the given order.
    left: Vec<(&'static str, String)>,
    /// The arguments that belong to no flag.
    pub(super) words: Vec<String>,
}

fn declarations(tool: &Tool) -> impl Iterator<Item = &'static str> {
    tool.flags.split(' ').chain(COMMON.split(' ')).filter(|flag| !flag.is_empty())
}

fn spellings(declaration: &str) -> impl Iterator<Item = &str> {
    declaration.trim_end_matches(['=', '?']).split('|')
}

pub(super) fn help(tool: &Tool) -> String {
    let mut text =
        format!("Gofka's {} supports these flags. For more, use {}.\n", tool.name, tool.instead);
    let mut shown = Vec::new();
    for flag in declarations(tool) {
        let name = spellings(flag).next();
        if !shown.contains(&name) {
            shown.push(name);
            let flag = flag.replace('|', ", --").replace('=', " VALUE").replace('?', " [VALUE]");
            let _ = writeln!(text, "  --{flag}");
        }
    }
    text
}

impl Flags {
    pub(super) fn parse(tool: &'static Tool, words: &[String]) -> Result<Self> {
        let mut flags = Self { tool, left: Vec::new(), words: Vec::new() };
        let mut words = words.iter().map(String::as_str).peekable();
        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                flags.words.push(word.to_owned());
                continue;
            }
            let (flag, attached) =
                word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
            let name = flag.trim_start_matches('-');
            let declared = declarations(tool).find(|known| spellings(known).any(|own| own == name));
            let declared = declared.ok_or_else(|| flags.unsupported(flag))?;
            let value = if declared.ends_with('=') {
                attached
                    .or_else(|| words.next())
                    .ok_or_else(|| format!("{flag} requires a value"))?
            } else if declared.ends_with('?') {
                attached.or_else(|| words.next_if(|next| !next.starts_with('-'))).unwrap_or("")
            } else if attached.is_none_or(|value| value == "true") {
                ""
            } else {
                return fail!("{flag} takes no value");
            };
            flags.left.push((spellings(declared).next().unwrap_or(declared), value.to_owned()));
        }
        Ok(flags)
    }

    pub(super) fn unsupported(&self, what: &str) -> Error {
        let Tool { name, instead, .. } = self.tool;
        format!("{what} is not supported by Gofka's {name}; see {name} --help, or use {instead}")
            .into()
    }

    /// Takes all flags with one of these names, in the given order.
    pub(super) fn take(&mut self, names: &[&str]) -> Vec<(&'static str, String)> {
        self.left.extract_if(.., |(name, _)| names.contains(name)).collect()
    }

    pub(super) fn values(&mut self, name: &str) -> Vec<String> {
        self.take(&[name]).into_iter().map(|(_, value)| value).collect()
    }

    /// How often a flag is given. It is not taken.
    pub(super) fn count(&self, name: &str) -> usize {
        self.left.iter().filter(|(given, _)| *given == name).count()
    }

    pub(super) fn switch(&mut self, name: &str) -> bool {
        !self.take(&[name]).is_empty()
    }

    /// Takes one of some flags that exclude each other.
    pub(super) fn one_of(&mut self, names: &[&str]) -> Result<Option<(&'static str, String)>> {
        let mut found = self.take(names);
        found.dedup();
        match found[..] {
            [(first, _), (second, _), ..] if first == second => {
                fail!("--{first} can be given only once")
            }
            [(first, _), (second, _), ..] => fail!("--{first} and --{second} cannot be combined"),
            _ => Ok(found.pop()),
        }
    }

    /// Like `one_of`, where one is required.
    pub(super) fn required(&mut self, names: &[&str]) -> Result<(&'static str, String)> {
        self.one_of(names)?.ok_or_else(|| format!("--{} is required", names.join(" or --")).into())
    }

    pub(super) fn value(&mut self, name: &str) -> Result<Option<String>> {
        Ok(self.one_of(&[name])?.map(|(_, value)| value))
    }

    pub(super) fn number<T: FromStr>(&mut self, name: &str) -> Result<Option<T>> {
        self.value(name)?.map(|value| number(name, &value)).transpose()
    }

    /// Takes a flag whose values are `KEY=VALUE`.
    pub(super) fn pairs(&mut self, name: &str) -> Result<Vec<(String, String)>> {
        let mut pairs = Vec::new();
        for pair in self.values(name) {
            let (key, value) =
                pair.split_once('=').ok_or_else(|| format!("--{name} requires KEY=VALUE"))?;
            pairs.push((key.trim().to_owned(), value.to_owned()));
        }
        Ok(pairs)
    }

    /// Takes a flag that names a properties file, and reads the file.
    pub(super) fn properties(&mut self, name: &str) -> Result<Vec<(String, String)>> {
        let Some(path) = self.value(name)? else { return Ok(Vec::new()) };
        let place = format!("--{name} {}", shown_path(path.as_ref()));
        let bytes = std::fs::read(&path)
            .map_err(|error| format!("{place}: {}", user_messages::plain(&error)))?;
        Ok(properties::parse(&encoding::text(&bytes)).map_err(|why| format!("{place}, {why}"))?)
    }

    /// Fails if a flag is left.
    pub(super) fn finish(&self) -> Result<()> {
        if let Some((name, _)) = self.left.first() {
            return Err(self.unsupported(&format!("--{name} together with these flags")));
        }
        if !self.words.is_empty() {
            // They are not shown, because they may be the rest of a password without quotes.
            say("gofka: warning: as in Kafka, arguments that belong to no flag have no effect");
        }
        Ok(())
    }
}

/// Parses a number in the value of the flag `name`.
pub(super) fn number<T: FromStr>(name: &str, text: &str) -> Result<T> {
    text.trim().parse().map_err(|_| format!("--{name}: {text:?} is not a valid number").into())
}
