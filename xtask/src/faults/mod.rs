//! `cargo xtask faults`: makes real faults, and judges what is left by what clients were told.
//!
//! The faults and the judge are in `compat_tests::faults`; this decides which, how often, and what
//! counts as passed: nothing to complain of in Gofka, and losses found in Apache Kafka, which
//! shows that the judge can find them.

mod results;

use std::ffi::OsString;
use std::time::Duration;

use clap::{Args, ValueEnum};
use compat_tests::cluster::fault::Fault as ClusterFault;
use compat_tests::cluster::{self, tiering};
use compat_tests::faults::power::{Disks, Durability, Run};
use compat_tests::faults::topic::Topic;
use compat_tests::faults::{full, kill, namespace, power};
use compat_tests::setup::Tool;

use crate::{builds, document, step};
use results::Results;

/// For everything together.
const LIMIT: Duration = Duration::from_secs(4 * 3600);
/// The power goes between these, counted from the first acknowledgements.
const POWER: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(8));
/// And between these where segments are compacted, so that keys have come again.
const LATER: (Duration, Duration) = (Duration::from_secs(7), Duration::from_secs(14));

/// The runs of each seed, with how often the power goes in them.
const POWER_LOSSES: [(Durability, Topic, Disks, usize); 20] = [
    (Durability::Fsync, Topic::Transactions, Disks::Both, 5),
    (Durability::Fsync, Topic::Kept, Disks::One, 3),
    (Durability::Fsync, Topic::Expiring, Disks::One, 2),
    (Durability::Auto, Topic::Compacted, Disks::One, 2),
    (Durability::Fsync, Topic::Tombstones, Disks::One, 2),
    (Durability::Fsync, Topic::Removed, Disks::One, 3),
    (Durability::Fsync, Topic::Recreated, Disks::One, 1),
    (Durability::Fsync, Topic::Many, Disks::One, 3),
    (Durability::Fsync, Topic::Kept, Disks::Both, 3),
    (Durability::Fsync, Topic::Kept, Disks::Second, 1),
    (Durability::Fsync, Topic::Tiered, Disks::One, 3),
    (Durability::PageCache, Topic::Tiered, Disks::One, 1),
    (Durability::PageCache, Topic::Kept, Disks::One, 1),
    (Durability::PageCache, Topic::Expiring, Disks::One, 1),
    (Durability::PageCache, Topic::Compacted, Disks::One, 1),
    (Durability::PageCache, Topic::Recreated, Disks::One, 1),
    (Durability::PageCache, Topic::Removed, Disks::One, 1),
    (Durability::PageCache, Topic::Flushed, Disks::One, 1),
    (Durability::PageCache, Topic::FlushedSoon, Disks::One, 1),
    (Durability::AsShipped, Topic::Kept, Disks::One, 1),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Fault {
    /// The power of the disk is lost
    Power,
    /// The broker is killed, again and again
    Kill,
    /// The disk fills up and is freed
    Full,
    /// Nodes of a cluster are killed, halted and cut off
    Cluster,
    /// Nodes fail during uploads to an object store that fails too
    Tiering,
}

#[derive(Args)]
pub(crate) struct Options {
    /// Which faults; all where none is named
    faults: Vec<Fault>,
    /// How often each, with seeds from --seed on
    #[arg(long, default_value_t = 3)]
    rounds: u64,
    /// The first seed: the moments of the faults follow from it
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How often a broker is killed in one run
    #[arg(long, default_value_t = 50)]
    kills: usize,
    /// How often each fault comes to a cluster in one run
    #[arg(long, default_value_t = 3)]
    times: usize,
    /// Only runs with this in their title, such as "fsync kept"
    #[arg(long, default_value = "")]
    only: String,
    /// Only every Nth run of the cluster faults, starting with the Kth
    #[arg(long, value_name = "K/N", default_value = "1/1", value_parser = slice)]
    slice: (usize, usize),
    /// Leave out Apache Kafka, which shows what the judge can find
    #[arg(long)]
    no_kafka: bool,
    /// Give Gofka's clusters no users, so that their nodes speak plain text, as Kafka's do here
    #[arg(long)]
    no_users: bool,
    /// Put what all of it came to into docs/design/durability.md
    #[arg(long)]
    write: bool,
}

fn slice(text: &str) -> Result<(usize, usize), String> {
    let numbers = text.split_once('/').and_then(|(k, n)| k.parse().ok().zip(n.parse().ok()));
    numbers.filter(|(k, n)| (1..=*n).contains(k)).ok_or("expected K/N, such as 2/3".to_owned())
}

/// Makes every fault that was asked for.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    if !namespace::is_private() {
        namespace::requirements().map_err(|error| error.to_string())?;
        if builds::given_binary().is_none() {
            builds::release_build()?;
        }
        for tool in [Tool::Go, Tool::Kafka, Tool::Python, Tool::Java, Tool::Network, Tool::Minio] {
            tool.install().map_err(|error| error.to_string())?;
        }
        let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
        let status = namespace::rerun_with_network(&arguments, LIMIT);
        let status = status.map_err(|error| error.to_string())?;
        return if status.success() { Ok(()) } else { Err("faults: see above".to_owned()) };
    }
    let asked = |fault| options.faults.is_empty() || options.faults.contains(&fault);
    let mut wrong = 0;
    let mut results = Results::default();
    if asked(Fault::Power) {
        wrong += power_losses(options, &mut results);
    }
    for seed in options.seed..options.seed + options.rounds {
        if asked(Fault::Kill) {
            wrong += kills(options, seed, &mut results);
        }
        if asked(Fault::Full) {
            wrong += full_disks(options, seed, &mut results);
        }
        if asked(Fault::Cluster) {
            wrong += clusters(options, seed, &mut results);
        }
        if asked(Fault::Tiering) {
            wrong += tiered_clusters(options, seed, &mut results);
        }
    }
    if results.runs == 0 {
        return Err("no run was selected: check --only, --slice and --rounds".to_owned());
    }
    // Each selection of runs has its own file, so the parts of the gate keep their results.
    let words: Vec<String> = std::env::args().skip(1).filter(|it| it != "--write").collect();
    let name = words.join(" ").replace(" --", "-").replace([' ', '/'], "-");
    let heading = document::describe(&command(&words));
    results.keep(&name, &heading)?;
    if wrong > 0 {
        return Err(format!("{wrong} runs are wrong"));
    }
    if options.write { results.write(&heading) } else { Ok(()) }
}

