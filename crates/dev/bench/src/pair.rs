//! `cargo xtask pair`: compares the CPU time of several builds of the broker.
//!
//! The speed of a shared machine drifts by more than two builds differ. So the builds take turns
//! at short bursts of load, and the result is the median of the ratios within each round.

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::setup::Tool;

use super::load::Load;
use super::process::{self, CpuTimer};

pub(super) const SETTINGS: [(&str, &str); 1] = [("durability", "page-cache")];

#[derive(Args)]
pub(crate) struct Options {
    /// The `gofka` binaries; each is compared with the first
    #[arg(num_args = 2.., required = true)]
    binaries: Vec<PathBuf>,
    /// Rounds, each with new nodes of every binary
    #[arg(long, default_value_t = 16, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
}

/// A burst of load, and a row of the result.
struct Work {
    row: &'static str,
    spawn: fn(&str, &str, &[&str]) -> Result<Load, String>,
    /// The name of the load, and its arguments.
    load: &'static str,
    /// Turns CPU seconds into the unit of the row.
    factor: f64,
}

const ONE_NODE: &[Work] = &[
    Work {
        row: "produce 1 kB records, CPU-s/GB",
        spawn: Load::spawn,
        load: "produce --count 300000",
        factor: 1.0 / 0.3,
    },
    Work {
        row: "consume them, CPU-s/GB",
        spawn: Load::spawn,
        load: "consume --count 300000",
        factor: 1.0 / 0.3,
    },
    Work {
        row: "produce with zstd, CPU-s/GB",
        spawn: Load::spawn,
        load: "produce --count 50000 --codec zstd",
        factor: 1.0 / 0.05,
    },
    Work {
        row: "one record at a time, us a request",
        spawn: Load::spawn_go,
        load: "counted-writes --count 10000",
        factor: 1e6 / 10_000.0,
    },
];

const THREE_NODES: &[Work] = &[
    Work {
        row: "three replicas, 1 kB records, CPU-s/GB",
        spawn: Load::spawn,
        load: "produce --count 100000",
        factor: 1.0 / 0.1,
    },
    Work {
        row: "three replicas, one record at a time, us a request",
        spawn: Load::spawn_go,
        load: "counted-writes --count 4000",
        factor: 1e6 / 4000.0,
    },
];

pub(crate) fn run(options: &Options) -> Result<(), String> {
    for tool in [Tool::Python, Tool::Go] {
        tool.install().map_err(|error| error.to_string())?;
    }
    let found =
        |path: &PathBuf| path.canonicalize().map_err(|e| format!("{}: {e}", path.display()));
    let binaries = options.binaries.iter().map(found).collect::<Result<Vec<_>, _>>()?;
    // For each binary and round, a value of each row.
    let mut values = vec![Vec::new(); binaries.len()];
    for round in 0..usize::from(options.rounds) {
        eprintln!("round {} of {}", round + 1, options.rounds);
        for turn in 0..binaries.len() {
            let index = (round + turn) % binaries.len();
            values[index].push(measure(&binaries[index])?);
        }
    }
    let rows = ONE_NODE.iter().map(|work| work.row).chain(["most resident memory, MB"]);
    for (row, name) in rows.chain(THREE_NODES.iter().map(|work| work.row)).enumerate() {
        let column = |binary: &Vec<Vec<f64>>| binary.iter().map(|round| round[row]).collect();
        let first: Vec<f64> = column(&values[0]);
        println!("{name}: {:.3}", quartiles(first.clone())[1]);
        for (binary, values) in binaries.iter().zip(&values).skip(1) {
            let ratios = column(values).iter().zip(&first).map(|(own, of)| own / of).collect();
            let [low, median, high] = quartiles(ratios);
            println!("    {median:.3} ({low:.2}-{high:.2}) {}", binary.display());
        }
    }
    Ok(())
}

/// One value of each row.
fn measure(binary: &Path) -> Result<Vec<f64>, String> {
    process::write_dirty_pages();
    process::touch_memory_for(5e8)?;
    let mut broker = Broker::prepare(Kind::Gofka, &SETTINGS);
    broker.run_program(binary);
    broker.resume();
    let pid = broker.pid().expect("it runs");
    let mut values = bursts(ONE_NODE, &broker.bootstrap(), &[pid])?;
    values.push(process::most_resident_bytes(pid)? / 1e6);
    drop(broker);

    let mut cluster = Cluster::prepare(Kind::Gofka, &SETTINGS, Environment::Loopback, &[]);
    cluster.nodes.iter_mut().for_each(|node| node.run_program(binary));
    cluster.form();
    let pids: Vec<u32> = cluster.nodes.iter().filter_map(Broker::pid).collect();
    values.extend(bursts(THREE_NODES, &cluster.bootstrap(), &pids)?);
    Ok(values)
}

/// The CPU seconds per GB that a node takes when 1 kB records are produced, and when they are
/// consumed.
pub(super) fn produce_and_consume(bootstrap: &str, pid: u32) -> Result<Vec<f64>, String> {
    bursts(&ONE_NODE[..2], bootstrap, &[pid])
}

fn bursts(works: &[Work], bootstrap: &str, pids: &[u32]) -> Result<Vec<f64>, String> {
    // The first load creates the topic, and is not counted.
    Load::spawn("produce", bootstrap, &["--count", "10000"])?.seen()?;
    let burst = |work: &Work| {
        let words: Vec<&str> = work.load.split(' ').collect();
        let timer = CpuTimer::start(pids);
        let mut load = (work.spawn)(words[0], bootstrap, &words[1..])?;
        while !load.line()?.starts_with('{') {}
        Ok(timer.seconds() * work.factor)
    };
    works.iter().map(burst).collect()
}

/// The lower quartile, the median and the upper quartile.
pub(super) fn quartiles(mut values: Vec<f64>) -> [f64; 3] {
    values.sort_by(f64::total_cmp);
    [0.25, 0.5, 0.75].map(|share| {
        let at = share * (values.len() - 1) as f64;
        values[at.floor() as usize].midpoint(values[at.ceil() as usize])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_outlier_does_not_move_the_quartiles() {
        let printed = |values: &[f64]| format!("{:?}", quartiles(values.to_vec()));
        assert_eq!(printed(&[3.0, 900.0, 1.0, 4.0, 2.0]), "[2.0, 3.0, 4.0]");
        assert_eq!(printed(&[2.0, 1.0]), "[1.5, 1.5, 1.5]");
    }
}
