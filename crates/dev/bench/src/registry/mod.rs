//! `cargo xtask registry`: measures the schema registry, and optionally another registry beside it.
//!
//! `schemas.rs` fills `_schemas`, `lookups.rs` sends requests, `other.rs` runs the other registry,
//! and `unused.rs` measures a node that never uses the registry. The method is described in
//! `docs/design/performance/schema-registry.md`.

mod lookups;
mod other;
mod schemas;
mod unused;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, value_parser};
use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::first_user::Node;
use compat_tests::registry::{Client, TOPIC};
use xtask::{builds, document};

use super::pair::quartiles;
use super::process;
use super::run::pid;
use lookups::Lookup;
use other::OtherRegistry;

const SETTINGS: [(&str, &str); 1] = [("durability", "page-cache")];
/// HTTP Basic for the user `ann` with `first_user::PASSWORD`.
const CREDENTIALS: &str = "Basic YW5uOm9wZW5zZXNhbWU=";
/// For a registry to load all schemas.
const LOAD_LIMIT_SECONDS: f64 = 900.0;

#[derive(Args)]
pub(crate) struct Options {
    /// Schema versions to load, ten in each subject
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(10..))]
    versions: u32,
    /// How often Gofka's load and each kind of lookup are measured
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    rounds: u32,
    /// Seconds of lookups in each round
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Another `gofka` binary, to compare the start and the memory of an unused node with
    #[arg(long, value_name = "BINARY")]
    baseline: Option<PathBuf>,
    /// How often each of the two binaries is started
    #[arg(long, default_value_t = 16, value_parser = value_parser!(u32).range(1..))]
    starts: u32,
    /// The URL at which another registry will listen, such as `http://127.0.0.1:8081`
    #[arg(long, value_name = "URL", requires = "other_program")]
    other_url: Option<String>,
    /// A program that runs that registry in its own process. Its arguments are the bootstrap
    /// address and the URL's port
    #[arg(long, value_name = "PROGRAM", requires = "other_url")]
    other_program: Option<PathBuf>,
}

/// The result, as the lines of a Markdown table.
struct Table(Vec<String>);

impl Table {
    /// Adds the median of `values`, and their quartiles if there are several.
    fn add(&mut self, what: &str, who: &str, values: Vec<f64>) {
        let has_spread = values.len() > 1;
        let [low, median, high] = quartiles(values);
        let spread = if has_spread { format!(" ({low:.2}-{high:.2})") } else { String::new() };
        let line = format!("| {what} | {who} | {median:.2}{spread} |");
        eprintln!("{line}");
        self.0.push(line);
    }

    /// Adds the time from a start to the first response, and the memory that the schemas take.
    fn add_load(&mut self, who: &str, seconds: Vec<f64>, bytes: &[f64], text_bytes: f64) {
        self.add("start and load all versions, s", who, seconds);
        let in_units = |unit: f64| bytes.iter().map(|bytes| bytes / unit).collect();
        self.add("memory of all versions, MB", who, in_units(1e6));
        self.add("memory of all versions : their text", who, in_units(text_bytes));
    }
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    builds::measured_binary(None)?;
    let other = options.other_url.as_deref().zip(options.other_program.as_deref());
    let other = other.map(|(url, program)| OtherRegistry::new(url, program)).transpose()?;
    let mut table = Table(vec!["| Measurement | Of | Result |\n|---|---|---|".to_owned()]);
    unused::measure(options, &mut table)?;
    one_node(options, other.as_ref(), &mut table)?;
    three_nodes(options, &mut table)?;
    let text =
        format!("{}\n\n{}\n", document::describe("cargo xtask registry"), table.0.join("\n"));
    println!("{text}");
    document::keep("registry", &text)
}