/// The command line with these arguments.
fn command(arguments: &[String]) -> String {
    let quoted: Vec<String> = arguments.iter().map(|word| step::quote(word)).collect();
    format!("cargo xtask {}", quoted.join(" "))
}

/// How many runs are wrong.
fn power_losses(options: &Options, results: &mut Results) -> usize {
    let mut wrong = 0;
    for seed in options.seed..options.seed + options.rounds {
        for (durability, topic, disks, cuts) in POWER_LOSSES {
            if options.no_kafka && durability == Durability::AsShipped {
                continue;
            }
            let compacted = matches!(topic, Topic::Compacted | Topic::Tombstones);
            let after = if compacted { LATER } else { POWER };
            let run = Run { durability, topic, disks, seed, cuts, after };
            if !run.title().contains(&options.only) {
                continue;
            }
            wrong += usize::from(!results.passed(Fault::Power, durability, power::run(&run)));
        }
    }
    let calibrated = options.no_kafka || !options.only.is_empty() || results.are_calibrated();
    if !calibrated {
        println!("no loss was found in Apache Kafka: the judge has not shown that it can");
    }
    wrong + usize::from(!calibrated)
}

fn kills(options: &Options, seed: u64, results: &mut Results) -> usize {
    let mut wrong = 0;
    for topic in Topic::KILLED {
        for durability in [Durability::Fsync, Durability::PageCache] {
            let run = kill::Run { durability, topic, seed, kills: options.kills };
            if run.title().contains(&options.only) {
                wrong += usize::from(!results.passed(Fault::Kill, durability, kill::run(&run)));
            }
        }
    }
    wrong
}

fn full_disks(options: &Options, seed: u64, results: &mut Results) -> usize {
    let mut wrong = 0;
    for durability in [Durability::Fsync, Durability::PageCache] {
        let run = full::Run { durability, seed, fills: 12 };
        if run.title().contains(&options.only) {
            wrong += usize::from(!results.passed(Fault::Full, durability, full::run(&run)));
        }
    }
    wrong
}

fn tiered_clusters(options: &Options, seed: u64, results: &mut Results) -> usize {
    let mut wrong = 0;
    for faults in [tiering::Fault::CLEAN, tiering::Fault::UNCLEAN] {
        for has_backups in [true, false] {
            let run = tiering::Run { faults, times: options.times, has_backups, seed };
            if run.title().contains(&options.only) {
                let report = tiering::run(&run);
                wrong += usize::from(!results.passed(Fault::Tiering, Durability::Auto, report));
            }
        }
    }
    wrong
}

fn clusters(options: &Options, seed: u64, results: &mut Results) -> usize {
    let mut runs = Vec::new();
    let kept = |durability: &Durability| !options.no_kafka || *durability != Durability::AsShipped;
    let all = [Durability::Auto, Durability::Fsync, Durability::AsShipped];
    for durability in all.into_iter().filter(kept) {
        let each = ClusterFault::ALL.chunks(1);
        for faults in each.chain([ClusterFault::MIXED]) {
            // How records are kept makes no difference to the others.
            if durability == Durability::Fsync && faults != [ClusterFault::AllLosePower] {
                continue;
            }
            if durability == Durability::AsShipped && !faults[0].is_for_kafka() {
                continue;
            }
            let has_users = durability != Durability::AsShipped && !options.no_users;
            let times = options.times;
            runs.push(cluster::run::Run { durability, faults, times, seed, has_users });
        }
    }
    let (first, step) = options.slice;
    let runs = runs.iter().skip(first - 1).step_by(step);
    let mut wrong = 0;
    for run in runs.filter(|run| run.title().contains(&options.only)) {
        let report = cluster::run::run(run);
        let may_end_early = run.durability == Durability::AsShipped
            && run.faults.iter().any(|fault| fault.stops_kafkas_clients());
        let has_passed = results.passed(Fault::Cluster, run.durability, report);
        wrong += usize::from(!has_passed && !may_end_early);
    }
    wrong
}
