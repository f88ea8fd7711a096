//! Benchmarks of the lifecycle of a broker: the start, an idle broker, a broker with thousands of
//! partitions, and the restart after a kill.

use compat_tests::broker::Broker;

use super::load::{Load, Seen};
use super::process;
use super::run::{Run, TOPICS, pid};

/// Measures the time from the start with an empty directory to the first acknowledged record, and
/// then the cost of an idle broker and of idle connections.
pub(super) fn start_and_idle(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.prepare(&[("num.partitions", "1")]);
    let (seen, begin) = start(&mut broker, &[])?;
    run.add("acknowledged", (seen.number("acknowledged_at")? - begin) * 1e3);

    let pid = pid(&broker)?;
    process::settle();
    run.add("cpu", process::over_a_while(&[pid], run.options.idle_seconds)? * 100.0);
    let resident = process::resident_bytes(pid)?;
    run.add("memory", resident / 1e6);

    let count = run.options.connections.to_string();
    let mut held = Load::spawn("connections", &broker.bootstrap(), &["--count", &count])?;
    run.add("connections", held.seen()?.number("seconds")?);
    let each = (process::resident_bytes(pid)? - resident) / run.options.connections as f64;
    run.add("connection", each / 1e3);
    drop(held);
    broker.stop();
    Ok(())
}

/// Starts a broker while a client tries to write all the time. Returns what the client has seen,
/// and when the start began.
fn start(broker: &mut Broker, words: &[&str]) -> Result<(Seen, f64), String> {
    let mut waiting = Load::spawn("first-ack", &broker.bootstrap(), words)?;
    waiting.line()?;
    let begin = process::monotonic_seconds();
    broker.launch();
    Ok((waiting.seen()?, begin))
}

/// Creates five topics with many partitions, and restarts the broker after a kill.
pub(super) fn partitions(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.prepare(&[]);
    broker.resume();
    process::settle();
    let pid = pid(&broker)?;
    let (memory, cpu) = (process::resident_bytes(pid)?, process::cpu_seconds(pid)?);
    let (topics, each) = (TOPICS.to_string(), run.options.partitions.to_string());
    let words = ["--topics", &topics, "--partitions", &each];
    let seen = Load::spawn("partitions", &broker.bootstrap(), &words)?.seen()?;
    // Kafka does a part of this work after it has answered: that part counts as well.
    process::settle();
    let count = (TOPICS * run.options.partitions) as f64;
    run.add("acknowledged", seen.number("seconds")?);
    run.add("cpu", process::cpu_seconds(pid)? - cpu);
    run.add("memory", (process::resident_bytes(pid)? - memory) / 1e3 / count);

    broker.kill();
    let (seen, begin) = start(&mut broker, &words)?;
    run.add("killed", seen.number("acknowledged_at")? - begin);
    run.add("killed-all", seen.number("all_acknowledged_at")? - begin);
    broker.kill();
    run.keep(broker);
    Ok(())
}

/// Restarts a broker that was killed when six partitions had gigabytes of log.
pub(super) fn killed(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.prepare(&[("num.partitions", "6")]);
    broker.resume();
    let count = (run.options.killed_megabytes * 1000).to_string();
    Load::spawn("produce", &broker.bootstrap(), &["--count", &count])?.seen()?;
    broker.kill();
    // The kernel writes the dirty pages of the broker first, so that the disk is not measured.
    process::write_dirty_pages();
    let (seen, begin) = start(&mut broker, &["--partitions", "6"])?;
    run.add("first", seen.number("acknowledged_at")? - begin);
    run.add("all", seen.number("all_acknowledged_at")? - begin);
    run.add("cpu", process::cpu_seconds(pid(&broker)?)?);
    broker.kill();
    Ok(())
}
