//! The command line of `gofka`, `gofka-broker` and `gofka-controller`: converts flags to settings,
//! and reports a failed start.
//!
//! Called by `main`. A failed start prints one line per error on stderr and exits with 1.

mod args;
#[cfg(feature = "commands")]
mod commands;
#[cfg(not(feature = "commands"))]
#[path = "no_commands.rs"]
mod commands;
#[cfg(all(test, feature = "commands"))]
mod reference;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{Args, CommandFactory, FromArgMatches};
use gofka_config::{Inputs, Role, ServerConfig};
use gofka_core::config::{BrokerName, broker_name, broker_setting};
use gofka_core::secrets::looks_like_setting;
use gofka_core::user_messages::{fail, say};
use gofka_node::logging::Logging;

use crate::broker;

/// Flags that are taken in every role.
#[derive(Args, Debug)]
struct CommonFlags {
    /// The ID of this node: a number or a name.
    #[arg(long = "node.id", value_name = "ID")]
    node_id: Option<String>,
    /// The address that other nodes connect to [default: 127.0.0.1:19093].
    #[arg(long = "raft.addr", value_name = "HOST:PORT")]
    raft_addr: Option<String>,
    /// The directory of the metadata log [default: inside the first log directory].
    #[arg(long = "raft.dir", value_name = "DIR")]
    raft_dir: Option<String>,
    /// Join the cluster of the nodes with these --raft.addr addresses; one running node is enough.
    #[arg(long = "peers", visible_alias = "join", value_name = "HOST:PORT,...")]
    peers: Option<String>,
    /// A file with a token from `gofka cluster invite`, for joining a cluster that uses TLS.
    #[arg(long = "token-file", value_name = "FILE")]
    token_file: Option<String>,
    /// Create a new cluster. If a node in --peers already has a cluster, join that one instead.
    #[arg(long = "bootstrap", value_name = "BOOL", num_args = 0..=1, require_equals = true,
          default_missing_value = "true")]
    bootstrap: Option<String>,
    /// The HTTP address for metrics and health checks; `none` disables it [default: 127.0.0.1:8080;
    /// port 8081 on a dedicated controller].
    #[arg(long = "http.addr", value_name = "HOST:PORT")]
    http_addr: Option<String>,
    /// The log level: trace, debug, info, warn, error or off [default: info].
    #[arg(long = "log.level", value_name = "LEVEL")]
    log_level: Option<String>,
    /// The format of log messages: text or json [default: text].
    #[arg(long = "log.encoding", value_name = "ENCODING")]
    log_encoding: Option<String>,
    /// Whether a record must be on disk before it is acknowledged: auto, fsync or page-cache
    /// [default: auto].
    #[arg(long = "durability", value_name = "MODE")]
    durability: Option<String>,
    /// A settings file, in TOML or in Kafka's server.properties format. You can also pass the file
    /// without --config.
    #[arg(long = "config", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Set any setting by its Kafka name; can be repeated. `--KEY=VALUE` does the same.
    #[arg(long = "set", visible_alias = "override", value_name = "KEY=VALUE")]
    set: Vec<String>,
    #[arg(value_name = "FILE", hide = true, conflicts_with = "config")]
    file: Option<PathBuf>,
}

/// Flags of what has a broker in it.
#[derive(Args, Debug)]
struct BrokerFlags {
    /// The address that clients connect to; `:PORT` listens on all interfaces [default:
    /// localhost:9092].
    #[arg(long = "addr", value_name = "HOST:PORT")]
    addr: Option<String>,
    /// The data directory [default: ./gofka-data].
    #[arg(long = "log.dir", value_name = "DIR")]
    log_dir: Option<String>,
    /// Several data directories, separated by commas.
    #[arg(long = "log.dirs", value_name = "DIR,...")]
    log_dirs: Option<String>,
    /// The minimum number of replicas that must have a record before a write with acks=all is
    /// acknowledged.
    #[arg(long = "min.insync.replicas", value_name = "N")]
    min_insync_replicas: Option<String>,
}

/// The layout of `gofka --help`: the commands come first, then the broker and its flags.
const HELP_TEMPLATE: &str = "Gofka is a Kafka-compatible message broker in one binary.\n\n\
                             {usage-heading} {usage}\n\n\
                             {before-help}{about-with-newline}\n{all-args}";
const USAGE: &str = "gofka COMMAND [ARGUMENTS]   Run a command\n       \
                     gofka [OPTIONS] [FILE]      Start a broker";

