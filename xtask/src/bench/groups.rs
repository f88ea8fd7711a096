//! `cargo xtask compare --groups`: how soon consumer groups (KIP-848) read, who waits when they
//! change, and what idle ones cost; how fast share groups are. The members are in
//! `compat-tests/clients/go/bench/groups.go` and `queues.go`.

use compat_tests::broker::Kind;

use super::benchmark::Goal::{self, Most, RatioLeast, RatioMost, WorstMostAndRatio};
use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, Twice};
use super::benchmark::{Benchmark, row};
use super::load::Load;
use super::process;
use super::run::{Run, pid};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "cold",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| times(run, "cold", &["--count", "100"], &["read_ms", "shared_ms"]),
        rows: &[
            row("read_ms", "100 members, 300 partitions, from cold: all is read, ms", Most(1000.0)),
            row(
                "shared_ms",
                "the same: and each has its three, ms",
                WorstMostAndRatio(1000.0, 0.5),
            ),
        ],
    },
    Benchmark {
        name: "come-and-go",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| {
            let keys = [
                "control_ms",
                "comes_stayed_ms",
                "comes_moved_ms",
                "goes_stayed_ms",
                "goes_moved_ms",
            ];
            times(run, "come-and-go", &[], &keys)
        },
        rows: &[
            row("control_ms", "ten members, a record every 5 ms: longest pause, ms", Goal::None),
            row("comes_stayed_ms", "one more comes: of partitions that stay, ms", Most(50.0)),
            row("comes_moved_ms", "the same: of those that move, ms", Goal::None),
            row("goes_stayed_ms", "it leaves: of partitions that stay, ms", Most(50.0)),
            row("goes_moved_ms", "the same: of those that move, ms", Goal::None),
        ],
    },
    Benchmark {
        name: "killed",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| times(run, "killed", &[], &["stayed_ms", "moved_ms"]),
        rows: &[
            row("stayed_ms", "one of ten is killed: of partitions that stay, ms", Goal::None),
            row("moved_ms", "the same: of its own, ms", Goal::None),
        ],
    },
    Benchmark {
        name: "idle",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| idle(run, "idle"),
        rows: &[
            row("cpu", "1,000 idle groups, 2,000 members: broker CPU, % of a core", Most(2.0)),
            row("memory", "the same: more resident memory, with their connections, MB", Most(20.0)),
        ],
    },
    Benchmark {
        name: "heartbeats",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| idle(run, "heartbeats"),
        rows: &[
            row("cpu", "as many that do not fetch: broker CPU, % of a core", Most(2.0)),
            row("memory", "the same: more resident memory, with a connection each, MB", Most(20.0)),
        ],
    },
    Benchmark {
        name: "queue",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: queue,
        rows: &[
            row("rate", "a share group of four, 100 B: 1,000 records a second", RatioLeast(3.0)),
            row("cpu", "the same: broker CPU, ns a record", RatioMost(0.25)),
            row("client", "the same: client CPU, ns a record", Goal::None),
        ],
    },
    Benchmark {
        name: "given-back",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: given_back,
        rows: &[
            row("p50_ms", "from a release to the next delivery: p50, ms", Goal::None),
            row("p99_ms", "the same: p99, ms", Most(5.0)),
        ],
    },
    Benchmark {
        name: "under-way",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: under_way,
        rows: &[row("memory", "a million records locked: more resident memory, MB", Goal::None)],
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

fn under_way(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.prepare(&[]);
    broker.resume();
    let words = ["--size", "100", "--count", "1000000"];
    let mut member = Load::spawn_go("under-way", &broker.bootstrap(), &words)?;
    member.line()?;
    let before = process::resident_bytes(pid(&broker)?)?;
    member.line()?;
    run.add("memory", (process::resident_bytes(pid(&broker)?)? - before) / 1e6);
    member.seen()?;
    broker.stop();
    Ok(())
}
