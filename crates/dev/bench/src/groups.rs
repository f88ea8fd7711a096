//! `cargo xtask compare --groups`: how soon consumer groups (KIP-848) read, what idle ones cost,
//! and how fast share groups are. The members are in `go/bench/groups.go` and `queues.go`.

use compat_tests::broker::Kind;

use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, Twice};
use super::benchmark::{Benchmark, row};
use super::load::Load;
use super::process;
use super::run::{Run, pid};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "cold",
        workload: "100 members start on 300 partitions",
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| times(run, "cold", &["--count", "100"], &["read_ms", "shared_ms"]),
        rows: &[
            row("read_ms", "time until all partitions are read, ms"),
            row("shared_ms", "time until each member also has three partitions, ms"),
        ],
    },
    Benchmark {
        name: "idle",
        workload: "1,000 idle groups of two members",
        repeat: Twice,
        mode: PageCache,
        measure: |run| idle(run, "idle"),
        rows: &[row("cpu", "broker CPU, % of a core"), row("memory", "added resident memory, MB")],
    },
    Benchmark {
        name: "heartbeats",
        workload: "1,000 groups that only send heartbeats",
        repeat: Twice,
        mode: PageCache,
        measure: |run| idle(run, "heartbeats"),
        rows: &[row("cpu", "broker CPU, % of a core"), row("memory", "added resident memory, MB")],
    },
    Benchmark {
        name: "queue",
        workload: "A share group of four, 100-byte records",
        repeat: EveryRound,
        mode: PageCache,
        measure: queue,
        rows: &[
            row("rate", "thousand records per second"),
            row("cpu", "broker CPU per record, ns"),
            row("client", "client CPU per record, ns"),
        ],
    },
    Benchmark {
        name: "given-back",
        workload: "A share consumer releases a record",
        repeat: Twice,
        mode: PageCache,
        measure: given_back,
        rows: &[
            row("p50_ms", "p50 time to the next delivery, ms"),
            row("p99_ms", "p99 time to the next delivery, ms"),
        ],
    },
];

/// Adds what the members have seen under these `keys`.
fn times(
    run: &mut Run<'_>,
    command: &str,
    words: &[&str],
    keys: &[&'static str],
) -> Result<(), String> {
    let mut broker = run.prepare(&[]);
    broker.resume();
    let seen = Load::spawn_go(command, &broker.bootstrap(), words)?.seen()?;
    for key in keys {
        run.add(key, seen.number(key)?);
    }
    broker.stop();
    Ok(())
}

fn idle(run: &mut Run<'_>, command: &str) -> Result<(), String> {
    let mut broker = run.prepare(&[]);
    broker.resume();
    let (pid, seconds) = (pid(&broker)?, run.options.seconds);
    let empty = process::resident_bytes(pid)?;
    let words = ["--count", "1000", "--seconds", &seconds.to_string()];
    let mut members = Load::spawn_go(command, &broker.bootstrap(), &words)?;
    members.line()?;
    run.add("memory", (process::resident_bytes(pid)? - empty) / 1e6);
    let before = process::cpu_seconds(pid)?;
    // They say that they are done before their connections end.
    members.line()?;
    run.add("cpu", (process::cpu_seconds(pid)? - before) * 100.0 / seconds as f64);
    drop(members);
    broker.stop();
    Ok(())
}

fn queue(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.prepare(&[]);
    broker.resume();
    let words = ["--size", "100", "--warm", "2000000", "--count", "3000000"];
    let mut members = Load::spawn_go("queue", &broker.bootstrap(), &words)?;
    members.line()?;
    let before = process::cpu_seconds(pid(&broker)?)?;
    let seen = members.seen()?;
    let (used, records) = (process::cpu_seconds(pid(&broker)?)? - before, seen.number("records")?);
    run.add("rate", records / seen.number("ms")?);
    run.add("cpu", used * 1e9 / records);
    run.add("client", seen.number("client_cpu_seconds")? * 1e9 / records);
    broker.stop();
    Ok(())
}

fn given_back(run: &mut Run<'_>) -> Result<(), String> {
    // Kafka would need many minutes for as many.
    let count = if run.kind == Kind::Gofka { "1000" } else { "10" };
    times(run, "given-back", &["--count", count, "--warm", count], &["p50_ms", "p99_ms"])
}
