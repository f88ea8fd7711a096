//! Benchmarks in which clients keep a broker busy: batches, one record at a time, a fixed rate,
//! many producers.

use std::thread;

use compat_tests::broker::Broker;

use super::benchmark::Mode;
use super::fixed_rate::{self, Java, from_ready};
use super::load::Load;
use super::run::{Run, Target, pid};
use super::{process, round_trip};

const ONE_PARTITION: &[(&str, &str)] = &[("num.partitions", "1")];
const SIX_PARTITIONS: &[(&str, &str)] = &[("num.partitions", "6")];
/// Those of `load.py`.
const BATCH_BYTES: u64 = 128 << 10;

#[derive(Clone, Copy)]
pub(super) struct Batches {
    /// Bytes of a record's value.
    pub(super) size: u64,
    pub(super) codec: &'static str,
    /// Read it, too.
    pub(super) consume: bool,
}

/// librdkafka with batches of 128 KiB, as fast as it can.
pub(super) fn batches(run: &mut Run<'_>, what: Batches) -> Result<(), String> {
    let mut broker = run.warm(ONE_PARTITION)?;
    let pid = pid(&broker)?;
    let megabytes = run.options.megabytes as f64;
    let count = (run.options.megabytes * 1_000_000 / what.size).to_string();
    let size = what.size.to_string();
    let once = |run: &mut Run<'_>, load: &str, core: &str, keys: [&'static str; 3]| {
        let arguments = ["--count", &count, "--size", &size, "--codec", what.codec, "--core", core];
        let before = process::cpu_seconds(pid)?;
        let seen = Load::spawn(load, &broker.bootstrap(), &arguments)?.seen()?;
        let used = process::cpu_seconds(pid)? - before;
        let client = seen.number("client_cpu_seconds")?;
        let rate = megabytes / seen.number("seconds")?;
        for (key, value) in
            keys.into_iter().zip([used * 1e3 / megabytes, client * 1e3 / megabytes, rate])
        {
            run.add(key, value);
        }
        Ok::<(), String>(())
    };
    process::touch_memory_for(megabytes * 1e6)?;
    once(run, "produce", "any", ["produce", "produce-client", "produce-rate"])?;
    if what.consume {
        once(run, "consume", "any", ["consume", "consume-client", "consume-rate"])?;
        process::keep_on_core(pid, "0")?;
        once(run, "consume", "1", ["apart", "apart-client", "apart-rate"])?;
        run.add("memory", process::most_resident_bytes(pid)? / 1e6);
    }
    broker.stop();
    if run.takes_floors() && run.keys().any(|key| key == "produce-times") {
        let floor = floor_of_a_produce(run.options.megabytes * 1_000_000)?;
        run.add_floor_and_ratio("produce", floor, "produce-times");
    }
    Ok(())
}

/// The CPU-s/GB of a thread that receives batches, computes their checksum, appends them to a file,
/// and does nothing else.
fn floor_of_a_produce(bytes: u64) -> Result<f64, String> {
    process::write_dirty_pages();
    process::touch_memory_for(bytes as f64)?;
    let (count, size) = (bytes.div_ceil(BATCH_BYTES).to_string(), BATCH_BYTES.to_string());
    let seen = Load::spawn_go("floor", "", &["--count", &count, "--size", &size])?.seen()?;
    Ok(seen.number("cpu_seconds")? * 1e9 / seen.number("bytes")?)
}

pub(super) fn one_at_a_time(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.warm(ONE_PARTITION)?;
    let pid = pid(&broker)?;
    // 1 ms each is what Kafka takes.
    let count = run.options.seconds * 1000;
    let words = ["--count", &count.to_string(), "--warm", &count.to_string()];
    let (seen, used) = from_ready(Load::spawn_go("latency", &broker.bootstrap(), &words)?, &[pid])?;
    run.add("p50", seen.number("p50_ms")?);
    run.add("p99", seen.number("p99_ms")?);
    run.add("cpu", used * 1e6 / count as f64);
    run.add("bare", round_trip::of_broker(broker.address(), "bench", count)?.at(0.5));
    if run.takes_floors() {
        let echo = round_trip::of_echo(count)?;
        echo.add_as_floor(run);
        run.add_floor_and_ratio("cpu", echo.cpu_micros, "times");
        run.add_floor("bare", echo.times.at(0.5));
    }
    broker.stop();
    Ok(())
}

fn target(broker: &Broker) -> Result<Target, String> {
    let data_dirs = vec![broker.data_dir()];
    Ok(Target { bootstrap: broker.bootstrap(), pids: vec![pid(broker)?], data_dirs })
}

pub(super) fn paced(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.warm(ONE_PARTITION)?;
    fixed_rate::go(run, &target(&broker)?, ("paced", &[]), 20_000, 0)?;
    broker.stop();
    Ok(())
}

pub(super) fn java(run: &mut Run<'_>, work: Java) -> Result<(), String> {
    let target = run.nodes(|run| {
        let broker = run.warm(ONE_PARTITION)?;
        Ok((target(&broker)?, broker))
    })?;
    fixed_rate::java(run, &target, work)
}

pub(super) fn many(run: &mut Run<'_>) -> Result<(), String> {
    let (rate, cpu, client) = many_in(run, Mode::Fsync)?;
    run.add("rate", rate / 1e3);
    run.add("cpu", cpu * 1e6);
    run.add("client", client * 1e6);
    let cores = thread::available_parallelism().map_or(1, usize::from) as f64;
    run.add("busy", client * rate * 100.0 / cores);
    run.add("clients-most", cores / client / 1e3);
    // What Gofka owes to itself is not asked of Kafka, but it is good to know of both.
    process::write_dirty_pages();
    let (unsynced, ..) = many_in(run, Mode::PageCache)?;
    run.add("share", rate / unsynced);
    Ok(())
}

/// Records a second, and the CPU time of the broker and of the clients for one.
fn many_in(run: &Run<'_>, mode: Mode) -> Result<(f64, f64, f64), String> {
    let mut broker = run.prepare_in(mode, SIX_PARTITIONS);
    broker.resume();
    let pid = pid(&broker)?;
    let warm = run.warm_records().to_string();
    let seconds = run.options.seconds.to_string();
    let words = ["--producers", "16", "--size", "100", "--warm", &warm, "--seconds", &seconds];
    let (seen, used) = from_ready(Load::spawn_go("many", &broker.bootstrap(), &words)?, &[pid])?;
    broker.stop();
    let count = seen.number("count")?;
    let client = seen.number("client_cpu_seconds")?;
    Ok((seen.number("per_second")?, used / count, client / count))
}