fn one_node(
    options: &Options,
    other: Option<&OtherRegistry>,
    table: &mut Table,
) -> Result<(), String> {
    let mut node = Node::start(&SETTINGS);
    let broker = &mut node.shell.broker;
    schemas::create_topic(broker)?;
    let empty_bytes = other.map(|other| other.memory_when_empty(broker)).transpose()?;
    // A registry writes each version in a batch of its own.
    let text_bytes = schemas::fill(broker, options.versions, 1)?;
    table.add(&format!("text of {} versions, MB", options.versions), "", vec![text_bytes / 1e6]);
    if let Some((other, empty_bytes)) = other.zip(empty_bytes) {
        other.measure(options, broker, (empty_bytes, text_bytes), table)?;
    }
    load(options, broker, text_bytes, table)?;
    let pids = [pid(broker)?];
    for lookup in [Lookup::ById, Lookup::Latest] {
        let rates = lookups::measure(options, lookup, &|| Client::of(broker), &pids)?;
        table.add(lookup.row(), "Gofka", rates);
    }
    node.add("ann", &format!("--topics {}* --groups shop --read", schemas::TOPIC_PREFIX));
    let client = || Client::of(&node.shell.broker).with_header("authorization", CREDENTIALS);
    let rates = lookups::measure(options, Lookup::ById, &client, &pids)?;
    table.add(Lookup::ById.row(), "Gofka, with Basic authentication and ACLs", rates);
    Ok(())
}

/// Hands the filled topic over, and measures restarts. The memory is compared with that of the same
/// node before the hand-over.
fn load(
    options: &Options,
    broker: &mut Broker,
    text_bytes: f64,
    table: &mut Table,
) -> Result<(), String> {
    broker.stop();
    broker.resume();
    let before = settled_memory(pid(broker)?)?;
    schemas::hand_over(broker)?;
    let (mut seconds, mut bytes) = (Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        broker.stop();
        process::write_dirty_pages();
        let start = process::monotonic_seconds();
        broker.launch();
        wait_until_loaded(Client::of(broker), options)?;
        seconds.push(process::monotonic_seconds() - start);
        bytes.push(settled_memory(pid(broker)?)? - before);
    }
    table.add_load("Gofka", seconds, &bytes, text_bytes);
    Ok(())
}

/// Measures lookups at a node that does not lead `_schemas`, by the CPU time of all nodes.
fn three_nodes(options: &Options, table: &mut Table) -> Result<(), String> {
    let cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
    schemas::create_topic(&cluster.nodes[0])?;
    let leader = cluster.leader(TOPIC).ok_or_else(|| format!("{TOPIC} has no leader"))?;
    schemas::fill(&cluster.nodes[leader], options.versions, 200)?;
    schemas::hand_over(&cluster.nodes[leader])?;
    let client = || Client::of(&cluster.nodes[(leader + 1) % NODES]);
    wait_until_loaded(client(), options)?;
    let pids: Vec<u32> = cluster.nodes.iter().filter_map(Broker::pid).collect();
    let rates = lookups::measure(options, Lookup::ById, &client, &pids)?;
    table.add(Lookup::ById.row(), "Gofka, through a node that forwards", rates);
    Ok(())
}

/// Waits until a registry serves the last schema of the topic.
fn wait_until_loaded(client: Client, options: &Options) -> Result<(), String> {
    wait_until_served(client, &format!("/schemas/ids/{}", options.versions))
}

fn wait_until_served(mut client: Client, target: &str) -> Result<(), String> {
    let start = process::monotonic_seconds();
    loop {
        let waited = process::monotonic_seconds() - start;
        match client.try_send("GET", target, "") {
            Ok(response) if response.status == 200 => return Ok(()),
            last if waited > LOAD_LIMIT_SECONDS => {
                return Err(format!("the registry does not serve {target}: {last:?}"));
            }
            // This keeps both the error and the cost of polling near one percent.
            _ => process::pause(Duration::from_secs_f64((waited / 100.0).max(0.002))),
        }
    }
}

/// The resident memory of a process without the pages of files, after its start has ended.
fn settled_memory(pid: u32) -> Result<f64, String> {
    process::pause(Duration::from_secs(2));
    process::anonymous_bytes(pid)
}