/// What only makes sense where there is a broker, and what a controller has instead.
const BROKER_ONLY: &[(&str, &str)] = &[
    ("addr", "a controller listens on --raft.addr instead"),
    ("advertised.listeners", "a controller does not serve clients"),
    ("log.dir", "a controller keeps its data in --raft.dir"),
    ("log.dirs", "a controller keeps its data in --raft.dir"),
    ("min.insync.replicas", "set it on the brokers instead"),
];

/// Start a Kafka-compatible broker.
///
/// With no arguments, the broker listens on localhost:9092 and stores its data in ./gofka-data.
/// Flags override environment variables (such as GOFKA_NUM_PARTITIONS for num.partitions), and
/// environment variables override the settings file. In a variable, __ stands for an underscore and
/// ___ for a hyphen. Durations and sizes may have units, such as 7d and 1GiB.
///
/// Example: gofka --addr=localhost:9092 --log.dir=/var/lib/gofka
#[derive(clap::Parser, Debug)]
#[command(version = env!("VERSION_WITH_COMMIT"))]
struct CombinedCommand {
    #[command(flatten)]
    common: CommonFlags,
    #[command(flatten)]
    broker: BrokerFlags,
}

/// Start a dedicated controller of a Gofka cluster, without a broker.
///
/// Example: gofka-controller --node.id=1 --raft.addr=localhost:19093 --bootstrap
#[derive(clap::Parser, Debug)]
#[command(version = env!("VERSION_WITH_COMMIT"))]
struct ControllerCommand {
    #[command(flatten)]
    common: CommonFlags,
}

/// Runs this process to its end, in the role that its name says.
pub fn main() -> ExitCode {
    if let Some(ended) = commands::run() {
        return ended;
    }
    let called = std::env::args().next().unwrap_or_default();
    let name = called.rsplit('/').next().unwrap_or_default();
    let role = role(name);
    if role != Role::Combined {
        // `pgrep gofka-broker` finds it, although that program has handed over to this one.
        let _ = std::fs::write("/proc/self/comm", name);
    }
    let inputs = match parse(role, std::env::args()) {
        Ok(inputs) => inputs,
        Err(Stop::Printed) => return ExitCode::SUCCESS,
        Err(Stop::Invalid(line)) => return fail(&[line]),
    };
    let config = match ServerConfig::load(&inputs) {
        Ok(config) => config,
        Err(problems) => return fail(&problems.0),
    };
    let (logging, _lines) = Logging::start(
        &config.text(broker_setting::LOG_LEVEL),
        &config.text(broker_setting::LOG_ENCODING),
    );
    match broker::run(config, &logging) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            logging.give_up(&error.to_string());
            ExitCode::from(1)
        }
    }
}

/// What a program of this name is. Links may have it, too.
fn role(name: &str) -> Role {
    match name {
        "gofka-broker" => Role::Broker,
        "gofka-controller" => Role::Controller,
        _ => Role::Combined,
    }
}

/// Why there is nothing to run.
#[derive(Debug)]
enum Stop {
    /// Help or version was asked for, and printed.
    Printed,
    /// The command line is wrong.
    Invalid(String),
}

fn parse(role: Role, arguments: impl Iterator<Item = String>) -> Result<Inputs, Stop> {
    let command = match role {
        Role::Controller => ControllerCommand::command().name("gofka-controller"),
        Role::Combined => CombinedCommand::command()
            .name("gofka")
            .help_template(HELP_TEMPLATE)
            .override_usage(USAGE)
            .before_help(commands::overview()),
        Role::Broker => CombinedCommand::command().name("gofka-broker"),
    };
    let declared = |name: &str| {
        matches!(name, "help" | "version" | "override" | "join")
            || command.get_arguments().any(|argument| argument.get_long() == Some(name))
    };
    let mut arguments = arguments.peekable();
    let program = arguments.next();
    if let Some(name) =
        arguments.peek().filter(|it| !it.starts_with('-') && !Path::new(it).exists())
    {
        return Err(Stop::Invalid(commands::unknown(name)));
    }
    let arguments = program.into_iter().chain(arguments);
    let arguments = args::normalise(arguments, declared, is_setting);
    args::check_quoting(&arguments).map_err(Stop::Invalid)?;
    let matches = command.try_get_matches_from(arguments).map_err(|error| {
        if error.use_stderr() {
            return Stop::Invalid(first_line(&error));
        }
        // Help and version belong on stdout; a closed pipe is nobody's loss.
        let _ = error.print();
        Stop::Printed
    })?;
    let wrong = |error: clap::Error| Stop::Invalid(first_line(&error));
    let (common, broker) = match role {
        Role::Controller => {
            let flags = ControllerCommand::from_arg_matches(&matches).map_err(wrong)?;
            (flags.common, None)
        }
        Role::Combined | Role::Broker => {
            let flags = CombinedCommand::from_arg_matches(&matches).map_err(wrong)?;
            (flags.common, Some(flags.broker))
        }
    };
    Ok(Inputs {
        role,
        file: common.config.clone().or_else(|| common.file.clone()),
        environment: environment(),
        flags: settings(role, common, broker).map_err(Stop::Invalid)?,
    })
}

