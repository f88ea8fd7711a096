//! Benchmarks that the disk takes part in: consumers far behind, and compaction.

use compat_tests::broker::Broker;

use super::fixed_rate::{from_ready, judge_rate};
use super::load::Load;
use super::process;
use super::run::{Run, pid};

const COMPACTION_LIMIT_SECONDS: f64 = 900.0;
/// The smallest segment that Kafka makes.
const SEGMENT_BYTES_LEAST: u64 = 1 << 20;

/// A consumer reads from disk what nobody has in memory while 20 MB/s are produced.
pub(super) fn catch_up(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.warm(&[("num.partitions", "1")])?;
    let pid = pid(&broker)?;
    let count = (run.options.cold_megabytes * 1000).to_string();
    let cold = ["--topic", "cold", "--count", &count];
    Load::spawn("produce", &broker.bootstrap(), &cold)?.seen()?;
    process::write_dirty_pages();
    let seconds = run.options.seconds.to_string();
    let warm = (run.warm_seconds() * 20_000).to_string();
    let words = ["--warm", &warm, "--seconds", &seconds];
    let written = ((run.warm_seconds() + run.options.seconds) * 20_000_000) as f64;
    process::touch_memory_for(written)?;
    let mut alone = Load::spawn_go("paced", &broker.bootstrap(), &words)?;
    alone.line()?;
    let alone = alone.seen()?;

    process::write_dirty_pages();
    process::forget_log(&broker.data_dir().join("cold-0"), 1.0)?;
    process::touch_memory_for(written)?;
    let mut paced = Load::spawn_go("paced", &broker.bootstrap(), &["--warm", "20000"])?;
    paced.line()?;
    let before = process::cpu_seconds(pid)?;
    let seen = Load::spawn("consume", &broker.bootstrap(), &cold)?.seen()?;
    let used = process::cpu_seconds(pid)? - before;
    let beside = paced.end()?;
    judge_rate(run, &alone)?;
    judge_rate(run, &beside)?;
    let (alone, beside) = (alone.number("p99_ms")?, beside.number("p99_ms")?);
    let megabytes = run.options.cold_megabytes as f64;
    run.add("rate", megabytes / seen.number("seconds")?);
    run.add("cpu", used * 1e3 / megabytes);
    run.add("alone", alone);
    run.add("p99", beside);
    run.add("slower", beside / alone);
    broker.stop();
    Ok(())
}

/// The Java client is the first to read a log whose older half the kernel has forgotten.
pub(super) fn first_read(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.warm(&[("num.partitions", "1")])?;
    let pid = pid(&broker)?;
    let megabytes = run.options.first_read_megabytes;
    let count = (megabytes * 1000).to_string();
    let words = ["--topic", "first", "--count", &count];
    Load::spawn("produce", &broker.bootstrap(), &words)?.seen()?;
    process::write_dirty_pages();
    let log = broker.data_dir().join("first-0");
    let evict = || {
        process::forget_log(&log, 0.5)?;
        process::touch_memory_for(megabytes as f64 * 0.5e6)
    };
    evict()?;
    let before = process::disk_read_bytes(pid)?;
    let warm = run.warm_records().to_string();
    let words = [&words[..], &["--warm", &warm]].concat();
    let (seen, used) = from_ready(Load::spawn_java("read", &broker.bootstrap(), &words)?, &[pid])?;
    let bytes = seen.number("bytes")?;
    run.add("cpu", used * 1e9 / bytes);
    run.add("client", seen.number("client_cpu_seconds")? * 1e9 / bytes);
    run.add("rate", bytes / 1e6 / seen.number("seconds")?);
    run.add("disk", (process::disk_read_bytes(pid)? - before) * 100.0 / bytes);
    broker.stop();
    if run.takes_floors() {
        evict()?;
        let floor =
            Load::spawn_go("floor-read", "", &["--file", &log.to_string_lossy()])?.seen()?;
        run.add_floor_and_ratio(
            "cpu",
            floor.number("cpu_seconds")? * 1e9 / floor.number("bytes")?,
            "times",
        );
    }
    Ok(())
}

/// A log in which every second record has a later one with its key. Another one is compacted
/// before: a JIT compiler has seen the work of a cleaner then, not only that of a produce.
pub(super) fn compaction(run: &mut Run<'_>) -> Result<(), String> {
    let megabytes = run.options.compact_megabytes;
    let segment = SEGMENT_BYTES_LEAST.max(megabytes * 1_000_000 / 20);
    let segment_text = segment.to_string();
    let settings = [
        ("num.partitions", "1"),
        ("log.segment.bytes", segment_text.as_str()),
        ("log.cleaner.backoff.ms", "500"),
    ];
    let mut broker = run.warm(&settings)?;
    compact(&broker, "practice", megabytes, segment)?;
    let compacted = compact(&broker, "dead", megabytes, segment)?;
    run.add("rate", compacted.megabytes / compacted.cpu_seconds);
    run.add("seconds", compacted.seconds);
    broker.stop();
    Ok(())
}

/// What the compaction of a log has cost.
struct Compacted {
    megabytes: f64,
    cpu_seconds: f64,
    seconds: f64,
}

/// Writes a topic and has it compacted, only once it is all there, so that writing it is not part
/// of the cost.
fn compact(
    broker: &Broker,
    topic: &str,
    megabytes: u64,
    segment: u64,
) -> Result<Compacted, String> {
    let pid = pid(broker)?;
    let count = (megabytes * 1000).to_string();
    let words = ["--topic", topic, "--count", &count, "--keyed"];
    Load::spawn("produce", &broker.bootstrap(), &words)?.seen()?;
    process::write_dirty_pages();

    // Of the log itself, without what is being made or waits for its deletion.
    let dir = broker.data_dir().join(format!("{topic}-0"));
    let log_bytes = || process::bytes_of(&dir, "log");
    let written = log_bytes()?;
    let before = process::cpu_seconds(pid)?;
    let begin = process::monotonic_seconds();
    let compacted = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01"];
    let words = ["--topic", topic, "--set", compacted[0], "--set", compacted[1]];
    Load::spawn("configure", &broker.bootstrap(), &words)?.seen()?;
    // The last segment is left as it is; a few per cent are what smaller batches cost.
    let enough = (written + segment as f64) * 0.5 * 1.03;
    while log_bytes()? > enough {
        process::wait_between_polls();
        if process::monotonic_seconds() - begin > COMPACTION_LIMIT_SECONDS {
            let left = log_bytes()?;
            return Err(format!("{left} of {written} bytes are left, not {enough}"));
        }
    }
    let seconds = process::monotonic_seconds() - begin;
    let cpu_seconds = process::cpu_seconds(pid)? - before;
    Ok(Compacted { megabytes: written / 1e6, cpu_seconds, seconds })
}
