//! What the journal of a log directory saves, at three numbers of partitions.

use std::io::Write as _;

use super::benchmark::{Row, row};
use super::json_records::{Producer, RECORD_BYTES};
use super::process;
use super::run::{Run, Target, pid};

pub(super) const ROWS: &[Row] = &[
    row("1-cpu", "1 partition: CPU with : without"),
    row("1-rate", "1 partition: records per second with : without"),
    row("1-floor", "1 partition: records per second with : floor"),
    row("12-cpu", "12 partitions: CPU with : without"),
    row("12-rate", "12 partitions: records per second with : without"),
    row("1000-cpu", "1,000 partitions: CPU with : without"),
    row("1000-rate", "1,000 partitions: records per second with : without"),
];

/// Compares Gofka with itself.
pub(super) fn measure(run: &mut Run<'_>) -> Result<(), String> {
    if run.leaves_kafka_out() {
        return Ok(());
    }
    let keys = [["1-cpu", "1-rate"], ["12-cpu", "12-rate"], ["1000-cpu", "1000-rate"]];
    for (partitions, [cpu, rate]) in [1, 12, 1000].into_iter().zip(keys) {
        let once = |settings: &[(&str, &str)]| {
            let mut broker = run.prepare(settings);
            broker.resume();
            let (pids, data_dirs) = (vec![pid(&broker)?], vec![broker.data_dir()]);
            let target = Target { bootstrap: broker.bootstrap(), pids, data_dirs };
            Producer::new(&target, partitions, run.options.megabytes)?.once("none")
        };
        let (with, without) = (once(&[])?, once(&[("log.dir.journal.bytes", "0")])?);
        run.add(cpu, with[0] / without[0]);
        run.add(rate, with[1] / without[1]);
        if partitions == 1 {
            run.add("1-floor", with[1] / floor().map_err(|cause| format!("the floor: {cause}"))?);
        }
    }
    Ok(())
}

/// The thousands of records a second of a plain program that appends the five batches that a
/// producer has in flight, and syncs them.
fn floor() -> std::io::Result<f64> {
    const ROUNDS: usize = 3000;
    let (mut file, batches) = (tempfile::tempfile()?, vec![7; 5 * (16 << 10)]);
    let begin = process::monotonic_seconds();
    for _ in 0..ROUNDS {
        file.write_all(&batches)?;
        file.sync_data()?;
    }
    // A record takes about nine more bytes in its batch.
    let records = ROUNDS * batches.len() / (RECORD_BYTES + 9);
    Ok(records as f64 / 1e3 / (process::monotonic_seconds() - begin))
}
