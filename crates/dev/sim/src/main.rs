//! `gofka-sim`: runs the model of operators by its seeds; called by `cargo xtask sim`.

use std::ops::Range;
use std::process::ExitCode;

use clap::Parser;
use gofka_sim::run_operators;

#[derive(Parser)]
#[command(about = "Simulates operators who restore, take over, copy and move clusters")]
struct Arguments {
    /// The seeds, as in 1..1000; the last number is left out
    #[arg(long, default_value = "0..500", value_parser = range)]
    seeds: Range<u64>,
}

fn range(text: &str) -> Result<Range<u64>, String> {
    let ends = text.split_once("..").ok_or("two numbers with .. between them")?;
    let number = |text: &str| text.parse().map_err(|_| format!("{text} is no number"));
    Ok(number(ends.0)?..number(ends.1)?)
}

fn main() -> ExitCode {
    let seeds = Arguments::parse().seeds;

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
