//! The loads of `go/bench/partition.go`: one partition, written from many connections.

use super::load::{Load, Seen, from_ready};
use super::run::Target;
use super::warm::settled;

/// A load that has taken longer than its schedule, so that less than this share of its rate was
/// acknowledged, has fallen behind.
const KEPT_LEAST: f64 = 0.98;
/// Enough for each to have one write in flight, at 400 writes a second and 100 ms each.
const PRODUCERS: &str = "40";
/// Records a second while a JIT compiler warms up.
const WARM_RATE: u64 = 1000;
const WARM_SECONDS: u64 = 5;

/// Creates a topic with a replica on each node. `config` is `NAME=VALUE`, or empty.
pub(super) fn create(
    target: &Target,
    topic: &str,
    partitions: u32,
    config: &str,
) -> Result<(), String> {
    let words = ["--topic", topic, "--partitions", &partitions.to_string(), "--config", config];
    Load::spawn_go("create", &target.bootstrap, &words)?.seen().map(drop)
}

/// Writes `rate` records of 1 kB a second, each in its own request, while a consumer reads them.
/// Returns what the clients have seen, and the brokers' CPU time; `None` if the load fell behind.
pub(super) fn spread(
    target: &Target,
    topic: &str,
    rate: u64,
    seconds: u64,
) -> Result<Option<(Seen, f64)>, String> {
    let [rate, warm, seconds] = [rate, rate / 2, seconds].map(|number| number.to_string());
    let words = [
        "--topic",
        topic,
        "--producers",
        PRODUCERS,
        "--rate",
        &rate,
        "--warm",
        &warm,
        "--seconds",
        &seconds,
    ];
    let (seen, used) =
        from_ready(Load::spawn_go("spread", &target.bootstrap, &words)?, &target.pids)?;
    Ok((seen.number("kept")? >= KEPT_LEAST).then_some((seen, used)))
}

/// Has the brokers handle small writes and fetches until their code is compiled. Large requests
/// are too few for that.
pub(super) fn warm_up(target: &Target, topic: &str) -> Result<(), String> {
    settled(&target.pids, 1, || spread(target, topic, WARM_RATE, WARM_SECONDS).map(Some)).map(drop)
}

/// The MB/s with 16 MB of batches in flight.
pub(super) fn flood(target: &Target, topic: &str, seconds: u64) -> Result<f64, String> {
    let words = ["--topic", topic, "--producers", "128", "--seconds", &seconds.to_string()];
    Ok(Load::spawn_go("large-batches", &target.bootstrap, &words)?
        .seen()?
        .number("bytes_per_second")?
        / 1e6)
}
