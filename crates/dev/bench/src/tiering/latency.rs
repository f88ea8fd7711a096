//! Measures a producer's p99 latency with and without uploads of its topic.
//!
//! The store shares the cores with the broker. So a third run has the plain client upload as much
//! beside a topic that is not tiered, which shows what the store alone costs the producer.

use super::store::{OBJECT_BYTES, Store};
use super::table::{Better, Row};
use super::topic::{self, RECORD_BYTES, TIERED};
use super::{Options, in_turns};
use crate::load::Load;
use crate::process;

const RECORDS_PER_SECOND: u64 = 20_000;
const BYTES_PER_SECOND: u64 = RECORDS_PER_SECOND * RECORD_BYTES as u64;
/// The records before the measurement.
const WARM_RECORDS: u64 = RECORDS_PER_SECOND / 2;

/// Who uploads while the producer runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Uploader {
    Gofka,
    Nobody,
    Plain,
}

pub(super) fn measure(options: &Options) -> Result<Vec<Row>, String> {
    let mut values = <[Vec<f64>; 3]>::default();
    for round in 0..options.rounds {
        let store = Store::start();
        in_turns(round, &[Uploader::Gofka, Uploader::Nobody, Uploader::Plain], |uploader| {
            values[uploader as usize].push(p99_ms(&store, uploader, options.seconds)?);
            Ok(())
        })?;
    }
    let [gofka, nobody, plain] = &values;
    let row = || Row::new("Producer's p99 with uploads, ms", gofka);
    Ok(vec![
        row().beside("no uploads", nobody, Better::Lower),
        row().beside("the plain client uploads instead", plain, Better::Lower),
    ])
}

fn p99_ms(store: &Store, uploader: Uploader, seconds: u64) -> Result<f64, String> {
    let broker = store.start_node(&[]);
    let settings: &[_] = if uploader == Uploader::Gofka { &[TIERED] } else { &[] };
    topic::create(&broker, "bench", 1, OBJECT_BYTES, settings)?;
    let bytes = (WARM_RECORDS + RECORDS_PER_SECOND * seconds) * RECORD_BYTES as u64;
    process::write_dirty_pages();
    process::touch_memory_for(2.0 * bytes as f64)?;
    let objects = (bytes / OBJECT_BYTES).to_string();
    let every = format!("{}ms", OBJECT_BYTES * 1000 / BYTES_PER_SECOND);
    let start_plain = || store.plain_client("s3-upload", &["--count", &objects, "--every", &every]);
    let plain = (uploader == Uploader::Plain).then(start_plain).transpose()?;
    let line = format!("--rate {RECORDS_PER_SECOND} --warm {WARM_RECORDS} --seconds {seconds}");
    let words: Vec<&str> = line.split(' ').collect();
    let p99 = Load::spawn_go("paced", &broker.bootstrap(), &words)?.seen()?.number("p99_ms")?;
    // A run counts only if its uploads have worked.
    if let Some(mut plain) = plain {
        plain.seen()?;
    } else if uploader == Uploader::Gofka {
        Load::spawn_go("uploaded", &broker.bootstrap(), &["--count", "1"])?.seen()?;
    }
    Ok(p99)
}
