//! `cargo xtask limit`: the throughput of a broker whose client is not the limit.
//!
//! The brokers have one core, and the client another. One system is alive at a time, and the order
//! is reversed in each round. `loads.rs` has the rows, and `systems.rs` the columns.

mod loads;
mod measure;
mod systems;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, value_parser};
use compat_tests::cluster::network::Network;
use compat_tests::faults::namespace;
use compat_tests::setup::Tool;
use xtask::builds;
use xtask::document::{self, Place};

use self::loads::{Row, Setup};
use self::systems::{Nodes, System};
use super::headline::table::Figures;

const ROUND_LIMIT: Duration = Duration::from_secs(3600);

#[derive(Args)]
pub(crate) struct Options {
    /// Only the rows whose names contain one of these texts, such as "One node, usual" or XFS
    #[arg(long, conflicts_with = "write")]
    only: Vec<String>,
    /// The columns
    #[arg(long, value_delimiter = ',', default_value = "default,page-cache,kafka,plain")]
    systems: Vec<System>,
    /// Another build of gofka, for the systems baseline and baseline-page-cache
    #[arg(long, conflicts_with = "write")]
    baseline: Option<PathBuf>,
    /// Rounds, each with new nodes of every system
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    rounds: u32,
    /// The duration of each load
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u32).range(1..=20))]
    seconds: u32,
    /// Put the table into the docs
    #[arg(long)]
    write: bool,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let mut rows = Row::all();
    if !options.only.is_empty() {
        rows.retain(|row| options.only.iter().any(|text| row.label().contains(text)));
    }
    if rows.is_empty() {
        return Err("no row has such a name; docs/design/performance/limit.md lists them".into());
    }
    if options.baseline.is_none() && options.systems.iter().any(|system| system.is_baseline()) {
        return Err("the baseline needs a binary; add --baseline FILE".to_owned());
    }

    if !namespace::is_private() {
        builds::measured_binary(None)?;
        for tool in [Tool::Go, Tool::Kafka, Tool::Drive] {
            tool.ensure();
        }
        return crate::compare::in_a_network(ROUND_LIMIT * options.rounds);
    }

    // Later, this process has only one core.
    let Options { rounds, seconds, .. } = options;
    let head =
        document::describe(&format!("cargo xtask limit --rounds {rounds} --seconds {seconds}"));

    let figures = measure_rounds(options, &rows)?;
    let labels: Vec<String> = rows.iter().map(|row| row.label()).collect();
    let rows = rows.iter().zip(&labels).map(|(row, label)| (*row, label.as_str(), row.unit()));
    let text = format!("{head}\n\n{}", figures.table(&rows.collect::<Vec<_>>()));
    println!("{text}");

    document::keep("limit", &text)?;
    if options.write { document::write(Place::Limit, &text) } else { Ok(()) }
}

fn measure_rounds(options: &Options, rows: &[Row]) -> Result<Figures<Row>, String> {
    let network = Network::of(0);
    let mut systems = options.systems.clone();
    let mut figures = Figures::new(systems.iter().map(|system| system.name()).collect());

    for _ in 0..options.rounds {
        for setup in Setup::ALL {
            let mut loads: Vec<_> =
                rows.iter().filter(|row| row.setup == setup).map(|row| row.load).collect();
            loads.dedup();

            for system in systems.iter().filter(|system| system.has(setup) && !loads.is_empty()) {
                let nodes = Nodes::start(*system, setup, options.baseline.as_deref(), &network)?;
                for load in &loads {
                    let values = measure::load(&nodes, *load, options.seconds)
                        .map_err(|cause| format!("{}, {load:?}: {cause}", system.name()))?;
                    for (metric, value) in values {
                        figures.add(system.name(), Row { setup, load: *load, metric }, value);
                    }
                }
            }
        }
        systems.reverse();
    }
    Ok(figures)
}
