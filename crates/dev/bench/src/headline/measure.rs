//! The loads of the headline table, for one node and for three.

use compat_tests::cluster::Environment;
use compat_tests::secured::Secured;

use super::systems::{Node, System};
use super::table::Row;
use crate::cluster::delay::DelayedLinks;
use crate::cluster::{self, distance};
use crate::json_records::Producer;
use crate::load::Load;
use crate::partition::{self, spread};
use crate::process::{self, cpu_seconds, sum};
use crate::run::{Target, pid};
use crate::warm::settled;

/// The runs of each load in one round.
const RUNS: usize = 3;
const SECONDS: u64 = 4;
const SMALL: &str = "small";
const BULK: &str = "bulk";
/// Together, the runs of one node fill more than a segment.
const ONE_NODE_MEGABYTES: u64 = 600;
const THREE_NODES_MEGABYTES: u64 = 250;
const JSON_PARTITIONS: u32 = 12;
/// Each run starts a JVM, and takes longer than those of the other loads.
const JSON_RUNS: usize = 2;
const JSON_MEGABYTES: u64 = 750;
/// Writes a second, which three Kafka nodes keep on two cores.
const RATE: u64 = 500;

/// Takes a value of a row.
pub(super) type Add<'a> = &'a mut dyn FnMut(Row, f64);

pub(super) fn one_node(system: &System, add: Add<'_>) -> Result<(), String> {
    // The first start reads the program from disk, so it does not count.
    start(system, &mut |_, _| {})?;
    for _ in 1..RUNS {
        start(system, add)?;
    }
    let (_node, target) = start(system, add)?;
    partition::warm_up(&target, SMALL)?;
    small_writes(&target, [Row::Latency, Row::WriteCpu], add)?;
    partition::create(&target, BULK, 1, "")?;
    for (cpu, rate) in bulk(&target, "produce", ONE_NODE_MEGABYTES, true)? {
        add(Row::ProduceCpu, cpu);
        add(Row::ProduceRate, rate);
    }
    for (row, is_cold) in [(Row::ColdCpu, true), (Row::ConsumeCpu, false)] {
        for (cpu, _) in bulk(&target, "consume", ONE_NODE_MEGABYTES, is_cold)? {
            add(row, cpu);
        }
    }
    let producer = Producer::new(&target, JSON_PARTITIONS, JSON_MEGABYTES)?;
    json(&producer, "none", [Row::JsonCpu, Row::JsonRate], add)?;
    json(&producer, "lz4", [Row::Lz4Cpu, Row::Lz4Rate], add)?;
    json(&producer, "zstd", [Row::ZstdCpu, Row::ZstdRate], add)?;
    add(Row::PeakMemory, sum(&target.pids, process::most_resident_bytes)? / 1e6);
    Ok(())
}

pub(super) fn over_tls(system: &System, add: Add<'_>) -> Result<(), String> {
    let Node::Known(broker) = system.prepare()? else { return Ok(()) };
    let secured = Secured::start_prepared(*broker, false);
    let (pids, data_dirs) = (vec![pid(&secured.broker)?], vec![secured.broker.data_dir()]);
    let target = Target { bootstrap: secured.broker.bootstrap(), pids, data_dirs };
    let producer = Producer::new(&target, JSON_PARTITIONS, JSON_MEGABYTES)?.over_tls(&secured);
    json(&producer, "none", [Row::TlsCpu, Row::TlsRate], add)
}

pub(super) fn three_nodes(system: &System, add: Add<'_>) -> Result<(), String> {
    let Some(kind) = system.kind() else { return Ok(()) };
    process::write_dirty_pages();
    let mut cluster = cluster::prepare(kind, Environment::Hosts);
    cluster.form();
    let target = cluster::target(&cluster);
    partition::create(&target, SMALL, 1, "")?;
    partition::warm_up(&target, SMALL)?;
    small_writes(&target, [Row::ReplicatedLatency, Row::ReplicatedWriteCpu], add)?;
    partition::create(&target, BULK, 6, "")?;
    for (cpu, _) in bulk(&target, "produce", THREE_NODES_MEGABYTES, true)? {
        add(Row::ReplicatedProduceCpu, cpu);
    }
    let producer = Producer::new(&target, JSON_PARTITIONS, JSON_MEGABYTES / 2)?;
    json(&producer, "none", [Row::ReplicatedJsonCpu, Row::ReplicatedJsonRate], add)?;
    process::write_dirty_pages();
    let mut links = DelayedLinks::between(&cluster)?;
    links.set_round_trip(20)?;
    for (seen, _) in
        settled(&target.pids, RUNS, || spread(&target, SMALL, distance::RATE, SECONDS))?
    {
        add(Row::DistantLatency, seen.number("p50_ms")?);
    }
    Ok(())
}

/// Starts a new node while a client tries to write, and then lets it idle.
fn start(system: &System, add: Add<'_>) -> Result<(Node, Target), String> {
    let mut node = system.prepare()?;
    let mut first = Load::spawn("first-ack", &node.bootstrap(), &["--topic", SMALL])?;
    first.line()?;
    process::write_dirty_pages();
    let begin = process::monotonic_seconds();
    let target = node.launch()?;
    add(Row::Start, (first.seen()?.number("acknowledged_at")? - begin) * 1e3);
    process::settle();
    add(Row::IdleMemory, sum(&target.pids, process::resident_bytes)? / 1e6);
    Ok((node, target))
}

fn small_writes(target: &Target, [latency, cpu]: [Row; 2], add: Add<'_>) -> Result<(), String> {
    for (seen, used) in settled(&target.pids, RUNS, || spread(target, SMALL, RATE, SECONDS))? {
        add(latency, seen.number("p99_ms")?);
        add(cpu, used * 1e6 / seen.number("count")?);
    }
    Ok(())
}

fn json(producer: &Producer<'_>, codec: &str, rows: [Row; 2], add: Add<'_>) -> Result<(), String> {
    for values in settled(&producer.target.pids, JSON_RUNS, || producer.once(codec).map(Some))? {
        rows.into_iter().zip(values).for_each(|(row, value)| add(row, value));
    }
    Ok(())
}

/// Has librdkafka produce or consume 1 kB records as fast as it can, with `evicts` on a topic that
/// is not in the page cache. Returns the brokers' CPU seconds per GB and the MB/s of each run.
fn bulk(
    target: &Target,
    load: &str,
    megabytes: u64,
    evicts: bool,
) -> Result<Vec<(f64, f64)>, String> {
    let (count, megabytes) = ((megabytes * 1000).to_string(), megabytes as f64);
    let once = || {
        if evicts {
            process::write_dirty_pages();
            target.forget(BULK)?;
            process::touch_memory_for(megabytes * 1e6 * target.pids.len() as f64)?;
        }
        let before = sum(&target.pids, cpu_seconds)?;
        let seen =
            Load::spawn(load, &target.bootstrap, &["--topic", BULK, "--count", &count])?.seen()?;
        let used = sum(&target.pids, cpu_seconds)? - before;
        Ok(Some((used * 1e3 / megabytes, megabytes / seen.number("seconds")?)))
    };
    settled(&target.pids, RUNS, once)
}
