//! Replication between nodes that are 2 ms and 20 ms apart, in units of the measured round trip.

use compat_tests::broker::Kind;
use compat_tests::cluster::Environment;

use super::delay::{DelayedLinks, tcp_throughput};
use super::target;
use crate::benchmark::{Row, row};
use crate::load::Seen;
use crate::run::{Run, Target};
use crate::warm::settled;
use crate::{partition, process};

/// Writes a second. Both brokers keep this rate at every distance.
pub(crate) const RATE: u64 = 400;
const SECONDS: u64 = 5;
const FLOOD_SECONDS: u64 = 3;
const CACHED: &str = "cached";
const SYNCED: &str = "synced";

pub(super) const ROWS: &[Row] = &[
    row("p50", "20 ms apart: p50 write latency, in round trips"),
    row("p90", "20 ms apart: p90 write latency, in round trips"),
    row("read", "20 ms apart: p50 latency to a consumer at a follower, in round trips"),
    row("near-p50", "2 ms apart: p50 write latency : (round trip + p50 without delay)"),
    row("near-p90", "2 ms apart: p90 write latency : (round trip + p50 without delay)"),
    row(
        "near-synced-p50",
        "2 ms apart, `fsync`: p50 write latency : (round trip + p50 without delay)",
    ),
    row(
        "near-synced-p90",
        "2 ms apart, `fsync`: p90 write latency : (round trip + p50 without delay)",
    ),
    row("synced-p50", "20 ms apart, `fsync`: p50 write latency : (round trip + p50 without delay)"),
    row("synced-p90", "20 ms apart, `fsync`: p90 write latency : (round trip + p50 without delay)"),
    row("rate-near", "without delay: MB/s to one partition"),
    row("rate", "20 ms apart: MB/s to one partition; the floor is plain TCP"),
    row("share", "20 ms apart: MB/s : the lower of plain TCP and no delay"),
];

pub(super) fn measure(run: &mut Run<'_>) -> Result<(), String> {
    let mut cluster = super::prepare(run.kind, Environment::Hosts);
    let mut links = DelayedLinks::between(&cluster)?;
    cluster.form();
    let target = target(&cluster);
    let fsync = match run.kind {
        Kind::Gofka => "durability=fsync",
        Kind::Kafka => "flush.messages=1",
    };
    partition::create(&target, CACHED, 1, "")?;
    partition::create(&target, SYNCED, 1, fsync)?;
    partition::warm_up(&target, CACHED)?;
    let (cached, synced) = (writes(&target, CACHED)?, writes(&target, SYNCED)?);

    let round_trip = links.set_round_trip(2)?;
    compare(run, ["near-p50", "near-p90"], &writes(&target, CACHED)?, &cached, round_trip)?;
    let near = writes(&target, SYNCED)?;
    compare(run, ["near-synced-p50", "near-synced-p90"], &near, &synced, round_trip)?;

    let round_trip = links.set_round_trip(20)?;
    let far = writes(&target, CACHED)?;
    for (key, name) in [("p50", "p50_ms"), ("p90", "p90_ms"), ("read", "read_p50_ms")] {
        run.add(key, far.number(name)? / round_trip);
    }
    compare(run, ["synced-p50", "synced-p90"], &writes(&target, SYNCED)?, &synced, round_trip)?;

    let (tcp, far) = (tcp_throughput(FLOOD_SECONDS)?, flood(&target)?);
    links.set_round_trip(0)?;
    let near = flood(&target)?;
    run.add("rate-near", near);
    run.add("rate", far);
    run.add_floor("rate", tcp);
    run.add("share", far / near.min(tcp));
    Ok(())
}

fn writes(target: &Target, topic: &str) -> Result<Seen, String> {
    let mut runs = settled(&target.pids, 1, || partition::spread(target, topic, RATE, SECONDS))?;
    Ok(runs.remove(0).0)
}

fn flood(target: &Target) -> Result<f64, String> {
    let once = || {
        process::write_dirty_pages();
        target.forget(CACHED)?;
        process::touch_memory_for(2e9)?;
        partition::flood(target, CACHED, FLOOD_SECONDS).map(Some)
    };
    Ok(settled(&target.pids, 1, once)?[0])
}

/// Adds the p50 and the p90 of `far`, each divided by the least that it could be.
fn compare(
    run: &mut Run<'_>,
    keys: [&'static str; 2],
    far: &Seen,
    near: &Seen,
    round_trip: f64,
) -> Result<(), String> {
    for (key, name) in keys.into_iter().zip(["p50_ms", "p90_ms"]) {
        run.add(key, far.number(name)? / (round_trip + near.number(name)?));
    }
    Ok(())
}
