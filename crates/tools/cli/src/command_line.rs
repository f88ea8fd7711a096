//! `gofka COMMAND`: the list of commands, their help, and how their errors end the process.
//!
//! Called by the server's `cli/` when the first argument names a command.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, CommandFactory, Parser, Subcommand};
use export::Prepare;
use gofka_admin::registry;
use gofka_core::user_messages;

use crate::commands::kafka_tool::KafkaToolArgs;
use crate::commands::log::{self, export};
use crate::commands::{
    acl, apply, cert, cluster, completions, config, consume, dev, doctor, fault, feature, group,
    listener, logger, man, mirror, partition, produce, profile, queue, quota, restore, schema,
    storage, telemetry, token, topic, transaction, user, voter,
};
use crate::stop::INTERRUPTED;
use crate::{Stop, Subcommands, apply_agent, guesses, progress};

/// A Kafka-compatible message broker, with commands that work with Gofka and Apache Kafka
///
/// Without a command, `gofka` starts a broker. `gofka --help` lists the broker's flags.
///
/// Example: gofka topic list
#[derive(Parser, Debug)]
#[command(name = "gofka", version, subcommand_value_name = "COMMAND")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Create, list, describe, alter, trim and delete topics
    ///
    /// Example: gofka topic create orders --partitions 6
    Topic(Subcommands<topic::Action>),
    /// List partitions, move their replicas, and elect their leaders
    ///
    /// Example: gofka partition list --under-replicated
    Partition(Subcommands<partition::Action>),
    Produce(produce::ProduceArgs),
    Consume(consume::ConsumeArgs),
    /// List, register, check, compare, delete and import the schemas of a schema registry
    ///
    /// Example: gofka schema register orders-value order.avsc
    Schema(schema::SchemaArgs),
    /// List, describe and delete groups, show their lag, and reset their offsets
    ///
    /// Example: gofka group lag billing
    Group(Subcommands<group::Action>),
    /// Run a command for each job of a queue, list jobs, and send dead letters back
    ///
    /// Example: gofka queue jobs mailers
    Queue(queue::QueueArgs),
    /// List and describe transactions, and abort hanging ones
    ///
    /// Example: gofka transaction list
    Transaction(Subcommands<transaction::Action>),
    /// Show and change the settings of topics, groups and brokers
    ///
    /// Example: gofka config list --topic orders
    Config(Subcommands<config::Action>),
    /// Add, list and remove users, and change their passwords
    ///
    /// Example: gofka user list
    User(Subcommands<user::Action>),
    /// Create, list and delete ACLs, and explain a user's permissions
    ///
    /// Example: gofka acl list --topic orders
    Acl(Subcommands<acl::Action>),
    /// List, set and delete the quotas of users, client IDs and IP addresses
    ///
    /// Example: gofka quota list
    Quota(Subcommands<quota::Action>),
    /// Create, list, renew and expire delegation tokens
    ///
    /// Example: gofka token list --command-config ann
    Token(Subcommands<token::Action>),
    /// Show and renew TLS certificates, and replace the cluster's CA
    ///
    /// Example: gofka cert show
    Cert(Subcommands<cert::Action>),
    /// List or disable unauthenticated access
    ///
    /// Example: gofka listener clients
    Listener(Subcommands<listener::Action>),
    /// Show cluster status, balance the nodes, add or remove nodes, and recover partitions
    ///
    /// Example: gofka cluster status
    Cluster(Subcommands<cluster::Action>),
    /// Show the state of tiered storage and backups, and take over a restored cluster's objects
    ///
    /// Example: gofka storage status
    Storage(Subcommands<storage::Action>),
    /// Copy topics from another cluster with the same offsets, and cut over to them
    ///
    /// Example: gofka mirror create old --source kafka1:9092 --topics 'orders*'
    Mirror(Subcommands<mirror::Action>),
    /// Show and change the feature levels of the cluster
    ///
    /// Example: gofka feature list
    Feature(Subcommands<feature::Action>),
    /// List, add and remove the voters of the metadata quorum
    ///
    /// Example: gofka voter list
    Voter(Subcommands<voter::Action>),
    Apply(apply::ApplyArgs),
    Restore(restore::RestoreArgs),
    Doctor(doctor::DoctorArgs),
    Dev(dev::DevArgs),
    Fault(fault::FaultArgs),
    /// Show and change the log levels of running brokers
    ///
    /// Example: gofka logger set debug --broker 0
    Logger(logger::LoggerArgs),
    /// Subscribe to the metrics of clients
    ///
    /// Example: gofka telemetry list
    Telemetry(Subcommands<telemetry::Action>),
    /// Inspect segment files, or export partitions to another cluster
    ///
    /// These commands read the files directly and do not connect to a broker. `dump` also works
    /// while the broker is running.
    ///
    /// Example: gofka log dump gofka-data/orders-0
    Log(log::LogArgs),
    /// Save connections to clusters under names, and select one
    ///
    /// Example: gofka profile add prod --command-config alice
    Profile(profile::ProfileArgs),
    KafkaTool(KafkaToolArgs),
    /// Print a shell completion script
    ///
    /// Example: gofka completions bash > /etc/bash_completion.d/gofka
    Completions {
        /// The shell to print the script for
        shell: clap_complete::Shell,
    },
    /// Write man pages to a directory
    ///
    /// Example: gofka man /usr/local/share/man/man1
    Man {
        /// The directory for the man pages
        dir: PathBuf,
    },
}

