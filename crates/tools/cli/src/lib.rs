//! The `gofka` commands. The binaries of `gofka-server` combine them with the broker.
//!
//! They use only the Kafka protocol, so most of them also work with Apache Kafka. Results go to
//! stdout, and everything else to stderr.

mod apply_agent;
mod cluster_flags;
mod command_line;
mod commands;
mod confirm;
mod consumed;
mod dev_directory;
#[cfg(test)]
mod documents;
mod guesses;
mod http_error;
mod interrupt;
mod librdkafka;
mod move_progress;
mod output;
mod platform;
mod profile_store;
mod progress;
mod quorum_loss;
mod record_format;
mod registry_connection;
mod settings_file;
mod stop;
mod unclean_election;

use cluster_flags::{ClusterFlags, Subcommands};
pub use command_line::{is_command, overview, program, run, unknown};
pub use commands::log::export::{Export, Prepare};
pub use commands::restore;
use interrupt::Interrupt;
use output::Output;
use progress::say;
use stop::Stop;

#[cfg(test)]
#[path = "../../../../fuzz/mutation.rs"]
mod mutation;
