//! `gofka-sim`: runs worlds by their seeds; called by `cargo xtask sim`.

use std::process::ExitCode;

use clap::Parser;
use gofka_sim::{Absence, Mutation, Options, run, run_operators};

#[derive(Parser)]
#[command(about = "Runs simulated clusters and checks what must hold")]
struct Arguments {
    /// Which seeds, as in 1..1000; the last one is left out
    #[arg(long, default_value = "0..5000", value_parser = range)]
    seeds: std::ops::Range<u64>,
    /// One seed alone
    #[arg(long)]
    seed: Option<u64>,
    /// Prints everything that happens
    #[arg(long)]
    trace: bool,
    /// Goes on after a seed that fails, and shows the last line of each
    #[arg(long)]
    all: bool,
    /// With this deliberate fault
    #[arg(long)]
    mutation: Option<Mutation>,
    /// With this outage in place of random faults
    #[arg(long)]
    absence: Option<Absence>,
    /// Runs the world in which operators restore, take over, copy and move clusters
    #[arg(long, conflicts_with_all = ["mutation", "absence", "trace", "all"])]
    operators: bool,
}

fn range(text: &str) -> Result<std::ops::Range<u64>, String> {
    let ends = text.split_once("..").ok_or("two numbers with .. between them")?;
    let number = |text: &str| text.parse().map_err(|_| format!("{text} is no number"));
    Ok(number(ends.0)?..number(ends.1)?)
}

fn operate(seeds: std::ops::Range<u64>) -> ExitCode {
    match seeds.map(|seed| run_operators(seed, None)).collect::<Result<Vec<_>, _>>() {
        Ok(worlds) => {
            let take_overs: usize = worlds.iter().map(|world| world.take_overs).sum();
            println!("{} worlds held, with {take_overs} take-overs", worlds.len());
            ExitCode::SUCCESS
        }
        Err(failure) => {
            eprintln!("{failure}");
            ExitCode::FAILURE
        }
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let options = Options {
        prints: arguments.trace,
        mutation: arguments.mutation,
        absence: arguments.absence,
    };
    let seeds = arguments.seed.map_or(arguments.seeds, |seed| seed..seed + 1);
    if arguments.operators {
        return operate(seeds);
    }
    let (mut worlds, mut failed, mut acknowledged) = (0_u64, 0_u64, 0);
    for seed in seeds {
        match run(seed, options) {
            Ok(summary) => {
                worlds += 1;
                acknowledged += summary.acknowledged;
            }
            Err(failure) if arguments.all => {
                failed += 1;
                println!("seed {seed} at {}: {}", failure.at, failure.what);
            }
            Err(failure) => {
                eprintln!("{failure}");
                if options.mutation.is_none() && options.absence.is_none() {
                    eprintln!("To repeat this seed: cargo xtask sim --seed {seed} --trace");
                }
                return ExitCode::FAILURE;
            }
        }
    }
    println!("{worlds} worlds held, with {acknowledged} acknowledged records; {failed} did not");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