/// Variables whose name or value is no text are nobody's setting.
fn environment() -> Vec<(String, String)> {
    let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
        Some((name.into_string().ok()?, value.into_string().ok()?))
    };
    std::env::vars_os().filter_map(text).collect()
}

fn first_line(error: &clap::Error) -> String {
    if let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg)
        && matches!(flag.as_str(), "--bootstrap-server" | "-b" | "--command-config")
    {
        return "-b and --command-config go after a command, for example gofka topic list -b \
                HOST:PORT"
            .to_owned();
    }
    let text = error.to_string();
    let line = text.lines().next().unwrap_or_default().trim_start_matches("error: ");
    match error.get(ContextKind::SuggestedArg) {
        Some(meant) => format!("{line}; did you mean {meant}? (--help lists the flags)"),
        None => format!("{line} (--help lists the flags)"),
    }
}

/// Logging has not started yet, so the warning goes to stderr directly.
fn set(settings: &mut BTreeMap<String, String>, name: &str, value: String) {
    if settings.get(name).is_some_and(|earlier| *earlier != value) {
        say(&format!("gofka: the flags give {name} two values, and only one is used. Remove one"));
    }
    settings.insert(name.to_owned(), value);
}

/// The settings in the values of `--set`.
fn set_flags(pairs: &[String]) -> Result<BTreeMap<String, String>, String> {
    let mut settings = BTreeMap::new();
    for pair in pairs {
        let shown = if looks_like_setting(pair) { pair.as_str() } else { "[hidden]" };
        let (key, value) = pair
            .split_once('=')
            .ok_or_else(|| format!("--set {shown} must have the form KEY=VALUE"))?;
        set(&mut settings, key.trim(), value.to_owned());
    }
    Ok(settings)
}

fn is_setting(name: &str) -> bool {
    !matches!(broker_name(name), BrokerName::Unknown(_))
}