/// The commands by task, in the order in which `gofka --help` lists them.
const GROUPS: &[(&str, &[&str])] = &[
    ("Records", &["produce", "consume", "schema", "transaction"]),
    ("Topics and groups", &["topic", "partition", "group", "queue", "apply"]),
    ("Cluster", &["cluster", "config", "storage", "restore", "mirror", "feature", "voter"]),
    ("Security", &["user", "acl", "quota", "token", "cert", "listener"]),
    ("Diagnosis", &["doctor", "log", "logger", "telemetry"]),
    ("Testing", &["dev", "fault"]),
    ("Shell setup", &["profile", "kafka-tool", "completions", "man"]),
];

/// Whether `name` is a command; everything else is for the broker.
pub fn is_command(name: &str) -> bool {
    ["help", apply_agent::NAME].contains(&name) || Cli::command().find_subcommand(name).is_some()
}

/// The error for a first argument that is neither a command nor a settings file.
pub fn unknown(name: &str) -> String {
    let error = Cli::command().try_get_matches_from(["gofka", name]).err();
    let similar = match error.as_ref().and_then(|it| it.get(ContextKind::SuggestedSubcommand)) {
        Some(ContextValue::Strings(names)) => names.first(),
        _ => None,
    };
    let similar = similar.map(|similar| format!("did you mean gofka {similar}?"));
    let hint = guesses::hint(name).or(similar).map_or_else(String::new, |it| format!("; {it}"));
    format!("{name} is neither a command nor a settings file{hint} (--help lists the commands)")
}

/// The commands by task, with one line each, for the start of `gofka --help`.
pub fn overview() -> String {
    let line = Cli::command();
    let mut text = String::new();
    for (heading, names) in GROUPS {
        let _ = writeln!(text, "{heading}:");
        for command in names.iter().filter_map(|name| line.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {:<12} {about}", command.get_name());
        }
        text.push('\n');
    }
    text.push_str("Run gofka COMMAND --help for the flags of a command and an example.");
    text
}

/// Whether these words are a command with its arguments.
#[cfg(test)]
pub(crate) fn understand(words: &[String]) -> Result<(), clap::Error> {
    Cli::try_parse_from(words).map(|_| ())
}

/// Runs the command named by `arguments`. `flags` are the broker's flags. `export` and `find` know
/// the on-disk layout of partitions and of backups.
pub fn run(
    arguments: Vec<OsString>,
    flags: fn() -> Vec<Arg>,
    export: Prepare,
    find: restore::Find,
) -> ExitCode {
    if arguments.get(1).is_some_and(|name| name == apply_agent::NAME) {
        return apply_agent::run(&arguments[1..]);
    }

    let line = match Cli::try_parse_from(arguments) {
        Ok(line) => line,
        Err(error) => return refuse(&error),
    };
    progress::start();
    let done = match line.command {
        Command::Topic(args) => args.run(),
        Command::Partition(args) => args.run(),
        Command::Produce(args) => registry::with_stack(|| args.run()),
        Command::Consume(args) => registry::with_stack(|| args.run()),
        Command::Schema(args) => registry::with_stack(|| args.run()),
        Command::Group(args) => args.run(),
        Command::Queue(args) => args.run(),
        Command::Transaction(args) => args.run(),
        Command::Config(args) => args.run(),
        Command::User(args) => args.run(),
        Command::Acl(args) => args.run(),
        Command::Quota(args) => args.run(),
        Command::Token(args) => args.run(),
        Command::Cert(args) => args.run(),
        Command::Listener(args) => args.run(),
        Command::Cluster(args) => args.run(),
        Command::Storage(args) => args.run(),
        Command::Mirror(args) => args.run(),
        Command::Feature(args) => args.run(),
        Command::Voter(args) => args.run(),
        Command::Apply(args) => match registry::with_stack(|| args.run()) {
            Ok(status) => {
                progress::end();
                return ExitCode::from(status);
            }
            Err(stop) => Err(stop),
        },
        Command::Restore(args) => args.run(find),
        Command::Doctor(args) => args.run(),
        Command::Dev(args) => {
            progress::end();
            return args.run();
        }
        Command::Fault(args) => args.run(),
        Command::Logger(args) => args.run(),
        Command::Telemetry(args) => args.run(),
        Command::Profile(args) => args.run(),
        Command::KafkaTool(args) => args.run(),
        Command::Log(args) => args.run(export),
        Command::Man { dir } => man::run(program(flags()), &dir),
        Command::Completions { shell } => completions::run(program(flags()), shell),
    };
    progress::end();
    match done {
        Ok(()) | Err(Stop::ReaderGone) => ExitCode::SUCCESS,
        Err(Stop::Failed(why)) => user_messages::fail(&[why.message]),
        Err(Stop::Interrupted) => ExitCode::from(INTERRUPTED),
    }
}

