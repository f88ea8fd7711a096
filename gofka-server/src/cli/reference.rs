//! Generates `docs/reference/commands.md` from the definitions of the command line.

use std::collections::BTreeSet;

use clap::{Arg, Command, CommandFactory as _};
use gofka_pages::{assert_current, page, prose, table};

use super::CombinedCommand;

const INTRODUCTION: &str = "\
# Commands

This page lists every command of the `gofka` program with its options and an example, and the
options for [running a broker](#running-a-broker). The `--help` option of each command prints the
same text. If you know the scripts of Apache Kafka or `rpk`, see the
[table of equivalent commands](kafka-tools.md).
";

const BROKER: &str = "\
## Running a broker

Without a command, `gofka` runs a node that is both a broker and a controller. `gofka-broker` runs
only a broker, and `gofka-controller` runs only a controller. A controller does not accept `--addr`,
`--log.dir`, `--log.dirs` or `--min.insync.replicas`. Any [broker setting](broker-settings.md) can
also be given as an option, in the form `--KEY=VALUE`.

```text
gofka [OPTIONS] [CONFIG_FILE]
```
";

const COMMON: &str = "\
## Common options

Many commands accept these options. A command has those that its own section names, and those that
the section of its parent names.
";

const EXAMPLE: &str = "Example:";

fn document() -> String {
    let mut broker = CombinedCommand::command();
    broker.build();
    let mut program = gofka_cli::program(Vec::new());
    program.build();
    let index = subcommands(&program).map(|command| {
        let name = command.get_name();
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        [format!("[{name}](#gofka-{name})"), prose(&about)]
    });
    let mut blocks = vec![INTRODUCTION.to_owned(), table(["Command", "Purpose"], index)];
    blocks.push(BROKER.to_owned());
    blocks.push(table(["Option", "Description"], arguments(&broker).map(row)));
    blocks.push(COMMON.to_owned());
    let mut seen = BTreeSet::new();
    for option in subcommands(&program).flat_map(arguments) {
        if option.is_global_set() && seen.insert((name(option), help(option))) {
            blocks.push(format!("### `{}`", name(option)));
            blocks.extend(paragraphs(&help(option)));
        }
    }
    for command in subcommands(&program) {
        add_section(&mut blocks, "##", &program, command);
    }
    page(&blocks)
}

/// Adds the section of `command`, and those of its subcommands.
fn add_section(blocks: &mut Vec<String>, level: &str, parent: &Command, command: &Command) {
    let path = command.get_bin_name().expect("the program is built");
    blocks.push(format!("{level} {path}"));
    if !command.has_subcommands() {
        let usage = command.clone().render_usage().to_string();
        blocks.push(fenced(usage.trim_start_matches("Usage: ")));
    }

    let about = command.get_long_about().or(command.get_about());
    let after = command.get_after_long_help().or(command.get_after_help());
    for text in about.into_iter().chain(after) {
        let mut paragraphs = paragraphs(&text.to_string());
        // Each subcommand has its own example.
        paragraphs.retain(|text| !(command.has_subcommands() && text.starts_with(EXAMPLE)));
        blocks.extend(paragraphs);
    }

    let (mut common, own): (Vec<&Arg>, Vec<&Arg>) =
        arguments(command).partition(|argument| argument.is_global_set());
    if !own.is_empty() && !command.has_subcommands() {
        blocks.push(table(["Argument", "Description"], own.into_iter().map(row)));
    }

    common.retain(|option| arguments(parent).all(|known| known.get_id() != option.get_id()));
    if !common.is_empty() {
        let names = common.into_iter().filter_map(Arg::get_long);
        let names: Vec<String> = names.map(|long| format!("`--{long}`")).collect();
        blocks.push(format!("[Common options](#common-options): {}.", names.join(", ")));
    }

    for inner in subcommands(command) {
        add_section(blocks, &format!("{level}#"), command, inner);
    }
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|inner| inner.get_name() != "help")
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_listed = |it: &&Arg| !it.is_hide_set() && it.get_long() != Some("help");
    command.get_arguments().filter(is_listed)
}

fn row(argument: &Arg) -> [String; 2] {
    let parts: Vec<String> = help(argument).split("\n\n").map(prose).collect();
    [format!("`{}`", name(argument)), parts.join(" ")]
}

/// The argument as `--help` shows it, such as `-p, --partitions <N>`.
fn name(argument: &Arg) -> String {
    match (argument.get_short(), argument.get_long()) {
        (Some(short), Some(_)) => format!("-{short}, {argument}"),
        _ => argument.to_string(),
    }
}

/// The whole help of an argument, in paragraphs: its text, values, default and aliases.
fn help(argument: &Arg) -> String {
    let short = argument.get_help().map(ToString::to_string).unwrap_or_default();
    let mut parts = match argument.get_long_help().map(ToString::to_string) {
        Some(long) if long.starts_with(&short) => vec![long],
        Some(long) => vec![format!("{}: {long}", short.trim_end_matches('.'))],
        None => vec![short],
    };
    let mut plain_values = Vec::new();
    for value in argument.get_possible_values() {
        match value.get_help() {
            Some(meaning) => parts.push(format!("`{}`: {meaning}", value.get_name())),
            None => plain_values.push(format!("`{}`", value.get_name())),
        }
    }
    if !plain_values.is_empty() {
        parts.push(format!("Values: {}", plain_values.join(", ")));
    }
    if argument.get_action().takes_values() && !argument.is_hide_default_value_set() {
        for default in argument.get_default_values() {
            parts.push(format!("Default: `{}`", default.to_string_lossy()));
        }
    }
    for alias in argument.get_visible_aliases().unwrap_or_default() {
        parts.push(format!("Alias: `--{alias}`"));
    }
    parts.join("\n\n")
}

/// The paragraphs of a help text as Markdown. Examples and indented lines become blocks of text.
fn paragraphs(text: &str) -> Vec<String> {
    let convert = |paragraph: &str| match paragraph.strip_prefix("Example: ") {
        Some(example) if example.contains('\n') => format!("{EXAMPLE}\n\n{}", fenced(example)),
        Some(example) => format!("{EXAMPLE} `{example}`"),
        None if paragraph.lines().any(|line| line.starts_with(' ')) => fenced(paragraph),
        None => prose(paragraph),
    };
    text.split("\n\n").map(convert).collect()
}

fn fenced(text: &str) -> String {
    format!("```text\n{}\n```", text.trim_end())
}

#[test]
fn generated_commands_page_is_current() {
    assert_current("docs/reference/commands.md", &document());
}