/// The flags by the names of their settings; a named flag goes before `--set`.
fn settings(
    role: Role,
    common: CommonFlags,
    broker: Option<BrokerFlags>,
) -> Result<BTreeMap<String, String>, String> {
    let mut settings = set_flags(&common.set)?;
    let mut named = vec![
        ("node.id", common.node_id),
        ("raft.addr", common.raft_addr),
        ("raft.dir", common.raft_dir),
        ("peers", common.peers),
        ("cluster.token.file", common.token_file),
        ("bootstrap", common.bootstrap),
        ("http.addr", common.http_addr),
        ("log.level", common.log_level),
        ("log.encoding", common.log_encoding),
        ("durability", common.durability),
    ];
    if let Some(broker) = broker {
        named.extend([
            ("addr", broker.addr),
            ("log.dir", broker.log_dir),
            ("log.dirs", broker.log_dirs),
            ("min.insync.replicas", broker.min_insync_replicas),
        ]);
    }
    for (key, value) in named {
        if let Some(value) = value {
            set(&mut settings, key, value);
        }
    }
    if role == Role::Controller {
        for (name, why) in BROKER_ONLY {
            if settings.contains_key(*name) {
                return Err(format!("--{name} is for brokers; {why}"));
            }
        }
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags(role: Role, line: &str) -> Result<BTreeMap<String, String>, Stop> {
        parse(role, line.split(' ').map(str::to_owned)).map(|inputs| inputs.flags)
    }

    fn check(role: Role, line: &str, expected: &[(&str, &str)]) {
        let found = flags(role, line).unwrap_or_else(|stop| panic!("{line}: {stop:?}"));
        let found: Vec<(&str, &str)> =
            found.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
        assert_eq!(found, expected, "{line}");
    }

    #[test]
    fn a_program_is_what_its_name_says() {
        for (name, expected) in [
            ("gofka", Role::Combined),
            ("gofka-broker", Role::Broker),
            ("gofka-controller", Role::Controller),
            ("gofka-0.1.0", Role::Combined),
        ] {
            assert_eq!(role(name), expected, "{name}");
        }
    }

    #[test]
    fn the_flags_of_the_first_release_are_taken() {
        check(
            Role::Controller,
            "gofka-controller --node.id=c1 --raft.addr=:19093 --bootstrap",
            &[("bootstrap", "true"), ("node.id", "c1"), ("raft.addr", ":19093")],
        );
        check(
            Role::Broker,
            "gofka-broker -node.id b1 -addr=:9092 -log.dir /tmp/g --peers=localhost:19093",
            &[
                ("addr", ":9092"),
                ("log.dir", "/tmp/g"),
                ("node.id", "b1"),
                ("peers", "localhost:19093"),
            ],
        );
        check(
            Role::Broker,
            "gofka-broker --min.insync.replicas=2 --raft.dir=r --log.level=debug \
             --log.encoding=json",
            &[
                ("log.encoding", "json"),
                ("log.level", "debug"),
                ("min.insync.replicas", "2"),
                ("raft.dir", "r"),
            ],
        );
    }

    #[test]
    fn the_example_in_the_help_is_valid() {
        for (role, command) in [
            (Role::Combined, CombinedCommand::command()),
            (Role::Controller, ControllerCommand::command()),
        ] {
            let about = command.get_long_about().unwrap().to_string();
            let (_, example) = about.split_once("Example: ").unwrap();
            assert!(flags(role, example).is_ok(), "{example}");
        }
    }

    #[test]
    fn any_setting_can_be_a_flag() {
        check(
            Role::Combined,
            "gofka --set num.partitions=3 --log.retention.ms 5 --durability=fsync",
            &[("durability", "fsync"), ("log.retention.ms", "5"), ("num.partitions", "3")],
        );
        check(
            Role::Broker,
            "gofka-broker --listeners=PLAINTEXT://:1 -advertised.listeners PLAINTEXT://a:1",
            &[("advertised.listeners", "PLAINTEXT://a:1"), ("listeners", "PLAINTEXT://:1")],
        );
    }

    #[test]
    fn a_wrong_command_line_is_one_line() {
        for line in ["gofka --nonsense", "gofka --adr=:1", "gofka a b", "gofka --set x"] {
            match flags(Role::Combined, line) {
                Err(Stop::Invalid(why)) => assert_eq!(why.lines().count(), 1, "{why}"),
                other => panic!("{line}: {other:?}"),
            }
        }
        let suggested = flags(Role::Combined, "gofka --adr=:1");
        assert!(
            matches!(suggested, Err(Stop::Invalid(why)) if why.contains("did you mean --addr?"))
        );
    }

    #[test]
    fn a_controller_takes_no_flags_of_a_broker() {
        for flag in [
            "-addr=:1",
            "--log.dir=x",
            "--log.dirs=x,y",
            "--min.insync.replicas 2",
            "--set addr=:1",
        ] {
            let line = format!("gofka-controller {flag}");
            let Err(Stop::Invalid(why)) = flags(Role::Controller, &line) else { panic!("{line}") };
            assert!(why.contains("is for brokers"), "{why}");
        }
        check(
            Role::Controller,
            "gofka-controller --http.addr=:1 --durability=fsync --num.partitions=3",
            &[("durability", "fsync"), ("http.addr", ":1"), ("num.partitions", "3")],
        );
    }

    #[test]
    fn a_file_may_come_first_as_with_kafka() {
        let line = "gofka Cargo.toml --override num.partitions=3";
        let inputs = parse(Role::Combined, line.split(' ').map(str::to_owned)).unwrap();
        assert_eq!(inputs.file, Some(PathBuf::from("Cargo.toml")));
        assert_eq!(inputs.flags["num.partitions"], "3");
        let mistaken = flags(Role::Combined, "gofka topics list");
        let late = flags(Role::Combined, "gofka --bootstrap-server=h:1 topic list");
        assert!(matches!(late, Err(Stop::Invalid(why)) if why.contains("go after a command")));
        let has_commands = cfg!(feature = "commands");
        let meant =
            if has_commands { "did you mean gofka topic list?" } else { "built without commands" };
        assert!(matches!(mistaken, Err(Stop::Invalid(why)) if why.contains(meant)));
    }
}
