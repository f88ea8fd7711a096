//! `cargo xtask filter`: the CPU time of `gofka consume --where`, beside that of `kcat | jq`.

use std::io::Write as _;
use std::process::{Command, Stdio};

use clap::Args;
use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::process::passes;
use compat_tests::setup::Tool;
use xtask::{builds, document};

use crate::json_records::payloads;
use crate::report::{cell, sorted};

/// Both select the same 1 % of the records.
const EXPRESSION: &str = r#"value.status == "created" && value.cents > 99000"#;
const JQ_FILTER: &str = r#"select(.status == "created" and .cents > 99000)"#;

#[derive(Args)]
pub(crate) struct Options {
    /// The millions of records in each topic
    #[arg(long, value_delimiter = ',', default_value = "1,4")]
    millions: Vec<usize>,
    /// How often each command runs
    #[arg(long, default_value_t = 3)]
    rounds: usize,
}

/// One run of a shell command.
struct Run {
    output: Vec<u8>,
    cpu_seconds: f64,
    peak_megabytes: f64,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let gofka = builds::measured_binary(None)?;
    Tool::Kcat.ensure();
    let jq = passes(Command::new("jq").arg("--version"));
    let broker = Broker::start(Kind::Gofka, &[]);
    let address = broker.bootstrap();

    println!("{}, {}\n", document::describe("cargo xtask filter"), jq.trim());
    println!("| Million records | `--where`, s | `kcat` and `jq`, s | Ratio | `--where`, MB |");
    println!("|---|---|---|---|---|");
    for millions in &options.millions {
        let topic = format!("orders-{millions}");
        fill(&address, &topic, millions * 1_000_000).map_err(|error| error.to_string())?;

        let ours = format!(
            "'{}' consume {topic} -b {address} --to end --where '{EXPRESSION}'",
            gofka.display()
        );
        let theirs = format!("kcat -C -e -q -b {address} -t {topic} | jq -c '{JQ_FILTER}'");
        let mut pairs = Vec::new();
        for _ in 0..options.rounds {
            pairs.push((measure(&ours)?, measure(&theirs)?));
        }
        if pairs.iter().any(|(ours, theirs)| ours.output.is_empty() || ours.output != theirs.output)
        {
            return Err("the two commands have printed different records, or none".to_owned());
        }

        let column = |figure: fn(&(Run, Run)) -> f64| cell(&sorted(pairs.iter().map(figure)), 2);
        println!(
            "| {millions} | {} | {} | {} | {} |",
            column(|(ours, _)| ours.cpu_seconds),
            column(|(_, theirs)| theirs.cpu_seconds),
            column(|(ours, theirs)| ours.cpu_seconds / theirs.cpu_seconds),
            column(|(ours, _)| ours.peak_megabytes),
        );
    }
    Ok(())
}

fn fill(address: &str, topic: &str, records: usize) -> std::io::Result<()> {
    passes(gofka_command().args(["topic", "create", topic, "-p", "1", "-b", address]));
    let lines = payloads();
    let mut producer =
        gofka_command().args(["produce", topic, "-b", address]).stdin(Stdio::piped()).spawn()?;

    let mut input = producer.stdin.take().expect("it has a pipe");
    for _ in 0..records / lines.lines().count() {
        input.write_all(lines.as_bytes())?;
    }
    drop(input);

    assert!(producer.wait()?.success(), "the records were not written");
    Ok(())
}

fn measure(line: &str) -> Result<Run, String> {
    let done = Command::new("time").args(["-f", "%U %S %M", "sh", "-c", line]).output();
    let done = done.map_err(|error| format!("cannot start GNU time: {error}"))?;

    let report = String::from_utf8_lossy(&done.stderr);
    let figures: Result<Vec<f64>, _> = report.split_whitespace().map(str::parse).collect();
    match figures.as_deref() {
        Ok([user, system, kibibytes]) => Ok(Run {
            output: done.stdout,
            cpu_seconds: user + system,
            peak_megabytes: kibibytes * 1024.0 / 1e6,
        }),
        _ => Err(format!("{line}: {report}")),
    }
}
