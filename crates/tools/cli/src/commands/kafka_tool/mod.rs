//! `gofka kafka-tool`: the flags, output and exit status of Kafka's scripts, for the image.
//!
//! The transcripts in `compat-tests/kafka_tools` hold for these tools and for Kafka's own.

mod acls;
mod configs;
mod connection;
pub(crate) mod console;
mod flags;
mod get_offsets;
mod groups;
mod java;
mod quorum;
mod readiness;
mod topics;

use clap::Parser;
use gofka_admin::fail;

use crate::output::print;
use crate::{Interrupt, Stop, output, progress};
use flags::{Flags, Tool};

/// Run a command line that was written for one of Kafka's scripts
///
/// The usual forms of kafka-topics, kafka-console-producer, kafka-console-consumer,
/// kafka-consumer-groups, kafka-configs, kafka-acls, kafka-get-offsets and kafka-metadata-quorum
/// have Kafka's output and exit status. --help after the name lists the flags. The tools wait up to
/// a minute for the broker, and never use a profile.
///
/// Example: gofka kafka-tool kafka-topics --bootstrap-server localhost:9092 --list
#[derive(Parser, Debug)]
pub(crate) struct KafkaToolArgs {
    /// The name of the script, with or without .sh, followed by its arguments
    #[arg(value_name = "NAME", required = true, trailing_var_arg = true)]
    words: Vec<String>,
}

const TOOLS: &[Tool] = &[
    acls::TOOL,
    configs::TOOL,
    console::consumer::TOOL,
    console::producer::TOOL,
    get_offsets::TOOL,
    groups::TOOL,
    quorum::TOOL,
    readiness::API_VERSIONS,
    readiness::CLUSTER,
    readiness::CUB,
    topics::TOOL,
];

impl KafkaToolArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        // Under `docker exec -t`, a progress line would become part of the output.
        progress::end();
        let (name, words) = self.words.split_first().expect("clap requires a name");
        let name = name.strip_suffix(".sh").unwrap_or(name);
        let Some(tool) = TOOLS.iter().find(|tool| tool.name == name) else {
            let instead = match name {
                "kafka-features" => "feature",
                "kafka-transactions" => "transaction",
                "kafka-leader-election" | "kafka-log-dirs" | "kafka-reassign-partitions" => {
                    "partition"
                }
                _ => "kafka-tool",
            };
            return fail!("{name} is not supported; see gofka {instead} --help");
        };
        let mut flags = Flags::parse(tool, words)?;
        if flags.switch("help") {
            return output::write(&flags::help(tool));
        }
        if flags.switch("version") {
            return print(concat!(env!("CARGO_PKG_VERSION"), " (Gofka)"));
        }
        // The first process of a container gets only the signals that it handles.
        if std::process::id() == 1 && !name.starts_with("kafka-console-") {
            Interrupt::listen_then(|| std::process::exit(crate::stop::INTERRUPTED.into()));
        }
        (tool.run)(flags)
    }
}
