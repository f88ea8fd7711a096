//! The benchmarks. `cargo xtask` builds this program when one of its commands is used.

mod apply;
mod benchmark;
mod benchmarks;
mod cluster;
mod compare;
mod filter;
mod groups;
mod headline;
mod idle_node;
mod journal;
mod json_records;
mod limit;
mod load;
mod merge;
mod micro;
mod options;
mod overload;
mod pair;
mod partition;
mod plan;
mod process;
mod recovery;
mod registry;
mod report;
mod run;
mod scale;
mod security;
mod sync_cost;
mod tiering;
mod waiting;
mod warm;

use std::process::ExitCode;

use clap::Parser;
use xtask::step;

use self::compare::Selection;
use self::options::Options;

#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
enum Command {
    /// Measure one node: the journal, many partitions, the planner and a slow disk
    Compare {
        /// Measure three nodes instead, beside three of Apache Kafka (as root)
        #[arg(long)]
        cluster: bool,
        /// Measure TLS and authentication instead
        #[arg(long, conflicts_with = "cluster")]
        security: bool,
        /// Measure consumer groups (KIP-848) and share groups instead
        #[arg(long, conflicts_with_all = ["cluster", "security"])]
        groups: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Measure the published table and draw its chart, beside Apache Kafka (as root)
    Headline(headline::Options),
    /// Measure the broker's own limit, with a client that repeats one request (as root)
    Limit(limit::Options),
    /// Compare the CPU time of two or more builds of the broker
    Pair(pair::Options),
    /// Measure how soon default clients work again after each fault of a node (as root)
    Recovery(recovery::Options),
    /// Measure what a cluster does at several times its capacity (as root)
    Overload(overload::Options),
    /// Measure the schema registry, optionally beside another registry
    Registry(registry::Options),
    /// Measure tiered storage and restores, beside a plain S3 client on the same store
    Tiering(tiering::Options),
    /// Measure the parts of a request in this process: time, and instructions (needs valgrind)
    Micro(micro::Options),
    /// Measure what syncing many files costs on a disk
    SyncCost(sync_cost::Options),
    /// Measure how long gofka apply takes to plan many topics
    Apply(apply::Options),
    /// Measure gofka consume --where beside kcat and jq (needs jq and GNU time)
    Filter(filter::Options),
}

fn main() -> ExitCode {
    step::exit_code(match Command::parse() {
        Command::Compare { groups: true, options, .. } => compare::run(&options, Selection::Groups),
        Command::Compare { security: true, options, .. } => {
            compare::run(&options, Selection::Security)
        }
        Command::Compare { cluster: false, options, .. } => {
            compare::run(&options, Selection::Whole)
        }
        Command::Compare { cluster: true, options, .. } => {
            compare::run(&options, Selection::Cluster)
        }
        Command::Headline(options) => headline::run(&options),
        Command::Limit(options) => limit::run(&options),
        Command::Pair(options) => pair::run(&options),
        Command::Recovery(options) => recovery::run(&options),
        Command::Overload(options) => overload::run(&options),
        Command::Registry(options) => registry::run(&options),
        Command::Tiering(options) => tiering::run(&options),
        Command::Micro(options) => micro::run(&options),
        Command::SyncCost(options) => sync_cost::run(&options),
        Command::Apply(options) => apply::run(&options),
        Command::Filter(options) => filter::run(&options),
    })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;
    use xtask::benchmarks::COMMANDS;

    use super::*;

    #[test]
    fn xtask_passes_every_command_on() {
        let command = Command::command();
        let names: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
        assert_eq!(names, COMMANDS);
    }

    #[test]
    fn the_commands_in_the_docs_are_valid() {
        let mut commands = xtask::document::xtask_commands();
        commands.retain(|(_, words)| words.get(1).is_some_and(|name| COMMANDS.contains(&&**name)));
        assert!(commands.len() > 5, "{commands:?}");
        for (page, words) in commands {
            if let Err(error) = Command::try_parse_from(&words) {
                panic!("{}: {words:?}: {error}", page.display());
            }
        }
    }
}
