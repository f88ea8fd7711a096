//! Loads that keep to a schedule whatever the answers do, on one node or on three, and the rows
//! that each of them can have.

use super::load::{Load, Seen};
use super::process::{self, cpu_seconds, most_resident_bytes, sum};
use super::round_trip;
use super::run::{Run, Target};

/// A load that has taken longer than its schedule, so that less than this share of its rate was
/// acknowledged, has fallen behind.
pub(super) const KEPT_LEAST: f64 = 0.98;
/// More would be written to the disk, and be given back before the load comes to it.
const TOUCHED_BYTES_MAX: u64 = 2_000_000_000;
const ECHOES: u64 = 10_000;

/// What the Java client is to do.
#[derive(Clone, Copy)]
pub(super) struct Java {
    pub(super) rate: Rate,
    /// Bytes of a record's value.
    pub(super) size: u64,
    pub(super) partitions: u64,
    pub(super) linger_ms: u64,
    pub(super) batch_bytes: u64,
    /// Groups of one member that read it.
    pub(super) groups: u64,
    /// Otherwise they commit every 5 s.
    pub(super) commits_each_poll: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Rate {
    PerSecond(u64),
    /// That of `--tail-rate`.
    OfTheTail,
    /// As fast as it goes, for `--megabytes`.
    Most,
}

impl Java {
    /// Records of 1 kB that nobody reads, in batches as the client is shipped with.
    pub(super) const fn producer(rate: u64, partitions: u64, linger_ms: u64) -> Self {
        Self {
            rate: Rate::PerSecond(rate),
            size: 1000,
            partitions,
            linger_ms,
            batch_bytes: 16 << 10,
            groups: 0,
            commits_each_poll: false,
        }
    }
}

/// Measures the Java client's load.
pub(super) fn java(run: &mut Run<'_>, target: &Target, work: Java) -> Result<(), String> {
    let options = run.options;
    let timed = |rate| (rate, rate * run.warm_seconds(), rate * options.seconds);
    let (rate, warm, count) = match work.rate {
        Rate::PerSecond(rate) => timed(rate),
        Rate::OfTheTail => timed(options.tail_rate),
        Rate::Most => {
            let count = options.megabytes * 1_000_000 / work.size;
            (0, count / 2, count)
        }
    };
    let numbers = [
        ("--rate", rate),
        ("--warm", warm),
        ("--count", count),
        ("--size", work.size),
        ("--partitions", work.partitions),
        ("--linger", work.linger_ms),
        ("--batch", work.batch_bytes),
        ("--groups", work.groups),
    ];
    let numbers = numbers.map(|(name, number)| (name, number.to_string()));
    let mut words = vec!["--topic", run.name()];
    words.extend(numbers.iter().flat_map(|(name, number)| [*name, number]));
    words.extend(work.commits_each_poll.then_some("--commit-each-poll"));
    touch_for(target, (warm + count) * work.size)?;
    measure(run, target, Load::spawn_java("write", &target.bootstrap, &words)?)
}

/// Measures a load in Go with so many records of 1 kB a second, after `warm_least` at least.
pub(super) fn go(
    run: &mut Run<'_>,
    target: &Target,
    (name, more): (&str, &[&str]),
    rate: u64,
    warm_least: u64,
) -> Result<(), String> {
    let seconds = run.options.seconds;
    let warm = warm_least.max(rate * run.warm_seconds());
    touch_for(target, (warm + rate * seconds) * 1000)?;
    let [rate, warm, seconds] = [rate, warm, seconds].map(|number| number.to_string());
    let words = [&["--rate", &rate, "--warm", &warm, "--seconds", &seconds], more].concat();
    measure(run, target, Load::spawn_go(name, &target.bootstrap, &words)?)
}

fn touch_for(target: &Target, bytes_of_each_node: u64) -> Result<(), String> {
    let bytes = bytes_of_each_node * target.pids.len() as u64;
    process::touch_memory_for(bytes.min(TOUCHED_BYTES_MAX) as f64)
}

/// What a load that says when it is warm has seen, and what it cost these processes.
pub(super) fn from_ready(mut load: Load, pids: &[u32]) -> Result<(Seen, f64), String> {
    load.line()?;
    let before = sum(pids, cpu_seconds)?;
    let seen = load.seen()?;
    Ok((seen, sum(pids, cpu_seconds)? - before))
}

/// Has the table say so if a load has not kept its rate.
pub(super) fn judge_rate(run: &mut Run<'_>, seen: &Seen) -> Result<(), String> {
    let kept = seen.number("kept")?;
    if kept < KEPT_LEAST {
        run.fell_behind(kept);
    }
    Ok(())
}

/// Adds those of the values below that the benchmark has a row for.
fn measure(run: &mut Run<'_>, target: &Target, load: Load) -> Result<(), String> {
    let (seen, used) = from_ready(load, &target.pids)?;
    judge_rate(run, &seen)?;
    let (count, requests) = (seen.number("count")?, seen.number("requests")?);
    let gigabytes = seen.number("bytes")? / 1e9;
    for key in run.keys() {
        let value = match key {
            "p50" | "p99" | "p999" | "late_p99" | "read_p99" => {
                seen.number(&format!("{key}_ms"))?
            }
            "tail" => seen.number("p999_ms")? / seen.number("p99_ms")?,
            "rate" => seen.number("per_second")? / 1e3,
            "cpu" => used / gigabytes,
            "cpu-read" => used * 1e9 / seen.number("bytes_read")?,
            "record" => used * 1e6 / count,
            "request" => used * 1e6 / requests,
            "records" => count / requests,
            "client" => seen.number("client_cpu_seconds")? / gigabytes,
            "memory" => largest(&target.pids)? / 1e6,
            _ => continue,
        };
        run.add(key, value);
    }
    if run.takes_floors() {
        round_trip::of_echo(ECHOES)?.add_as_floor(run);
    }
    Ok(())
}

/// The most that was ever resident of one of them.
fn largest(pids: &[u32]) -> Result<f64, String> {
    pids.iter().try_fold(0.0, |most, pid| Ok(most_resident_bytes(*pid)?.max(most)))
}