/// Prints the argument error or the help text.
fn refuse(error: &clap::Error) -> ExitCode {
    let command = std::env::args().nth(1).unwrap_or_default();
    let wants_help = error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand;
    if wants_help || !error.use_stderr() {
        // A closed pipe can be ignored.
        let _ = error.print();
    } else if let Some(why) = guesses::wrong_subcommand(&command, error) {
        user_messages::say(&format!("gofka: {why}"));
    } else {
        let why = in_one_line(&error.to_string());
        user_messages::say(&format!("gofka: {why}; see --help for usage"));
    }
    ExitCode::from(if error.use_stderr() { 2 } else { 0 })
}

/// Clap's message in one line, without the usage or the tip on passing a flag as a value.
fn in_one_line(text: &str) -> String {
    let paragraphs = text.split("\n\n").take_while(|text| !text.starts_with("Usage:"));
    let is_help = |text: &&str| text.contains("tip: to pass ") || text.starts_with("For more ");
    let paragraphs = paragraphs.filter(|text| !is_help(text));
    let lines = paragraphs.map(|text| text.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.collect::<Vec<_>>().join("; ").trim_start_matches("error: ").to_owned()
}

/// The full `gofka` command line: the commands, and the broker's flags if no command is given.
pub fn program(flags: Vec<Arg>) -> clap::Command {
    Cli::command().args(flags)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let line = Cli::command();
        let mut commands: Vec<&str> = line.get_subcommands().map(clap::Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|it| it.1.iter().copied()).collect();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }

    #[test]
    fn every_command_has_one_file_or_directory() {
        let entries = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/commands"));
        let stem = |path: PathBuf| path.file_stem().unwrap().to_str().unwrap().replace('_', "-");
        let mut modules: Vec<_> = entries.unwrap().map(|it| stem(it.unwrap().path())).collect();
        let mut expected: Vec<&str> = GROUPS.iter().flat_map(|it| it.1.iter().copied()).collect();
        expected.push("mod");
        modules.sort_unstable();
        expected.sort_unstable();
        assert_eq!(modules, expected);
    }

    #[test]
    fn every_command_has_an_example() {
        fn check(command: &clap::Command, path: &str) {
            let path = format!("{path} {}", command.get_name());
            let about = command.get_long_about().map(ToString::to_string).unwrap_or_default();
            let (_, example) = about.split_once("Example: ").expect(&path);
            // Drop shell redirections.
            let words = example.lines().next().unwrap_or_default().split(['<', '>']).next();
            let words = words.unwrap_or_default().split_whitespace();
            let parsed = Cli::try_parse_from(words.map(|word| word.trim_matches('\'')));
            assert!(example.starts_with(path.trim_start()), "{path}: {example}");
            parsed.unwrap_or_else(|wrong| panic!("{example}: {wrong}"));
            for inner in command.get_subcommands().filter(|inner| !inner.is_hide_set()) {
                check(inner, &path);
            }
        }
        check(&Cli::command(), "");
    }

    #[test]
    fn a_usage_error_is_one_line() {
        for (line, expected) in [
            (
                "gofka consume orders --form end",
                "unexpected argument '--form' found; tip: a similar argument exists: '--from'",
            ),
            (
                "gofka consume orders --output xml",
                "invalid value 'xml' for '--output <FORMAT>' [possible values: raw, json, hex]",
            ),
            ("gofka topic create", "the following required arguments were not provided: <NAME>..."),
        ] {
            let error = Cli::try_parse_from(line.split(' ')).unwrap_err().to_string();
            assert_eq!(in_one_line(&error), expected);
        }
    }

    #[test]
    fn a_file_or_a_flag_is_no_command() {
        for name in ["topic", "consume", "help"] {
            assert!(is_command(name), "{name}");
        }
        for name in ["server.properties", "--help", "-b", ""] {
            assert!(!is_command(name), "{name}");
        }
    }
}
